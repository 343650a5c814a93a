//! The thresholds for writes and writers that wait.

use tidegate_event::{ClusterState, Name, NodeState, Resource};

use super::ConsensusCheck;
use super::commits::{Commits, Stop, StopCause};
use super::fault::NodeFault;
use crate::clock::to_ms;
use crate::figure::elapsed;

/// How long a write or a writer must wait, in milliseconds. A healthy disk can stall for several seconds.
pub(super) const LONGEST_STALL: i64 = 20_000;
/// From this wait on, a write or a writer is a pending issue.
const NOTABLE_STALL: i64 = 4_000;

/// Adds the commits and the faults that the positions show. `to_open`: how long any fault must last, in milliseconds.
pub(super) fn add_faults(check: &mut ConsensusCheck, state: &ClusterState, to_open: i64) {
    if let Some(leader) = check.leader() {
        check.commits = commits(state, leader, LONGEST_STALL.max(to_open));
    }
    for node in &state.nodes {
        // It replaces the fault of a node that is starting, whose own gossip may not be readable.
        if let Some(share) = node.index_progress
            && let Some(fault) = check.node_faults.get_mut(&node.name).filter(|fault| !fault.is_down())
        {
            #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
            let percent = (share * 100.0) as i64;
            *fault = NodeFault::Rebuilding { percent };
        }
        let Some(blocked) = node.blocked_for.map(to_ms) else { continue };
        if blocked < LONGEST_STALL {
            check.undecided.insert(node.name.clone());
        } else if !check.node_faults.get(&node.name).is_some_and(NodeFault::is_down) {
            check.node_faults.insert(node.name.clone(), NodeFault::BlockedWriter { blocked });
        }
    }
}

/// Returns the cluster with a summary, if a write waits.
pub(super) fn waiting_write(state: &ClusterState, cluster: &Resource) -> Option<(Resource, String)> {
    let tidegate_event::Commits::Waiting { waited, .. } = state.commits else { return None };
    let waited = elapsed(Some(to_ms(waited)).filter(|waited| *waited >= NOTABLE_STALL)?);
    Some((cluster.clone(), format!("A write to {cluster} has waited for at least {waited}, without any commit")))
}

/// Returns the nodes whose writers wait, each with a summary.
pub(super) fn waiting_writers(state: &ClusterState, cluster: &Resource) -> Vec<(Resource, String)> {
    let describe = |node: &NodeState| {
        let waited = elapsed(node.blocked_for.map(to_ms).filter(|waited| *waited >= NOTABLE_STALL)?);
        let summary = format!("Node {} has flushed nothing to its disk for at least {waited}", node.name);
        Some((cluster.clone().with_node(node.name.clone()), summary))
    };
    state.nodes.iter().filter_map(describe).collect()
}

pub(super) fn commits(state: &ClusterState, leader: &Name, limit: i64) -> Commits {
    let (mut nodes, waited) = match &state.commits {
        tidegate_event::Commits::Waiting { waited, .. } if to_ms(*waited) < limit => return Commits::Undecided,
        tidegate_event::Commits::Waiting { nodes, waited } => (nodes.clone(), to_ms(*waited)),
        tidegate_event::Commits::Seen => return Commits::Seen,
        _ => return Commits::None,
    };
    nodes.sort();
    let is_blocked = |name: &Name| state.node(name).is_some_and(|node| node.blocked_for.is_some());
    let cause = if nodes.contains(leader) && is_blocked(leader) {
        StopCause::LeaderWriter
    } else if nodes.contains(leader) {
        StopCause::Leader
    } else if nodes.iter().all(is_blocked) {
        StopCause::FollowerWriters
    } else {
        StopCause::Replication
    };
    let down = state.voters().filter(|node| node.is_down() && !nodes.contains(&node.name));
    let down = down.map(|node| node.name.clone()).collect();
    Commits::Stopped(Stop { nodes, down, cause, waited })
}
