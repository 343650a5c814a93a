//! The facts in the state of a cluster that make the start of a node unsafe, and the alerts to which they apply.

use std::collections::BTreeSet;

use tidegate_event::internal::{Kind, Sign, Trouble, node_names};
use tidegate_event::{ClusterState, Commits, IssueKey, Name, NodeState, ViewErrorKind};

use super::step::Ban;
use crate::kurrentdb::consensus::is_silent;
use crate::{ClusterConsensus, EventsLost, NodeFatal};

/// The kinds of issue that are about the start of nodes.
const ABOUT_STARTS: [&str; 3] = [ClusterConsensus::KIND, ClusterConsensus::UNAVAILABLE, NodeFatal::KIND];

/// The hazards that apply to an alert even if none of its troubles needs a start. Its remedy may still restart a node.
#[derive(Debug, Default)]
pub(crate) struct Scope {
    /// The nodes whose last copies it protects.
    pub(super) names: Vec<Name>,
    /// Whether the ban of a lone leader applies.
    pub(super) is_under_bans: bool,
    /// Whether the condition of a former lone leader applies.
    pub(super) is_about_starts: bool,
    /// Whether a running last copy is a ban.
    pub(super) is_outage: bool,
}

impl Scope {
    /// Returns the scope of a built-in issue.
    pub(crate) fn of(cluster: &ClusterState, issue: &IssueKey) -> Self {
        let kind = Kind::of(issue).map_or("", |kind| kind.name);
        let is_about_starts = ABOUT_STARTS.contains(&kind);
        let named = || Self { is_about_starts, ..Self::nodes(node_names(issue)) };
        match (kind, &issue.resource().node, &issue.resource().part) {
            (_, Some(_), _) => {
                // Any other name, such as that of a machine, may be the leader's.
                let must_wait = |name: &Name| {
                    let is_other = |node: &NodeState| {
                        (!node.is_read_only || is_about_starts) && !cluster.leaders.contains(&node.member)
                    };
                    cluster.removed.contains(name) || cluster.resolve(name).is_some_and(is_other)
                };
                Self { is_under_bans: node_names(issue).any(must_wait), ..named() }
            }
            (ClusterConsensus::KIND, _, None) => Self::members(cluster),
            (ClusterConsensus::UNAVAILABLE, ..) => Self { is_outage: cluster.leaders.len() < 2, ..named() },
            (EventsLost::KIND, ..) => Self::loss(cluster.last_copies()),
            _ => Self { is_about_starts, ..Self::default() },
        }
    }

    /// Returns the scope of the members, the dead seeds and the outdated addresses.
    pub(crate) fn members(cluster: &ClusterState) -> Self {
        let names = cluster.nodes.iter().map(|node| &node.name);
        let names = names.chain(&cluster.size.suspects).chain(&cluster.setup.outdated);
        Self { is_under_bans: true, is_about_starts: true, ..Self::nodes(names) }
    }

    /// Returns the scope of a loss with these copies.
    pub(crate) fn loss<'a>(copies: impl IntoIterator<Item = &'a Name>) -> Self {
        Self { is_under_bans: true, ..Self::nodes(copies) }
    }

    pub(super) fn nodes<'a>(names: impl IntoIterator<Item = &'a Name>) -> Self {
        Self { names: names.into_iter().cloned().collect(), ..Self::default() }
    }
}

/// A cluster in which the order of the starts decides on the next leader.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outage {
    /// The nodes that do not respond.
    pub(super) silent: Vec<Name>,
    /// The addresses that belong to another cluster, if some nodes are silent.
    pub(super) foreign: Vec<Name>,
}

