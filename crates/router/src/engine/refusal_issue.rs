//! The issue for new alerts that are refused.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{IssueKey, Resource, Severity};

use super::Engine;
use super::alerts::Limit;
use crate::ALERTS_REFUSED;

/// The time without a refusal until the issue closes. Prometheus sends a firing alert about every minute.
const STEADY: TimeDelta = TimeDelta::minutes(5);
const REMEDY: &str = "Find the rule with the most alerts, and correct or remove it. A silence does not make room.";

impl Engine {
    /// Opens the issue or keeps it open. It is critical, because the refused alerts can be.
    pub(super) fn open_refusal_issue(&mut self, limit: Limit) {
        self.alerts_refused_at = Some(self.now());
        let cause = format!("New alerts are not sent, because {limit}. Open alerts are still updated and closed.");
        let details = IssueDetails::new(Severity::Critical, "tidegate refuses new alerts").with_cause(cause);
        self.report_own(key(), Condition::Met(IssueDetails { remedy: REMEDY.into(), ..details }));
    }

    /// Closes the issue after some time without a refusal. After a start, that time begins again.
    pub(super) fn check_refusal_issue(&mut self, now: DateTime<Utc>) {
        let is_open = self.ledger.find(&self.own_key(key())).is_some();
        if is_open && (now - *self.alerts_refused_at.get_or_insert(now)).abs() >= STEADY {
            let cause = format!("No alert was refused for {} minutes.", STEADY.num_minutes());
            self.report_own(key(), Condition::cleared(cause));
        }
    }
}

fn key() -> IssueKey {
    IssueKey::new(ALERTS_REFUSED, Resource::new().with_part("alerts"))
}
