//! The issue for new alerts that are refused at a capacity limit.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{IssueKey, Resource, Severity};

use super::alerts::Limit;
use crate::ALERTS_REFUSED;

/// The time without a refusal until the issue closes. Prometheus sends a firing alert about every minute.
pub(super) const STEADY: TimeDelta = TimeDelta::minutes(5);
const REMEDY: &str = "Find the rule with the most alerts, and correct or remove it. A silence does not make room.";

/// When a new alert was last refused.
#[derive(Default)]
pub(super) struct RefusalIssue(Option<DateTime<Utc>>);

impl RefusalIssue {
    pub(super) fn key() -> IssueKey {
        IssueKey::new(ALERTS_REFUSED, Resource::new().with_part("alerts"))
    }

    /// Records a refusal. The issue is critical, because the refused alerts can be.
    pub(super) fn open(&mut self, limit: Limit, now: DateTime<Utc>) -> Condition {
        self.0 = Some(now);
        let cause = format!("New alerts are not sent, because {limit}. Open alerts are still updated and closed.");
        let details = IssueDetails::new(Severity::Critical, "tidegate refuses new alerts");
        Condition::Met(details.with_cause(cause).with_remedy(REMEDY))
    }

    /// Closes the open issue after some time without a refusal. After a start, that time begins again.
    pub(super) fn check(&mut self, now: DateTime<Utc>) -> Option<Condition> {
        let is_over = (now - *self.0.get_or_insert(now)).abs() >= STEADY;
        is_over.then(|| Condition::cleared(format!("No alert was refused for {} minutes.", STEADY.num_minutes())))
    }
}
