//! The metrics of many KurrentDB clusters, sent to OTLP and to CloudWatch.

pub(crate) mod cloudwatch;
pub(crate) mod collector;
pub(crate) mod fleet;
pub(crate) mod fleet_nodes;
pub(crate) mod floor;
pub(crate) mod forward;
pub(crate) mod home_page;
mod nodes;
pub(crate) mod otlp;
pub(crate) mod shards;
pub(crate) mod webhook;

use std::fmt::Write as _;
use std::time::Duration;

use collector::{Collector, Destination};
use nodes::Cluster;
use tokio::time::sleep;

use crate::process::{Process, reserve_address};
use crate::report::{count, megabytes, rounded, row, table};
use crate::setting;

/// The time for the first poll of each node, with its connection.
const SETTLE: Duration = Duration::from_secs(20);
/// With the default intervals, each node gets one request for its gossip and two for its metrics in this time.
const PERIOD: Duration = Duration::from_secs(30);
const POLLS_PER_PERIOD: usize = 2;

/// Runs `metrics`.
pub(crate) async fn compare() {
    let clusters: Vec<Cluster> = (0..setting("BENCH_CLUSTERS").unwrap_or(1_000)).map(Cluster::start).collect();
    for destination in [otlp::OTLP, cloudwatch::CLOUDWATCH, cloudwatch::ESSENTIAL] {
        if clusters.len() < destination.min_clusters {
            println!("\n{} needs at least {} clusters.", destination.name, destination.min_clusters);
        } else {
            measure(&clusters, destination).await;
        }
    }
}

async fn measure(clusters: &[Cluster], destination: Destination) {
    let nodes = clusters.len() * nodes::PER_CLUSTER;
    let collector = Collector::start(destination);
    let mut agent = Process::agent(reserve_address(), &config(clusters, destination, &collector));
    sleep(SETTLE).await;
    agent.assert_running();
    collector.take();
    let before = agent.usage().cpu;
    sleep(PERIOD).await;
    agent.assert_running();
    let cpu = agent.usage().cpu.saturating_sub(before);
    let peak_memory = agent.usage().peak_memory;
    let received = collector.take();
    drop(agent);
    assert!(received.samples > 0, "no samples arrived");

    let floor = floor::measure(clusters, received.bytes / (nodes * POLLS_PER_PERIOD)).await;
    let title = format!(
        "{} clusters of three nodes send {} samples/s in {:.1} MB/s to {}:",
        count(clusters.len()),
        rounded(received.samples as f64 / PERIOD.as_secs_f64()),
        received.bytes as f64 / 1e6 / PERIOD.as_secs_f64(),
        destination.name,
    );
    table(&title, &["program", "cores", "CPU per sample", "peak memory", "CPU ratio"]);
    for (program, time, memory) in [("tidegate", cpu, peak_memory), ("floor", floor.cpu, floor.peak_memory)] {
        row(&[
            program,
            &format!("{:.3}", time.div_duration_f64(PERIOD)),
            &format!("{:.2} µs", time.as_secs_f64() * 1e6 / received.samples as f64),
            &megabytes(memory),
            &format!("{:.2}", cpu.div_duration_f64(time)),
        ]);
    }
    if received.nodes.len() < nodes {
        let missing = count(nodes - received.nodes.len());
        println!("\n**The agent fell behind, so these figures are invalid: no samples of {missing} nodes arrived.**");
    }
}

/// Returns the samples a second that reach a service with this delay.
pub(crate) async fn rate(clusters: usize, destination: Destination, delay: Duration) -> f64 {
    let clusters: Vec<Cluster> = (0..clusters).map(Cluster::start).collect();
    let collector = Collector::with_delay(destination, delay);
    let mut agent = Process::agent(reserve_address(), &config(&clusters, destination, &collector));
    sleep(SETTLE).await;
    collector.take();
    sleep(PERIOD).await;
    agent.assert_running();
    collector.take().samples as f64 / PERIOD.as_secs_f64()
}

fn config(clusters: &[Cluster], destination: Destination, collector: &Collector) -> String {
    let (settings, key, endpoint) = (destination.settings, destination.address_key, collector.address());
    let mut config =
        format!("[[integration]]\nname = 'metrics'\n{settings}\nsource = 'metrics'\n{key} = 'http://{endpoint}'\n");
    if destination.is_essential {
        config.push_str("metrics = 'essential'\n");
    }
    for (number, cluster) in clusters.iter().enumerate() {
        let nodes: Vec<String> = cluster.addresses().map(|address| format!("http://{address}")).collect();
        let _ = write!(
            config,
            "[[source]]\ntype = 'kurrentdb'\nname = 'c{number}'\ncluster = 'c{number}'\nnodes = {nodes:?}\n\
             expected_nodes = 3\nphysical_cores = 4\nphysical_memory = '64GiB'\n"
        );
    }
    config
}
