//! The warnings about a cluster that tidegate cannot see completely.

use tidegate_event::{ClusterState, Name, Presence, Resource, Severity};

use super::ClusterConsensus;
use super::words::list;
use crate::IssueDetails;

/// A problem with the monitoring of a cluster. Alerts, reports and commands use the same texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SetupWarning {
    /// The size is in doubt, or the configuration contradicts the server.
    Size,
    /// Members are alive, but have never responded at their advertised addresses.
    Discovery,
}

impl SetupWarning {
    /// All warnings.
    pub const ALL: [Self; 2] = [Self::Size, Self::Discovery];

    /// Returns whether an issue is one of these warnings.
    pub fn is_issue(kind: &str, resource: &Resource) -> bool {
        kind == ClusterConsensus::KIND && resource.part.is_some()
    }

    /// Returns the resource of its issue.
    pub fn resource(self, cluster: &Resource) -> Resource {
        cluster.clone().with_part(match self {
            Self::Size => "size check",
            Self::Discovery => "discovery",
        })
    }

    /// Returns its texts; `None` if it does not apply.
    pub fn details(self, cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
        match self {
            Self::Size => contradiction(cluster, state).or_else(|| doubt(cluster, state)),
            Self::Discovery => unreachable(cluster, state),
        }
    }

    /// Returns the cause with which its issue closes.
    pub(super) fn recovery(self, state: &ClusterState) -> String {
        match self {
            Self::Size if state.size.is_assumed() => {
                format!("tidegate now assumes {} voting nodes.", state.size.voters)
            }
            Self::Size => format!("The cluster size is {}.", state.size.voters),
            Self::Discovery => "tidegate reaches all running nodes that it polls.".to_owned(),
        }
    }
}

fn contradiction(cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
    let reported = state.size.contradiction()?;
    let details = IssueDetails::new(
        Severity::Warning,
        format!("The configured size of {cluster} differs from the server's ClusterSize"),
    )
    .with_cause(format!("`expected_nodes` is {}, but the server's ClusterSize is {reported}.", state.size.voters))
    .with_remedy(format!("Set `expected_nodes` to {reported}, or correct ClusterSize on all nodes."));
    Some(details)
}

fn doubt(cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
    let size = Some(&state.size).filter(|size| size.is_in_doubt)?;
    let voters = size.voters;
    let sign = match size.suspects.as_slice() {
        [] => format!("The gossip has {voters} voting nodes, but nearly all clusters have an odd number."),
        suspects => format!(
            "In addition to {voters} voting nodes, the gossip has listed {} as dead. Either nodes are down, \
             or the gossip has outdated addresses.",
            list(suspects)
        ),
    };
    let details = IssueDetails::new(Severity::Warning, format!("Nodes of {cluster} may be missing"))
        .with_cause(format!("{sign} tidegate cannot read the server's ClusterSize."))
        .with_remedy("Set `expected_nodes` to the ClusterSize of the nodes. Until then, do not stop any node.");
    Some(details)
}

fn unreachable(cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
    let nodes = || state.nodes.iter().filter(|node| node.presence == Presence::NotReachableFromHere);
    let error = nodes().next()?.error.as_ref()?.message.trim_end_matches('.');
    let names: Vec<Name> = nodes().map(|node| node.name.clone()).collect();
    let summary = format!("Advertised addresses of {cluster} are unreachable for tidegate");
    let details = IssueDetails::new(Severity::Warning, summary)
        .with_cause(format!(
            "The gossip lists {} as alive, but tidegate has never had a response: {error}. Such nodes are not measured.",
            list(&names)
        ))
        .with_remedy(
            "List a reachable address for each node, such as one forwarded port each, or run tidegate in the cluster's \
             network.",
        );
    Some(details)
}
