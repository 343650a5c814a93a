//! Decides whether a node that lacks a part of the log is copying it, or is stuck. Times are in milliseconds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::internal::Replication;
use tidegate_event::{ClusterState, Name};

/// How long the position of a copying node may stay the same. It receives a completed chunk as a whole.
const LONGEST_PAUSE: i64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct Laggards {
    pub(super) saved: SavedLaggards,
    /// The members that were not at the end of the log in the last round. They change too often to be saved.
    trailing: BTreeMap<Name, Position>,
}

/// The members that are far behind, or stuck.
pub(super) type SavedLaggards = BTreeMap<Name, Laggard>;

#[derive(Debug, Hash, Serialize, Deserialize)]
pub(super) struct Laggard {
    position: Position,
    /// The first round with that position; `None` once it is stuck, so that it causes no further write.
    reached_at: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Position {
    process: Option<Name>,
    written: u64,
}

impl Laggards {
    pub(super) fn new(saved: SavedLaggards) -> Self {
        Self { saved, trailing: BTreeMap::new() }
    }

    /// Processes a round, and sets the replication of its nodes. `now`: the time of the nodes.
    pub(super) fn observe(&mut self, state: &mut ClusterState, now: i64) {
        let running = || state.nodes.iter().filter(|node| node.is_alive());
        let Some(end) = running().filter_map(|node| node.written).max() else { return };
        let mut earlier = std::mem::take(self);
        for node in running() {
            let Some(written) = node.written.filter(|written| *written < end) else { continue };
            let position = Position { process: node.instance.clone(), written };
            let reached_at = match earlier.saved.remove(&node.member).filter(|last| last.position == position) {
                Some(last) => last.reached_at.filter(|at| (now - at).abs() < LONGEST_PAUSE),
                // It has stopped before it fell far behind.
                None if earlier.trailing.get(&node.member) == Some(&position) => None,
                None if state.is_behind(node) => Some(now),
                None => {
                    self.trailing.insert(node.member.clone(), position);
                    continue;
                }
            };
            self.saved.insert(node.member.clone(), Laggard { position, reached_at });
        }
        for node in &mut state.nodes {
            node.replication = self.saved.get(&node.member).map(|laggard| match laggard.reached_at {
                Some(_) => Replication::Copying,
                None => Replication::Stuck,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{MemberRole, NodeState, Presence};

    use super::*;

    /// Returns `c` for copying, `s` for stuck and `-` for neither. The rounds are 10 s apart, and have the positions of the
    /// leader and of a follower. Up to 100 bytes behind 1,000 is normal.
    fn play(rounds: &[(u64, u64)], reloads: bool) -> String {
        let mut laggards = Laggards::default();
        let round = |(now, (leader, follower)): (i64, &(u64, u64))| {
            let mut state = ClusterState::default();
            for (name, written) in [("a", leader), ("b", follower)] {
                let mut node = NodeState::new(name.into());
                (node.presence, node.role, node.written) = (Presence::Up, Some(MemberRole::Follower), Some(*written));
                state.nodes.push(node);
            }
            if reloads {
                let saved = serde_json::to_string(&laggards.saved).expect("JSON");
                laggards = Laggards::new(serde_json::from_str(&saved).expect("JSON"));
            }
            laggards.observe(&mut state, now);
            match state.nodes[1].replication {
                Some(Replication::Copying) => 'c',
                Some(Replication::Stuck) => 's',
                None => '-',
            }
        };
        (0..).step_by(10_000).zip(rounds).map(round).collect()
    }

    #[test]
    fn node_that_is_far_behind_copies_only_while_its_position_advances() {
        for reloads in [false, true] {
            assert_eq!(play(&[0, 1, 2, 2, 2, 2, 2, 3, 950, 1_000].map(|own| (1_000, own)), reloads), "cccccssc--");
            assert_eq!(play(&[(1_000, 0); 5], reloads), "cccss", "an idle cluster");
        }
    }

    #[test]
    fn follower_that_has_stopped_never_counts_as_copying() {
        assert_eq!(play(&[(1_000, 1_000), (1_010, 1_000), (1_020, 1_000), (9_000, 1_000)], false), "--ss");
        assert_eq!(play(&[(1_000, 1_000), (1_000, 1_000), (1_010, 1_000), (1_020, 1_010)], false), "----");
    }
}
