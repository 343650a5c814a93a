use tidegate_base::Secret;
use tidegate_event::{IssueEvent, Notification};
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized, Unconfirmed};
use tidegate_sink_slack::SlackSink;
use tidegate_testkit::acceptance::SinkTests;
use tidegate_testkit::conformance::Shown;
use tidegate_testkit::model::SlackService;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, Point, RetryAfter, json, text};

use crate::common::{TOKEN, service};
use crate::network::fast_sink;

/// A text that the mock rejects.
const REJECTED: &str = "rejected text";

fn webhook(url: &str) -> SlackSink {
    let url = Secret::literal(format!("{url}/services/T000/B000/s3cretHook"));
    SlackSink::builder().with_webhook_url(url).build().expect("a sink")
}

/// Returns errors, mostly with the secrets in the response.
fn errors() -> [Fault; 6] {
    let echo = format!("no such token: {TOKEN} at s3cretHook");
    [
        Fault::Garbage,
        Fault::Instead(text(403, echo.clone())),
        Fault::Instead(text(404, echo.clone())),
        Fault::Instead(text(500, echo)),
        Fault::Instead(json(200, &serde_json::json!({ "ok": false, "error": "invalid_auth" }))),
        Fault::Instead(json(200, &serde_json::json!({ "ok": false, "error": TOKEN }))),
    ]
}

fn assert_notified_and_second_replies_are_marked(slack: &SlackService) {
    assert_eq!(slack.messages().len(), 1);
    let replies = slack.replies();
    assert!(replies[0].starts_with("Critical"), "{replies:?}");
    assert!(replies[1..].iter().all(|reply| reply.contains("This may be a duplicate")), "{replies:?}");
}

#[tokio::test]
async fn bot_passes() {
    let expected = [
        (Fault::throttled(RetryAfter::None), Some(Throttled), None),
        (Fault::Instead(text(403, "<html>a proxy</html>")), Some(Unauthorized), None),
        (Fault::status(302), Some(Misconfigured), None),
        (Fault::Close(Point::HalfBody), Some(Unconfirmed), None),
        (Fault::After(text(200, "not Slack")), Some(Unconfirmed), None),
    ];
    let rejected = Notification { message: REJECTED.to_owned(), ..sample::notification("odd").with_revision(7) };
    let tests = SinkTests::http(|| service().with_refused(REJECTED), fast_sink)
        .with_secrets([TOKEN])
        .with_lookup()
        .with_expected(expected)
        .with_error_responses(errors())
        .with_rejected(rejected)
        .with_deletion(|mock, _| mock.delete_all())
        .with_rotation(|mock| mock.set_token_good(false), |mock| mock.set_token_good(true))
        .with_check_after_rise(assert_notified_and_second_replies_are_marked);
    tests.run().await;
}

#[tokio::test]
async fn bot_without_search_passes() {
    // A marked duplicate is no copy.
    let view = |mock: &SlackService, issue: &IssueEvent| {
        let shown = mock.shown(issue);
        let messages = mock.messages();
        let posts = messages.iter().map(|message| message.history[0].to_string());
        let episode = issue.episode.to_string();
        let marked = posts.filter(|post| post.contains(&episode) && post.contains("may be a duplicate")).count();
        Shown { copies: shown.copies.saturating_sub(marked).max(shown.copies.min(1)), ..shown }
    };
    SinkTests::http(|| service().without_history(), fast_sink).with_secrets([TOKEN]).with_view(view).run().await;
}

#[tokio::test]
async fn webhook_passes() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(service, webhook)
        .with_secrets(["s3cretHook"])
        .with_optional_body()
        .with_view(SlackService::shown_at_webhook)
        .with_error_responses(errors())
        .with_rotation(|mock| mock.set_token_good(false), |mock| mock.set_token_good(true));
    tests.run().await;
}
