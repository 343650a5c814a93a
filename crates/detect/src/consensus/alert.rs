//! The alerts about a round of gossip.

use tidegate_event::{Name, Resource, Severity};

use super::ConsensusCheck;
use super::fault::NodeFault;
use crate::IssueDetails;
use crate::figure::capitalized;

/// Writes the alerts of one round.
pub(super) struct Alerts<'a> {
    pub(super) check: &'a ConsensusCheck,
    pub(super) cluster: &'a Resource,
    pub(super) severity: Severity,
    /// The configured remedy. Without one, it depends on the fault.
    pub(super) remedy: Option<&'a Name>,
}

impl Alerts<'_> {
    /// Returns the alert of `cluster-unavailable`.
    pub(super) fn of_outage(&self) -> IssueDetails {
        let availability = &self.check.availability;
        self.details(&self.state(), availability.cause(), &availability.remedy())
    }

    pub(super) fn of_node(&self, node: &Name, fault: &NodeFault) -> IssueDetails {
        let summary = format!("{}; {}", fault.headline(node), self.state());
        self.details(&summary, fault.cause(node), &fault.remedy(node))
    }

    /// Returns the alert about a fault that belongs to no node.
    pub(super) fn of_cluster(&self) -> Option<IssueDetails> {
        let fault = self.check.cluster_fault.as_ref()?;
        let summary = format!("{}; {}", fault.headline(), self.state());
        Some(self.details(&summary, fault.cause(), fault.remedy()))
    }

    fn state(&self) -> String {
        let cluster = if self.cluster.is_empty() { "the cluster".to_owned() } else { self.cluster.to_string() };
        self.check.availability.headline(&cluster)
    }

    fn details(&self, summary: &str, cause: String, remedy: &str) -> IssueDetails {
        IssueDetails::new(self.severity, capitalized(summary))
            .with_cause(cause)
            .with_remedy(self.remedy.cloned().unwrap_or_else(|| remedy.into()))
            .with_evidence(self.check.evidence())
    }
}
