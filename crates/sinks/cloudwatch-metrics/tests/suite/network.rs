use chrono::TimeDelta;
use tidegate_aws::AwsBuilder;
use tidegate_base::{Clock, Secret};
use tidegate_sink::SinkErrorKind::Unauthorized;
use tidegate_sink::{Probe, Sink, SinkError};
use tidegate_testkit::{ManualClock, sample};

use crate::common::{KEY, SECRET, cloudwatch, deliver, is_accepted, kind, sink_for, whole};
use tidegate_aws_harness::client::{connection, to};
use tidegate_aws_harness::service::serve;

async fn probe(connection: AwsBuilder) -> Result<Probe, SinkError> {
    sink_for(connection.build().expect("a connection")).probe().await
}

#[tokio::test]
async fn probe_checks_the_credentials_without_writing() {
    let mock = cloudwatch();
    let server = serve(&mock).await;
    let probe = sink_for(to(&server.url())).probe().await.expect("a probe");
    assert_eq!(probe.proven(), ["the credentials are valid in eu-west-1"]);
    let [write, region] = probe.unproven() else { panic!("{probe:?}") };
    assert!(write.contains("allow cloudwatch:PutMetricData in the namespace tidegate"), "{write}");
    assert!(region.contains("eu-west-1 is the right region"), "{region}");
    assert_eq!(mock.series().len(), 0);
}

#[tokio::test]
async fn probe_errors_name_the_cause_and_the_setting() {
    let mock = cloudwatch();
    let server = serve(&mock).await;
    let here = || connection(ManualClock::new()).with_endpoint(server.url());
    for (id, secret, parts) in [
        ("AKIDOTHER", "x", ["InvalidClientTokenId", "access_key_id"]),
        (KEY, "s3cretOther", ["SignatureDoesNotMatch", "secret_access_key"]),
    ] {
        let error = probe(here().with_keys(Secret::literal(id), Secret::literal(secret))).await.expect_err("an error");
        assert_eq!(error.kind(), Unauthorized);
        let words = error.words();
        assert!(parts.iter().all(|part| words.contains(part)) && !words.contains("s3cret"), "{words}");
    }
    // The SDK corrects a wrong clock after the first response.
    let late = ManualClock::starting_at(ManualClock::new().now() - TimeDelta::hours(1));
    let late = probe(here().with_clock(late)).await.expect("a probe");
    assert!(late.unproven().iter().any(|item| item.contains("1 h behind AWS's")), "{late:?}");
    mock.set_allowed(false);
    let denied = probe(here()).await.expect_err("denied");
    assert!(denied.kind() == Unauthorized && denied.context().contains("allow cloudwatch:PutMetricData"), "{denied}");
}

#[tokio::test]
async fn accepts_samples_after_the_key_is_restored() {
    let mock = cloudwatch();
    let server = serve(&mock).await;
    let sink = sink_for(to(&server.url()));
    let delivery = sample::delivery(sample::metric("m", 1.0));
    mock.set_key("AKIDOTHER", "other");
    assert_eq!(kind(&deliver(&sink, &delivery).await), Some(Unauthorized));
    mock.set_key(KEY, SECRET);
    assert!(is_accepted(&deliver(&sink, &delivery).await));
    assert_eq!(whole(mock.sample_count()), 1);
}

#[tokio::test]
async fn reads_error_codes_from_the_body() {
    let mock = cloudwatch().without_query_errors();
    mock.set_allowed(false);
    let server = serve(&mock).await;
    let outcome = deliver(&sink_for(to(&server.url())), &sample::delivery(sample::metric("m", 1.0))).await;
    assert_eq!(kind(&outcome), Some(Unauthorized));
}
