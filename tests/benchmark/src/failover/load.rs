//! A sender that posts each alert to both processes, as Prometheus does.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio::time::{interval, sleep, timeout};

use super::pair::Pair;
use crate::http::{Connection, try_post};

pub(super) const PER_SECOND: usize = 10;
const TICK: Duration = Duration::from_millis(1_000 / PER_SECOND as u64);
/// How long an alert fires.
const LIFE: Duration = Duration::from_secs(15);
/// Prometheus's default time limit of a request.
const TIME_LIMIT: Duration = Duration::from_secs(10);
const API: &str = "/api/v2/alerts";

/// An alert that was posted once while it fired. Its number is its position.
pub(super) struct Posted {
    pub(super) at: Instant,
    pub(super) acknowledged: bool,
}

pub(super) struct Load {
    finishing: Arc<AtomicBool>,
    task: JoinHandle<Vec<Posted>>,
}

impl Load {
    pub(super) fn start(addresses: [SocketAddr; 2]) -> Self {
        let finishing = Arc::<AtomicBool>::default();
        Self { task: tokio::spawn(send(addresses, Arc::clone(&finishing))), finishing }
    }

    /// Fires no more alerts, and waits until the end of each one is acknowledged.
    pub(super) async fn finish(self) -> Vec<Posted> {
        self.finishing.store(true, Ordering::Relaxed);
        self.task.await.expect("no panic")
    }
}

async fn send(addresses: [SocketAddr; 2], finishing: Arc<AtomicBool>) -> Vec<Posted> {
    let mut ticks = interval(TICK);
    let mut tasks = Vec::new();
    while !finishing.load(Ordering::Relaxed) {
        ticks.tick().await;
        tasks.push(tokio::spawn(fire_and_resolve(addresses, tasks.len())));
    }
    let mut posted = Vec::new();
    for task in tasks {
        posted.push(task.await.expect("no panic"));
    }
    posted
}

/// Posts an alert once. Its end is repeated until it is acknowledged, because Prometheus repeats it for 15 minutes.
async fn fire_and_resolve(addresses: [SocketAddr; 2], number: usize) -> Posted {
    let (at, starts_at) = (Instant::now(), Utc::now());
    let acknowledged = post(addresses, &alert("Load", number, starts_at, starts_at + TimeDelta::hours(1))).await;
    sleep(LIFE.saturating_sub(at.elapsed())).await;
    let resolved = alert("Load", number, starts_at, Utc::now());
    while !post(addresses, &resolved).await {
        assert!(at.elapsed() < Duration::from_mins(3), "no process accepts alerts");
        sleep(TIME_LIMIT).await;
    }
    Posted { at, acknowledged }
}

/// Returns whether at least one process has acknowledged the alert.
async fn post(addresses: [SocketAddr; 2], alert: &Value) -> bool {
    let body = format!("[{alert}]");
    let [first, second] = addresses.map(|address| timeout(TIME_LIMIT, try_post(address, API, &body)));
    let (first, second) = tokio::join!(first, second);
    first == Ok(true) || second == Ok(true)
}

fn alert(name: &str, number: usize, starts_at: DateTime<Utc>, ends_at: DateTime<Utc>) -> Value {
    json!({
        "labels": { "alertname": name, "instance": number.to_string(), "job": "node", "severity": "warning" },
        "annotations": { "summary": "The disk is almost full", "description": "Less than 10 % of /data is free." },
        "startsAt": starts_at,
        "endsAt": ends_at,
        "generatorURL": "http://prometheus.example:9090/graph?g0.expr=disk_free+%3C+0.1",
    })
}

/// Opens alerts that fire until the end of the run, and waits for their messages.
pub(super) async fn open_permanent(pair: &Pair, alerts: usize) {
    let mut connection = Connection::open(pair.addresses[0]).await;
    let now = Utc::now();
    for first in (0..alerts).step_by(100) {
        let numbers = first..alerts.min(first + 100);
        let body: Value = numbers.map(|number| alert("Permanent", number, now, now + TimeDelta::hours(1))).collect();
        connection.post(API, &body.to_string()).await;
    }
    let began = Instant::now();
    while pair.receiver.permanent() < alerts {
        assert!(began.elapsed() < Duration::from_mins(5), "only {} alerts arrived", pair.receiver.permanent());
        sleep(TICK).await;
    }
}
