//! The logs and metrics that an integration has dropped recently.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::DROPPED_EVENTS;
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{IssueEvent, Name, Reading, Severity, figure};

/// The time without a drop that ends the problem.
const QUIET: TimeDelta = TimeDelta::minutes(15);

/// Drops that are less than [`QUIET`] apart. The times are on the steady clock.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Drops {
    /// An upper bound, because the bulk log also has the events of other integrations.
    count: f64,
    pub(super) since: DateTime<Utc>,
    last: DateTime<Utc>,
}

impl Drops {
    /// Continues an issue from before a restart; `None` if it is not about drops.
    pub(super) fn of_issue(issue: &IssueEvent, now: DateTime<Utc>) -> Option<Self> {
        let reading = issue.evidence.iter().find(|reading| *reading.name == *DROPPED_EVENTS)?;
        Some(Self { count: reading.value, since: issue.began_at(), last: now })
    }

    /// Returns the drops after `count` further ones, which may be 0.
    pub(super) fn after(before: Option<Self>, count: u64, now: DateTime<Utc>) -> Option<Self> {
        if count == 0 {
            return before.filter(|drops| now - drops.last < QUIET);
        }
        let before = before.unwrap_or(Self { count: 0.0, since: now, last: now });
        Some(Self { count: before.count + count as f64, last: now, ..before })
    }

    pub(super) fn cause(&self) -> String {
        format!("Log lines or samples that were dropped before delivery: up to {:.0}.", self.count)
    }

    pub(super) fn details(&self, name: &Name) -> IssueDetails {
        let remedy = "Run `tidegate status` to see its errors and how far it is behind. If it does not catch up, check the speed \
                      and the quota of its service, or send it less data. To bridge longer outages, raise `bulk_size`.";
        IssueDetails {
            severity: Severity::Error,
            summary: format!("Integration {name} has dropped logs or metrics"),
            cause: format!("{} tidegate drops the oldest when the backlog is too large or too old.", self.cause()),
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
