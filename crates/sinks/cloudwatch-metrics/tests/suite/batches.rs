use std::collections::BTreeMap;

use chrono::TimeDelta;
use tidegate_event::{Event, Labels, Resource, Sample};
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_sink_cloudwatch_metrics::CloudWatchMetrics;
use tidegate_testkit::model::CloudWatchService;
use tidegate_testkit::sample::{self, Episode};

use crate::common::{client, cloudwatch, deliver, is_accepted, is_rejected, metric, over, rejected, sink, whole};

fn deliveries(samples: impl IntoIterator<Item = Sample>) -> Vec<Delivery> {
    samples.into_iter().map(sample::delivery).collect()
}

async fn put(mock: &CloudWatchService, samples: impl IntoIterator<Item = Sample>) -> Vec<Outcome> {
    let outcomes = sink(&client(mock)).deliver(&deliveries(samples)).await.expect("outcomes");
    assert_eq!(mock.complaints(), [""; 0]);
    outcomes
}

/// Returns a sample with a time relative to the others.
fn metric_at(name: &str, value: f64, after: TimeDelta) -> Sample {
    let mut sample = sample::metric(name, value);
    sample.at += after;
    sample
}

/// Returns the number of datums of each request.
fn datums(mock: &CloudWatchService) -> Vec<usize> {
    mock.requests().iter().map(|request| request.datums).collect()
}

#[tokio::test]
async fn combines_samples_of_a_series() {
    let mock = cloudwatch();
    let outcomes = put(&mock, (0..10_000).map(|number| metric(number, 300))).await;
    assert!(outcomes.iter().all(is_accepted));
    let series = mock.series();
    assert_eq!(series.len(), 300);
    for (index, series) in series.iter().enumerate() {
        let mut values: Vec<usize> = series.points.iter().map(|point| whole(point.value)).collect();
        values.sort_unstable();
        let expected: Vec<usize> = (values[0]..10_000).step_by(300).collect();
        assert_eq!(values, expected, "series {index}");
        assert!(series.points.iter().all(|point| whole(point.count) == 1));
    }
    let requests: Vec<_> = mock.requests().into_iter().map(|request| (request.namespace, request.datums)).collect();
    let namespaces = ["tidegate", "tidegate/KurrentDB", "tidegate/host"];
    assert_eq!(requests, namespaces.map(|namespace| (namespace.to_owned(), 100)), "one request per namespace");
}

#[tokio::test]
async fn counts_equal_values_of_a_minute() {
    let mock = cloudwatch();
    let at = |seconds, value| metric_at("m", value, TimeDelta::seconds(seconds));
    put(&mock, [at(1, 2.0), at(59, 1.0), at(0, 2.0), at(60, 2.0), at(2, -0.0), at(3, 0.0)]).await;
    let [series] = &mock.series()[..] else { panic!("{:?}", mock.series()) };
    let points: Vec<_> =
        series.points.iter().map(|point| ((point.at - sample::at()).num_minutes(), point.value, point.count)).collect();
    assert_eq!(points, [(0, 0.0, 2.0), (0, 1.0, 1.0), (0, 2.0, 2.0), (1, 2.0, 1.0)]);
    assert_eq!(datums(&mock), [2]);
}

#[tokio::test]
async fn splits_series_with_many_values() {
    let mock = cloudwatch();
    let samples = (0..10_000).map(|number| sample::metric("m", f64::from(number % 400)));
    assert!(put(&mock, samples).await.iter().all(is_accepted));
    let [series] = &mock.series()[..] else { panic!("{:?}", mock.series()) };
    assert_eq!((series.points.len(), datums(&mock)), (400, vec![3]));
    assert!(series.points.iter().all(|point| whole(point.count) == 25));
}

#[tokio::test]
async fn requests_have_at_most_1000_datums() {
    let mock = cloudwatch();
    let samples = (0..2_001).map(|number| sample::metric(&format!("m{number}"), 1.0));
    assert!(put(&mock, samples).await.iter().all(is_accepted));
    assert_eq!((datums(&mock), mock.series().len()), (vec![1_000, 1_000, 1], 2_001));
}

