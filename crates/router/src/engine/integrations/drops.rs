//! The logs and metrics that an integration has dropped recently.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{DROPPED_EVENTS, dropped_events};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{IssueEvent, Name, Reading, Severity, figure};

/// The time without a drop that ends the problem.
const QUIET: TimeDelta = TimeDelta::minutes(15);
/// The time without a drop after which the issue no longer escalates.
const PAUSE: TimeDelta = TimeDelta::minutes(1);

/// Drops that are less than [`QUIET`] apart. The times are on the steady clock.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Drops {
    /// An upper bound, because the bulk log also has the events of other integrations.
    count: f64,
    pub(super) since: DateTime<Utc>,
    last: DateTime<Utc>,
    /// Whether there was a drop within [`PAUSE`].
    pub(super) is_ongoing: bool,
}

impl Drops {
    /// Continues an issue from before a restart; `None` if it is not about drops.
    pub(super) fn of_issue(issue: &IssueEvent, now: DateTime<Utc>) -> Option<Self> {
        Some(Self { count: dropped_events(issue)?, since: issue.began_at(), last: now, is_ongoing: false })
    }

    /// Returns the drops after `count` further ones, which may be 0.
    pub(super) fn after(before: Option<Self>, count: u64, now: DateTime<Utc>) -> Option<Self> {
        if count == 0 {
            let drops = before.filter(|drops| now - drops.last < QUIET)?;
            return Some(Self { is_ongoing: drops.is_ongoing && now - drops.last < PAUSE, ..drops });
        }
        let (earlier, since) = before.map_or((0.0, now), |drops| (drops.count, drops.since));
        Some(Self { count: earlier + count as f64, since, last: now, is_ongoing: true })
    }

    pub(super) fn shifted(self, step: TimeDelta) -> Self {
        Self { since: self.since + step, last: self.last + step, ..self }
    }

    pub(super) fn cause(&self) -> String {
        format!("Log lines or samples that were dropped before delivery: up to {:.0}.", self.count)
    }

    pub(super) fn details(&self, name: &Name, has_commands: bool) -> IssueDetails {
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
            cause: format!(
                "The backlog was too large or too old. {} That can include data for other integrations.",
                self.cause()
            ),
            remedy: remedy.into(),
            evidence: self.evidence(),
        }
    }

    pub(super) fn cleared(&self, name: &Name) -> Condition {
        let cause = format!("Integration {name} has dropped nothing for {}.", figure::span(QUIET));
        Condition::Cleared { cause, evidence: self.evidence() }
    }

    fn evidence(&self) -> Vec<Reading> {
        vec![Reading { name: DROPPED_EVENTS.into(), value: self.count, limit: None, unit: "1".into() }]
    }
}
