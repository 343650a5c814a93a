//! The load of several shards on their database.

use std::time::{Duration, Instant};

use tidegate_harness::postgres::Postgres;
use tokio::time::sleep;

use super::collector::Collector;
use super::nodes::{self, Cluster};
use super::{PERIOD, SETTLE, config, otlp};
use crate::http::{Server, empty_response};
use crate::process::{Process, cpu_time_with_children, reserve_address};
use crate::report::{count, row, table};
use crate::setting;

const SHARDS: usize = 3;
const COUNTERS: &str = "SELECT xact_commit, tup_inserted + tup_updated + tup_deleted, pg_current_wal_lsn() - '0/0' \
                        FROM pg_stat_database WHERE datname = current_database()";

/// The totals of the database since its start.
struct Totals {
    at: Instant,
    /// Transactions, written rows and bytes of WAL.
    counters: Vec<f64>,
    cpu: Duration,
}

impl Totals {
    fn of(database: &Postgres) -> Self {
        let counters = database.query(COUNTERS).split('|').map(|text| text.parse().expect("a number")).collect();
        Self { at: Instant::now(), counters, cpu: cpu_time_with_children(database.id()) }
    }
}

/// Runs `shards`. All shards poll the same simulated nodes, which saves sockets.
pub(crate) async fn measure() {
    let database = Postgres::start();
    let total = setting("BENCH_CLUSTERS").unwrap_or(1_000);
    let mut clusters: Vec<Cluster> = (0..total).map(Cluster::start).collect();
    let webhook = Server::start(|_| Some(empty_response(200)));
    let alerts = format!("[[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = 'http://{}/'\n", webhook.address);
    let collectors = [(); SHARDS].map(|()| Collector::start(otlp::OTLP));
    let mut agents = Vec::new();
    for (shard, collector) in collectors.iter().enumerate() {
        let config = config(&clusters, otlp::OTLP, collector) + &alerts;
        let start = || Process::agent_of_shard(reserve_address(), &database.url(), &format!("shard-{shard}"), &config);
        agents.extend([start(), start()]);
    }

    let title = format!("The database of {SHARDS} shards, each with two agents and {} clusters:", count(total));
    table(&title, &["clusters", "transactions/s", "written rows/s", "WAL", "cores of the database"]);
    phase("are discovered", &database, SETTLE).await;
    for collector in &collectors {
        collector.take();
    }
    phase("are healthy", &database, PERIOD).await;
    let polled: usize = collectors.iter().map(|collector| collector.take().nodes.len()).sum();
    clusters.truncate(total - total.div_ceil(10));
    phase("a tenth fails", &database, 2 * PERIOD).await;
    agents.iter_mut().for_each(Process::assert_running);
    let size = database.query("SELECT count(*) || ' records in ' || pg_size_pretty(pg_total_relation_size('tidegate_record')) FROM tidegate_record");
    println!("\nThe state has {size}.");
    let missing = (SHARDS * total * nodes::PER_CLUSTER).saturating_sub(polled);
    if missing > 0 {
        let missing = count(missing);
        println!("\n**The agents fell behind, so these figures are invalid: no samples of {missing} nodes arrived.**");
    }
}

/// Prints the rates of the database during the next `duration`.
async fn phase(name: &str, database: &Postgres, duration: Duration) {
    let before = Totals::of(database);
    sleep(duration).await;
    let after = Totals::of(database);
    let time = after.at - before.at;
    let rate = |index: usize| (after.counters[index] - before.counters[index]) / time.as_secs_f64();
    row(&[
        name,
        &format!("{:.1}", rate(0)),
        &format!("{:.1}", rate(1)),
        &format!("{:.1} kB/s", rate(2) / 1e3),
        &format!("{:.3}", after.cpu.saturating_sub(before.cpu).div_duration_f64(time)),
    ]);
}
