//! The sink over a network with faults.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_event::IssueEvent;
use tidegate_sink::SinkErrorKind::Unauthorized;
use tidegate_sink::{Outcome, Sink};
use tidegate_sink_pagerduty::PagerDutySink;
use tidegate_testkit::sample;

use crate::common::{KEY, deliver, deliver_until_accepted, kind, service};
use tidegate_testkit::acceptance::serve;

fn sink(url: &str) -> PagerDutySink {
    sink_with(url, Secret::literal(KEY))
}

fn sink_with(url: &str, key: Secret) -> PagerDutySink {
    let builder = PagerDutySink::builder().with_routing_key(key).with_endpoint(url);
    builder.with_timeout(Duration::from_secs(5)).build().expect("a sink")
}

#[tokio::test]
async fn reports_an_invalid_routing_key_without_showing_it() {
    let server = serve(&service()).await;
    let sink = sink_with(&server.url(), Secret::literal("another0s3cret0key00000000000000"));
    let Outcome::Failed(error) = deliver(&sink, &sample::delivery(sample::issue())).await else { panic!("accepted") };
    assert_eq!(error.kind(), Unauthorized);
    let probe = sink.probe().await.expect_err("an invalid key");
    assert_eq!((probe.kind(), probe.to_string()), (error.kind(), error.to_string()));
    assert!(!format!("{error:?} {probe:?} {sink:?} {:?}", sink.dialect()).contains("s3cret"));
    let missing = sink_with(&server.url(), Secret::from_env("TIDEGATE_NOT_SET"));
    let error = missing.probe().await.expect_err("no key");
    assert_eq!(
        error.words(),
        "cannot read PagerDuty's `routing_key`: cannot read the secret from the environment variable \
         TIDEGATE_NOT_SET: it does not exist (unauthorized)"
    );
}

#[tokio::test]
async fn reads_the_routing_key_for_each_request() {
    let server = serve(&service()).await;
    let path = std::env::temp_dir().join(format!("tidegate-pagerduty-{}", std::process::id()));
    std::fs::write(&path, "old").expect("the file is written");
    let sink = sink_with(&server.url(), Secret::from_file(&path));
    let delivery = sample::delivery(sample::issue());
    assert_eq!(kind(&deliver(&sink, &delivery).await), Some(Unauthorized));
    std::fs::write(&path, format!("{KEY}\n")).expect("the file is written");
    let outcome = deliver(&sink, &delivery).await;
    std::fs::remove_file(&path).expect("the file is removed");
    assert!(matches!(outcome, Outcome::Accepted(_)), "{outcome:?}");
}

#[tokio::test]
async fn sends_less_detail_if_the_event_is_too_large() {
    let pagerduty = service().with_largest(1_000);
    let server = serve(&pagerduty).await;
    let long = IssueEvent { cause: "x".repeat(5_000), ..sample::issue() };
    deliver_until_accepted(&sink(&server.url()), long, None).await;
    let statuses: Vec<u16> = pagerduty.requests().iter().map(|request| request.status).collect();
    assert_eq!((statuses, server.received().len()), (vec![413, 202], 2));
    assert_eq!((pagerduty.alerts().len(), pagerduty.complaints()), (1, Vec::new()));
}
