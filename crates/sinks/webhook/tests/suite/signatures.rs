//! Signatures, verified by another implementation of Standard Webhooks.

use bytes::Bytes;
use http::Request;
use standardwebhooks::Webhook;
use tidegate_base::Secret;
use tidegate_event::EventKind;
use tidegate_sink::Sink;
use tidegate_sink_webhook::{WebhookBuilder, WebhookSink};
use tidegate_testkit::sample;

use crate::common::{OLD_SECRET, RecordedTransport, SECRET, URL, logs, response, webhook};

/// Returns requests with events of each kind. They are signed at the current time, which the other implementation checks.
async fn requests(builder: WebhookBuilder) -> Vec<Request<Bytes>> {
    let transport = RecordedTransport::new([response(204, "")]);
    let sink = WebhookSink::new(builder.build_dialect().expect("a webhook"), transport.clone());
    let mut batch = logs(20);
    batch.extend(EventKind::ALL.map(|kind| sample::delivery(sample::event(kind, 1))));
    batch.push(sample::delivery(sample::log("a \"quoted\" line, ä, 💾, \u{0} and \r\n more")));
    sink.deliver(&batch).await.expect("outcomes");
    transport.requests()
}

fn is_valid(secret: &str, request: &Request<Bytes>) -> bool {
    Webhook::new(secret).expect("a secret").verify(request.body(), request.headers()).is_ok()
}

#[tokio::test]
async fn signatures_are_valid_for_each_configured_secret_only() {
    let requests_with_one = requests(webhook(URL)).await;
    assert_eq!(requests_with_one.len(), 4);
    for request in &requests_with_one {
        assert!(is_valid(SECRET, request), "{:?}", request.headers());
        assert!(!is_valid(OLD_SECRET, request));
    }
    for request in requests(webhook(URL).with_secret(Secret::literal(OLD_SECRET))).await {
        assert!(is_valid(SECRET, &request) && is_valid(OLD_SECRET, &request));
        assert!(!is_valid("whsec_YW5vdGhlci1zZWNyZXQtYW5vdGhlci0wMQ==", &request));
    }
}

#[tokio::test]
async fn signatures_are_invalid_after_any_change() {
    for request in requests(webhook(URL)).await {
        for index in 0..request.body().len() {
            let mut body = request.body().to_vec();
            // Changes the lowest bit, so that the body stays valid UTF-8.
            body[index] ^= 1;
            let changed = request.clone().map(|_| Bytes::from(body));
            assert!(!is_valid(SECRET, &changed), "byte {index}");
        }
        for name in ["webhook-id", "webhook-timestamp", "webhook-signature"] {
            let mut changed = request.clone();
            let mut value = changed.headers()[name].as_bytes().to_vec();
            let index = value.len() - 3;
            value[index] = if value[index] == b'1' { b'2' } else { b'1' };
            changed.headers_mut().insert(name, value.as_slice().try_into().expect("a header value"));
            assert!(!is_valid(SECRET, &changed), "{name}");
        }
    }
}

/// The unit tests of the signature use the same recorded request.
#[test]
fn both_implementations_agree_on_the_recorded_request() {
    let recorded: serde_json::Value =
        serde_json::from_str(include_str!("../responses/request.deliver.json")).expect("a request");
    let body = recorded["body_text"].as_str().expect("a body");
    let signature = Webhook::new(SECRET).expect("a secret").sign("msg_7f3a_1", 1_767_225_600, body.as_bytes());
    assert_eq!(signature.expect("signed"), recorded["headers"]["webhook-signature"].as_str().expect("a signature"));
}
