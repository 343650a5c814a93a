//! The behaviour that is specific to Microsoft Teams.

use serde_json::{Value, json};
use tidegate_chat::ChatSink;
use tidegate_event::{IssueEvent, Severity};
use tidegate_harness::chat::{Service, issue_with};
use tidegate_sink::SinkErrorKind::{Misconfigured, Unauthorized};
use tidegate_sink::{Outcome, Sink};
use tidegate_sink_teams::{Teams, TeamsConfig};
use tidegate_testkit::acceptance::serve;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{self, Fault};

use crate::mock::{self, error};
use crate::{sink, sink_with};

const TEAMS: Service<TeamsConfig, ChatSink<Teams>> = Service { channel: mock::channel, sink_with };

fn card(body: &Value) -> &Value {
    &body["attachments"][0]["content"]
}

/// The mock checks in each request that no element renders Markdown or a mention.
#[tokio::test]
async fn the_text_of_a_user_forms_no_mention_and_no_link() {
    let text = "<at>Ann</at> [Open](https://a.example) **now**";
    let body = TEAMS.bodies(TeamsConfig::default(), [issue_with(text, "https://wiki.example/disk")]).await.remove(0);
    assert_eq!(card(&body)["body"].to_string().matches(text).count(), 5, "{body}");
    let runbook = json!({ "type": "Action.OpenUrl", "title": "Runbook", "url": "https://wiki.example/disk" });
    assert_eq!(card(&body)["actions"], json!([runbook]));
}

#[tokio::test]
async fn the_colour_shows_the_status() {
    let disk = Episode::new("disk-usage");
    let issues = [disk.open(), disk.update_at(Severity::Critical), disk.close()];
    let sent = TEAMS.bodies(TeamsConfig::default(), issues).await;
    let colors: Vec<&Value> = sent.iter().map(|body| &card(body)["body"][0]["inlines"][0]["color"]).collect();
    assert_eq!(colors, ["Warning", "Attention", "Good"]);
}

#[tokio::test]
async fn an_error_in_the_setup_pauses_and_names_the_fix() {
    for (status, code, kind, advice) in [
        (400, "WorkflowTriggerIsNotEnabled", Misconfigured, "turn the workflow on"),
        (400, "MissingApiVersionParameter", Misconfigured, "copy the whole URL"),
        (401, "AuthorizationFailed", Unauthorized, "check `webhook_url`"),
        (404, "WorkflowNotFound", Misconfigured, "check `webhook_url`"),
    ] {
        let error = TEAMS.failure(error(status, code)).await;
        assert!(error.kind() == kind && error.to_string().contains(advice), "{code}: {error:?}");
    }
    assert!(matches!(TEAMS.outcome(error(413, "RequestEntityTooLarge")).await, Outcome::Rejected(_)));
}

#[tokio::test]
async fn the_probe_posts_nothing_and_fails_only_for_a_clear_error() {
    let channel = mock::channel();
    let server = serve(&channel).await;
    let sink = sink(&server.url());
    for fault in [Fault::None, Fault::status(404), Fault::status(405), Fault::Instead(server::text(200, ""))] {
        server.script([fault]);
        assert!(!sink.probe().await.expect("a probe").proves_credentials());
    }
    for (status, code) in
        [(400, "WorkflowTriggerIsNotEnabled"), (404, "WorkflowNotFound"), (401, "AuthorizationFailed")]
    {
        server.script([Fault::Instead(error(status, code))]);
        sink.probe().await.expect_err(code);
    }
    assert_eq!(channel.messages(), [""; 0]);
}

#[tokio::test]
async fn an_acknowledgement_is_a_card_without_the_colour_of_an_alert() {
    let issue = sample::acknowledged(sample::issue()).with_external_url("https://t.example");
    let body = TEAMS.bodies(TeamsConfig::default(), [sample::issue(), issue]).await.remove(1);
    let status = &card(&body)["body"][0]["inlines"][0];
    assert_eq!([&status["text"], &status["color"]], ["Acknowledged: ", "Default"]);
    assert_eq!(card(&body)["actions"][0]["title"], "Details");
}

#[tokio::test]
async fn a_command_is_monospace_and_is_never_cut() {
    let remedy = format!("Run `<at>a</at> **b**` or `rm /{}`", "x".repeat(5_000));
    let issue = IssueEvent { remedy: remedy.into(), ..sample::issue() };
    let body = TEAMS.bodies(TeamsConfig::default(), [issue]).await.remove(0);
    let blocks = card(&body)["body"].as_array().expect("blocks");
    let runs = &blocks.iter().find(|block| block["inlines"][0]["text"] == "What to do: ").expect("a remedy")["inlines"];
    assert_eq!(runs[2], json!({ "type": "TextRun", "text": "<at>a</at> **b**", "fontType": "Monospace" }));
    assert_eq!(runs[3], json!({ "type": "TextRun", "text": " or …" }));
}

/// The mock checks the size.
#[tokio::test]
async fn many_commands_fit_into_a_message() {
    let issue = IssueEvent { remedy: "`a` ".repeat(5_000).into(), ..sample::issue() };
    assert_eq!(TEAMS.bodies(TeamsConfig::default(), [issue]).await.len(), 1);
}
