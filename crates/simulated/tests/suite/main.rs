//! Tests of the source and of the public interface.

mod advice;
#[path = "../shared/agreeing.rs"]
mod agreeing;
#[path = "../shared/console.rs"]
#[expect(dead_code, reason = "only the replays compare texts")]
mod console;
mod console_format;
mod coverage;
mod facts;
mod healthy;
#[path = "../shared/monitor.rs"]
mod monitor;
mod outages;
mod recording;
mod reloads;
mod restarts;
mod router;
mod scenarios;

use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use tidegate_event::{Event, Signal};
use tidegate_harness::extent::runs_all;
use tidegate_simulated::{Accelerated, Cluster, ClusterBuilder, Progress, SimulatedErrorKind};
use tidegate_source::Source;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Returns whether this run plays the scenario of a kind of issue.
fn is_selected(kind: &str) -> bool {
    runs_all() || ["cluster-unavailable", "disk-usage", "events-lost", "node-fatal"].contains(&kind)
}

fn cluster(speed: f64) -> Cluster {
    Cluster::builder().with_speed(speed).build().expect("valid settings")
}

async fn get(address: SocketAddr, path: &str) -> String {
    let mut stream = TcpStream::connect(address).await.expect("a connection");
    let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect("a response");
    response
}

#[tokio::test(start_paused = true)]
async fn the_source_has_views_and_the_standard_samples_of_each_node() {
    let cluster =
        Cluster::builder().with_speed(120.0).with_clock(monitor::Monitor::clock()).build().expect("valid settings");
    let mut intakes = cluster.open(None).await.expect("an open source");
    let (mut names, mut views, mut last) = (Vec::new(), None, None);
    while names.len() < 60 || views.is_none() {
        let intake = intakes.next().await.expect("an intake").expect("no error");
        assert!(intake.cursor.is_none());
        for signal in intake.signals {
            match signal {
                Signal::Event(Event::Metric(sample)) => {
                    let part = sample.resource.part.as_ref().map(|part| format!(" of {part}")).unwrap_or_default();
                    if sample.name.starts_with("system.") {
                        let node = sample.resource.node.clone().expect("a node");
                        names.push((node.to_string(), format!("{}{part}", sample.name)));
                    }
                    assert!(last.is_none_or(|last| last <= sample.at + Duration::from_millis(100)));
                    last = Some(sample.at);
                }
                Signal::Views(round) => views = Some(round),
                other => panic!("{other:?}"),
            }
        }
    }
    let expected = [
        "system.cpu.physical.count",
        "system.filesystem.count",
        "system.filesystem.listed of /var/lib/kurrentdb",
        "system.filesystem.size of /var/lib/kurrentdb",
        "system.filesystem.used of /var/lib/kurrentdb",
        "system.load.15m",
        "system.load.1m",
        "system.load.5m",
        "system.memory.available",
        "system.memory.total",
        "system.memory.used",
    ];
    for address in cluster.addresses() {
        let of_node = names.iter().filter(|(node, _)| *node == address.to_string());
        let mut names: Vec<&str> = of_node.map(|(_, name)| name.as_str()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names, expected, "{address}");
    }
    let views = views.expect("a round of gossip");
    assert_eq!((views.expected, views.nodes.len()), (Some(3), 3));
    let digests: Vec<_> = views.nodes.iter().map(|node| node.view.as_ref().expect("a view").digest).collect();
    assert!(digests.iter().all(|digest| *digest == digests[0]), "the views are equal");
}

#[tokio::test]
async fn the_nodes_respond_while_the_source_is_open() {
    let cluster = cluster(24.0);
    let intakes = cluster.open(None).await.expect("an open source");
    for address in cluster.addresses() {
        let gossip = get(*address, "/gossip").await;
        assert!(gossip.contains(&format!("\"serverPort\": {}", address.port())), "{gossip}");
        assert!(get(*address, "/metrics").await.contains("kurrentdb_sys_load_avg{"));
    }
    drop(intakes);
    let response = tokio::time::timeout(Duration::from_millis(200), async {
        let mut stream = TcpStream::connect(cluster.addresses()[0]).await?;
        stream.write_all(b"GET /gossip HTTP/1.1\r\n\r\n").await?;
        stream.read_u8().await
    });
    assert!(!matches!(response.await, Ok(Ok(_))));
}

#[tokio::test]
async fn each_opening_plays_the_scenario_from_the_start() {
    let cluster = cluster(120.0);
    let progress = cluster.progress();
    let now = || progress.now().expect("an open source");
    assert_eq!(progress.now(), None);
    for _ in 0..2 {
        let mut intakes = cluster.open(None).await.expect("an open source");
        let moment = now();
        assert!(moment.elapsed < Duration::from_millis(100) && !moment.is_over(), "{moment:?}");
        assert_eq!(&*moment.scene.title, "All three nodes are healthy");
        while now().story < Duration::from_secs(45) {
            intakes.next().await.expect("an intake").expect("no error");
        }
        assert_eq!(&*now().scene.title, format!("The load of {} rises", cluster.addresses()[0]));
    }
}

#[test]
fn two_clusters_have_different_ports() {
    let (first, second) = (cluster(24.0), cluster(24.0));
    assert!(first.addresses().iter().all(|address| !second.addresses().contains(address)));
    assert!(first.addresses().iter().chain(second.addresses()).all(|address| address.ip().is_loopback()));
}

#[test]
fn invalid_settings_are_rejected() {
    for (speed, text) in [(0.0, "0"), (-1.0, "-1"), (f64::NAN, "NaN"), (f64::INFINITY, "inf"), (120.5, "120.5")] {
        let error = Cluster::builder().with_speed(speed).build().expect_err("an invalid speed");
        assert_eq!(error.kind(), SimulatedErrorKind::InvalidSpeed);
        assert_eq!(error.to_string(), format!("speed is {text}; it must be at least 0.1 and at most 120, such as 24"));
    }
    let error = Cluster::builder().with_cluster("").build().expect_err("an empty name");
    assert_eq!(error.kind(), SimulatedErrorKind::Missing);
    assert_eq!(error.to_string(), "cluster is empty; name one, or leave it out");
}

#[test]
fn everything_can_be_sent_to_another_thread() {
    fn is_send<T: Send + std::fmt::Debug>() {}
    fn is_send_and_sync<T: Send + Sync + std::fmt::Debug>() {}
    is_send_and_sync::<Cluster>();
    is_send_and_sync::<Progress>();
    is_send::<Accelerated<Box<dyn tidegate_detect::Detector>>>();
    is_send::<ClusterBuilder>();
}
