//! The sink over a network with faults.

use std::collections::BTreeSet;
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_event::EventKind;
use tidegate_sink::SinkErrorKind::{Unauthorized, Unconfirmed};
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_sink_webhook::WebhookSink;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{Fault, Point};

use crate::common::{OLD_SECRET, SECRET, clock, deliver, deliver_episode, kind, logs, message, receiver};
use tidegate_testkit::acceptance::serve;

fn sink(url: &str) -> WebhookSink {
    sink_with(url, [SECRET])
}

fn sink_with<const N: usize>(url: &str, secrets: [&str; N]) -> WebhookSink {
    let mut secrets = secrets.into_iter().map(Secret::literal);
    let builder = WebhookSink::builder().with_url(format!("{url}/hook")).with_secret(secrets.next().expect("a secret"));
    let builder = secrets.fold(builder, tidegate_sink_webhook::WebhookBuilder::with_secret);
    builder.with_timeout(Duration::from_secs(5)).build().expect("a sink").with_clock(clock())
}

#[tokio::test]
async fn sends_its_name_as_the_user_agent() {
    let server = serve(&receiver()).await;
    deliver_episode(&sink(&server.url()), &Episode::new("disk-usage")).await;
    let agent = server.received()[0].request.headers()["user-agent"].clone();
    assert!(agent.to_str().expect("text").starts_with("tidegate/"), "{agent:?}");
}

#[tokio::test]
async fn secrets_can_be_changed_without_a_refused_request() {
    let receiver = receiver();
    let server = serve(&receiver).await;
    let [old, both, new] = [
        sink_with(&server.url(), [OLD_SECRET]),
        sink_with(&server.url(), [SECRET, OLD_SECRET]),
        sink_with(&server.url(), [SECRET]),
    ];
    for (accepted, sink, expected) in [
        (vec![OLD_SECRET], &old, None),
        (vec![OLD_SECRET], &both, None),
        (vec![OLD_SECRET, SECRET], &both, None),
        (vec![SECRET], &both, None),
        (vec![SECRET], &new, None),
        (vec![SECRET], &old, Some(Unauthorized)),
    ] {
        receiver.set_secrets(accepted);
        assert_eq!(kind(&deliver(sink, &sample::delivery(sample::issue())).await), expected);
    }
}

#[tokio::test]
async fn revoked_secret_stops_deliveries_and_rejects_nothing() {
    let receiver = receiver();
    let server = serve(&receiver).await;
    let sink = sink(&server.url());
    let all: Vec<Delivery> = EventKind::ALL.map(|kind| sample::delivery(sample::event(kind, 1))).into();
    receiver.set_secrets([OLD_SECRET]);
    for delivery in &all {
        assert_eq!(kind(&deliver(&sink, delivery).await), Some(Unauthorized));
    }
    let outcomes = sink.deliver(&all).await.expect("outcomes");
    assert_eq!(kind(&outcomes[0]), Some(Unauthorized));
    assert!(outcomes[1..].iter().all(|outcome| matches!(outcome, Outcome::Untouched)), "{outcomes:?}");
    receiver.set_secrets([SECRET]);
    let outcomes = sink.deliver(&all).await.expect("outcomes");
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Accepted(_))), "{outcomes:?}");
    assert_eq!(receiver.messages().len(), 4);
}

#[tokio::test]
async fn explains_invalid_and_missing_secrets() {
    let server = serve(&receiver()).await;
    let probe = sink(&server.url()).probe().await.expect("a probe");
    assert_eq!((probe.proven().len(), probe.unproven().len()), (3, 1), "{probe:?}");
    let invalid = sink_with(&server.url(), [OLD_SECRET]);
    assert!(invalid.probe().await.is_ok(), "a probe is not signed");
    assert_eq!(
        message(&deliver(&invalid, &sample::delivery(sample::issue())).await),
        format!(
            "the receiver at {} returned 401 Unauthorized; compare `secret` with the receiver's: unauthorized",
            server.address()
        )
    );
    let missing = WebhookSink::builder()
        .with_url(server.url())
        .with_secret(Secret::from_env("TIDEGATE_NOT_SET"))
        .build()
        .expect("a sink");
    let error = missing.probe().await.expect_err("no secret");
    assert_eq!(error.to_string(), "cannot read the webhook's `secret`: unauthorized");
}

#[tokio::test]
async fn items_keep_their_ids_when_divided_into_other_batches() {
    let receiver = receiver();
    let server = serve(&receiver).await;
    let sink = sink(&server.url());
    let logs = logs(30);
    server.script([Fault::Reset(Point::Applied)]);
    let lost = sink.deliver(&logs[..20]).await.expect("outcomes");
    assert!(lost.iter().all(|outcome| kind(outcome) == Some(Unconfirmed)), "{lost:?}");
    // A paused lane first retries one item, then all others with those that arrived since.
    for batch in [&logs[..1], &logs[1..]] {
        let outcomes = sink.deliver(batch).await.expect("outcomes");
        assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Accepted(None))), "{outcomes:?}");
    }
    let ids: BTreeSet<String> = receiver.messages().into_iter().map(|message| message.id).collect();
    assert_eq!((ids.len(), receiver.items().len(), receiver.repeated()), (3, 30, 20));
    let messages: Vec<String> =
        receiver.items().iter().map(|item| item["message"].as_str().expect("text").to_owned()).collect();
    assert_eq!(messages, (0..30).map(|number| format!("line {number}")).collect::<Vec<_>>());
}
