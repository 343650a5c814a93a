//! The problem of an issue as data: when its problem began, when it was last seen, and its current and worst value.
//!
//! A detector adds the start of the problem to the key of its finding. The ledger keeps that time, and records the first
//! finding without the problem as the end.

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize, Serializer};

use crate::{IssueEvent, IssueKey, Reading, Severity, figure, time};

/// The readings without a threshold whose higher values are worse, besides backlogs.
const GROWING: [&str; 5] = [
    "kurrentdb.commit_wait_seconds",
    "kurrentdb.writer_blocked_seconds",
    "kurrentdb.recent_starts",
    "kurrentdb.current_incoming_grpc_calls",
    "kurrentdb.kestrel_connections",
];

/// The times of a problem. Its issue often opens and closes minutes later.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct ProblemTimes {
    /// `None` if it began when the issue opened.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "optional_time")]
    pub began_at: Option<DateTime<Utc>>,
    /// `None` if it has lasted until the event.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "optional_time")]
    pub last_seen_at: Option<DateTime<Utc>>,
}

/// The worst state of an episode. A text is empty if a template replaces it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct WorstState {
    /// Its severity.
    pub severity: Severity,
    /// Its summary.
    pub summary: String,
    /// Its cause.
    pub cause: String,
    /// Its value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Reading>,
}

impl ProblemTimes {
    /// Converts both times, for example to another clock.
    pub fn map(self, convert: impl Fn(DateTime<Utc>) -> DateTime<Utc>) -> Self {
        let convert = |at| time::truncate(convert(at));
        Self { began_at: self.began_at.map(convert), last_seen_at: self.last_seen_at.map(convert) }
    }
}

/// Sets the times of a key.
pub fn set_times(key: &mut IssueKey, times: ProblemTimes) {
    if key.stated().times != times {
        key.stated_mut().times = times;
    }
}

/// Converts the times of a key.
pub fn map_times(key: &mut IssueKey, convert: impl Fn(DateTime<Utc>) -> DateTime<Utc>) {
    set_times(key, key.stated().times.map(convert));
}

impl IssueKey {
    /// Returns the times of the problem, where they differ from those of its issue. They serialise as in the JSON form.
    pub fn times(&self) -> ProblemTimes {
        self.stated().times
    }

    /// Sets when the problem began, for a finding that opens its issue later. It is not part of the identity.
    pub fn with_began_at(mut self, at: DateTime<Utc>) -> Self {
        self.stated_mut().times.began_at = Some(time::truncate(at));
        self
    }

    /// Sets when the problem was last seen, for an issue that stays open after an occurrence such as a log line.
    ///
    /// It is not part of the identity. Without it, the problem lasts until a finding no longer shows it.
    pub fn with_last_seen_at(mut self, at: DateTime<Utc>) -> Self {
        self.stated_mut().times.last_seen_at = Some(time::truncate(at));
        self
    }
}

impl IssueEvent {
    /// Returns when the problem was first measured. That can be long before the issue opened.
    pub fn began_at(&self) -> DateTime<Utc> {
        self.key.stated().times.began_at.map_or(self.opened_at, |at| at.min(self.opened_at))
    }

    /// Returns when the problem was last seen; `None` while each measurement shows it.
    pub fn last_seen_at(&self) -> Option<DateTime<Utc>> {
        let closed_at = self.is_closed().then_some(self.at);
        let seen_at = self.key.stated().times.last_seen_at.into_iter().chain(closed_at).min()?;
        Some(seen_at.max(self.began_at()))
    }

    /// Returns how long the problem has lasted until this event. It excludes the wait before a close.
    pub fn duration(&self) -> TimeDelta {
        self.duration_until(self.at)
    }

    /// Like [`duration`](Self::duration), but a problem that goes on counts until `now`.
    pub fn duration_until(&self, now: DateTime<Utc>) -> TimeDelta {
        self.last_seen_at().unwrap_or(now) - self.began_at()
    }

    /// Formats the start and the duration of the problem: `2026-11-24 03:00:00 UTC, for 2 h 5 min`.
    pub fn since(&self) -> String {
        figure::since(self.began_at(), self.last_seen_at().unwrap_or(self.at))
    }

    /// Like [`since`](Self::since), for a message that is not edited as time passes. An open issue has only its start.
    pub fn since_for_message(&self) -> String {
        if self.is_closed() { self.since() } else { figure::time(self.began_at()) }
    }

    /// Returns the reading that shows how bad the problem is; `None` if no number does.
    pub fn value(&self) -> Option<&Reading> {
        magnitude(&self.evidence)
    }

    /// Returns the worst state of an episode that has recovered or closed; `None` for groups and alerts of other programs.
    pub fn worst_state(&self) -> Option<&WorstState> {
        self.facts.published().problem.as_deref()
    }

    /// Returns the worst [`value`](Self::value) of an episode that has recovered or closed.
    pub fn worst_value(&self) -> Option<&Reading> {
        self.worst_state()?.value.as_ref()
    }
}

/// Returns the reading that shows how bad a problem is. Without a threshold, a higher value is worse.
pub fn magnitude(readings: &[Reading]) -> Option<&Reading> {
    let grows = |reading: &&Reading| GROWING.contains(&&*reading.name) || reading.name.ends_with("backlog");
    readings.first().filter(|first| first.limit.is_some()).or_else(|| readings.iter().find(grows))
}

#[expect(clippy::ref_option, reason = "serde passes a reference")]
pub(crate) fn optional_time<S: Serializer>(at: &Option<DateTime<Utc>>, serializer: S) -> Result<S::Ok, S::Error> {
    at.map(time::format).serialize(serializer)
}
