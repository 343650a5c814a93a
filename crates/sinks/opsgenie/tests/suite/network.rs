//! The sink over a real connection to the Opsgenie mock, with faults.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_sink::SinkErrorKind::Unauthorized;
use tidegate_sink::{Outcome, Sink, SinkErrorKind};
use tidegate_sink_opsgenie::OpsgenieSink;
use tidegate_testkit::model::OpsgenieService;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, Point, RetryAfter};

use crate::common::{KEY, deliver, is_accepted, kind};
use tidegate_testkit::acceptance::serve;

fn service() -> OpsgenieService {
    OpsgenieService::new(KEY)
}

fn sink(url: &str) -> OpsgenieSink {
    sink_with(url, Secret::literal(KEY))
}

fn sink_with(url: &str, key: Secret) -> OpsgenieSink {
    let builder = OpsgenieSink::builder().with_api_key(key).with_endpoint(url).with_polls([Duration::ZERO; 3]);
    builder.with_timeout(Duration::from_secs(5)).build().expect("a sink")
}

#[tokio::test]
async fn a_status_request_is_retried_after_a_5xx_or_a_close_and_fails_the_delivery_after_other_faults() {
    let table = [
        (Fault::status(500), true),
        (Fault::throttled(RetryAfter::None), false),
        (Fault::throttled(RetryAfter::Seconds(600)), false),
        (Fault::Close(Point::Request), true),
        (Fault::status(401), false),
    ];
    for (fault, accepted) in table {
        let server = serve(&service()).await;
        let sink = sink(&server.url());
        server.script([Fault::None, fault.clone()]);
        let outcome = deliver(&sink, &sample::delivery(sample::issue())).await;
        assert_eq!(is_accepted(&outcome), accepted, "{fault:?}: {outcome:?}");
        let may_have_applied = kind(&outcome).is_some_and(SinkErrorKind::may_have_applied);
        assert!(accepted || may_have_applied, "{fault:?}: {outcome:?}");
    }
}

#[tokio::test]
async fn reports_an_invalid_key_without_showing_it() {
    let server = serve(&service()).await;
    let sink = sink_with(&server.url(), Secret::literal("another-s3cret"));
    let Outcome::Failed(error) = deliver(&sink, &sample::delivery(sample::issue())).await else { panic!("accepted") };
    assert_eq!(error.kind(), Unauthorized);
    let probe = sink.probe().await.expect_err("an invalid key");
    assert_eq!((probe.kind(), probe.to_string()), (error.kind(), error.to_string()));
    assert!(!format!("{error:?} {probe:?} {sink:?} {:?}", sink.dialect()).contains("s3cret"));
    let missing = sink_with(&server.url(), Secret::from_env("TIDEGATE_NOT_SET"));
    let error = missing.probe().await.expect_err("no key");
    assert_eq!(error.to_string(), "cannot read the `api_key` of Opsgenie: unauthorized");
}
