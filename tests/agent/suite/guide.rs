//! `tidegate guide`, and the references to the guide in alerts.

use serde_json::Value;
use tidegate_testkit::server::{self, Server};

use crate::common::http::get;
use crate::common::site::Site;
use crate::common::{Ended, assert_contains, run, wait_until};

#[test]
fn prints_one_section_or_lists_the_kinds() {
    let Ended { code, stdout, .. } = run(&["guide", "disk-usage"]);
    assert!(code == Some(0) && stdout.starts_with("disk-usage\n\n"), "{stdout}");
    assert!(stdout.contains("\n    df -h\n") && !stdout.contains("[detector.core-load]"), "{stdout}");
    assert_contains(&run(&["guide"]).stdout, &["1. Acknowledge the alert", "\n  store-failing\n"]);

    let Ended { code, stderr, .. } = run(&["guide", "disk_usge"]);
    assert_eq!(code, Some(2), "{stderr}");
    assert_contains(&stderr, &["did you mean `disk-usage`?", "\n  store-failing\n"]);
}

/// Returns a file with an issue that opens at once, and changes with its `severity`.
fn config(webhook: &Server, top: &str, status: &str, severity: &str) -> String {
    format!(
        "state_dir = \"state\"\n{top}\n[status]\nlisten = \"127.0.0.1:0\"\n{status}\n\
         [[source]]\ntype = \"host\"\nnode = \"a\"\ninterval = \"100ms\"\n\
         [detector.memory-usage]\nopen = {{ above = 0.000001 }}\ncritical = 1.0\nseverity = \"{severity}\"\n\
         [[integration]]\nname = \"print\"\nsink = \"console\"\n\
         [[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{}\"\n",
        webhook.url()
    )
}

/// Waits for the message about the issue with this severity, and returns its data.
async fn message(webhook: &Server, severity: &str) -> Value {
    let find = || {
        let received = webhook.received().into_iter();
        let messages = received.map(|one| serde_json::from_slice::<Value>(one.request.body()).expect("JSON"));
        let mut issues = messages.map(|message| message["data"].clone());
        issues.find(|issue| issue["key"]["kind"] == "memory-usage" && issue["severity"] == severity)
    };
    wait_until(severity, || find().is_some()).await;
    find().expect("a message")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_issue_refers_to_the_guide_of_the_current_configuration() {
    let webhook = Server::start(|_| server::text(200, "")).await;
    let site = Site::new("");
    site.write("tidegate.toml", config(&webhook, "", "", "info"));
    let agent = site.start();
    let first = message(&webhook, "info").await;
    assert_eq!(first.get("guide_url"), None);
    wait_until("the command", || agent.output().contains("guide     tidegate guide memory-usage\n")).await;

    let status = "external_url = \"https://tools.example.com/tidegate/\"";
    for (top, severity, url) in [
        ("", "warning", "https://tools.example.com/tidegate/guide#memory-usage"),
        ("guide_url = \"https://wiki.example.com/?page=7\"", "error", "https://wiki.example.com/?page=7#memory-usage"),
    ] {
        site.write("tidegate.toml", config(&webhook, top, status, severity));
        site.succeed(&["reload"]);
        let update = message(&webhook, severity).await;
        assert_eq!(update["episode"], first["episode"]);
        assert_eq!(update["guide_url"], url);
        wait_until("the link", || agent.output().contains(&format!("guide     {url}\n"))).await;
        assert_contains(&get(&agent.address(), "/api/v1/issues").await.body, &[&format!("\"guide\":\"{url}\"")]);
    }
    agent.stop().await;
}
