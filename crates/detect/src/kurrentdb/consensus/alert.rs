//! The alerts about a round of gossip.

use std::time::Duration;

use tidegate_event::{ClusterState, Name, Reading, Resource, Severity};

use super::commits::{Commits, check_disks};
use super::fault::{ClusterFault, NodeFault};
use super::{ConsensusCheck, edits};
use crate::IssueDetails;
use crate::clock::to_ms;
use crate::figure::capitalized;
use crate::kinds::metrics::{COMMIT_WAIT, RECENT_STARTS, WRITER_BLOCKED};
use crate::kurrentdb::start::Start;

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
    pub(super) fn of_outage(&self) -> IssueDetails {
        if let Some(stop) = self.check.commits.stop() {
            let mut details = self.details(&self.headline(), stop.cause(), &stop.remedy(self.check.is_single_node()));
            details.evidence.push(Reading::new(COMMIT_WAIT, (stop.waited / 1_000) as f64, "s"));
            return details;
        }
        let availability = &self.check.availability;
        let (mut summary, mut cause) = (self.headline(), availability.cause());
        let mut remedy = availability.remedy(self.state, self.check.is_single_node());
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
        if !blocked.is_empty() {
            remedy = format!("{} {remedy}", check_disks(&blocked));
        }
        if blocked.len() < busy.len() {
            remedy =
                format!("Do not restart a node that rebuilds its index: it would repeat a part of the work. {remedy}");
        }
        self.details(&summary, cause, &remedy)
    }

    pub(super) fn of_node(&self, node: &Name, fault: &NodeFault) -> IssueDetails {
        let summary = format!("{}; {}", fault.headline(node), self.headline());
        let (known, is_single_node) = (self.state.node(node), self.check.is_single_node());
        let is_voter = known.is_none_or(|node| !node.is_read_only);
        let needs_start = (fault.is_silent() && is_voter) || *fault == NodeFault::Waiting;
        let of_outage = needs_start.then(|| self.check.availability.remedy(self.state, is_single_node));
        let order = of_outage.filter(|remedy| matches!(Start::of(remedy), Start::All { .. }));
        let mut remedy = order.unwrap_or_else(|| fault.remedy(node, is_single_node));
        let is_surplus = self.check.surplus.contains(node);
        if let Some(edit) = known.and_then(|node| edits::if_retired(node, is_surplus, self.state)) {
            remedy = format!("{remedy} {edit}");
        }
        let mut details = self.details(&summary, fault.cause(node), &remedy);
        details.evidence.extend(match fault {
            NodeFault::Restarting { starts } => Some(Reading::new(RECENT_STARTS, f64::from(*starts), "{start}")),
            NodeFault::BlockedWriter { blocked } => Some(Reading::new(WRITER_BLOCKED, (blocked / 1_000) as f64, "s")),
            _ => None,
        });
        details
    }

    /// Returns the alert about a fault that belongs to no node.
    pub(super) fn of_cluster(&self) -> Option<IssueDetails> {
        let fault = self.check.cluster_fault.as_ref()?;
        let summary = format!("{}; {}", fault.headline(), self.headline());
        let availability = &self.check.availability;
        let remedy = match fault {
            ClusterFault::Voters { .. } if availability.lacks_majority(self.state) => {
                availability.remedy(self.state, self.check.is_single_node())
            }
            _ => fault.remedy().to_owned(),
        };
        Some(self.details(&summary, fault.cause(), &remedy))
    }

    fn headline(&self) -> String {
        let cluster = if self.cluster.is_empty() { "the cluster".to_owned() } else { self.cluster.to_string() };
        match &self.check.commits {
            Commits::Stopped(stop) => stop.headline(&cluster),
            Commits::Seen => format!("{cluster} has a leader and accepts writes"),
            Commits::None | Commits::Undecided => self.check.availability.headline(&cluster),
        }
    }

    fn details(&self, summary: &str, cause: String, remedy: &str) -> IssueDetails {
        IssueDetails::new(self.severity, capitalized(summary))
            .with_cause(cause)
            .with_remedy(self.remedy.cloned().unwrap_or_else(|| remedy.into()))
            .with_evidence(self.check.evidence())
    }
}

/// Returns the milliseconds for which the source has waited for a write before it reported the fault.
pub(super) fn waited(details: &IssueDetails) -> i64 {
    let wait = details.evidence.iter().find(|reading| matches!(&*reading.name, COMMIT_WAIT | WRITER_BLOCKED));
    wait.and_then(|wait| Duration::try_from_secs_f64(wait.value).ok()).map_or(0, to_ms)
}
