//! Compares the agent with Alertmanager on Linux. Both get alerts in requests of 100, and send each to a webhook in a request
//! of its own. `prometheus-alertmanager` must be on the `PATH`.
#![allow(clippy::disallowed_methods, reason = "measures real time")]

mod receiver;

use std::net::{SocketAddr, TcpListener};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use receiver::{Receiver, post};
use serde_json::{Value, json};
use tempfile::TempDir;
use tidegate_base::{Clock, SystemClock};
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::time::sleep;

const ALERTS: usize = 20_000;
const PER_REQUEST: usize = 100;
const RUNS: usize = 15;
const API: &str = "/api/v2/alerts";

#[derive(Debug, Clone, Copy)]
enum Program {
    Alertmanager,
    Tidegate { concurrency: usize },
}

/// A running program with its receiver.
struct Setup {
    command: Command,
    process: Child,
    address: SocketAddr,
    receiver: Receiver,
    _folder: TempDir,
}

impl Setup {
    async fn start(program: Program) -> Self {
        let (folder, receiver) = (TempDir::new().expect("a folder"), Receiver::start());
        let address = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).expect("a port");
        let url = format!("http://{}/", receiver.address);
        let (binary, arguments, config) = match program {
            Program::Alertmanager => (
                "prometheus-alertmanager",
                format!(
                    "--config.file=config --storage.path=data --cluster.listen-address= --web.listen-address={address}"
                ),
                json!({
                    "route": { "receiver": "hook", "group_by": ["..."], "group_wait": "0s", "group_interval": "20s" },
                    "receivers": [{ "name": "hook", "webhook_configs": [{ "url": url }] }],
                })
                .to_string(),
            ),
            Program::Tidegate { concurrency } => (
                env!("CARGO_BIN_EXE_tidegate"),
                "run --config config".to_owned(),
                format!(
                    "[status]\nlisten = '{address}'\n[[source]]\ntype = 'alertmanager'\n\
                     [[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = '{url}'\nconcurrency = {concurrency}\n"
                ),
            ),
        };
        std::fs::write(folder.path().join("config"), config).expect("written");
        let mut command = Command::new(binary);
        command.args(arguments.split(' ')).current_dir(&folder).stdout(Stdio::null()).stderr(Stdio::null());
        let process = command.spawn().expect(binary);
        sleep(Duration::from_secs(1)).await;
        Self { command, process, address, receiver, _folder: folder }
    }

    /// Posts items, one request after the other. Returns when each request began.
    async fn send(&self, path: &str, count: usize, item: fn(usize) -> Value) -> Vec<Instant> {
        let body = |first: usize| (first..first + PER_REQUEST).map(item).collect::<Value>().to_string();
        let bodies: Vec<String> = (0..count).step_by(PER_REQUEST).map(body).collect();
        let mut stream = BufReader::new(TcpStream::connect(self.address).await.expect("a running program"));
        let mut sent = Vec::new();
        for body in &bodies {
            sent.push(Instant::now());
            post(&mut stream, path, body).await;
        }
        sent
    }

    fn resident_kib(&self) -> f64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).expect("Linux");
        status
            .lines()
            .find_map(|line| line.strip_prefix("VmRSS:")?.trim_end_matches("kB").trim().parse().ok())
            .expect("a size")
    }

    fn kill(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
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

impl Drop for Setup {
    fn drop(&mut self) {
        self.kill();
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
    let setup = Setup::start(program).await;
    let idle = setup.resident_kib();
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
        kib_each: (setup.resident_kib() - idle) / ALERTS as f64,
    }
}

/// The cases take turns, because the speed of a virtual machine changes.
async fn throughput(cases: [(Program, &str); 4]) {
    let mut all = cases.map(|(program, path)| (program, path, Vec::<Run>::new()));
    for _ in 0..RUNS {
        for (program, path, runs) in &mut all {
            runs.push(measure(*program, path).await);
        }
    }
    let mut first = None;
    for (program, path, mut runs) in all {
        runs.sort_by(|one, other| one.per_second.total_cmp(&other.per_second));
        let Run { per_second, p50, p99, kib_each } = runs[RUNS / 2];
        let range = format!("{:.0} to {:.0}", runs[0].per_second, runs[RUNS - 1].per_second);
        let ratio = per_second / *first.get_or_insert(per_second);
        println!(
            "{program:?} {path}: {per_second:.0}/s ({range}), {ratio:.2} times the first, p50 {p50:.1?}, p99 {p99:.1?}, {kib_each:.1} KiB each"
        );
    }
}

async fn outages(program: Program) {
    let mut setup = Setup::start(program).await;
    setup.receiver.state().error = Some(503);
    setup.send(API, ALERTS / 2, alert).await;
    setup.kill();
    // The receiver must refuse the requests that are still in its sockets.
    sleep(Duration::from_secs(2)).await;
    setup.process = setup.command.spawn().expect("started");
    println!("{program:?}, killed with undelivered alerts: {}", setup.recover(ALERTS / 2).await);

    setup = Setup::start(program).await;
    setup.receiver.state().error = Some(429);
    for item in [alert, resolved] {
        setup.send(API, PER_REQUEST, item).await;
        sleep(Duration::from_secs(2)).await;
    }
    println!("{program:?}, fired and resolved during 429: {}", setup.recover(PER_REQUEST).await);
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let parallel = Program::Tidegate { concurrency: 16 };
    let serial = Program::Tidegate { concurrency: 1 };
    throughput([(Program::Alertmanager, API), (parallel, API), (serial, API), (parallel, "/v1/notifications")]).await;
    for program in [parallel, Program::Alertmanager] {
        outages(program).await;
    }
}
