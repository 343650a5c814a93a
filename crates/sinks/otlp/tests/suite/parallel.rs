//! The parallel requests of a batch.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::TimeDelta;
use tidegate_event::{Resource, Sample};
use tidegate_harness::protobuf::select;
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_testkit::acceptance::serve;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, Point, Server};

use crate::mock::Collector;
use crate::sink;

/// Returns 3,000 samples for each node, in turns. Each node needs two requests.
fn batch(nodes: i64) -> Vec<Delivery> {
    let sample = |number: i64| {
        let node = Resource::new().with_cluster("orders").with_node(format!("n{}", number % nodes));
        Sample::new("load", node, 1.0, "1", sample::at() + TimeDelta::seconds(number)).expect("finite")
    };
    (0..3_000 * nodes).map(sample).map(sample::delivery).collect()
}

/// Returns the timestamps that the server has stored for each resource.
fn stored(server: &Server) -> BTreeMap<Vec<u8>, Vec<u64>> {
    // A point starts with the tag of its timestamp.
    let time = |point: &[u8]| u64::from_le_bytes(point[1..9].try_into().expect("eight bytes"));
    let mut series = BTreeMap::<_, Vec<_>>::new();
    for received in server.received().iter().filter(|received| received.applied) {
        for node in select(received.request.body(), &[1]) {
            let times = select(node, &[2, 2, 5, 1]).into_iter().map(time);
            series.entry(select(node, &[1])[0].to_vec()).or_default().extend(times);
        }
    }
    series
}

#[tokio::test]
async fn each_node_has_one_request_in_flight() {
    let server = serve(&Collector::default()).await.with_fault(Fault::Hang(Point::Applied));
    let (sink, batch) = (sink(&server.url()), batch(3));
    tokio::select! {
        _ = sink.deliver(&batch) => panic!("the requests wait for each other"),
        () = server.wait_for(3) => {}
    }
    assert_eq!(stored(&server).values().map(Vec::len).collect::<Vec<_>>(), [2_000; 3]);
}

#[tokio::test]
async fn each_series_keeps_its_order_if_one_request_is_slow_or_refused() {
    for fault in [Fault::Delay(Duration::from_millis(50)), Fault::status(400), Fault::status(413), Fault::status(503)] {
        let server = serve(&Collector::default()).await;
        server.script([fault.clone()]);
        let (sink, mut batch) = (sink(&server.url()), batch(3));
        assert!(sink.profile().has_strict_order());
        for _ in 0..2 {
            let mut outcomes = sink.deliver(&batch).await.expect("outcomes").into_iter();
            batch.retain(|_| !matches!(outcomes.next(), Some(Outcome::Accepted(_))));
        }
        let series: Vec<_> = stored(&server).values().map(|times| (times.len(), times.is_sorted())).collect();
        assert_eq!(series, [(3_000, true); 3], "{fault:?}");
    }
}

#[tokio::test]
async fn configured_concurrency_limits_the_requests_of_all_calls() {
    let delay = Duration::from_millis(100);
    let server = serve(&Collector::default()).await.with_fault(Fault::Delay(delay));
    let config = crate::config(&server.url());
    let sink = tidegate_sink_otlp::registration().build_limited(config, Some(1)).expect("a sink");
    let (batch, start) = (batch(3), tokio::time::Instant::now());
    futures::future::try_join_all(batch[..5].chunks(1).map(|one| sink.deliver(one))).await.expect("outcomes");
    assert!(start.elapsed() >= delay * 5, "{:?}", start.elapsed());
}

#[tokio::test]
async fn endpoint_that_times_out_gets_no_more_than_three_requests_at_once() {
    let server = serve(&Collector::default()).await.with_fault(Fault::Hang(Point::Applied));
    let mut config = crate::config(&server.url());
    config.timeout = Some(Duration::from_secs(1));
    let outcomes = config.build_sink().expect("a sink").deliver(&batch(5)).await.expect("outcomes");
    assert_eq!(outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Failed(_))).count(), 6_000);
}
