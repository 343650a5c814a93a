//! The CPU time of the status pages that list many clusters.

use std::time::Duration;

use tokio::time::sleep;

use super::collector::Collector;
use super::nodes::Cluster;
use super::{PERIOD, SETTLE, config, otlp};
use crate::http::Connection;
use crate::process::{Process, reserve_address};
use crate::report::{count, row, table};
use crate::setting;

const REQUESTS: u32 = 25;
/// Longer than the server keeps a snapshot, so that each request needs a new one.
const PAUSE: Duration = Duration::from_millis(1_200);

/// Runs `home-page`.
pub(crate) async fn measure() {
    let clusters: Vec<Cluster> = (0..setting("BENCH_CLUSTERS").unwrap_or(1_000)).map(Cluster::start).collect();
    let (address, collector) = (reserve_address(), Collector::start(otlp::OTLP));
    let mut agent = Process::agent(address, &config(&clusters, otlp::OTLP, &collector));
    // The strips need a second gossip round.
    sleep(SETTLE + PERIOD).await;
    agent.assert_running();
    table(&format!("The status page with {} clusters:", count(clusters.len())), &["request", "CPU time"]);
    for path in ["/", "/clusters", "/clusters/c0"] {
        let mut total = Duration::ZERO;
        for _ in 0..REQUESTS {
            sleep(PAUSE).await;
            let before = agent.usage().cpu;
            let page = Connection::open(address).await.get(path).await;
            total += agent.usage().cpu.saturating_sub(before);
            assert!(String::from_utf8_lossy(&page).contains("</b> uptime"), "{path} has no strip");
        }
        row(&[&format!("`{path}`"), &format!("{} ms", (total / REQUESTS).as_millis())]);
    }
}
