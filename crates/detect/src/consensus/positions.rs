//! The samples about positions in the log that precede a round of gossip.

use std::collections::BTreeMap;

use tidegate_event::{Name, Resource, Sample};

use super::ConsensusCheck;
use super::commits::{Commits, Stop, StopCause};
use super::fault::NodeFault;
use crate::figure::elapsed;
use crate::kinds::metrics::{COMMIT_WAIT, HAS_COMMITTED, INDEX_REBUILD, WRITER_BLOCKED};

pub(super) const METRICS: [&str; 4] = [COMMIT_WAIT, HAS_COMMITTED, INDEX_REBUILD, WRITER_BLOCKED];
/// How long a write or a writer must wait, in milliseconds. A healthy disk can stall for several seconds.
const LONGEST_STALL: i64 = 20_000;
/// From this wait on, a write or a writer is a pending issue.
const NOTABLE_STALL: i64 = 4_000;

/// The samples of the next round, by node.
#[derive(Debug, Default)]
pub(super) struct Positions {
    /// In milliseconds.
    commit_waits: BTreeMap<Name, i64>,
    blocked_writers: BTreeMap<Name, i64>,
    /// In percent.
    rebuilds: BTreeMap<Name, i64>,
    has_committed: bool,
}

impl Positions {
    pub(super) fn observe(&mut self, sample: &Sample) {
        let (values, scale) = match &*sample.name {
            COMMIT_WAIT => (&mut self.commit_waits, 1_000.0),
            WRITER_BLOCKED => (&mut self.blocked_writers, 1_000.0),
            INDEX_REBUILD => (&mut self.rebuilds, 100.0),
            _ => return self.has_committed = true,
        };
        #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
        values.extend(sample.resource.node.clone().map(|node| (node, (sample.value() * scale) as i64)));
    }

    /// Adds the commits and the faults that the positions show. `to_open`: how long any fault must last, in milliseconds.
    pub(super) fn add_to(self, check: &mut ConsensusCheck, to_open: i64) {
        if let Some(leader) = check.leader() {
            check.commits = self.commits(leader, LONGEST_STALL.max(to_open));
        }
        for (node, percent) in self.rebuilds {
            // It replaces the fault of a node that is starting, whose own gossip may not be readable.
            if let Some(fault) = check.node_faults.get_mut(&node).filter(|fault| !fault.is_down()) {
                *fault = NodeFault::Rebuilding { percent };
            }
        }
        for (node, blocked) in self.blocked_writers {
            if blocked < LONGEST_STALL {
                check.undecided.insert(node);
            } else if !check.node_faults.get(&node).is_some_and(NodeFault::is_down) {
                check.node_faults.insert(node, NodeFault::BlockedWriter { blocked });
            }
        }
    }

    /// Returns the cluster with a summary, if a write waits.
    pub(super) fn waiting_write(&self, cluster: &Resource) -> Option<(Resource, String)> {
        let waited = self.commit_waits.values().max().filter(|waited| **waited >= NOTABLE_STALL)?;
        Some((
            cluster.clone(),
            format!("A write to {cluster} has waited for at least {}, without any commit", elapsed(*waited)),
        ))
    }

    /// Returns the nodes whose writers wait, each with a summary.
    pub(super) fn waiting_writers(&self, cluster: &Resource) -> Vec<(Resource, String)> {
        let describe = |(node, waited): (&Name, &i64)| {
            let summary = format!("Node {node} has flushed nothing to its disk for at least {}", elapsed(*waited));
            (cluster.clone().with_node(node.clone()), summary)
        };
        self.blocked_writers.iter().filter(|(_, waited)| **waited >= NOTABLE_STALL).map(describe).collect()
    }

    fn commits(&self, leader: &Name, limit: i64) -> Commits {
        let Some(waited) = self.commit_waits.values().copied().max() else {
            return if self.has_committed { Commits::Seen } else { Commits::None };
        };
        if waited < limit {
            return Commits::Undecided;
        }
        let nodes: Vec<Name> = self.commit_waits.keys().cloned().collect();
        let cause = if nodes.contains(leader) && self.blocked_writers.contains_key(leader) {
            StopCause::LeaderWriter
        } else if nodes.contains(leader) {
            StopCause::Leader
        } else if nodes.iter().all(|node| self.blocked_writers.contains_key(node)) {
            StopCause::FollowerWriters
        } else {
            StopCause::Replication
        };
        Commits::Stopped(Stop { nodes, cause, waited })
    }
}
