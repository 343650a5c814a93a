//! Opens and closes the issues for alerts of other programs.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::{Record, later};
use tidegate_detect::Condition;
use tidegate_event::{IssueKey, figure, time};
use tidegate_store::{Change, Space, StoreError};

use super::Engine;
use crate::alert::cause;
use crate::{Alert, AlertSettings, AlertStatus};

/// The start of the record names.
const ALERTS: &str = "alert/";
/// How long an alert is recognised after its end. Prometheus repeats a resolved alert for 15 minutes.
const REMEMBERED: TimeDelta = TimeDelta::hours(1);
/// How far the clock of a sender may be ahead.
const SKEW: TimeDelta = TimeDelta::seconds(5);
/// How much later the second Prometheus of a pair may resolve an alert: its default evaluation interval.
const REPLICA_LAG: TimeDelta = TimeDelta::minutes(1);
/// The cause of the close if an alert was not sent again.
pub(super) const EXPIRED: &str = "The alert is no longer reported. If its sender is down, the problem may persist.";
/// The most open and remembered alerts. A rule with a changing label must not use up the memory.
pub(crate) const MAX_ALERTS: usize = 200_000;

/// The alerts that are open or have ended recently.
pub(super) struct Alerts {
    settings: AlertSettings,
    /// By the ID of the issue.
    known: BTreeMap<String, AlertRecord>,
    /// The alerts that ended up to this time are no longer known.
    forgotten: DateTime<Utc>,
}

#[derive(Serialize, Deserialize)]
struct AlertRecord {
    #[serde(with = "time")]
    starts_at: DateTime<Utc>,
    #[serde(with = "time")]
    ends_at: DateTime<Utc>,
    /// When it was last received.
    #[serde(with = "time")]
    updated_at: DateTime<Utc>,
    /// The end with which a sender last resolved it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    resolved_at: Option<DateTime<Utc>>,
    /// The key with the latest annotations; `None` after the end.
    #[serde(skip)]
    open: Option<IssueKey>,
}

impl Record for AlertRecord {
    const SPACE: Space = Space::Catalog;
}

impl AlertRecord {
    /// Returns whether an alert with these times belongs to an earlier occurrence.
    fn supersedes(&self, starts_at: DateTime<Utc>, ends_at: DateTime<Utc>, now: DateTime<Utc>) -> bool {
        let is_resolved = self.resolved_at.is_some_and(|resolved| {
            starts_at < resolved && (ends_at <= resolved || (self.open.is_none() && now - resolved < REPLICA_LAG))
        });
        is_resolved || ends_at < self.starts_at
    }
}

impl Alerts {
    pub(super) fn new(settings: AlertSettings) -> Self {
        Self { settings, known: BTreeMap::new(), forgotten: DateTime::UNIX_EPOCH }
    }

    pub(super) fn contains(&self, key: &IssueKey) -> bool {
        !key.labels().is_empty() && self.known.contains_key(&key.id())
    }

    /// Gives the senders time to repeat their alerts, after the router could not receive any.
    pub(super) fn postpone(&mut self, now: DateTime<Utc>) {
        let earliest = later(now, self.settings.resolve_timeout);
        for known in self.known.values_mut().filter(|known| known.open.is_some()) {
            known.ends_at = known.ends_at.max(earliest);
        }
    }
}

impl Engine {
    pub(super) async fn restore_alerts(&mut self) -> Result<(), StoreError> {
        let now = self.now();
        for (name, bytes) in self.stores.state.load(AlertRecord::SPACE, ALERTS).await? {
            // The sender repeats the times of a damaged record.
            let known = AlertRecord::read(&name, &bytes).unwrap_or(AlertRecord {
                starts_at: now,
                ends_at: now,
                updated_at: now,
                resolved_at: None,
                open: None,
            });
            self.alerts.known.insert(name.trim_start_matches(ALERTS).to_owned(), known);
        }
        for issue in self.ledger.open().filter(|issue| !issue.key.labels().is_empty()) {
            if let Some(known) = self.alerts.known.get_mut(&issue.key.id()) {
                known.open = Some(issue.key.clone());
            }
        }
        self.alerts.forgotten = now - REMEMBERED;
        self.alerts.postpone(now);
        Ok(())
    }

