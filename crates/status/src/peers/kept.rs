//! The alerts that a standby has received, and that no active agent has saved yet.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::StatusCode;
use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::{Clock as _, SystemClock};
use tidegate_event::{Labels, Link, Name};
use tidegate_router::Alert;
use tokio::sync::{Notify, oneshot};
use tokio::time::sleep;

use crate::response::Refusal;

/// The limits of the router for open alerts.
const MAX_ALERTS: usize = 200_000;
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// The size at which a request to the active agent is full. JSON can need six times as much.
const BATCH_BYTES: usize = 1024 * 1024;
/// The router recognises a repeated alert for an hour. It would report an older one again.
const MAX_AGE: TimeDelta = TimeDelta::hours(1);
/// How far the clock of a sender may be ahead.
const SKEW: TimeDelta = TimeDelta::seconds(5);
const RETRY: Duration = Duration::from_millis(250);

/// The reason why alerts were not saved.
#[derive(Debug, Clone)]
pub(crate) enum Unsaved {
    /// Another attempt can succeed.
    Pending(String),
    /// The active agent has processed the alerts, and refused some.
    Refused(String),
}

impl Unsaved {
    pub(crate) fn into_refusal(self) -> Refusal {
        match self {
            Self::Pending(reason) => Refusal::temporary(reason),
            Self::Refused(reason) => Refusal::new(StatusCode::CONFLICT, reason),
        }
    }
}

#[derive(Default)]
pub(crate) struct KeptAlerts {
    buffer: Mutex<Buffer>,
    added: Notify,
    clock: SystemClock,
}

/// The latest firing and the latest resolved report of each alert and sender. A resolve must not hide that the alert
/// has fired, nor a new occurrence that the last one has ended.
#[derive(Default)]
struct Buffer {
    /// By the number of their arrival.
    reports: BTreeMap<u64, Report>,
    numbers: HashMap<Key, u64>,
    last_number: u64,
    bytes: usize,
    /// The requests that wait for the result of the next attempt.
    waiting: Vec<oneshot::Sender<Result<(), Unsaved>>>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Key {
    labels: Labels,
    sender: Option<Name>,
    is_resolved: bool,
}

struct Report {
    key: Key,
    alert: Alert,
    received_at: DateTime<Utc>,
}

impl KeptAlerts {
    pub(crate) fn len(&self) -> usize {
        self.buffer().reports.len()
    }

    /// Keeps `alerts`, and returns the result of the next attempt to submit them.
    pub(crate) async fn add(&self, alerts: Vec<Alert>) -> Result<(), Unsaved> {
        let (sender, result) = oneshot::channel();
        let left_out = {
            let now = self.clock.now();
            let mut buffer = self.buffer();
            buffer.waiting.retain(|waiting| !waiting.is_closed());
            buffer.waiting.push(sender);
            alerts.into_iter().map(|alert| buffer.add(alert, now)).filter(|is_kept| !is_kept).count()
        };
        self.added.notify_one();
        if left_out > 0 {
            let limit = format!("{MAX_ALERTS} alerts or {} MiB", MAX_BYTES >> 20);
            return Err(Unsaved::Refused(format!(
                "refused {left_out} alerts, because a standby keeps at most {limit}"
            )));
        }
        result.await.unwrap_or_else(|_| Err(Unsaved::Pending("the server stops or restarts".to_owned())))
    }

    /// Passes the alerts to `submit` in the order of their arrival, and repeats that until they are saved.
    pub(crate) async fn drain<F>(&self, submit: impl Fn(Vec<Alert>) -> F) -> Infallible
    where
        F: Future<Output = Result<(), Unsaved>>,
    {
        let mut is_failing = false;
        loop {
            let (batches, waiting) = {
                let mut buffer = self.buffer();
                (buffer.batches(self.clock.now()), std::mem::take(&mut buffer.waiting))
            };
            if batches.is_empty() && waiting.is_empty() {
                self.added.notified().await;
                continue;
            }
            let result = self.submit_all(batches, &submit).await;
            for request in waiting {
                // The client may have disconnected.
                let _ = request.send(result.clone());
            }
            let Err(Unsaved::Pending(reason)) = result else {
                is_failing = false;
                continue;
            };
            if !is_failing {
                tracing::warn!(reason, "keeping alerts until an active agent has saved them");
            }
            is_failing = true;
            sleep(RETRY).await;
        }
    }

    async fn submit_all<F>(&self, batches: Vec<Batch>, submit: impl Fn(Vec<Alert>) -> F) -> Result<(), Unsaved>
    where
        F: Future<Output = Result<(), Unsaved>>,
    {
        let mut result = Ok(());
        for Batch { alerts, last_number, .. } in batches {
            match submit(alerts).await {
                Ok(()) => {}
                // Repeating these would block the resolves that make room.
                Err(Unsaved::Refused(reason)) => {
                    tracing::warn!(reason, "the active agent refused alerts");
                    result = Err(Unsaved::Refused(reason));
                }
                pending => return pending,
            }
            self.buffer().remove_while(|number, _| number <= last_number);
        }
        result
    }

    fn buffer(&self) -> MutexGuard<'_, Buffer> {
        self.buffer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Default)]
struct Batch {
    alerts: Vec<Alert>,
    bytes: usize,
    last_number: u64,
}

