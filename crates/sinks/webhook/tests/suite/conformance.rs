use tidegate_http::HttpTransport;
use tidegate_sink::Outcome;
use tidegate_sink::SinkErrorKind::{Gone, Throttled, Unavailable, Unconfirmed};
use tidegate_sink_webhook::WebhookSink;
use tidegate_testkit::acceptance::{SinkTests, deliver};
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, Point, RetryAfter, Server, text};

use crate::common::{SECRET, clock, receiver, webhook};

/// The largest body accepted by the mock.
const LIMIT: usize = 1_000_000;

fn sink(url: &str) -> WebhookSink<HttpTransport> {
    let dialect = webhook(&format!("{url}/hook/s3cretPath")).build_dialect().expect("a webhook");
    WebhookSink::new(dialect, HttpTransport::new().expect("a transport")).with_clock(clock())
}

fn assert_each_event_once_and_in_order(receiver: &WebhookReceiver) {
    let types: Vec<String> = receiver.messages().into_iter().map(|message| message.r#type).collect();
    assert_eq!(types, ["issue.opened", "issue.updated", "issue.closed"].repeat(4));
}

/// The rule about revoked secrets does not apply: it requires a probe that checks the secret. See `network.rs`.
#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let expected = [
        (Fault::throttled(RetryAfter::None), Some(Throttled), None),
        (Fault::status(302), Some(Unavailable), None),
        (Fault::status(410), Some(Gone), None),
        (Fault::Garbage, Some(Unconfirmed), None),
    ];
    let tests = SinkTests::http(|| receiver().with_limit(LIMIT), sink)
        .with_secrets([SECRET, "s3cretPath"])
        .with_expected(expected)
        .with_rejected(sample::log(&"x".repeat(LIMIT)))
        .with_check_after_faults(assert_each_event_once_and_in_order);
    tests.run().await;
}

#[tokio::test]
async fn a_200_with_half_of_its_body_is_a_delivery() {
    let receiver = Server::start(|_| text(200, "received")).await;
    receiver.script([Fault::Close(Point::HalfBody)]);
    let outcome = deliver(&sink(&receiver.url()), &sample::delivery(sample::issue())).await;
    assert!(matches!(outcome, Outcome::Accepted(_)), "{outcome:?}");
}
