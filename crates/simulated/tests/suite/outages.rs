//! The node that causes an outage has no alert of its own.

use std::time::Duration;

use tidegate_detect::{ClusterConsensus, Detector};
use tidegate_mock_kurrentdb::Cluster;
use tidegate_source_kurrentdb::KurrentDb;
use tokio::time::Instant;

use crate::monitor::Monitor;

#[tokio::test(start_paused = true)]
async fn a_second_node_that_hangs_opens_only_the_outage() {
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    let clock = Monitor::clock();
    let source = KurrentDb::builder("orders").with_nodes(nodes.urls()).with_clock(clock).without_metrics();
    let detectors = [ClusterConsensus::availability(), ClusterConsensus::builder()]
        .map(|builder| Box::new(builder.build().expect("valid settings")) as Box<dyn Detector>);
    let mut monitor = Monitor::open(source.build().expect("valid settings"), detectors.into(), clock).await;
    for second in 1..=160 {
        match second {
            40 => cluster.kill(3),
            // The leader lists it as alive until its heartbeat times out.
            100 => cluster.hang(2),
            _ => {}
        }
        cluster.advance(Duration::from_secs(1));
        monitor.run_until(Instant::now() + Duration::from_secs(1)).await;
    }
    let issues = monitor.issues(monitor.started, 1.0);
    let kinds: Vec<&str> = issues.iter().map(|issue| &*issue.kind).collect();
    let lines: Vec<String> = issues.iter().map(ToString::to_string).collect();
    assert_eq!(kinds, [ClusterConsensus::KIND, ClusterConsensus::UNAVAILABLE], "{lines:#?}");
}
