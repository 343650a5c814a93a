//! Compares the agent with Alertmanager on Linux. `prometheus-alertmanager` must be on the `PATH`.
//!
//! The arguments select the workloads; default: all.
//!
//! | workload | measures |
//! |---|---|
//! | `burst` | the rate of new alerts, each sent to a webhook in a request of its own |
//! | `outages` | the alerts that arrive after a kill, and after a rate limit |
//! | `page` | the CPU time of the status page, and how open pages delay a critical alert; needs no Alertmanager |
//! | `steady` | CPU time and peak memory for alerts in groups that are sent again every minute |
//!
//! | variable | default | meaning |
//! |---|---|---|
//! | `BENCH_PROGRAM` | that of this build | the path of `tidegate` |
//! | `BENCH_RUNS` | 3 | the runs of `burst` |
//! | `BENCH_MINUTES` | 3 | the duration of `steady` |
#![allow(clippy::disallowed_methods, reason = "measures real time")]

mod page;
mod receiver;
mod setup;
mod steady;

use std::time::{Duration, Instant};

use receiver::post;
use serde_json::{Value, json};
use setup::{Program, Setup};
use tidegate_base::{Clock, SystemClock};
use tokio::time::sleep;

const ALERTS: usize = 20_000;
const PER_REQUEST: usize = 100;
const API: &str = "/api/v2/alerts";

/// Returns the number in an environment variable.
fn setting(name: &str, default: u32) -> u32 {
    let Ok(text) = std::env::var(name) else { return default };
    text.parse().ok().filter(|number| *number > 0).unwrap_or_else(|| panic!("{name} is `{text}`; it must be 1 or more"))
}

/// Starts a program that sends each alert on its own, at once.
async fn start(program: Program) -> Setup {
    let config = |url: &str| match program {
        Program::Alertmanager => json!({
            "route": { "receiver": "hook", "group_by": ["..."], "group_wait": "0s", "group_interval": "20s" },
            "receivers": [{ "name": "hook", "webhook_configs": [{ "url": url }] }],
        })
        .to_string(),
        Program::Tidegate => format!("[[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = '{url}'\n"),
    };
    Setup::start(program, config).await
}

impl Setup {
    /// Posts items, one request after the other. Returns when each request began.
    async fn send(&self, path: &str, count: usize, item: fn(usize) -> Value) -> Vec<Instant> {
        let body = |first: usize| (first..first + PER_REQUEST).map(item).collect::<Value>().to_string();
        let bodies: Vec<String> = (0..count).step_by(PER_REQUEST).map(body).collect();
        let mut stream = self.connect().await;
        let mut sent = Vec::new();
        for body in &bodies {
            sent.push(Instant::now());
            post(&mut stream, path, body).await;
        }
        sent
    }

    /// Lets the receiver accept requests again, and describes what arrives.
    async fn recover(&self, count: usize) -> String {
        self.receiver.state().error = None;
        self.receiver.wait_for(count).await;
        sleep(Duration::from_secs(1)).await;
        let state = self.receiver.state();
        format!("{} of {count} alerts arrived, in {} requests", state.arrivals.len(), state.requests)
    }
}

fn alert(number: usize) -> Value {
    json!({
        "labels": { "alertname": "DiskFull", "instance": format!("host-{number:05}"), "job": "node", "severity": "warning" },
        "annotations": { "summary": "The disk is almost full", "description": "Less than 10 % of /data is free." },
        "generatorURL": "http://prometheus.example:9090/graph?g0.expr=disk_free+%3C+0.1",
    })
}

fn resolved(number: usize) -> Value {
    let mut alert = alert(number);
    alert["endsAt"] = json!(SystemClock::new().now());
    alert
}

fn notification(number: usize) -> Value {
    json!({ "id": format!("host-{number:05}"), "kind": "backup", "message": "The backup is complete." })
}

/// The result of one run.
struct Run {
    per_second: f64,
    p50: Duration,
    p99: Duration,
    kib_each: f64,
}

async fn measure(program: Program, path: &str) -> Run {
    let setup = start(program).await;
    let idle = setup.kib("VmRSS");
    let sent = setup.send(path, ALERTS, if path == API { alert } else { notification }).await;
    setup.receiver.wait_for(ALERTS).await;
    let state = setup.receiver.state();
    assert_eq!(state.arrivals.len(), ALERTS);
    let mut waits: Vec<Duration> = state.arrivals.iter().map(|(number, at)| *at - sent[number / PER_REQUEST]).collect();
    waits.sort();
    let total = *state.arrivals.values().max().expect("alerts") - sent[0];
    Run {
        per_second: ALERTS as f64 / total.as_secs_f64(),
        p50: waits[ALERTS / 2],
        p99: waits[ALERTS * 99 / 100],
        kib_each: (setup.kib("VmRSS") - idle) / ALERTS as f64,
    }
}

/// The cases take turns, because the speed of a virtual machine changes.
async fn throughput(cases: [(Program, &str); 3]) {
    let mut all = cases.map(|(program, path)| (program, path, Vec::<Run>::new()));
    for _ in 0..setting("BENCH_RUNS", 3) {
        for (program, path, runs) in &mut all {
            runs.push(measure(*program, path).await);
        }
    }
    let mut first = None;
    for (program, path, mut runs) in all {
        runs.sort_by(|one, other| one.per_second.total_cmp(&other.per_second));
        let Run { per_second, p50, p99, kib_each } = runs[runs.len() / 2];
        let range = format!("{:.0} to {:.0}", runs[0].per_second, runs[runs.len() - 1].per_second);
        let ratio = per_second / *first.get_or_insert(per_second);
        println!(
            "{program:?} {path}: {per_second:.0}/s ({range}), {ratio:.2} times the first, p50 {p50:.1?}, p99 {p99:.1?}, {kib_each:.1} KiB each"
        );
    }
}

async fn outages(program: Program) {
    let mut setup = start(program).await;
    setup.receiver.state().error = Some(503);
    setup.send(API, ALERTS / 2, alert).await;
    setup.kill();
    // The receiver must refuse the requests that are still in its sockets.
    sleep(Duration::from_secs(2)).await;
    setup.restart();
    println!("{program:?}, killed with undelivered alerts: {}", setup.recover(ALERTS / 2).await);

    setup = start(program).await;
    setup.receiver.state().error = Some(429);
    for item in [alert, resolved] {
        setup.send(API, PER_REQUEST, item).await;
        sleep(Duration::from_secs(2)).await;
    }
    println!("{program:?}, fired and resolved during 429: {}", setup.recover(PER_REQUEST).await);
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    // Cargo adds `--bench`.
    let names: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_selected = |workload: &str| names.is_empty() || names.iter().any(|name| name == workload);
    if is_selected("burst") {
        throughput([(Program::Alertmanager, API), (Program::Tidegate, API), (Program::Tidegate, "/v1/notifications")])
            .await;
    }
    if is_selected("outages") {
        tokio::join!(outages(Program::Tidegate), outages(Program::Alertmanager));
    }
    if is_selected("page") {
        page::measure().await;
    }
    if is_selected("steady") {
        steady::compare().await;
    }
}
