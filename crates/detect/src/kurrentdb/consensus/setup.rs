//! The warnings about a cluster that tidegate cannot see completely.

use tidegate_event::internal::{Sign, Trouble};
use tidegate_event::{ClusterState, Name, Presence, Resource, Severity};

use super::ClusterConsensus;
use super::edits::Edits;
use super::words::list;
use crate::IssueDetails;
use crate::figure::capitalized;
use crate::kurrentdb::plan::{self, Scope};
use crate::sequence::Span;

/// A problem with the monitoring of a cluster. Alerts, reports and commands use the same texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SetupWarning {
    /// The size is in doubt, or the nodes contradict the configured one. The latter also lists all other differences.
    Size,
    /// The configured addresses differ from the members.
    Nodes,
    /// The source has followed its addresses to another cluster.
    Migration,
    /// The CA file no longer verifies the certificates of the nodes.
    CaFile,
    /// Members are alive, but have never responded at their advertised addresses.
    Discovery,
}

impl SetupWarning {
    /// All warnings.
    pub const ALL: [Self; 5] = [Self::Size, Self::Nodes, Self::Migration, Self::CaFile, Self::Discovery];

    /// Returns whether an issue is one of these warnings.
    pub fn is_issue(kind: &str, resource: &Resource) -> bool {
        kind == ClusterConsensus::KIND && resource.part.is_some()
    }

    /// Returns the resource of its issue.
    pub fn resource(self, cluster: &Resource) -> Resource {
        cluster.clone().with_part(self.part())
    }

    fn part(self) -> &'static str {
        match self {
            Self::Size => "size check",
            Self::Nodes => "node list",
            Self::Migration => "migration",
            Self::CaFile => "CA file",
            Self::Discovery => "discovery",
        }
    }

    /// Returns how long a warning must apply. The DNS name of a new pod takes some time to resolve.
    pub(super) fn span(subject: &Resource) -> Span {
        match Self::ALL.into_iter().find(|warning| subject.part.as_deref() == Some(warning.part())) {
            Some(Self::Migration) => Span { count: 1, milliseconds: 0 },
            Some(Self::Nodes) => Span { count: 4, milliseconds: 40_000 },
            _ => Span { count: 2, milliseconds: 25_000 },
        }
    }

    /// Returns whether only a round with a leader shows if it applies.
    pub(super) fn needs_leader(self) -> bool {
        self != Self::Migration
    }

    /// Returns its texts; `None` if it does not apply.
    pub fn details(self, cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
        match self {
            Self::Size if state.size.contradiction().is_some() => differences(cluster, state),
            Self::Size => doubt(cluster, state),
            Self::Nodes if state.size.contradiction().is_some() => None,
            Self::Nodes => differences(cluster, state),
            Self::Migration => migration(cluster, state),
            Self::CaFile => ca_file(cluster, state),
            Self::Discovery => unreachable(cluster, state),
        }
    }

    /// Returns the trouble behind its `remedy`. That of a list of differences has the plan for the members.
    pub(super) fn trouble(self, state: &ClusterState, remedy: &Name) -> Trouble {
        let lists_differences = self == Self::Nodes || (self == Self::Size && state.size.contradiction().is_some());
        if lists_differences { Trouble::new(Sign::Planned, []) } else { Trouble::default().with_repair(remedy.clone()) }
    }

    /// Returns the cause with which its issue closes.
    pub(super) fn recovery(self, state: &ClusterState) -> String {
        match self {
            Self::Size if state.size.is_assumed() => {
                format!("tidegate now assumes {} voting nodes.", state.size.voters)
            }
            Self::Size => format!("The cluster size is {}.", state.size.voters),
            Self::Nodes if state.size.contradiction().is_some() => {
                "The warning about the size now lists all differences.".to_owned()
            }
            Self::Nodes => "The configured addresses need no edit.".to_owned(),
            Self::Migration => "tidegate keeps monitoring the cluster at the configured addresses.".to_owned(),
            Self::CaFile => "No node depends on a former CA any more.".to_owned(),
            Self::Discovery => "tidegate reaches all running nodes that it polls.".to_owned(),
        }
    }
}

fn differences(cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
    let Edits { causes, steps } = Some(Edits::of(state)).filter(|edits| !edits.causes.is_empty())?;
    let (summary, alternative) = if state.size.contradiction().is_some() {
        let summary = format!("The configured size of {cluster} differs from the server's ClusterSize");
        (summary, " If the configured size is right, correct ClusterSize on all nodes instead.")
    } else {
        let is_broken = !state.setup.foreign.is_empty() || !state.setup.silent.is_empty();
        let alternative =
            if is_broken { " If the address is right, correct its DNS entry or load balancer instead." } else { "" };
        (format!("The configured addresses of {cluster} differ from its nodes"), alternative)
    };
    let steps = steps.join(", ");
    let remedy = match plan::without_troubles(state, &Scope::members(state)).form() {
        Some(mut form) => {
            form.text(format!("If the cluster is to stay as it is, {steps}, and reload."));
            form.finish()
        }
        None => format!("{}, and reload.{alternative}", capitalized(&steps)),
    };
    Some(IssueDetails::new(Severity::Warning, summary).with_cause(causes.join(" ")).with_remedy(remedy))
}

fn migration(cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
    let setup = Some(&state.setup).filter(|setup| !setup.former_cluster.is_empty())?;
    let details = IssueDetails::new(Severity::Warning, format!("The addresses of {cluster} now lead to another cluster"))
        .with_cause(format!(
            "tidegate now monitors the cluster at {}. The former one, with {}, was still running and is no longer monitored.",
            list(&setup.configured),
            list(&setup.former_cluster)
        ))
        .with_remedy(
            "After a planned migration, do nothing: this warning closes in 15 minutes. Otherwise correct the DNS entry, the \
             load balancer or `nodes`, because clients may write to the wrong cluster.",
        );
    Some(details)
}

fn ca_file(cluster: &Resource, state: &ClusterState) -> Option<IssueDetails> {
    let nodes = Some(&state.setup.unverified).filter(|nodes| !nodes.is_empty())?;
    let details = IssueDetails::new(Severity::Warning, format!("The CA file of {cluster} no longer verifies its nodes"))
        .with_cause(format!(
            "`ca_file` no longer has the CA of {}. tidegate accepts the certificates that it has already verified, until they \
             expire or the agent restarts.",
            list(nodes)
        ))
        .with_remedy("Put both the former and the new CA into `ca_file`, until all nodes have new certificates.");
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
        .with_remedy(
            "Set `expected_nodes` to the ClusterSize of the nodes. Until then, do not stop a node that has its data.",
        );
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
