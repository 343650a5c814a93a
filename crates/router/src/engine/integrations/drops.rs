//! The logs and metrics that an integration has dropped recently.

mod saved;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{DROPPED_EVENTS, dropped_events};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{IssueEvent, Name, Reading, Severity, figure};

pub(in crate::engine) use self::saved::{DropCount, SavedDrops, Totals};

/// The time without a drop that ends the problem.
const QUIET: TimeDelta = TimeDelta::minutes(15);
/// The time without a drop after which the issue no longer escalates.
const PAUSE: TimeDelta = TimeDelta::minutes(1);

/// Drops that are less than [`QUIET`] apart. The times are on the steady clock.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(in crate::engine) struct Drops {
    /// An upper bound, because a damaged or custom bulk log cannot tell whose events it has lost.
    count: f64,
    /// Whether the service has discarded all of them, after it had accepted their requests.
    is_partial_success: bool,
    pub(in crate::engine) since: DateTime<Utc>,
    last: DateTime<Utc>,
    /// Whether there was a drop within [`PAUSE`].
    pub(in crate::engine) is_ongoing: bool,
}

impl Drops {
    /// Returns the drops that an issue shows; `None` if it is not about drops.
    fn of_issue(issue: &IssueEvent, now: DateTime<Utc>) -> Option<Self> {
        let is_partial_success = issue.severity < Severity::Error;
        Some(Self {
            count: dropped_events(issue)?,
            is_partial_success,
            since: issue.began_at(),
            last: now,
            is_ongoing: false,
        })
    }

    /// Returns the drops after `count` further ones, which may be 0.
    pub(in crate::engine) fn after(before: Option<Self>, count: u64, now: DateTime<Utc>) -> Option<Self> {
        Self::add(before.filter(|drops| count == 0 || !drops.is_partial_success), count, false, now)
    }

    fn add(before: Option<Self>, count: u64, is_partial_success: bool, now: DateTime<Utc>) -> Option<Self> {
        if count == 0 {
            let drops = before.filter(|drops| now - drops.last < QUIET)?;
            return Some(Self { is_ongoing: drops.is_ongoing && now - drops.last < PAUSE, ..drops });
        }
        let (earlier, since) = before.map_or((0.0, now), |drops| (drops.count, drops.since));
        Some(Self { count: earlier + count as f64, is_partial_success, since, last: now, is_ongoing: true })
    }

    /// Returns the drops after the service has discarded `count` further events.
    pub(super) fn after_discard(before: Option<Self>, count: u64, now: DateTime<Utc>) -> Option<Self> {
        // A service that keeps discarding a few events must not keep an error open.
        if before.is_some_and(|drops| !drops.is_partial_success) {
            return before;
        }
        Self::add(before, count, true, now)
    }

    /// Returns the same drops, whose quiet time begins again.
    pub(super) fn prolonged(self, now: DateTime<Utc>) -> Self {
        Self { last: now, is_ongoing: false, ..self }
    }

    pub(in crate::engine) fn count(&self) -> f64 {
        self.count
    }

    pub(in crate::engine) fn shifted(self, step: TimeDelta) -> Self {
        Self { since: self.since + step, last: self.last + step, ..self }
    }

    pub(in crate::engine) fn cause(&self) -> String {
        format!("Log lines or samples that were dropped before delivery: up to {:.0}.", self.count)
    }

    pub(in crate::engine) fn details(&self, name: &Name, has_commands: bool, response: &str) -> IssueDetails {
        if self.is_partial_success {
            let response = if response.is_empty() { String::new() } else { format!(" Its last response: {response}") };
            return IssueDetails {
                severity: Severity::Warning,
                summary: format!("The service of integration {name} has discarded logs or metrics"),
                cause: format!("Log lines or samples that the service discarded from accepted requests: {:.0}.{response}", self.count),
                remedy: "Check the limits of the service. tidegate cannot send these again, because the service does not name them."
                    .into(),
                evidence: self.evidence(),
            };
        }
        let (status, size) = if has_commands {
            ("Run `tidegate status`", "raise `bulk_size`")
        } else {
            ("Check its status", "store more logs and metrics")
        };
        let remedy = format!(
            "{status} to see its errors and how far it is behind. If it does not catch up, check the speed and the quota of its \
             service, or send it less data. To bridge longer outages, {size}."
        );
        IssueDetails {
            severity: Severity::Error,
            summary: format!("Integration {name} fell behind, and may have dropped logs or metrics"),
            cause: format!("The backlog was too large or too old. {}", self.cause()),
            remedy: remedy.into(),
            evidence: self.evidence(),
        }
    }

    pub(in crate::engine) fn cleared(&self, statement: &str) -> Condition {
        let cause = format!("{statement} for {}.", figure::span(QUIET));
        Condition::Cleared { cause, evidence: self.evidence() }
    }

    pub(in crate::engine) fn evidence(&self) -> Vec<Reading> {
        vec![Reading { name: DROPPED_EVENTS.into(), value: self.count, limit: None, unit: "1".into() }]
    }
}
