//! The cost of measuring 500 consumers, next to an agent without any.

use std::fmt::Write as _;
use std::time::Duration;

use tidegate_mock_kurrentdb::Cluster;

use crate::http::Connection;
use crate::process::{Process, reserve_address};
use crate::report::{count, megabytes, row, table};

const CONSUMERS: usize = 500;
const SECOND: Duration = Duration::from_secs(1);

/// Runs `consumers`.
pub(crate) async fn measure() {
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    let source = format!(
        "[[integration]]\nname = 'ops'\nsink = 'console'\n[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\n",
        nodes.urls()
    );
    let mut config = source.clone();
    for name in (0..CONSUMERS).map(|number| format!("model{number}")) {
        cluster.streams(|streams| streams.read_model(&name).writes = 1);
        let _ = write!(
            config,
            "[[source.consumer]]\nname = '{name}'\nstream = '$all'\nstream_prefixes = ['{name}-']\ncheckpoint.stream = 'checkpoint_{name}'\n"
        );
    }
    cluster.advance(10 * SECOND);
    let address = reserve_address();
    let agents = [Process::agent(address, &config), Process::agent(reserve_address(), &source)];
    play(&cluster, 25).await;
    let before = agents.each_ref().map(|agent| agent.usage().cpu);
    let calls = play(&cluster, 60).await;
    table(
        "Busy consumers with a filter on `$all` and a checkpoint stream, for 60 s:",
        &["consumers", "gRPC calls", "cores", "peak memory"],
    );
    for ((agent, before), (consumers, calls)) in agents.iter().zip(before).zip([(CONSUMERS, calls), (0, 0)]) {
        let usage = agent.usage();
        let cores = usage.cpu.saturating_sub(before).div_duration_f64(60 * SECOND);
        row(&[&count(consumers), &count(calls), &format!("{cores:.4}"), &megabytes(usage.peak_memory)]);
    }
    let report = Connection::open(address).await.get("/api/v1/clusters/orders").await;
    let report: serde_json::Value = serde_json::from_slice(&report).expect("JSON");
    let measured = report["consumers"].as_array().into_iter().flatten().filter(|one| one["lag_seconds"].is_number());
    assert_eq!(measured.count(), CONSUMERS, "consumers with a known lag");
}

/// Runs the cluster in real time, and returns the number of gRPC calls.
async fn play(cluster: &Cluster, seconds: u32) -> usize {
    let mut ticks = tokio::time::interval_at(tokio::time::Instant::now() + SECOND, SECOND);
    for _ in 0..seconds {
        ticks.tick().await;
        cluster.advance(SECOND);
    }
    cluster.streams(|streams| std::mem::take(&mut streams.calls)).values().sum()
}
