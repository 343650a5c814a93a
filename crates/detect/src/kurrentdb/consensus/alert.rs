//! The alerts about a round of gossip.

use std::sync::Arc;
use std::time::Duration;

use tidegate_event::internal::{Sign, Trouble};
use tidegate_event::{ClusterState, Name, Reading, Resource, Severity};

use super::commits::{Commits, check_disks};
use super::fault::{ClusterFault, NodeFault};
use super::{ConsensusCheck, edits};
use crate::IssueDetails;
use crate::clock::to_ms;
use crate::figure::capitalized;
use crate::kinds::metrics::{COMMIT_WAIT, RECENT_STARTS, WRITER_BLOCKED};
use crate::kurrentdb::plan;

/// The texts about a fault, and the trouble behind its remedy.
#[derive(Debug, Clone)]
pub(super) struct Alert {
    pub(super) details: IssueDetails,
    pub(super) trouble: Arc<Trouble>,
}

/// Writes the alerts of one round.
pub(super) struct Alerts<'a> {
    pub(super) check: &'a ConsensusCheck,
    pub(super) state: &'a ClusterState,
    pub(super) cluster: &'a Resource,
    pub(super) severity: Severity,
    /// The configured remedy. Without one, it depends on the fault.
    pub(super) remedy: Option<&'a Name>,
}

impl Alerts<'_> {
    /// Returns the alert of `cluster-unavailable`.
    pub(super) fn of_outage(&self) -> Alert {
        if let Some(stop) = self.check.commits.stop() {
            let has_one_voter = self.check.is_single_node() || self.state.size.for_election() == 1;
            let mut alert = self.alert(&self.headline(), stop.cause(), stop.trouble(has_one_voter));
            alert.details.evidence.push(Reading::new(COMMIT_WAIT, (stop.waited / 1_000) as f64, "s"));
            return alert;
        }
        let availability = &self.check.availability;
        let (mut summary, mut cause) = (self.headline(), availability.cause());
        let mut trouble = availability.trouble(self.state, self.check.is_single_node());
        // These nodes run, but may be unable to join.
        let is_busy =
            |fault: &NodeFault| matches!(fault, NodeFault::Rebuilding { .. } | NodeFault::BlockedWriter { .. });
        let busy: Vec<_> = self.check.node_faults.iter().filter(|(_, fault)| is_busy(fault)).collect();
        if let Some((node, fault)) = busy.first() {
            summary = format!("{summary}; {}", fault.headline(node));
        }
        cause.extend(busy.iter().map(|(node, fault)| format!(" {}", fault.cause(node))));
        let blocked = busy.iter().filter(|(_, fault)| matches!(fault, NodeFault::BlockedWriter { .. }));
        let blocked: Vec<Name> = blocked.map(|(node, _)| Name::clone(node)).collect();
        if blocked.len() < busy.len() {
            trouble
                .checks
                .push("Do not restart a node that rebuilds its index: it would repeat a part of the work.".into());
        }
        if !blocked.is_empty() {
            trouble.checks.push(check_disks(&blocked).into());
        }
        self.alert(&summary, cause, trouble)
    }

    pub(super) fn of_node(&self, node: &Name, fault: &NodeFault) -> Alert {
        let summary = format!("{}; {}", fault.headline(node), self.headline());
        let (known, is_single_node) = (self.state.node(node), self.check.is_single_node());
        let is_voter = known.is_none_or(|node| !node.is_read_only);
        let needs_start = (fault.is_silent() && is_voter) || *fault == NodeFault::Waiting;
        let of_outage = needs_start.then(|| self.check.availability.trouble(self.state, is_single_node));
        let of_outage = of_outage.filter(|trouble| trouble.sign == Sign::Outage);
        let mut trouble =
            of_outage.unwrap_or_else(|| fault.trouble(node, !is_single_node && self.check.leader().is_some()));
        let is_surplus = self.check.surplus.contains(node);
        if let Some(edit) = known.and_then(|node| edits::if_retired(node, is_surplus, self.state)) {
            trouble.guess = Some(edit.into());
        }
        let mut alert = self.alert(&summary, fault.cause(node), trouble);
        alert.details.evidence.extend(match fault {
            NodeFault::Restarting { starts } => Some(Reading::new(RECENT_STARTS, f64::from(*starts), "{start}")),
            NodeFault::BlockedWriter { blocked } => Some(Reading::new(WRITER_BLOCKED, (blocked / 1_000) as f64, "s")),
            _ => None,
        });
        alert
    }

    /// Returns the alert about a fault that belongs to no node.
    pub(super) fn of_cluster(&self) -> Option<Alert> {
        let fault = self.check.cluster_fault.as_ref()?;
        let summary = format!("{}; {}", fault.headline(), self.headline());
        let availability = &self.check.availability;
        let trouble = match fault {
            ClusterFault::Voters { found, expected, .. }
                if found < expected && availability.needs_order(self.state) =>
            {
                availability.trouble(self.state, self.check.is_single_node())
            }
            _ => Trouble::default().with_afterwards(fault.remedy()),
        };
        Some(self.alert(&summary, fault.cause(), trouble))
    }

    fn headline(&self) -> String {
        let cluster = if self.cluster.is_empty() { "the cluster".to_owned() } else { self.cluster.to_string() };
        match &self.check.commits {
            Commits::Stopped(stop) => stop.headline(&cluster),
            Commits::Seen => format!("{cluster} has a leader and accepts writes"),
            Commits::None | Commits::Undecided => self.check.availability.headline(&cluster),
        }
    }

    fn alert(&self, summary: &str, cause: String, trouble: Trouble) -> Alert {
        let details = IssueDetails::new(self.severity, capitalized(summary))
            .with_cause(cause)
            .with_remedy(self.remedy.cloned().unwrap_or_else(|| plan::remedy(&trouble)))
            .with_evidence(self.check.evidence());
        Alert { details, trouble: Arc::new(trouble) }
    }
}

/// Returns the milliseconds for which the source has waited for a write before it reported the fault.
pub(super) fn waited(details: &IssueDetails) -> i64 {
    let wait = details.evidence.iter().find(|reading| matches!(&*reading.name, COMMIT_WAIT | WRITER_BLOCKED));
    wait.and_then(|wait| Duration::try_from_secs_f64(wait.value).ok()).map_or(0, to_ms)
}
