//! The recipes in the manual of the webhook sink, against a mock.

use serde_json::{Value, json};
use tidegate_config::Config;
use tidegate_event::{Event, IssueEvent, Severity};
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{Server, text};

use crate::pager::registry;

const MANUAL: &str = include_str!("../../../../docs/sinks/webhook.md");

/// Returns the bodies that the recipe below `title` sends. Its secrets come from files next to the configuration.
async fn bodies<const N: usize>(title: &str, events: [Event; N]) -> [Value; N] {
    let server = Server::start(|_| text(200, "ok")).await;
    let (_, section) = MANUAL.split_once(&format!("### {title}\n")).expect("a section");
    let recipe = section.split("```").nth(1).and_then(|block| block.strip_prefix("toml")).expect("a recipe");
    let url = format!("url = \"{}\"", server.url());
    let lines: Vec<&str> = recipe.lines().map(|line| if line.starts_with("url = ") { &url } else { line }).collect();
    let folder = tempfile::tempdir().expect("a folder");
    for name in ["pushover-token", "pushover-user"] {
        std::fs::write(folder.path().join(name), name).expect("a file");
    }
    let path = folder.path().join("tidegate.toml");
    std::fs::write(&path, lines.join("\n")).expect("a file");
    let plan = Config::read(&path).and_then(|config| config.build(&registry()));
    let plan = plan.unwrap_or_else(|errors| panic!("{errors}"));
    let sink = plan.integrations()[0].integration().sink();
    sink.deliver(&events.map(sample::delivery)).await.expect("outcomes");
    let received = server.received();
    std::array::from_fn(|index| serde_json::from_slice(received[index].request.body()).expect("JSON"))
}

#[tokio::test]
async fn mattermost_notifies_only_for_the_mention_in_the_template() {
    let issue = IssueEvent {
        summary: "@channel <!all> &#64;here".to_owned(),
        cause: "[a](https://a.example) **b**".to_owned(),
        remedy: "Call @bob".into(),
        ..Episode::new("disk-usage").with_severity(Severity::Critical).open()
    };
    let expected = "@here **CRITICAL** @\u{200b}channel &lt;!all&gt; &amp;\\#64;here\n\
                    \\[a\\](https://a.example) \\*\\*b\\*\\*\nCall @\u{200b}bob";
    assert_eq!(bodies("Mattermost", [issue.into()]).await, [json!({ "text": expected })]);
}

#[tokio::test]
async fn pushover_gets_its_keys_a_priority_and_texts_within_its_limits() {
    let disk = Episode::new("disk-usage").with_severity(Severity::Critical);
    let long = IssueEvent { summary: "ü".repeat(300), cause: "ü".repeat(2_000), ..disk.open() };
    let notification = sample::notification("1");
    let [open, closed, notified] =
        bodies("Pushover", [long.into(), disk.close().into(), notification.clone().into()]).await;
    let expected = json!({
        "token": "pushover-token",
        "user": "pushover-user",
        "title": format!("CRITICAL: {}", "ü".repeat(230)),
        "message": "ü".repeat(1_024),
        "priority": 1,
    });
    assert_eq!(open, expected);
    assert_eq!(closed["priority"], -1);
    assert_eq!((&notified["priority"], &notified["message"]), (&json!(0), &json!(notification.message)));
}
