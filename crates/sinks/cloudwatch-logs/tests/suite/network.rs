use std::collections::BTreeSet;
use std::time::Duration;

use aws_smithy_runtime_api::client::http::{SharedHttpConnector, http_client_fn};
use chrono::TimeDelta;
use tidegate_aws::AwsBuilder;
use tidegate_base::{Random, Secret};
use tidegate_sink::SinkErrorKind::{Misconfigured, Unauthorized, Unavailable, Unconfirmed, Unreachable};
use tidegate_sink::{Sink, SinkError};
use tidegate_sink_cloudwatch_logs::{CloudWatchLogs, CloudWatchLogsBuilder};
use tidegate_testkit::server::{Fault, Point, RandomServerFaults, Server, text};
use tidegate_testkit::{ManualClock, sample};

use crate::common::{GROUP, KEY, SECRET, STREAM, deliver, is_accepted, kind, lines, logs, messages, rejected};
use tidegate_aws_harness::client::{connection, to};
use tidegate_aws_harness::no_hosts;
use tidegate_aws_harness::service::serve;
use tidegate_testkit::acceptance::{ClosedPort, Log};

fn sink(url: &str) -> CloudWatchLogs {
    CloudWatchLogs::builder(to(url), GROUP).build().expect("a sink")
}

fn builder(aws: AwsBuilder) -> CloudWatchLogsBuilder {
    CloudWatchLogs::builder(aws.build().expect("a connection"), GROUP)
}

#[tokio::test]
async fn requests_time_out() {
    let server = serve(&logs()).await.with_fault(Fault::Hang(Point::Applied));
    let aws = connection(ManualClock::new()).with_endpoint(server.url()).with_timeout(Duration::from_millis(200));
    let outcome = deliver(&builder(aws).build().expect("a sink"), &lines(1)[0]).await;
    assert_eq!(kind(&outcome), Some(Unconfirmed), "{outcome:?}");
}

#[tokio::test]
async fn server_error_logs_no_error_of_the_sdk() {
    let (log, _guard) = Log::capture();
    let server = Server::start(|_| text(503, "Service Unavailable")).await;
    let outcome = deliver(&sink(&server.url()), &lines(1)[0]).await;
    assert_eq!(kind(&outcome), Some(Unavailable), "{outcome:?}");
    let log = log.text();
    assert!(log.contains("aws_smithy_runtime") && !log.contains("ERROR"), "{log}");
}

#[tokio::test]
async fn delivers_everything_despite_random_faults() {
    for seed in 0..10 {
        let mock = logs();
        let server = serve(&mock).await.with_faults(RandomServerFaults::new(Random::seeded(seed), 3));
        let sink = sink(&server.url());
        let mut left = lines(50);
        for _ in 0..200 {
            let outcomes = sink.deliver(&left).await.expect("outcomes");
            assert_eq!(rejected(&outcomes), [0; 0], "{outcomes:?}");
            let mut accepted = outcomes.iter().map(is_accepted);
            left.retain(|_| !accepted.next().expect("an outcome"));
            if left.is_empty() {
                break;
            }
        }
        assert!(left.is_empty(), "seed {seed}");
        let stored: BTreeSet<String> = messages(&mock, STREAM).into_iter().collect();
        assert_eq!(stored, (0..50).map(|number| format!("line {number}")).collect(), "seed {seed}");
        assert_eq!(mock.complaints(), [""; 0]);
    }
}

async fn probe(builder: CloudWatchLogsBuilder) -> Result<(Vec<String>, Vec<String>), SinkError> {
    let probe = builder.build().expect("a sink").probe().await?;
    Ok((probe.proven().to_vec(), probe.unproven().to_vec()))
}

