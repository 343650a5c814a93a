//! The cost of the status page with many open alerts.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use chrono::Utc;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::setup::{Program, Setup};
use super::steady::{SILENCES, silence};
use super::{ALERTS, API};
use crate::report::{count, row, table};

const GROUPS: usize = 200;
const INTEGRATIONS: usize = 5;
const PAGES: usize = 5;
const REQUESTS: u32 = 5;
/// The most closed issues that the agent keeps.
const CLOSED: usize = 10_000;
const PATHS: [&str; 7] = [
    "/",
    "/?q=web-00042",
    "/?q=disk+instance%3D~%22web-1.*%22",
    "/?view=closed&days=90",
    "/mutes",
    "/mutes/plan?labels=job%3Dnode",
    "/api/v1/issues",
];
const CRITICAL: usize = 100;
/// The program keeps the state of the router for a second, so each request after this pause pays for reading it.
const PAUSE: Duration = Duration::from_millis(1_100);

/// Runs `page`.
pub(crate) async fn measure() {
    let setup = Setup::start(Program::Tidegate, config).await;
    let mut connection = setup.connect().await;
    for number in 0..SILENCES {
        connection.post("/api/v2/silences", &silence(number).to_string()).await;
    }
    for alert in [warning, resolved] {
        setup.send(CLOSED, alert).await;
    }
    setup.send(ALERTS, warning).await;
    // The first messages of the groups are sent meanwhile.
    sleep(Duration::from_secs(5)).await;
    let idle = cpu_time(&setup, "/health/live").await;
    table(
        &format!("The status page with {} open and {} closed alerts:", count(ALERTS), count(CLOSED)),
        &["request", "CPU time"],
    );
    let mut paths = PATHS.map(|path| (format!("`{path}`"), path.to_owned())).to_vec();
    for (name, filter) in [("the page of an alert", "web-00042"), ("the page of a group", "alert-group")] {
        let found: Value =
            serde_json::from_slice(&connection.get(&format!("/api/v1/issues?q={filter}")).await).expect("JSON");
        paths
            .push((name.to_owned(), format!("/issues/{}", found["items"][0]["episode"].as_str().expect("an episode"))));
    }
    for (name, path) in paths {
        let used = cpu_time(&setup, &path).await.saturating_sub(idle);
        row(&[&name, &format!("{} ms", used.as_millis())]);
    }
    table("The time from a critical alert to its webhook:", &["open pages", "p50 / p95 / longest"]);
    row(&["0", &delays(&setup, 0).await]);
    let pages = async {
        tokio::join!(watch(&setup), watch(&setup), watch(&setup), watch(&setup), watch(&setup));
    };
    tokio::select! {
        delays = delays(&setup, CRITICAL) => row(&[&PAGES.to_string(), &delays]),
        () = pages => panic!("the pages have lost their connections"),
    }
}

/// Sends the warnings in groups to several integrations, and each critical alert to a pager.
fn config(url: &str) -> String {
    let mut config =
        format!("[[integration]]\nname = 'pager'\nsink = 'webhook'\nurl = '{url}'\nmin_severity = 'critical'\n");
    for number in 0..INTEGRATIONS {
        let _ = write!(
            config,
            "[[integration]]\nname = 'team-{number}'\nsink = 'webhook'\nurl = '{url}{number}'\n\
             [[integration.route]]\nmatch = 'severity=warning'\ngroup_by = ['alertname']\ngroup_wait = '2s'\n"
        );
    }
    config
}

fn warning(number: usize) -> Value {
    let name = format!("DiskFull{}", number % GROUPS);
    json!({
        "labels": { "alertname": name, "instance": format!("web-{number:05}"), "job": "node", "severity": "warning" },
        "annotations": { "summary": "The disk is almost full", "description": "Less than 10 % of /data is free." },
    })
}

fn resolved(number: usize) -> Value {
    let mut alert = warning(number);
    alert["endsAt"] = json!(Utc::now());
    alert
}

/// Returns the median CPU time of the whole program for a request and the pause before it. A mean would include the updates of
/// all groups, which are sent after a minute.
async fn cpu_time(setup: &Setup, path: &str) -> Duration {
    let mut times = Vec::new();
    for _ in 0..REQUESTS {
        let before = setup.process.usage().cpu;
        sleep(PAUSE).await;
        setup.connect().await.get(path).await;
        times.push(setup.process.usage().cpu.saturating_sub(before));
    }
    times.sort();
    times[times.len() / 2]
}

/// Loads the page after each change, as its script does.
async fn watch(setup: &Setup) {
    let mut changes = TcpStream::connect(setup.address).await.expect("a running program");
    changes.write_all(b"GET /api/v1/changes HTTP/1.1\r\nhost: localhost\r\n\r\n").await.expect("sent");
    while changes.read(&mut [0; 1024]).await.is_ok_and(|bytes| bytes > 0) {
        setup.connect().await.get("/").await;
    }
}

/// Sends critical alerts, and describes the times until the pager has them.
async fn delays(setup: &Setup, first: usize) -> String {
    let mut connection = setup.connect().await;
    let mut sent = Vec::new();
    for number in first..first + CRITICAL {
        // The alerts meet every phase of the updates, which come once a second.
        sleep(Duration::from_millis(137)).await;
        let labels = json!({ "alertname": "Down", "instance": format!("host-{number:05}"), "severity": "critical" });
        sent.push((number, Instant::now()));
        connection.post(API, &json!([{ "labels": labels }]).to_string()).await;
    }
    setup.receiver.wait_for(first + CRITICAL).await;
    let state = setup.receiver.state();
    let mut delays: Vec<Duration> = sent.iter().map(|(number, at)| state.arrivals[number] - *at).collect();
    delays.sort();
    let milliseconds = |index: usize| format!("{:.1}", delays[index].as_secs_f64() * 1e3);
    format!("{} ms", [CRITICAL / 2, CRITICAL * 95 / 100, CRITICAL - 1].map(milliseconds).join(" / "))
}
