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
/// The cause of the close if an alert was not sent again.
pub(super) const EXPIRED: &str = "The alert is no longer reported. If its sender is down, the problem may persist.";
/// The most open and remembered alerts. A rule with a changing label must not use up the memory.
pub(crate) const MAX_ALERTS: usize = 200_000;

/// The alerts that are open or have ended recently.
pub(super) struct Alerts {
    settings: AlertSettings,
    /// By the ID of the issue.
    known: BTreeMap<String, Known>,
}

#[derive(Serialize, Deserialize)]
struct Known {
    #[serde(with = "time")]
    starts_at: DateTime<Utc>,
    #[serde(with = "time")]
    ends_at: DateTime<Utc>,
    /// When it was last received.
    #[serde(with = "time")]
    updated_at: DateTime<Utc>,
    /// The key with the latest annotations; `None` after the end.
    #[serde(skip)]
    open: Option<IssueKey>,
}

impl Record for Known {
    const SPACE: Space = Space::Catalog;
}

impl Alerts {
    pub(super) fn new(settings: AlertSettings) -> Self {
        Self { settings, known: BTreeMap::new() }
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
        for (name, bytes) in self.stores.state.load(Known::SPACE, ALERTS).await? {
            // The sender repeats the times of a damaged record.
            let known = Known::read(&name, &bytes).unwrap_or(Known {
                starts_at: now,
                ends_at: now,
                updated_at: now,
                open: None,
            });
            self.alerts.known.insert(name.trim_start_matches(ALERTS).to_owned(), known);
        }
        for issue in self.ledger.open().filter(|issue| !issue.key.labels().is_empty()) {
            self.inhibitions.observe(issue);
            if let Some(known) = self.alerts.known.get_mut(&issue.key.id()) {
                known.open = Some(issue.key.clone());
            }
        }
        self.alerts.postpone(now);
        Ok(())
    }

    /// Opens, updates or closes the issue of an alert. Returns `false` if there is no room for it.
    pub(super) fn take_alert(&mut self, key: &IssueKey, alert: &Alert) -> bool {
        let (id, now) = (key.id(), time::truncate(self.now()));
        let timeout = later(now, self.alerts.settings.resolve_timeout);
        let ends_at = time::truncate(alert.ends_at.unwrap_or(timeout));
        let mut starts_at = time::truncate(alert.starts_at.unwrap_or(now)).min(ends_at).min(now);
        let (has_ended, before) = (ends_at <= now, self.alerts.known.get(&id));
        let mut must_save = true;
        match before {
            Some(before) if before.open.is_some() => {
                if starts_at < ends_at && ends_at < before.starts_at {
                    return true; // the end of an earlier occurrence
                }
                starts_at = starts_at.min(before.starts_at);
                // A restart extends all alerts to the timeout, so the usual repetition needs no write.
                must_save = has_ended || ends_at.max(before.ends_at) > timeout;
            }
            // An alert that began and ended unnoticed is reported, but only once.
            Some(before) if has_ended && starts_at <= before.ends_at => return true,
            _ if has_ended && (starts_at == ends_at || now - ends_at >= REMEMBERED) => return true,
            None if self.alerts.known.len() >= MAX_ALERTS => return false,
            _ => {}
        }
        let known = Known { starts_at, ends_at, updated_at: now, open: (!has_ended).then(|| key.clone()) };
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
        let changes = self.state.next();
        self.alerts.known.retain(|id, known| {
            if let Some(key) = known.open.take_if(|_| known.ends_at <= now) {
                changes.add([known.put(format!("{ALERTS}{id}"))]);
                expired.push(key);
            }
            let is_old = known.ends_at < now - REMEMBERED;
            changes.add_later(is_old.then(|| Change::delete(Known::SPACE, format!("{ALERTS}{id}"))));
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
        let status = |known: &Known| {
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