#[tokio::test]
async fn requests_have_at_most_900_kb_before_compression() {
    let mock = cloudwatch();
    let wide = |number: usize| {
        let labels =
            (0..27).map(|label| (format!("label{label}"), format!("{number:0width$}", width = 40 * (label % 9))));
        let labels: Labels = labels.collect();
        (0..3).map(move |value| sample::metric("m", f64::from(value)).with_labels(labels.clone()))
    };
    assert!(put(&mock, (0..600).flat_map(wide)).await.iter().all(is_accepted));
    let bytes: Vec<usize> = mock.requests().iter().map(|request| request.bytes).collect();
    let (last, full) = bytes.split_last().expect("a request");
    assert!(full.len() > 2 && *last <= 900_000, "{bytes:?}");
    // A datum has some 5,500 bytes, so the computed sizes must be exact.
    assert!(full.iter().all(|bytes| (893_000..=900_000).contains(bytes)), "{bytes:?}");
    let compressed: usize = mock.requests().iter().map(|request| request.sent_bytes).sum();
    assert!(compressed * 10 < bytes.iter().sum(), "{compressed}");
}

#[tokio::test]
async fn rejects_only_samples_that_cloudwatch_never_accepts() {
    let mock = cloudwatch();
    let at = |after| metric_at("m", 1.0, after);
    let many_labels = (0..29).map(|number| (format!("l{number}"), "v")).collect();
    let invalid = [
        (at(-TimeDelta::weeks(2)), "older than two weeks"),
        (at(TimeDelta::hours(2) + TimeDelta::minutes(1)), "two hours ahead"),
        (sample::metric("m", 2_f64.powi(361)), "up to 2^360"),
        (sample::metric("m", -f64::MAX), "up to 2^360"),
        (sample::metric("", 1.0), "no name"),
        (sample::metric("m", 1.0).with_labels(many_labels), "31 dimensions"),
    ];
    let valid = [
        at(TimeDelta::minutes(2) - TimeDelta::weeks(2)),
        at(TimeDelta::hours(2)),
        sample::metric("m", 2_f64.powi(360)),
    ];
    let outcomes = put(&mock, invalid.iter().map(|(sample, _)| sample.clone()).chain(valid)).await;
    for ((_, expected), outcome) in invalid.iter().zip(&outcomes) {
        let Outcome::Rejected(reason) = outcome else { panic!("{expected}: {outcome:?}") };
        assert!(reason.message.contains(expected), "{reason}");
    }
    assert!(outcomes[invalid.len()..].iter().all(is_accepted), "{outcomes:?}");

    let events: [Event; 2] = [sample::log("line").into(), sample::notification("n").into()];
    let client = client(&mock);
    let outcomes = sink(&client).deliver(&events.map(sample::delivery)).await.expect("outcomes");
    assert!(outcomes.iter().all(is_rejected) && client.requests().is_empty(), "{outcomes:?}");
}

#[tokio::test]
async fn sends_values_too_small_for_cloudwatch_as_zero() {
    let mock = cloudwatch();
    let smallest = 2_f64.powi(-359);
    let values = [0.0, -0.0, 2_f64.powi(-361), -2_f64.powi(-361), f64::MIN_POSITIVE, smallest, -smallest];
    let outcomes = put(&mock, values.map(|value| sample::metric("m", value))).await;
    assert!(outcomes.iter().all(is_accepted), "{outcomes:?}");
    let points: Vec<(f64, f64)> = mock.series()[0].points.iter().map(|point| (point.value, point.count)).collect();
    assert_eq!(points, [(-smallest, 1.0), (0.0, 5.0), (smallest, 1.0)]);
}

#[tokio::test]
async fn repeats_a_request_without_the_invalid_datum() {
    let mock = cloudwatch().with_refused("odd");
    let name = |number| if number % 20 == 7 { "odd" } else { "m" };
    let samples = (0..100).map(|number| sample::metric(name(number), f64::from(number)));
    let outcomes = put(&mock, samples.chain([sample::metric("n", 1.0)])).await;
    assert_eq!(rejected(&outcomes), [7, 27, 47, 67, 87]);
    assert_eq!(outcomes.iter().filter(|outcome| is_accepted(outcome)).count(), 96);
    assert_eq!(datums(&mock), [3, 2]);
}

