//! A webhook for tidegate and an Alertmanager for Prometheus, which records when alerts open and close.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use chrono::{DateTime, Utc};
use serde_json::Value;

use crate::http::{Server, empty_response};

/// The opening or closing of an alert.
#[derive(Clone)]
pub(super) struct Change {
    pub(super) rule: String,
    /// The identity of the alert.
    series: String,
    pub(super) is_open: bool,
    /// The time of the arrival.
    pub(super) at: Instant,
}

pub(super) struct Receiver {
    server: Server,
    changes: Arc<Mutex<Vec<Change>>>,
}

impl Receiver {
    pub(super) fn start() -> Self {
        let changes = Arc::<Mutex<Vec<Change>>>::default();
        let shared = Arc::clone(&changes);
        let server = Server::start(move |request| {
            let mut changes = shared.lock().expect("no panic");
            let reported = match serde_json::from_slice(&request.body).ok()? {
                Value::Array(alerts) => alerts.iter().map(of_prometheus).collect(),
                event => vec![of_tidegate(&event)],
            };
            // Both programs also repeat or update their alerts.
            for change in reported.into_iter().flatten() {
                let last = changes.iter().rfind(|last| last.series == change.series);
                if last.is_none_or(|last| last.is_open != change.is_open) {
                    changes.push(change);
                }
            }
            Some(empty_response(200))
        });
        Self { server, changes }
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.server.address
    }

    /// Returns the changes, oldest first.
    pub(super) fn changes(&self) -> Vec<Change> {
        self.changes.lock().expect("no panic").clone()
    }
}

fn of_prometheus(alert: &Value) -> Option<Change> {
    let end: DateTime<Utc> = alert["endsAt"].as_str()?.parse().ok()?;
    let rule = alert["labels"]["alertname"].as_str()?.to_owned();
    Some(Change { rule, series: alert["labels"].to_string(), is_open: end > Utc::now(), at: Instant::now() })
}

fn of_tidegate(event: &Value) -> Option<Change> {
    let issue = &event["data"];
    let rule = issue["key"]["kind"].as_str()?.to_owned();
    Some(Change { rule, series: issue["key"]["id"].to_string(), is_open: issue["state"] == "open", at: Instant::now() })
}
