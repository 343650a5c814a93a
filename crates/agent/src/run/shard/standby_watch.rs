//! The issue `standby-missing`.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate::detect::{Condition, Detector, Finding, Inputs, IssueDetails};
use tidegate::event::{IssueKey, Resource, Severity, Signal};
use tidegate::router::STANDBY_MISSING;

use super::Member;
use super::machine::ALONE_LEASES;
use crate::program::PROGRAM;

/// Opens an issue while the active agent has no standby.
pub(super) struct StandbyWatch {
    member: Arc<Member>,
    reported: Option<bool>,
}

impl StandbyWatch {
    pub(super) fn new(member: Arc<Member>) -> Self {
        Self { member, reported: None }
    }

    fn missing(&self) -> IssueDetails {
        let (shard, name) = (self.member.settings.shard(), self.member.settings.name());
        let seconds = (self.member.times.lease * ALONE_LEASES).as_secs();
        IssueDetails {
            severity: Severity::Warning,
            summary: format!("Shard {shard} has no standby"),
            cause: format!(
                "No standby has polled the database for {seconds} s. If the active agent {name} fails, no alerts are sent."
            ),
            remedy: format!("Start another agent of the shard. `{PROGRAM} status` lists the agents.").into(),
            evidence: Vec::new(),
        }
    }
}

impl Detector for StandbyWatch {
    fn kind(&self) -> &'static str {
        STANDBY_MISSING
    }

    fn inputs(&self) -> Inputs {
        Inputs::none()
    }

    fn observe(&mut self, _signal: &Signal, _findings: &mut Vec<Finding>) {}

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let Some(is_missing) = self.member.is_standby_missing() else { return };
        if self.reported.replace(is_missing) == Some(is_missing) {
            return;
        }
        let shard = self.member.settings.shard();
        let condition = if is_missing {
            Condition::Met(self.missing())
        } else {
            Condition::cleared(format!("Shard {shard} has a standby again."))
        };
        let key = IssueKey::new(STANDBY_MISSING, Resource::new().with_part(shard));
        findings.push(Finding { key, condition, at: now });
    }
}
