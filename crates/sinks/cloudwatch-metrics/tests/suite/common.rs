use tidegate_aws::AwsConnection;
use tidegate_event::{Labels, Resource, Sample};
use tidegate_sink::Outcome;
use tidegate_sink_cloudwatch_metrics::CloudWatchMetrics;
use tidegate_testkit::model::CloudWatchService;
use tidegate_testkit::{ManualClock, sample};

pub(crate) use tidegate_aws_harness::client::{KEY, MockClient, SECRET, deliver, is_accepted, kind, over, rejected};
pub(crate) use tidegate_aws_harness::service::client;

/// A mock at the time of the samples.
pub(crate) fn cloudwatch() -> CloudWatchService {
    CloudWatchService::new(KEY, SECRET).with_clock(ManualClock::new())
}

pub(crate) fn sink(client: &MockClient) -> CloudWatchMetrics {
    sink_for(over(client.clone()))
}

pub(crate) fn is_rejected(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Rejected(_))
}

/// Returns a sample of one of `series` series, which have three names in different namespaces.
pub(crate) fn metric(number: usize, series: usize) -> Sample {
    let (number, index) = (u32::try_from(number).expect("a small number"), number % series);
    let name = ["system.load.1m", "kurrentdb_sys_cpu", "tidegate.core_load"][index % 3];
    let node = Resource::new().with_cluster("orders").with_node(format!("10.0.0.{}:2113", index / 3));
    let labels = Labels::from_iter([("period", "1m"), ("otel_scope_name", "KurrentDB.Core")]);
    Sample::new(name, node, f64::from(number), "1", sample::at()).expect("finite").with_labels(labels)
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small positive number")]
pub(crate) fn whole(number: f64) -> usize {
    number.round() as usize
}

pub(crate) fn sink_for(connection: AwsConnection) -> CloudWatchMetrics {
    CloudWatchMetrics::builder(connection).build().expect("a sink")
}
