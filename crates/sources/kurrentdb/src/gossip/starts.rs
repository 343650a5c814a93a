//! Counts the recent starts of each node. Times are milliseconds since 1970.

use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterChange, ClusterState, Name};

/// The nodes with recent starts.
#[derive(Debug, Default, Hash, Serialize, Deserialize)]
pub(super) struct Starts(Vec<Series>);

#[derive(Debug, Hash, Serialize, Deserialize)]
struct Series {
    /// The name in the issue. It stays when the node is replaced, so that a crash loop is one issue.
    name: Name,
    /// The current name of the node.
    node: Name,
    times: Vec<i64>,
}

/// The value of the metric `kurrentdb.recent_starts` for a node.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct StartCount {
    pub(crate) name: Name,
    /// The member that has replaced the node.
    pub(crate) successor: Option<Name>,
    pub(crate) starts: usize,
}

impl Starts {
    pub(super) fn add(&mut self, node: &Name, at: i64) {
        match self.0.iter_mut().find(|series| series.node == *node) {
            Some(series) => series.times.push(at),
            None => self.0.push(Series { name: node.clone(), node: node.clone(), times: vec![at] }),
        }
    }

    /// Returns the names in the issues.
    pub(super) fn names(&self) -> impl Iterator<Item = Name> {
        self.0.iter().map(|series| series.name.clone())
    }

    /// Adds the starts of a round, and sets their numbers in `state`. The result has a node once more when its last start
    /// is older than `window`.
    pub(super) fn count(&mut self, state: &mut ClusterState, now: i64, window: i64) -> Vec<StartCount> {
        self.follow_names(state);
        for change in &state.changes {
            if let ClusterChange::Restarted(node) | ClusterChange::Replaced { node, .. } = change {
                self.add(node, now);
            }
            if let ClusterChange::Replaced { node, by } = change {
                self.0.iter_mut().filter(|series| series.node == *node).for_each(|series| series.node = by.clone());
            }
        }
        let mut counts = Vec::new();
        for series in &mut self.0 {
            let node = state.nodes.iter_mut().find(|node| node.name == series.node || node.member == series.node);
            let has_left = state.changes.contains(&ClusterChange::Left(series.node.clone()));
            series.times.retain(|at| !has_left && (now - at).abs() < window);
            if let Some(node) = node.filter(|_| !series.times.is_empty()) {
                node.recent_starts = u32::try_from(series.times.len()).unwrap_or(u32::MAX);
            }
            let successor = (series.node != series.name).then(|| series.node.clone());
            counts.push(StartCount { name: series.name.clone(), successor, starts: series.times.len() });
        }
        self.0.retain(|series| !series.times.is_empty());
        counts
    }

    /// Moves the starts of the nodes that have responded for the first time, and so have their configured name now.
    fn follow_names(&mut self, state: &ClusterState) {
        let is_replaced = |name: &Name| {
            state.changes.iter().any(|change| matches!(change, ClusterChange::Replaced { node, .. } if node == name))
        };
        let mut moved = Vec::new();
        for series in self.0.iter_mut().filter(|series| !is_replaced(&series.node)) {
            if let Some(node) = state.node(&series.node).filter(|node| node.member != series.node) {
                moved.extend(series.times.drain(..).map(|at| (&node.member, at)));
            }
        }
        for (node, at) in moved {
            self.add(node, at);
        }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::NodeState;

    use super::*;

    #[test]
    fn starts_follow_a_node_that_gets_its_configured_name_later() {
        let mut starts = Starts::default();
        let mut restart = |name: &str| {
            let mut node = NodeState::new(name.into());
            node.addresses.push("10.0.0.1:2113".into());
            let mut state = ClusterState::default();
            (state.nodes, state.changes) = (vec![node], vec![ClusterChange::Restarted(name.into())]);
            let counts = starts.count(&mut state, 0, 1_000).into_iter();
            counts.map(|count| format!("{} {}", count.name, count.starts)).collect::<Vec<_>>()
        };
        assert_eq!(restart("10.0.0.1:2113"), ["10.0.0.1:2113 1"]);
        assert_eq!(restart("a"), ["10.0.0.1:2113 0", "a 2"]);
        assert_eq!(restart("a"), ["a 3"]);
    }
}