    /// Opens, updates or closes the issue of an alert. Returns `false` if there are too many.
    pub(super) fn take_alert(&mut self, key: &IssueKey, alert: &Alert) -> bool {
        let (id, now) = (key.id(), time::truncate(self.now()));
        let timeout = later(now, self.alerts.settings.resolve_timeout);
        let ends_at = time::truncate(alert.ends_at.unwrap_or(timeout));
        let starts_at = time::truncate(alert.starts_at.unwrap_or(now)).min(ends_at);
        let before = self.alerts.known.get(&id);
        let open = before.filter(|before| before.open.is_some());
        let has_ended = ends_at <= now || (ends_at <= now + SKEW && open.is_some_and(|open| ends_at < open.ends_at));
        // An alert that began and ended unnoticed is reported, but only once.
        let last_end = before.map_or(DateTime::<Utc>::MIN_UTC, |before| before.ends_at);
        let is_missed = last_end < starts_at && starts_at < ends_at && self.alerts.forgotten < ends_at;
        let is_outdated =
            alert.starts_at.is_some() && before.is_some_and(|before| before.supersedes(starts_at, ends_at, now));
        if is_outdated || (has_ended && open.is_none() && !is_missed) {
            return true;
        }
        if before.is_none() && self.alerts.known.len() >= MAX_ALERTS {
            return false;
        }
        // A restart extends all alerts to the timeout, so the usual repetition needs no write.
        let must_save = has_ended || open.is_none() || ends_at.max(last_end) > timeout;
        let starts_at = starts_at.min(open.map_or(now, |open| open.starts_at));
        let resolved_at = if has_ended { Some(ends_at) } else { before.and_then(|before| before.resolved_at) };
        let known =
            AlertRecord { starts_at, ends_at, updated_at: now, resolved_at, open: (!has_ended).then(|| key.clone()) };
        self.state.next().add(must_save.then(|| known.put(format!("{ALERTS}{id}"))));
        self.alerts.known.insert(id, known);
        self.report(key.clone(), Condition::Met(self.alerts.settings.details(key)));
        if has_ended {
            let (duration, start) = (figure::span(ends_at - starts_at), figure::time(starts_at));
            self.close_alert(key, &format!("The alert is resolved. It fired for {duration}, from {start}."), now);
        }
        true
    }

    /// Closes the alerts that were not sent again, and forgets old ones.
    pub(super) fn check_alerts(&mut self, now: DateTime<Utc>) {
        let mut expired = Vec::new();
        // Near the limit, ended alerts make room for new ones.
        let is_filling = self.alerts.known.len() >= MAX_ALERTS * 9 / 10;
        let forgotten = if is_filling { now } else { self.alerts.forgotten.clamp(now - REMEMBERED, now) };
        self.alerts.forgotten = forgotten;
        let changes = self.state.next();
        self.alerts.known.retain(|id, known| {
            if let Some(key) = known.open.take_if(|_| known.ends_at <= now) {
                changes.add([known.put(format!("{ALERTS}{id}"))]);
                expired.push(key);
            }
            let is_old = known.ends_at <= forgotten;
            changes.add_later(is_old.then(|| Change::delete(AlertRecord::SPACE, format!("{ALERTS}{id}"))));
            !is_old
        });
        for key in expired {
            self.close_alert(&key, EXPIRED, now);
        }
    }

    /// The close can be the only message about an alert, so it repeats the description.
    fn close_alert(&mut self, key: &IssueKey, reason: &str, now: DateTime<Utc>) {
        let event = self.ledger.close(key, format!("{reason}\n{}", cause(key)).trim_end(), now);
        self.emit(event);
    }

    pub(super) fn open_alerts(&self) -> Vec<AlertStatus> {
        let status = |known: &AlertRecord| {
            let key = known.open.clone()?;
            let mut issue = self.ledger.find(&key)?.clone();
            issue.key = key;
            Some(AlertStatus {
                issue,
                starts_at: known.starts_at,
                ends_at: known.ends_at,
                updated_at: known.updated_at,
            })
        };
        self.alerts.known.values().filter_map(status).collect()
    }
}