impl Buffer {
    /// Returns `false` if there is no room.
    fn add(&mut self, alert: Alert, now: DateTime<Utc>) -> bool {
        let is_resolved = alert.ends_at.is_some_and(|end| end <= now + SKEW);
        let sender = alert.annotations.value(Link::SOURCE).cloned();
        let key = Key { labels: alert.labels.clone(), sender, is_resolved };
        // The router reports an unknown alert from a resolve with a start. The firing one could reopen a known alert.
        let firing = Key { is_resolved: false, ..key.clone() };
        let has_duration = alert.starts_at.is_some() && alert.starts_at < alert.ends_at;
        if is_resolved && has_duration && self.find(&firing).is_some_and(|kept| kept.starts_at == alert.starts_at) {
            self.remove(&firing);
        }
        let replaced = self.find(&key).map(size);
        let is_full = replaced.is_none() && self.reports.len() >= MAX_ALERTS;
        if is_full || self.bytes - replaced.unwrap_or(0) + size(&alert) > MAX_BYTES {
            return false;
        }
        self.remove(&key);
        self.last_number += 1;
        self.bytes += size(&alert);
        self.numbers.insert(key.clone(), self.last_number);
        self.reports.insert(self.last_number, Report { key, alert, received_at: now });
        true
    }

    fn find(&self, key: &Key) -> Option<&Alert> {
        Some(&self.reports.get(self.numbers.get(key)?)?.alert)
    }

    fn remove(&mut self, key: &Key) {
        if let Some(report) = self.numbers.remove(key).and_then(|number| self.reports.remove(&number)) {
            self.bytes -= size(&report.alert);
        }
    }

    /// Removes the oldest reports, and returns their number.
    fn remove_while(&mut self, condition: impl Fn(u64, &Report) -> bool) -> usize {
        let before = self.reports.len();
        while let Some((number, report)) = self.reports.first_key_value()
            && condition(*number, report)
        {
            self.remove(&report.key.clone());
        }
        before - self.reports.len()
    }

    fn batches(&mut self, now: DateTime<Utc>) -> Vec<Batch> {
        let dropped = self.remove_while(|_, report| now - report.received_at > MAX_AGE);
        if dropped > 0 {
            tracing::error!(dropped, "dropped alerts that no active agent has saved within an hour");
        }
        let mut batches = Vec::new();
        let mut batch = Batch::default();
        for (number, Report { key, alert, .. }) in &self.reports {
            let mut alert = alert.clone();
            // An end that has passed in this buffer is no resolve.
            alert.ends_at = alert.ends_at.filter(|end| key.is_resolved || *end > now + SKEW);
            batch.bytes += size(&alert);
            batch.last_number = *number;
            batch.alerts.push(alert);
            if batch.bytes >= BATCH_BYTES {
                batches.push(std::mem::take(&mut batch));
            }
        }
        batches.extend((!batch.alerts.is_empty()).then_some(batch));
        batches
    }
}

/// Estimates the memory of an alert.
fn size(alert: &Alert) -> usize {
    let pairs = alert.labels.iter().chain(alert.annotations.iter());
    100 + pairs.map(|(name, value)| 8 + name.len() + value.len()).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    type Times = (Option<i64>, Option<i64>);

    fn at(minute: i64) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::minutes(minute)
    }

    fn alert(name: &str, (start, end): Times) -> Alert {
        let mut alert = Alert::new([("alertname", name)].into_iter().collect());
        alert.starts_at = start.map(at);
        alert.ends_at = end.map(at);
        alert
    }

    /// Adds reports of one alert at the given minutes, and compares those that are submitted at the minute `now`.
    #[track_caller]
    fn check(reports: &[(i64, Times)], now: i64, expected: &[Times]) {
        let mut buffer = Buffer::default();
        for (minute, times) in reports {
            assert!(buffer.add(alert("a", *times), at(*minute)));
        }
        let found: Vec<_> = buffer.batches(at(now)).into_iter().flat_map(|batch| batch.alerts).collect();
        assert_eq!(found, expected.iter().map(|times| alert("a", *times)).collect::<Vec<_>>());
    }

    #[test]
    fn keeps_the_reports_that_the_router_needs() {
        let (firing, repeated, resolved) = ((Some(0), Some(4)), (Some(0), Some(5)), (Some(0), Some(1)));
        let again = (Some(2), Some(6));
        check(&[(0, firing), (1, repeated)], 1, &[repeated]);
        check(&[(0, firing), (1, resolved)], 1, &[resolved]);
        check(&[(0, firing), (1, resolved), (2, again)], 2, &[resolved, again]);
        check(&[(2, again), (2, resolved)], 2, &[again, resolved]);
        check(&[(0, (None, None)), (1, (None, Some(1)))], 1, &[(None, None), (None, Some(1))]);
        check(&[(0, firing)], 10, &[(Some(0), None)]);
        check(&[(0, firing)], 61, &[]);
    }

    #[test]
    fn a_full_buffer_only_replaces_its_alerts() {
        let mut buffer = Buffer::default();
        assert!(buffer.add(alert("a", (None, None)), at(0)));
        buffer.bytes = MAX_BYTES;
        assert!(!buffer.add(alert("b", (None, None)), at(0)));
        assert!(buffer.add(alert("a", (None, Some(4))), at(0)));
    }
}
