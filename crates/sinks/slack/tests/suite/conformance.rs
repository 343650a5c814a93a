use tidegate_base::Secret;
use tidegate_event::Notification;
use tidegate_sink_slack::{SlackBuilder, SlackSink};
use tidegate_testkit::conformance::{Report, Suite};
use tidegate_testkit::model::SlackService;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, json, text};

use crate::common::{CHANNEL, TOKEN, service};
use crate::mock::MockedSink;

/// A text that the mock rejects.
const REJECTED: &str = "rejected text";

type Mocked = MockedSink<SlackSink, SlackService>;

async fn mocked(service: SlackService, fault: Fault, build: fn(&str) -> SlackBuilder<SlackSink>) -> Mocked {
    Mocked::new(service, fault, |url| build(url).build().expect("a sink")).await
}

fn bot(url: &str) -> SlackBuilder<SlackSink> {
    SlackSink::builder().with_channel(CHANNEL).with_token(Secret::literal(TOKEN)).with_endpoint(url)
}

fn webhook(url: &str) -> SlackBuilder<SlackSink> {
    SlackSink::builder().with_webhook_url(Secret::literal(format!("{url}/services/T000/B000/s3cretHook")))
}

/// Returns sinks whose service fails, mostly with the secrets in its response.
async fn failing(build: fn(&str) -> SlackBuilder<SlackSink>) -> Vec<Mocked> {
    let echo = format!("no such token: {TOKEN} at s3cretHook");
    let faults = [
        Fault::Garbage,
        Fault::Instead(text(403, echo.clone())),
        Fault::Instead(text(404, echo.clone())),
        Fault::Instead(text(500, echo)),
        Fault::Instead(json(200, &serde_json::json!({ "ok": false, "error": "invalid_auth" }))),
        Fault::Instead(json(200, &serde_json::json!({ "ok": false, "error": TOKEN }))),
    ];
    let mut sinks = Vec::new();
    for fault in faults {
        sinks.push(mocked(service(), fault, build).await);
    }
    sinks
}

fn assert_passed(report: &Report) {
    println!("{report}");
    report.assert_passed();
}

#[tokio::test]
async fn bot_passes() {
    let rejected = Notification { message: REJECTED.to_owned(), ..sample::notification("odd").with_revision(7) };
    let suite = Suite::new(async || mocked(service().with_refused(REJECTED), Fault::None, bot).await)
        .with_view(|sink: &Mocked, issue| sink.mock.shown(issue))
        .with_lookup()
        .with_failing(failing(bot).await)
        .with_server_faults(async |fault| mocked(service(), fault, bot).await)
        .await
        .with_deletion(|sink: &Mocked, _| sink.mock.delete_all())
        .with_rotation(|sink: &Mocked| sink.mock.set_token_good(false), |sink| sink.mock.set_token_good(true))
        .with_rejected(rejected)
        .with_secrets([TOKEN]);
    assert_passed(&suite.run().await);
}

#[tokio::test]
async fn bot_without_search_passes() {
    let suite = Suite::new(async || mocked(service().without_history(), Fault::None, bot).await)
        .with_view(|sink: &Mocked, issue| sink.mock.shown(issue))
        .with_server_faults(async |fault| mocked(service().without_history(), fault, bot).await)
        .await
        .with_secrets([TOKEN]);
    assert_passed(&suite.run().await);
}

#[tokio::test]
async fn webhook_passes() {
    let suite = Suite::new(async || mocked(service(), Fault::None, webhook).await)
        .with_view(|sink: &Mocked, issue| sink.mock.shown_at_webhook(issue))
        .with_failing(failing(webhook).await)
        .with_server_faults(async |fault| mocked(service(), fault, webhook).await)
        .await
        .with_rotation(|sink: &Mocked| sink.mock.set_token_good(false), |sink| sink.mock.set_token_good(true))
        .with_secrets(["s3cretHook"]);
    assert_passed(&suite.run().await);
}