#[tokio::test]
async fn rejects_several_invalid_datums_in_one_delivery() {
    let mock = cloudwatch().with_refused("odd");
    let odd = (0..5).map(|number| {
        let mut sample = sample::metric("odd", 1.0);
        sample.resource = Resource::new().with_node(format!("n{number}"));
        sample
    });
    let outcomes = put(&mock, odd.chain([sample::metric("m", 1.0)])).await;
    assert_eq!((rejected(&outcomes), whole(mock.sample_count())), ((0..5).collect(), 1));
    assert!(is_accepted(&outcomes[5]), "{outcomes:?}");
}

#[tokio::test]
async fn dimensions_are_the_resource_and_the_labels() {
    let mock = cloudwatch();
    let node = Resource::new().with_cluster("Zürich").with_node("10.0.0.2:2113").with_part("/var");
    let labels = Labels::from_iter([("kind", "used"), ("cluster", "x"), ("empty", "")]);
    let sample = Sample::new("system.filesystem.used", node, 1.0, "By", sample::at()).expect("finite");
    put(&mock, [sample.with_labels(labels)]).await;
    let [series] = &mock.series()[..] else { panic!("{:?}", mock.series()) };
    let expected = [
        ("cluster", "Z%C3%BCrich"),
        ("kind", "used"),
        ("label.cluster", "x"),
        ("node", "10.0.0.2:2113"),
        ("part", "/var"),
    ];
    let expected: BTreeMap<String, String> = expected.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    assert_eq!(series.dimensions, expected);
    assert_eq!(
        (&*series.namespace, &*series.name, &*series.unit),
        ("tidegate/host", "system.filesystem.used", "Bytes")
    );
}

#[tokio::test]
async fn only_selected_labels_are_dimensions() {
    let mock = cloudwatch();
    let builder = CloudWatchMetrics::builder(over(client(&mock))).with_labels(["period"]).with_namespace("Databases");
    let batch = deliveries([metric(0, 3), metric(1, 3)]);
    let outcomes = builder.build().expect("a sink").deliver(&batch).await.expect("outcomes");
    assert!(outcomes.iter().all(is_accepted), "{outcomes:?}");
    for series in mock.series() {
        assert_eq!(series.dimensions.keys().collect::<Vec<_>>(), ["cluster", "node", "period"]);
        assert!(series.namespace.starts_with("Databases/"), "{}", series.namespace);
    }
}

#[tokio::test]
async fn issues_are_one_while_open_and_zero_once_closed() {
    let mock = cloudwatch();
    let sink = sink(&client(&mock));
    let disk = Episode::new("disk-usage");
    let Outcome::Accepted(Some(receipt)) = deliver(&sink, &sample::delivery(disk.open())).await else {
        panic!("no receipt")
    };
    let closed = sample::delivery(disk.close()).with_prior(receipt).with_maybe_applied();
    assert!(is_accepted(&deliver(&sink, &closed).await));
    let [series] = &mock.series()[..] else { panic!("{:?}", mock.series()) };
    assert_eq!((&*series.namespace, &*series.name), ("tidegate", "issue.disk-usage"));
    assert_eq!(series.maximum().into_values().collect::<Vec<_>>(), [1.0, 1.0, 0.0], "minute by minute");
}

#[tokio::test]
async fn the_last_minute_has_the_state_of_an_issue_that_returns_within_a_minute() {
    let mock = cloudwatch();
    let sink = sink(&client(&mock));
    let last_minute = || mock.series()[0].maximum().into_values().next_back();
    for round in 0..3 {
        let disk = Episode::new("disk-usage");
        let Outcome::Accepted(Some(receipt)) = deliver(&sink, &sample::delivery(disk.open())).await else {
            panic!("no receipt")
        };
        assert_eq!(last_minute(), Some(1.0), "{round}");
        assert!(is_accepted(&deliver(&sink, &sample::delivery(disk.close()).with_prior(receipt)).await));
        assert_eq!(last_minute(), Some(0.0), "{round}");
    }
}

#[tokio::test]
async fn a_close_without_a_receipt_follows_an_issue_that_has_returned() {
    let mock = cloudwatch();
    let sink = sink(&client(&mock));
    for round in 0..2 {
        let disk = Episode::new("disk-usage");
        assert!(is_accepted(&deliver(&sink, &sample::delivery(disk.open())).await));
        assert!(is_accepted(&deliver(&sink, &sample::delivery(disk.close()).with_maybe_applied()).await));
        assert_eq!(mock.series()[0].maximum().into_values().next_back(), Some(0.0), "{round}");
    }
}