impl Outage {
    pub(super) fn of(cluster: &ClusterState) -> Option<Self> {
        let failing = |has_kind: fn(ViewErrorKind) -> bool| -> Vec<Name> {
            let fails = |node: &&NodeState| node.is_polled() && node.error.as_ref().is_some_and(|it| has_kind(it.kind));
            let nodes: BTreeSet<&Name> = cluster.nodes.iter().filter(fails).map(|node| &node.name).collect();
            nodes.into_iter().cloned().collect()
        };
        needs_order(cluster).then(|| {
            let silent = failing(is_silent);
            let foreign =
                if silent.is_empty() { Vec::new() } else { failing(|kind| kind == ViewErrorKind::ForeignCluster) };
            Self { silent, foreign }
        })
    }

    /// Returns the outage that an issue has stated. It applies until that issue closes, and without the state of the cluster.
    pub(super) fn stated(trouble: &Trouble) -> Option<Self> {
        (trouble.sign == Sign::Outage).then(|| Self { silent: trouble.nodes.clone(), foreign: trouble.foreign.clone() })
    }
}

/// Returns whether the order of the starts decides on the next leader. Running nodes can be empty, and still be a majority.
pub(crate) fn needs_order(cluster: &ClusterState) -> bool {
    lacks_leader(cluster) && running_voters(cluster) < cluster.size.for_election()
}

/// Returns whether several voters have yet to elect a leader.
pub(super) fn lacks_leader(cluster: &ClusterState) -> bool {
    cluster.leaders.is_empty() && cluster.size.for_election() > 1
}

pub(crate) fn running_voters(cluster: &ClusterState) -> usize {
    let runs = |node: &&NodeState| match &node.error {
        Some(error) if !is_silent(error.kind) => error.kind != ViewErrorKind::ForeignCluster,
        _ => node.is_alive(),
    };
    cluster.voters().filter(runs).count()
}

/// Returns whether two states differ in their bans or last copies.
pub fn has_other_bans(before: &ClusterState, after: &ClusterState) -> bool {
    before.lone_leader != after.lone_leader
        || leader_without_follower(before) != leader_without_follower(after)
        || before.former_lone_leader != after.former_lone_leader
        || before.last_copies() != after.last_copies()
        || has_running_copy(before) != has_running_copy(after)
}

/// Returns whether two states differ in another fact that the plan for a trouble depends on.
pub(crate) fn has_other_outage(before: &ClusterState, after: &ClusterState) -> bool {
    let facts = |cluster| (Outage::of(cluster), cluster.leaders.len(), commits_wait(cluster));
    facts(before) != facts(after)
}

/// Returns the nodes that a loss has stopped naming, because they no longer have its events.
pub(crate) fn former_copies<'a>(before: &'a ClusterState, after: &ClusterState) -> Vec<&'a Name> {
    // The source also forgets old and unconfirmed losses, which shows nothing about their nodes.
    let lasting = before.losses.iter().filter(|loss| after.losses.iter().any(|later| later.epoch == loss.epoch));
    let present = after.last_copies();
    lasting.flat_map(|loss| &loss.copies).filter(|node| !present.contains(node)).collect()
}

/// Returns the lone leader if it may run with `ClusterSize=1`.
pub fn leader_without_follower(cluster: &ClusterState) -> Option<&Name> {
    cluster.lone_leader.as_ref().filter(|leader| !cluster.has_follower(leader))
}

pub(super) fn lone_leader_ban(cluster: &ClusterState) -> Option<Ban> {
    let ban = || Ban::Leaders { nodes: cluster.leaders.clone(), may_have_shrunk: cluster.size.is_assumed() };
    leader_without_follower(cluster).map(|_| ban())
}

pub(super) fn has_running_copy(cluster: &ClusterState) -> bool {
    cluster.last_copies().into_iter().filter_map(|name| cluster.resolve(name)).any(|node| !node.is_down())
}

/// Returns whether a write has waited, so that the leader may have to be replaced.
pub(super) fn commits_wait(cluster: &ClusterState) -> bool {
    matches!(cluster.commits, Commits::Waiting { waited, .. } if !waited.is_zero())
}
