//! One cluster of three nodes: the cost of monitoring it, and the time from an outage to its page.

pub(crate) mod node_agents;

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use chrono::Utc;
use futures::future::join_all;
use serde_json::Value;
use tidegate_base::ManualClock;
use tidegate_mock_kurrentdb::{Cluster, Nodes};
use tokio::time::sleep;

use crate::http::{Server, empty_response};
use crate::metrics::collector::Collector;
use crate::metrics::otlp::OTLP;
use crate::process::Process;
use crate::report::{Values, megabytes, row, table};

const WARM_UP: Duration = Duration::from_secs(35);
const PERIOD: Duration = Duration::from_mins(2);
const DAY: Duration = Duration::from_hours(24);
/// The seconds from the warm-up to an outage. They vary its distance from the next gossip round.
const OFFSETS: [u64; 11] = [0, 3, 6, 9, 12, 15, 18, 21, 24, 27, 30];
/// A run fails without a page in this time.
const PAGE_TIMEOUT: Duration = Duration::from_mins(5);

type Outage = fn(&Cluster);

const OUTAGES: [(&str, Outage); 3] = [
    ("two nodes crash", |cluster| (1..=2).for_each(|node| cluster.kill(node))),
    ("all nodes crash", |cluster| (1..=3).for_each(|node| cluster.kill(node))),
    ("all nodes hang", |cluster| (1..=3).for_each(|node| cluster.hang(node))),
];

/// A simulated cluster with its own agent and pager.
struct Monitored {
    cluster: Cluster,
    agent: Process,
    /// The arrival of the first critical alert.
    paged_at: Arc<OnceLock<Instant>>,
    _servers: (Nodes, Server),
}

impl Monitored {
    /// Starts the agent with `more_config`, and waits for the warm-up.
    async fn start(more_config: &str) -> Self {
        let cluster = Cluster::builder().insecure().with_clock(ManualClock::starting_at(Utc::now())).build();
        let nodes = cluster.serve().await.expect("free ports");
        let paged_at = Arc::new(OnceLock::new());
        let first_page = Arc::clone(&paged_at);
        let pager = Server::start(move |request| {
            let event: Value = serde_json::from_slice(&request.body).ok()?;
            if event["data"]["severity"] == "critical" {
                first_page.get_or_init(Instant::now);
            }
            Some(empty_response(200))
        });
        let config = format!(
            "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\n\
             [[integration]]\nname = 'pager'\nsink = 'webhook'\nurl = 'http://{}/'\n{more_config}",
            nodes.urls(),
            pager.address
        );
        let agent = Process::agent(([127, 0, 0, 1], 0).into(), &config);
        let mut monitored = Self { cluster, agent, paged_at, _servers: (nodes, pager) };
        monitored.play(WARM_UP).await;
        monitored
    }

    /// Runs the cluster in real time, at most until a page arrives.
    async fn play(&mut self, time: Duration) {
        let began = Instant::now();
        while began.elapsed() < time && self.paged_at.get().is_none() {
            sleep(Duration::from_millis(250)).await;
            self.cluster.advance((Utc::now() - self.cluster.now()).to_std().unwrap_or_default());
            self.agent.assert_running();
        }
    }

    async fn stay_healthy(&mut self, time: Duration) {
        self.play(time).await;
        assert!(self.paged_at.get().is_none(), "a page for a healthy cluster:\n{}", self.agent.log());
    }
}

/// Runs `cluster`.
pub(crate) async fn measure() {
    let collector = Collector::start(OTLP);
    let address = collector.address();
    let otlp =
        format!("[[integration]]\nname = 'metrics'\nsink = 'otlp'\nsource = 'metrics'\nendpoint = 'http://{address}'");
    let delays = OUTAGES.map(|(_, outage)| join_all(OFFSETS.map(|offset| time_to_page(outage, offset))));
    let delays = join_all(delays).await;
    let (alerts, metrics) = tokio::join!(cost(""), cost(&otlp));
    assert!(collector.take().samples > 0, "tidegate has not forwarded its samples");

    table(
        "One healthy cluster of three nodes:",
        &["sends", "CPU time per minute", "peak memory", "disk writes per day"],
    );
    for (sends, [cpu, memory, written]) in [("alerts", alerts), ("alerts, and all metrics to OTLP", metrics)] {
        row(&[sends, &cpu, &memory, &written]);
    }
    table("From an outage to its page:", &["outage", "seconds"]);
    for ((name, _), delays) in OUTAGES.iter().zip(delays) {
        row(&[name, &Values::of(&delays, Duration::as_secs_f64).with_range()]);
    }
}

/// Returns the CPU time, the memory and the disk writes, as table cells.
async fn cost(more_config: &str) -> [String; 3] {
    let mut monitored = Monitored::start(more_config).await;
    let cpu_before = monitored.agent.usage().cpu;
    let written_before = monitored.agent.written_bytes();
    monitored.stay_healthy(PERIOD).await;
    let usage = monitored.agent.usage();
    let cores = usage.cpu.saturating_sub(cpu_before).div_duration_f64(PERIOD);
    let written = (monitored.agent.written_bytes() - written_before) * DAY.div_duration_f64(PERIOD);
    assert!(written > 0.0, "no disk writes were counted; set TMPDIR to a directory on a disk");
    [format!("{:.2} s", cores * 60.0), megabytes(usage.peak_memory), megabytes(written)]
}

async fn time_to_page(outage: Outage, offset: u64) -> Duration {
    let mut monitored = Monitored::start("").await;
    monitored.stay_healthy(Duration::from_secs(offset)).await;
    outage(&monitored.cluster);
    let began = Instant::now();
    monitored.play(PAGE_TIMEOUT).await;
    let paged_at = monitored.paged_at.get().unwrap_or_else(|| panic!("no page:\n{}", monitored.agent.log()));
    paged_at.duration_since(began)
}
