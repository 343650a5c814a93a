//! Fails if the agent allocates a tenth more for a log line or an alert than the figures below.
//!
//! The test starts itself as the agent, with an allocator that counts, the default detectors, the stores on disk and a signed
//! webhook. It subtracts a run without events. That run lasts equally long, because the agent's timers allocate too.
//!
//! Run: `cargo test -p tidegate-agent --test allocations`. After an intended change, copy the printed figures into `LINE`
//! and `ALERT`, and explain an increase in the commit message.

use std::alloc::System;
use std::fmt::Write as _;
use std::process::ExitCode;

use serde_json::{Value, json};
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};
use tidegate::base::{Clock as _, SystemClock};
use tidegate::config::Registry;
use tidegate_agent_lib::Agent;
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::server::Server;
use tokio::sync::Barrier;

use crate::common::http::send;
use crate::common::services::SIGNING_SECRET;
use crate::common::site::Site;
use crate::common::wait_until;

const LINE: Cost = Cost { allocations: 7.4, bytes: 3335.0 };
const ALERT: Cost = Cost { allocations: 163.3, bytes: 69_787.0 };

/// The bytes that hyper reserves for the headers of each response. They would widen the margin, so they do not count.
const HEADER_BUFFER: usize = 64 * 1024;

/// They fit into the cache of the bulk log. Otherwise the share that is read from the disk would depend on timing.
const LINES: usize = 3_500;
const ALERTS: usize = 1_000;
/// The start of the line with the agent's totals.
const TOTALS: &str = "allocations and bytes: ";

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The number of allocations and reallocations, and the bytes that they requested.
#[derive(Debug, Clone, Copy)]
struct Cost {
    allocations: f64,
    bytes: f64,
}

impl Cost {
    /// Returns the cost of one of `events`, without the cost of an `idle` run.
    fn per_event(self, idle: Self, events: usize) -> Self {
        let allocations = (self.allocations - idle.allocations) / events as f64;
        let bytes = (self.bytes - idle.bytes) / events as f64;
        Self { allocations, bytes }
    }
}

pub(crate) fn main() -> ExitCode {
    if std::env::args().any(|argument| argument == "--config") { run_agent() } else { compare() }
}

fn run_agent() -> ExitCode {
    let code = Agent::new("tidegate", env!("CARGO_PKG_VERSION"), Registry::standard()).run();
    let stats = ALLOCATOR.stats();
    println!("{TOTALS}{} {}", stats.allocations + stats.reallocations, stats.bytes_allocated);
    code
}

#[tokio::main]
async fn compare() -> ExitCode {
    let done = Barrier::new(3);
    let (idle, lines, alerts) = tokio::join!(measure(0, 0, &done), measure(LINES, 0, &done), measure(0, ALERTS, &done));
    let (line, alert) = (lines.per_event(idle, LINES), alerts.per_event(idle, ALERTS));
    let mut code = ExitCode::SUCCESS;
    for (name, found, expected) in [("LINE", line, LINE), ("ALERT", alert, ALERT)] {
        println!("const {name}: Cost = Cost {{ allocations: {:.1}, bytes: {:.0}.0 }};", found.allocations, found.bytes);
        if found.allocations > expected.allocations * 1.1 || found.bytes > expected.bytes * 1.1 {
            eprintln!("error: {name} is more than a tenth above {expected:?}; find the new allocations");
            code = ExitCode::FAILURE;
        }
    }
    code
}

/// Lets the agent deliver lines and alerts, and stops it when all runs are `done`. Returns its total cost.
async fn measure(lines: usize, alerts: usize, done: &Barrier) -> Cost {
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let site = Site::new(&config(&server.url())).with_program(std::env::current_exe().expect("a path"));
    site.write("logs/log20260725.json", log(lines));
    let agent = site.start();
    agent.wait_until_started().await;
    // One request, because the number of saves for several would depend on timing.
    let body: Value = (0..alerts).map(alert).collect();
    let response = send(&agent.address(), "POST /api/v2/alerts", &body.to_string()).await;
    assert_eq!(response.map(|response| response.status), Some(200));
    wait_until("all lines", || webhook.item_count() == lines).await;
    wait_until("all alerts", || webhook.messages().len() >= alerts).await;
    done.wait().await;

    let output = agent.stop().await;
    let totals = output.lines().find_map(|line| line.strip_prefix(TOTALS)).expect("the totals");
    let (allocations, bytes) = totals.split_once(' ').expect("two numbers");
    let bytes = bytes.parse::<usize>().expect("a number") - server.received().len() * HEADER_BUFFER;
    Cost { allocations: allocations.parse().expect("a number"), bytes: bytes as f64 }
}

fn config(url: &str) -> String {
    format!(
        r#"
[status]
listen = "127.0.0.1:0"
[[source]]
type = "tail"
cluster = "orders"
node = "10.0.0.1:2113"
path = "logs"
from = "beginning"
[[source]]
type = "alertmanager"
[[integration]]
name = "lines"
source = "logs"
sink = "webhook"
url = "{url}/lines"
secret = "{SIGNING_SECRET}"
[[integration]]
name = "alerts"
sink = "webhook"
url = "{url}/alerts"
secret = "{SIGNING_SECRET}"
"#
    )
}

/// Returns a KurrentDB log. Its lines are recent, so that the detectors check them.
fn log(lines: usize) -> String {
    let now = SystemClock::default().now().format("%Y-%m-%dT%H:%M:%S");
    let mut log = String::new();
    for number in 0..lines {
        writeln!(
            log,
            r#"{{"@t":"{now}.{number:07}+00:00","@mt":"SLOW QUEUE MSG [{{queue}}]: {{message}} - {{elapsed}}ms. Q: {{before}}/{{after}}.","@l":"Debug","@i":642274653,"queue":"MainQueue","message":"SystemInit","elapsed":{number},"before":0,"after":4,"SourceContext":"KurrentDB.Core.Bus.QueuedHandlerThreadPool","ProcessId":12863,"ThreadId":9}}"#
        )
        .expect("written");
    }
    log
}

fn alert(number: usize) -> Value {
    json!({
        "labels": { "alertname": "HighLatency", "instance": format!("web-{number}:9100"), "severity": "critical" },
        "annotations": { "summary": "The 99th percentile of the latency is above 500 ms" },
    })
}
