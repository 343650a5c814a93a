//! The receiver with the real sink, and with messages signed by another implementation.

use std::sync::{Arc, Mutex};

use axum::http::HeaderMap;
use tidegate_base::Secret;
use crate::programs::webhook_receiver::{Refusal, Verifier, app};
use tidegate_sink::{Delivery, Outcome, Sink, SinkErrorKind};
use tidegate_sink_webhook::WebhookSink;
use tidegate_testkit::sample::{self, Episode};
use tokio::net::TcpListener;

const SECRET: &str = "whsec_dGlkZWdhdGUtYWNjZXB0YW5jZS1zZWNyZXQtMDE=";
const OTHER_SECRET: &str = "whsec_b2xkLXNlY3JldC1vbGQtc2VjcmV0LTAx";

/// Starts a receiver. Returns its address and the lines it prints.
async fn receiver() -> (String, Arc<Mutex<Vec<String>>>) {
    let lines: Arc<Mutex<Vec<String>>> = Arc::default();
    let printed = Arc::clone(&lines);
    let app = app(verifier(), move |line| printed.lock().expect("not poisoned").push(line));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}/hook", listener.local_addr().expect("an address"));
    tokio::spawn(async move { axum::serve(listener, app).await });
    (url, lines)
}

fn verifier() -> Verifier {
    Verifier::new([SECRET]).expect("a secret")
}

fn sink(url: &str, secrets: &[&str]) -> WebhookSink {
    let (first, others) = secrets.split_first().expect("a secret");
    let builder = WebhookSink::builder().with_url(url).with_secret(Secret::literal(*first));
    let builder = others.iter().fold(builder, |builder, secret| builder.with_secret(Secret::literal(*secret)));
    builder.build().expect("a sink")
}

async fn deliver(sink: &WebhookSink, batch: &[Delivery]) -> Vec<Outcome> {
    sink.deliver(batch).await.expect("outcomes")
}

#[tokio::test]
async fn prints_each_event_once() {
    let (url, lines) = receiver().await;
    let sink = sink(&url, &[SECRET]);
    let disk = Episode::new("disk-usage");
    let logs = |count: u32| {
        (0..count).map(|number| sample::delivery(sample::log(&format!("line {number}")))).collect::<Vec<_>>()
    };
    let (opened, closed) = (sample::delivery(disk.open()), sample::delivery(disk.close()));
    let message = sample::notification("n-1").message;
    let notification = sample::delivery(sample::notification("n-1"));
    let metric = sample::delivery(sample::metric("system.load.1m", 1.5));
    // As after lost responses: a larger batch with the same logs, and an issue that opens after it closed.
    let repeated = vec![opened.clone(), notification.clone()];
    for batch in [vec![opened], logs(2), logs(3), vec![closed, notification, metric], repeated] {
        for outcome in deliver(&sink, &batch).await {
            assert!(matches!(outcome, Outcome::Accepted(_)), "{outcome:?}");
        }
    }
    assert_eq!(
        *lines.lock().expect("not poisoned"),
        [
            format!("open    warning {}: {}", disk.key().id(), disk.open().summary),
            "log     line 0".to_owned(),
            "log     line 1".to_owned(),
            "log     line 2".to_owned(),
            format!("closed  warning {}: {}", disk.key().id(), disk.close().summary),
            format!("note    {message}"),
            "metric  system.load.1m = 1.5".to_owned(),
        ]
    );
}

#[tokio::test]
async fn accepts_a_message_if_one_of_its_secrets_matches() {
    let (url, lines) = receiver().await;
    let batch = [sample::delivery(sample::issue())];
    let outcomes = deliver(&sink(&url, &[OTHER_SECRET]), &batch).await;
    let [Outcome::Failed(error)] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert_eq!(error.kind(), SinkErrorKind::Unauthorized);
    assert!(lines.lock().expect("not poisoned").is_empty());
    assert!(matches!(deliver(&sink(&url, &[OTHER_SECRET, SECRET]), &batch).await[0], Outcome::Accepted(_)));
    sink(&url, &[SECRET]).probe().await.expect("a reachable receiver");
}

/// The headers of a message signed by another implementation.
fn signed(body: &[u8], at: i64) -> HeaderMap {
    let signature = standardwebhooks::Webhook::new(SECRET).expect("a secret").sign("msg_1", at, body).expect("signed");
    let values = [("webhook-id", "msg_1"), ("webhook-timestamp", &at.to_string()), ("webhook-signature", &signature)];
    values.map(|(name, value)| (name.parse().expect("a name"), value.parse().expect("a value"))).into_iter().collect()
}

#[test]
fn verifies_content_and_time() {
    let verifier = Verifier::new([OTHER_SECRET, SECRET]).expect("secrets");
    let body = br#"{"type":"issue.opened","timestamp":"2026-01-01T00:00:00.000Z","data":{}}"#;
    let headers = signed(body, 1_000_000);
    for (now, result) in [
        (1_000_300, Ok("msg_1")),
        (1_000_301, Err(Refusal::Timestamp)),
        (999_700, Ok("msg_1")),
        (999_699, Err(Refusal::Timestamp)),
    ] {
        assert_eq!(verifier.verify(&headers, body, now), result);
    }
    for index in 0..body.len() {
        let mut changed = body.to_vec();
        changed[index] ^= 1;
        assert_eq!(verifier.verify(&headers, &changed, 1_000_000), Err(Refusal::Signature), "byte {index}");
    }
}

#[test]
fn refuses_missing_and_malformed_signatures() {
    for name in ["webhook-id", "webhook-timestamp", "webhook-signature"] {
        let mut headers = signed(b"{}", 7);
        headers.remove(name);
        assert_eq!(verifier().verify(&headers, b"{}", 7), Err(Refusal::Header(name)));
    }
    for value in ["", "v1", "v1,", "v1,AAAA", "v2,n0", "v1a,AAAA"] {
        let mut headers = signed(b"{}", 7);
        headers.insert("webhook-signature", value.parse().expect("a value"));
        assert_eq!(verifier().verify(&headers, b"{}", 7), Err(Refusal::Signature), "{value}");
    }
    assert!(Verifier::new(["s3cret"]).is_err_and(|error| !error.contains("s3cret")));
    assert!(Verifier::new([]).is_err());
}
