//! The kept reports, and how far a router has accepted them.

use std::collections::{BTreeMap, HashMap};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_event::{Labels, Link, Name};
use tidegate_router::Alert;

use crate::peers::relay::Progress;

/// The limits of the router for open alerts.
pub(super) const MAX_ALERTS: usize = 200_000;
pub(super) const MAX_BYTES: usize = 128 * 1024 * 1024;
/// The size at which a request to the active agent is full. JSON can need six times as much.
const BATCH_BYTES: usize = 1024 * 1024;
/// The router recognises a repeated alert for an hour. It would report an older one again.
const MAX_AGE: TimeDelta = TimeDelta::hours(1);
/// How far the clock of a sender may be ahead.
const SKEW: TimeDelta = TimeDelta::seconds(5);

/// The latest firing and the latest resolved report of each alert and sender. A resolve must not hide that the alert
/// has fired, nor a new occurrence that the last one has ended.
#[derive(Default)]
pub(super) struct Buffer {
    /// By the number of their arrival.
    reports: BTreeMap<u64, Report>,
    numbers: HashMap<Key, u64>,
    last_number: u64,
    bytes: usize,
    /// Repeating these reports to the same router could reopen an alert whose resolve it has received directly.
    accepted: Option<Accepted>,
}

/// The reports that a router has processed, but not saved.
#[derive(Clone, Copy)]
struct Accepted {
    epoch: u64,
    last_number: u64,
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
    /// A steady time.
    received_at: DateTime<Utc>,
}

#[derive(Default)]
pub(super) struct Batch {
    pub(super) alerts: Vec<Alert>,
    bytes: usize,
    pub(super) last_number: u64,
}

impl Buffer {
    pub(super) fn len(&self) -> usize {
        self.reports.len()
    }

    /// Returns whether reports wait for the [progress](Self::apply) of a router.
    pub(super) fn has_accepted(&self) -> bool {
        self.accepted.is_some()
    }

    /// Records that the router of `epoch` has processed a batch. Returns `false` if it lacks the earlier ones, so that all
    /// must be repeated.
    pub(super) fn accept(&mut self, epoch: u64, last_number: u64) -> bool {
        let is_same = self.accepted.is_none_or(|accepted| accepted.epoch == epoch);
        self.accepted = is_same.then_some(Accepted { epoch, last_number });
        is_same
    }

    /// Removes the reports up to `last_number`, which are saved.
    pub(super) fn confirm(&mut self, last_number: u64) {
        self.remove_while(|number, _| number <= last_number);
        self.accepted = None;
    }

    /// Removes the accepted reports that are saved, or whose alerts have ended. After a takeover, all are repeated.
    pub(super) fn apply(&mut self, progress: &Progress) {
        self.accepted.take_if(|accepted| accepted.epoch != progress.epoch);
        let Some(Accepted { last_number, .. }) = self.accepted else { return };
        let Some(open) = &progress.open else { return self.confirm(last_number) };
        let keys = self.reports.range(..=last_number).map(|(_, report)| &report.key);
        let ended = keys.filter(|key| !key.is_resolved && !open.contains(&key.labels.fingerprint()));
        for key in ended.cloned().collect::<Vec<_>>() {
            self.remove(&key);
        }
    }

    /// Returns `false` if there is no room.
    pub(super) fn add(&mut self, alert: Alert, clock: &impl Clock) -> bool {
        let is_resolved = alert.ends_at.is_some_and(|end| end <= clock.system_time() + SKEW);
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
        self.reports.insert(self.last_number, Report { key, alert, received_at: clock.steady_time() });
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

    /// Returns the reports that the router has not accepted yet.
    pub(super) fn batches(&mut self, clock: &impl Clock) -> Vec<Batch> {
        let (now, steady) = (clock.system_time(), clock.steady_time());
        let dropped = self.remove_while(|_, report| steady - report.received_at > MAX_AGE);
        if dropped > 0 {
            tracing::error!(dropped, "dropped alerts that no active agent has saved within an hour");
        }
        let mut batches = Vec::new();
        let mut batch = Batch::default();
        let first = self.accepted.map_or(0, |accepted| accepted.last_number + 1);
        for (number, Report { key, alert, .. }) in self.reports.range(first..) {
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
    use std::time::Duration;

    use tidegate_base::ManualClock;

    use super::*;

    type Times = (Option<i64>, Option<i64>);

    fn at(minute: i64) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::minutes(minute)
    }

    fn clock_at(minute: i64) -> ManualClock {
        ManualClock::starting_at(at(minute))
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
            assert!(buffer.add(alert("a", *times), &clock_at(*minute)));
        }
        let found: Vec<_> = buffer.batches(&clock_at(now)).into_iter().flat_map(|batch| batch.alerts).collect();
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
    fn only_the_next_router_receives_accepted_alerts_that_are_open_and_unsaved() {
        let (open, ended, new) =
            (alert("open", (None, None)), alert("ended", (None, None)), alert("new", (None, None)));
        let due = |buffer: &mut Buffer| {
            buffer.batches(&clock_at(0)).into_iter().flat_map(|batch| batch.alerts).collect::<Vec<_>>()
        };
        let unsaved = |epoch| Progress { epoch, open: Some([open.labels.fingerprint()].into()) };
        let mut buffer = Buffer::default();
        for alert in [&open, &ended, &new] {
            assert!(buffer.add(alert.clone(), &clock_at(0)));
        }
        assert!(buffer.accept(1, 2));
        buffer.apply(&unsaved(1));
        assert_eq!(due(&mut buffer), std::slice::from_ref(&new));
        buffer.apply(&Progress { epoch: 2, open: None });
        assert_eq!(due(&mut buffer), [open.clone(), new.clone()]);
        assert!(buffer.accept(2, 1));
        assert!(!buffer.accept(3, 3));
        assert_eq!(due(&mut buffer), [open.clone(), new.clone()]);
        assert!(buffer.accept(3, 1));
        buffer.apply(&Progress { epoch: 3, open: None });
        assert_eq!((buffer.len(), due(&mut buffer)), (1, vec![new]));
    }

    #[test]
    fn a_step_of_the_clock_neither_resolves_nor_drops_an_alert() {
        let (mut buffer, clock) = (Buffer::default(), clock_at(120));
        clock.set_system_back(Duration::from_hours(2));
        assert!(buffer.add(alert("a", (Some(0), Some(4))), &clock));
        clock.set_system_forward(Duration::from_hours(4));
        assert_eq!(buffer.batches(&clock)[0].alerts, [alert("a", (Some(0), None))]);
    }

    #[test]
    fn a_full_buffer_only_replaces_its_alerts() {
        let mut buffer = Buffer::default();
        assert!(buffer.add(alert("a", (None, None)), &clock_at(0)));
        buffer.bytes = MAX_BYTES;
        assert!(!buffer.add(alert("b", (None, None)), &clock_at(0)));
        assert!(buffer.add(alert("a", (None, Some(4))), &clock_at(0)));
    }
}
