//! Scraping and forwarding, next to vmagent.

use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::time::sleep;

use super::collector::Collector;
use super::otlp::OTLP;
use crate::http::{Server, empty_response, response};
use crate::process::{Process, reserve_address};
use crate::report::{count, megabytes, row, table};
use crate::rules::workload::{self, SERIES_PER_TARGET};
use crate::setting;

/// The default interval with long lines, and a short interval with short lines.
const WORKLOADS: [Workload; 2] = [
    Workload {
        interval: Duration::from_secs(15),
        warm_up: Duration::from_secs(35),
        period: Duration::from_mins(1),
        response: workload::series,
    },
    Workload {
        interval: Duration::from_secs(2),
        warm_up: Duration::from_secs(10),
        period: Duration::from_secs(20),
        response: short_gauges,
    },
];

#[derive(Clone, Copy)]
struct Workload {
    interval: Duration,
    /// The time for the first scrapes, which fill the caches.
    warm_up: Duration,
    period: Duration,
    /// Returns the response of a target at a time after the start.
    response: fn(usize, Duration) -> String,
}

/// Targets that count their requests.
struct Targets {
    workload: Workload,
    servers: Vec<Server>,
    scrapes: Arc<AtomicUsize>,
}

struct Run {
    cpu: Duration,
    peak_memory: f64,
    samples: usize,
}

/// Runs `forward`. Both programs run at the same time, each on its own targets.
pub(crate) async fn compare() {
    for workload in WORKLOADS {
        compare_on(workload).await;
    }
}

fn short_gauges(_target: usize, elapsed: Duration) -> String {
    let mut text = String::new();
    for metric in 0..SERIES_PER_TARGET as u64 / 10 {
        let _ = writeln!(text, "# TYPE shop_metric_{metric} gauge");
        for queue in 0..10 {
            let value = (7 * elapsed.as_secs() + metric * queue) % 9_973;
            let _ =
                writeln!(text, "shop_metric_{metric}{{queue=\"queue-{queue}\",zone=\"eu-{}\"}} {value}.5", queue % 3);
        }
    }
    text
}

async fn compare_on(workload: Workload) {
    let number = setting("BENCH_SERIES").unwrap_or(100_000).div_ceil(SERIES_PER_TARGET);
    let (agent, vmagent) =
        tokio::join!(agent(Targets::start(number, workload)), vmagent(Targets::start(number, workload)));
    let series = count(number * SERIES_PER_TARGET);
    let title = format!("{series} series of {number} targets, every {} s:", workload.interval.as_secs());
    table(&title, &["program", "samples", "CPU per sample", "peak memory", "CPU ratio", "memory ratio"]);
    let each = |run: &Run| run.cpu.as_secs_f64() * 1e6 / run.samples as f64;
    for (program, run) in [("tidegate", &agent), ("vmagent", &vmagent)] {
        row(&[
            program,
            &count(run.samples),
            &format!("{:.2} µs", each(run)),
            &megabytes(run.peak_memory),
            &format!("{:.2}", each(&agent) / each(run)),
            &format!("{:.2}", agent.peak_memory / run.peak_memory),
        ]);
    }
}

async fn agent(targets: Targets) -> Run {
    let collector = Collector::start(OTLP);
    let urls: Vec<String> = targets.servers.iter().map(|target| format!("http://{}/metrics", target.address)).collect();
    let mut config = format!("[[source]]\ntype = 'prometheus'\ncluster = 'shop'\ntargets = {urls:?}\n");
    let _ = writeln!(config, "interval = '{}s'", targets.workload.interval.as_secs());
    let _ = writeln!(config, "[[integration]]\nname = 'metrics'\n{}\nsource = 'metrics'", OTLP.settings);
    let _ = writeln!(config, "endpoint = 'http://{}'", collector.address());
    let mut process = Process::agent(reserve_address(), &config);
    sleep(targets.workload.warm_up).await;
    collector.take();
    let run = targets.measure(&mut process).await;
    assert!(collector.take().samples >= run.samples * 9 / 10, "tidegate has not forwarded its samples");
    run
}

async fn vmagent(targets: Targets) -> Run {
    let bytes = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&bytes);
    let receiver = Server::start(move |request| {
        counted.fetch_add(request.body.len(), Ordering::Relaxed);
        Some(empty_response(204))
    });
    let addresses: Value = targets.servers.iter().map(|target| target.address.to_string()).collect();
    let config = json!({
        "global": {"scrape_interval": format!("{}s", targets.workload.interval.as_secs())},
        "scrape_configs": [{"job_name": "shop", "static_configs": [{"targets": addresses}]}],
    });
    let listen = format!("-httpListenAddr={}", reserve_address());
    let url = format!("-remoteWrite.url=http://{}/api/v1/write", receiver.address);
    let arguments = ["-promscrape.config=config", "-remoteWrite.tmpDataPath=data", &listen, &url];
    let mut process = Process::start("vmagent", &arguments, &config.to_string());
    sleep(targets.workload.warm_up).await;
    bytes.store(0, Ordering::Relaxed);
    let run = targets.measure(&mut process).await;
    // A compressed sample has more than one byte.
    assert!(bytes.load(Ordering::Relaxed) > run.samples, "vmagent has not forwarded its samples");
    run
}

impl Targets {
    fn start(number: usize, workload: Workload) -> Self {
        let began = Instant::now();
        let scrapes = Arc::new(AtomicUsize::new(0));
        let target = |number: usize| {
            let scrapes = Arc::clone(&scrapes);
            Server::start(move |_| {
                scrapes.fetch_add(1, Ordering::Relaxed);
                Some(response(200, "text/plain; version=0.0.4", &(workload.response)(number, began.elapsed())))
            })
        };
        Self { workload, servers: (0..number).map(target).collect(), scrapes }
    }

    async fn measure(&self, process: &mut Process) -> Run {
        process.assert_running();
        let before = process.usage().cpu;
        self.scrapes.store(0, Ordering::Relaxed);
        sleep(self.workload.period).await;
        process.assert_running();
        let usage = process.usage();
        let samples = self.scrapes.load(Ordering::Relaxed) * SERIES_PER_TARGET;
        Run { cpu: usage.cpu.saturating_sub(before), peak_memory: usage.peak_memory, samples }
    }
}
