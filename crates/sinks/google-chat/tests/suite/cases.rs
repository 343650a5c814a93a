//! The behaviour that is specific to Google Chat.

use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};
use tidegate_event::{IssueEvent, IssueKey, Labels, Resource, Severity};
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized, Unconfirmed};
use tidegate_sink::{Outcome, Sink, SinkError};
use tidegate_sink_google_chat::GoogleChatConfig;
use tidegate_testkit::acceptance::{Mock, deliver, deliver_until_accepted, serve};
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{self, Fault};

use crate::mock::{self, error};
use crate::{sink, sink_with};

/// Returns the outcome of a delivery for which the service returns `response`.
async fn outcome(response: Response<Bytes>) -> Outcome {
    let server = serve(&mock::channel()).await.with_fault(Fault::Instead(response));
    deliver(&sink(&server.url()), &sample::delivery(sample::issue())).await
}

async fn failure(response: Response<Bytes>) -> SinkError {
    match outcome(response).await {
        Outcome::Failed(error) => error,
        other => panic!("no failure: {other:?}"),
    }
}

/// Delivers the events of one episode, and returns the bodies of the requests.
async fn bodies(config: GoogleChatConfig, issues: impl IntoIterator<Item = IssueEvent>) -> Vec<Value> {
    let channel = mock::channel();
    let server = serve(&channel).await;
    let sink = sink_with(config, &server.url());
    let mut receipt = None;
    for issue in issues {
        receipt = deliver_until_accepted(&sink, issue, receipt).await;
    }
    assert_eq!(channel.violations(), [""; 0]);
    server.received().iter().map(|one| serde_json::from_slice(one.request.body()).expect("JSON")).collect()
}

/// Returns an issue with `text` in all its texts, and with the link to a runbook.
fn issue_with(text: &str, runbook: &str) -> IssueEvent {
    let key = IssueKey::new(text, Resource::new().with_node(text));
    let key = key.with_annotations(Labels::from_iter([("runbook_url", runbook)]));
    let issue = Episode::of(key, sample::episode(1)).open();
    IssueEvent { summary: text.to_owned(), cause: text.to_owned(), remedy: text.into(), ..issue }
}

#[tokio::test]
async fn the_text_of_a_user_forms_no_mention_and_no_link() {
    let issue = issue_with("<users/all> <https://a.example|Open> <a href=x>&lt;", "https://wiki.example/disk");
    let body = bodies(GoogleChatConfig::default(), [issue]).await.remove(0);
    assert_eq!(body["text"], "🟡 Warning: ‹users/all› ‹https://a.example|Open› ‹a href=x›&lt;");
    let card = body["cardsV2"].to_string();
    let escaped = "&lt;users/all&gt; &lt;https://a.example|Open&gt; &lt;a href=x&gt;&amp;lt;";
    assert_eq!(card.matches(escaped).count(), 4, "{card}");
    assert!(card.contains(r#"{"openLink":{"url":"https://wiki.example/disk"}}"#), "{card}");
}

/// The mock checks the size.
#[tokio::test]
async fn the_longest_escapes_fit_into_a_message() {
    let issue = issue_with(&"&".repeat(1_000), &format!("https://wiki.example/{}", "a".repeat(900)));
    let issue = IssueEvent { cause: "&".repeat(60_000), ..issue };
    assert_eq!(bodies(GoogleChatConfig::default(), [issue]).await.len(), 1);
}

#[tokio::test]
async fn each_episode_has_one_thread_unless_threads_are_off() {
    let disk = Episode::new("disk-usage");
    let issues = [disk.open(), disk.update_at(Severity::Critical), disk.close()];
    for body in bodies(GoogleChatConfig::default(), issues).await {
        assert_eq!(body["thread"], json!({ "threadKey": disk.id().to_string() }));
    }
    let mut config = GoogleChatConfig::default();
    config.threads = Some(false);
    assert_eq!(bodies(config, [sample::issue()]).await[0]["thread"], Value::Null);
}

#[tokio::test]
async fn an_error_in_the_setup_pauses_and_names_the_fix() {
    for (status, message, kind, advice) in [
        (400, "API key not valid. Please pass a valid API key.", Misconfigured, "copy the whole URL"),
        (400, "Missing or malformed token", Misconfigured, "copy the whole URL"),
        (403, "The caller does not have permission", Unauthorized, "check `webhook_url`"),
        (404, "Not found", Misconfigured, "check `webhook_url`"),
    ] {
        let error = failure(error(status, message)).await;
        assert!(error.kind() == kind && error.to_string().contains(advice), "{message}: {error:?}");
    }
}

#[tokio::test]
async fn other_responses_have_their_usual_meaning() {
    assert_eq!(failure(error(429, "Resource has been exhausted")).await.kind(), Throttled);
    assert_eq!(failure(server::text(200, "<html>Sign in</html>")).await.kind(), Unconfirmed);
    assert!(matches!(outcome(error(400, "Invalid JSON payload received.")).await, Outcome::Rejected(_)));
}

#[tokio::test]
async fn the_probe_posts_nothing_and_finds_a_deleted_webhook() {
    let channel = mock::channel();
    let server = serve(&channel).await;
    let sink = sink(&server.url());
    sink.probe().await.expect("a probe");
    channel.set_revoked(true);
    assert_eq!(sink.probe().await.expect_err("deleted").kind(), Unauthorized);
    assert_eq!(channel.messages(), [""; 0]);
}
