//! The behaviour that is specific to Google Chat.

use serde_json::{Value, json};
use tidegate_chat::ChatSink;
use tidegate_event::{IssueEvent, Severity};
use tidegate_harness::chat::{Service, issue_with};
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized, Unconfirmed};
use tidegate_sink::{Outcome, Sink};
use tidegate_sink_google_chat::{GoogleChat, GoogleChatConfig};
use tidegate_testkit::acceptance::serve;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server;

use crate::mock::{self, error};
use crate::{sink, sink_with};

const GOOGLE_CHAT: Service<GoogleChatConfig, ChatSink<GoogleChat>> = Service { channel: mock::channel, sink_with };

#[tokio::test]
async fn the_text_of_a_user_forms_no_mention_and_no_link() {
    let issue = issue_with("<users/all> <https://a.example|Open> <a href=x>&lt;", "https://wiki.example/disk");
    let body = GOOGLE_CHAT.bodies(GoogleChatConfig::default(), [issue]).await.remove(0);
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
    assert_eq!(GOOGLE_CHAT.bodies(GoogleChatConfig::default(), [issue]).await.len(), 1);
}

#[tokio::test]
async fn each_episode_has_one_thread_unless_threads_are_off() {
    let disk = Episode::new("disk-usage");
    let issues = [disk.open(), disk.update_at(Severity::Critical), disk.close()];
    for body in GOOGLE_CHAT.bodies(GoogleChatConfig::default(), issues).await {
        assert_eq!(body["thread"], json!({ "threadKey": disk.id().to_string() }));
    }
    let mut config = GoogleChatConfig::default();
    config.threads = Some(false);
    assert_eq!(GOOGLE_CHAT.bodies(config, [sample::issue()]).await[0]["thread"], Value::Null);
}

#[tokio::test]
async fn an_error_in_the_setup_pauses_and_names_the_fix() {
    for (status, message, kind, advice) in [
        (400, "API key not valid. Please pass a valid API key.", Misconfigured, "copy the whole URL"),
        (400, "Missing or malformed token", Misconfigured, "copy the whole URL"),
        (403, "The caller does not have permission", Unauthorized, "check `webhook_url`"),
        (404, "Not found", Misconfigured, "check `webhook_url`"),
    ] {
        let error = GOOGLE_CHAT.failure(error(status, message)).await;
        assert!(error.kind() == kind && error.to_string().contains(advice), "{message}: {error:?}");
    }
}

#[tokio::test]
async fn other_responses_have_their_usual_meaning() {
    assert_eq!(GOOGLE_CHAT.failure(error(429, "Resource has been exhausted")).await.kind(), Throttled);
    assert_eq!(GOOGLE_CHAT.failure(server::text(200, "<html>Sign in</html>")).await.kind(), Unconfirmed);
    assert!(matches!(GOOGLE_CHAT.outcome(error(400, "Invalid JSON payload received.")).await, Outcome::Rejected(_)));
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

#[tokio::test]
async fn a_command_is_escaped_code_and_is_never_cut() {
    let remedy = format!("<b> `a && </code><users/all>` or `rm /{}`", "x".repeat(5_000));
    let issue = IssueEvent { remedy: remedy.into(), ..sample::issue() };
    let card = GOOGLE_CHAT.bodies(GoogleChatConfig::default(), [issue]).await[0]["cardsV2"].to_string();
    assert!(card.contains("&lt;b&gt; <code>a &amp;&amp; &lt;/code&gt;&lt;users/all&gt;</code> or …"), "{card}");
}
