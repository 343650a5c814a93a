//! The issue `standby-missing`.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate::detect::{Condition, Detector, Finding, Inputs, IssueDetails};
use tidegate::event::{IssueKey, Resource, Severity, Signal};
use tidegate::router::STANDBY_MISSING;

use super::Member;
use super::contact::SILENT_LEASES;
use super::machine::ALONE_LEASES;
use crate::program::command;

/// Opens an issue while the active agent has no standby, or a standby cannot reach it.
pub(super) struct StandbyWatch {
    member: Arc<Member>,
    reported: Option<Standbys>,
}

#[derive(Clone, PartialEq, Eq)]
enum Standbys {
    Ready,
    Missing,
    /// With the names of those that cannot reach the active agent.
    CutOff(Vec<String>),
}

impl StandbyWatch {
    pub(super) fn new(member: Arc<Member>) -> Self {
        Self { member, reported: None }
    }

    /// Returns `None` until the state is certain.
    fn standbys(&self) -> Option<Standbys> {
        if self.member.is_standby_missing()? {
            return Some(Standbys::Missing);
        }
        let names = self.member.cut_off_standbys()?;
        Some(if names.is_empty() { Standbys::Ready } else { Standbys::CutOff(names) })
    }

    fn cut_off(&self, names: &[String]) -> IssueDetails {
        let settings = &self.member.settings;
        let (shard, name, address) = (settings.shard(), settings.name(), settings.advertise());
        let (names, seconds) = (names.join(", "), (self.member.times.lease * SILENT_LEASES).as_secs());
        IssueDetails {
            severity: Severity::Warning,
            summary: format!("A standby of shard {shard} cannot reach the active agent"),
            cause: format!(
                "The active agent {name} at {address} has received no request from {names} for {seconds} s. Alerts that \
                 arrive only there are not sent."
            ),
            remedy: format!(
                "Run `{command}` on {names}. Check the network, `advertise`, `token` and `ca_file`.",
                command = command("check --probe")
            )
            .into(),
            evidence: Vec::new(),
        }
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
            remedy: format!(
                "Start another agent of the shard. `{command}` lists the agents.",
                command = command("status")
            )
            .into(),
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
        let Some(standbys) = self.standbys() else { return };
        if self.reported.replace(standbys.clone()).as_ref() == Some(&standbys) {
            return;
        }
        let shard = self.member.settings.shard();
        let condition = match standbys {
            Standbys::Ready => Condition::cleared(format!("Shard {shard} has a standby again.")),
            Standbys::Missing => Condition::Met(self.missing()),
            Standbys::CutOff(names) => Condition::Met(self.cut_off(&names)),
        };
        let key = IssueKey::new(STANDBY_MISSING, Resource::new().with_part(shard));
        findings.push(Finding { key, condition, at: now });
    }
}
