use bytes::Bytes;
use chrono::TimeDelta;
use http::Request;
use serde_json::Value;
use tidegate_aws::AwsConnection;
use tidegate_event::{LogRecord, Resource};
use tidegate_sink::Delivery;
use tidegate_sink_cloudwatch_logs::{CloudWatchLogs, CloudWatchLogsBuilder};
use tidegate_testkit::model::LogsService;
use tidegate_testkit::{ManualClock, sample};

pub(crate) use tidegate_aws_harness::client::{KEY, MockClient, SECRET, deliver, is_accepted, kind, over, rejected};
pub(crate) use tidegate_aws_harness::service::{client, logs_error as error, logs_response as response};

pub(crate) const GROUP: &str = "/tidegate/orders";
/// The log stream of the samples.
pub(crate) const STREAM: &str = "orders/10.0.0.2_2113";

/// A mock without a log group.
pub(crate) fn empty() -> LogsService {
    LogsService::new(KEY, SECRET).with_clock(ManualClock::new())
}

/// A mock with the log group.
pub(crate) fn logs() -> LogsService {
    empty().with_group(GROUP)
}

pub(crate) fn builder(client: &MockClient) -> CloudWatchLogsBuilder {
    CloudWatchLogs::builder(over(client.clone()), GROUP)
}

pub(crate) fn sink(client: &MockClient) -> CloudWatchLogs {
    builder(client).build().expect("a sink")
}

/// Returns the names of the requested operations.
pub(crate) fn operations(client: &MockClient) -> Vec<String> {
    let operation = |request: &Request<Bytes>| {
        let target = request.headers()["x-amz-target"].to_str().expect("a text");
        target.split_once('.').expect("an operation").1.to_owned()
    };
    client.requests().iter().map(operation).collect()
}

pub(crate) fn node(node: usize) -> Resource {
    Resource::new().with_cluster("orders").with_node(format!("10.0.0.{node}:2113"))
}

/// Log line number `number`, with a time relative to the samples.
pub(crate) fn line(number: usize, after: TimeDelta) -> LogRecord {
    LogRecord::new(sample::node(), format!("line {number}"), sample::at() + after)
}

pub(crate) fn lines(count: usize) -> Vec<Delivery> {
    (0..count).map(|number| sample::delivery(line(number, TimeDelta::zero()))).collect()
}

/// Returns the stored events of a log stream.
pub(crate) fn objects(mock: &LogsService, stream: &str) -> Vec<Value> {
    mock.events(stream).iter().map(|event| serde_json::from_str(&event.message).expect("JSON")).collect()
}

/// Returns the texts of the stored events.
pub(crate) fn messages(mock: &LogsService, stream: &str) -> Vec<String> {
    objects(mock, stream).iter().map(|event| event["message"].as_str().expect("a message").to_owned()).collect()
}

pub(crate) fn sink_for(connection: AwsConnection) -> CloudWatchLogs {
    CloudWatchLogs::builder(connection, GROUP).with_create_group().build().expect("a sink")
}
