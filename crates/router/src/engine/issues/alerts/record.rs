//! The saved times of an alert.

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::Record;
use tidegate_event::time;
use tidegate_store::{Change, Space};

use super::senders::Senders;

/// The start of the record names.
pub(super) const ALERTS: &str = "alert/";
/// How much later the second Prometheus of a pair may resolve an alert: its default evaluation interval.
const REPLICA_LAG: TimeDelta = TimeDelta::minutes(1);

#[derive(Serialize, Deserialize)]
pub(super) struct AlertRecord {
    #[serde(with = "time")]
    pub(super) starts_at: DateTime<Utc>,
    #[serde(with = "time")]
    pub(super) ends_at: DateTime<Utc>,
    /// When it was last received.
    #[serde(with = "time")]
    pub(super) updated_at: DateTime<Utc>,
    /// The end with which its last sender has resolved it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) resolved_at: Option<DateTime<Utc>>,
    /// Empty after the end, and in the records of earlier versions.
    #[serde(default, skip_serializing_if = "Senders::is_empty")]
    pub(super) senders: Senders,
}

impl Record for AlertRecord {
    const SPACE: Space = Space::Catalog;
}

impl AlertRecord {
    pub(super) fn new(starts_at: DateTime<Utc>, now: DateTime<Utc>) -> Self {
        Self { starts_at, ends_at: now, updated_at: now, resolved_at: None, senders: Senders::default() }
    }

    pub(super) fn save(&self, id: &str) -> Change {
        self.put(format!("{ALERTS}{id}"))
    }

    pub(super) fn delete(id: &str) -> Change {
        Change::delete(Self::SPACE, format!("{ALERTS}{id}"))
    }

    /// Corrects a record whose last report is in the future. Its past times stay, because the sender's clock may be right.
    pub(super) fn rewind(&mut self, now: DateTime<Utc>) {
        let step = now - std::mem::replace(&mut self.updated_at, now);
        let own = [&mut self.starts_at, &mut self.ends_at].into_iter().chain(&mut self.resolved_at);
        for at in own.chain(self.senders.ends_mut()).filter(|at| **at > now) {
            *at += step;
        }
    }

    /// Lets the alert not expire before `earliest`.
    pub(super) fn postpone(&mut self, earliest: DateTime<Utc>) {
        self.ends_at = self.ends_at.max(earliest);
        self.senders.postpone(earliest);
    }

    /// Returns whether an alert with these times belongs to an earlier occurrence.
    pub(super) fn supersedes(&self, starts_at: DateTime<Utc>, ends_at: DateTime<Utc>) -> bool {
        let is_resolved = self.resolved_at.is_some_and(|resolved| starts_at < resolved && ends_at <= resolved);
        is_resolved || ends_at < self.starts_at
    }

    /// Returns whether an alert with this start comes from a server that will soon resolve it too.
    pub(super) fn is_lagging(&self, starts_at: DateTime<Utc>, now: DateTime<Utc>) -> bool {
        self.resolved_at.is_some_and(|resolved| starts_at < resolved && now - resolved < REPLICA_LAG)
    }
}