#[tokio::test]
async fn probe_checks_credentials_and_group_without_writing() {
    let mock = logs();
    let server = serve(&mock).await;
    let builder = || CloudWatchLogs::builder(to(&server.url()), GROUP);
    let (proven, unproven) = probe(builder()).await.expect("a probe");
    let expected = ["the credentials are valid in eu-west-1".to_owned(), format!("the log group `{GROUP}` exists")];
    assert_eq!(proven, expected);
    let write =
        "the credentials allow logs:PutLogEvents, and logs:CreateLogStream for new nodes (no event was written)";
    assert_eq!(unproven, [write]);
    assert_eq!((mock.streams().len(), mock.requests().len()), (0, 1));

    mock.deny("DescribeLogStreams");
    let (proven, unproven) = probe(builder()).await.expect("a probe");
    assert_eq!(proven.len(), 1);
    assert!(unproven[0].contains("logs:DescribeLogStreams") && unproven[1] == write, "{unproven:?}");

    mock.allow_all();
    mock.delete_group(GROUP);
    assert_eq!(probe(builder()).await.expect_err("no group").kind(), Misconfigured);
    let (proven, unproven) = probe(builder().with_create_group()).await.expect("a probe");
    assert!(proven.len() == 1 && unproven[0].contains("logs:CreateLogGroup"), "{unproven:?}");
    assert_eq!(mock.groups(), [""; 0]);
}

#[tokio::test]
async fn errors_name_the_cause_and_the_setting() {
    let server = serve(&logs()).await;
    let host = server.address().to_string();
    let connection = || connection(ManualClock::new());
    let here = || connection().with_endpoint(server.url());
    let wrong_secret = here().with_secret_access_key(Secret::literal("another"));
    let wrong_key = here().with_access_key_id(Secret::literal("AKIDOTHER"));
    let unset = here().with_keys(Secret::literal(KEY), Secret::from_env("TIDEGATE_NOT_SET"));
    let closed = ClosedPort::reserve();
    let no_hosts = http_client_fn(|_, _| SharedHttpConnector::new(no_hosts::connector()));
    let unknown_region = connection().with_region("xx-nowhere-1").with_http_client(no_hosts);
    let plain = connection().with_endpoint(server.url().replace("http", "https"));
    for (aws, kind, parts) in [
        (wrong_secret, Unauthorized, ["InvalidSignatureException", "check `access_key_id` and `secret_access_key`"]),
        (wrong_key, Unauthorized, ["UnrecognizedClientException", "`region`"]),
        (unset, Unauthorized, ["environment variable", "TIDEGATE_NOT_SET"]),
        (
            connection().with_endpoint(closed.url()),
            Unreachable,
            ["cannot connect to CloudWatch Logs at 127.", "refused"],
        ),
        (
            unknown_region,
            Unreachable,
            ["cannot connect to CloudWatch Logs in xx-nowhere-1: no such host", "check `region`"],
        ),
        (plain, Unreachable, ["TLS handshake", &host]),
    ] {
        let sink = builder(aws).build().expect("a sink");
        let error = sink.probe().await.expect_err("an error");
        assert_eq!(error.kind(), kind, "{error}");
        let words = error.words();
        assert!(parts.iter().all(|part| words.contains(part)), "{parts:?} are not in {words}");
        assert!(!words.contains(SECRET), "{words}");
        let outcome = deliver(&sink, &lines(1)[0]).await;
        assert_eq!(crate::common::kind(&outcome), Some(kind), "{outcome:?}");
    }
}

#[tokio::test]
async fn wrong_clock_is_reported_and_corrected() {
    for (hours, expected) in [(-1, "1 h behind AWS's"), (1, "1 h ahead of AWS's")] {
        let mock = logs();
        let server = serve(&mock).await;
        let clock = ManualClock::starting_at(sample::at() + TimeDelta::hours(hours));
        let sink = builder(connection(clock).with_endpoint(server.url())).build().expect("a sink");
        let probe = sink.probe().await.expect("signed with the service's time");
        let clock = probe.unproven().last().expect("the clock");
        assert!(clock.contains(expected) && clock.contains("NTP"), "{clock}");
        assert!(is_accepted(&deliver(&sink, &lines(1)[0]).await));
        assert_eq!(mock.requests()[0].status, 403);
    }
}
