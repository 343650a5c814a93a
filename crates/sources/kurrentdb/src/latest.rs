//! Passes the latest results between the gossip task and the metrics tasks of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::Replication;
use tidegate_event::{ClusterState, Name, NodeState};

use crate::list::Key;
use crate::projections::links::Links;
use crate::replica_memory::HeapLimits;

#[derive(Debug, Default)]
pub(crate) struct Latest {
    results: Mutex<Results>,
    pub(crate) heap_limits: HeapLimits,
}

#[derive(Debug, Default)]
pub(crate) struct Results {
    /// The time of the last round, and the state after it.
    pub(crate) at: DateTime<Utc>,
    pub(crate) state: Arc<ClusterState>,
    /// The time for which the leader has had its role at least, by the clock of the nodes.
    pub(crate) leader_age: Duration,
    /// The discovered addresses that must not receive credentials.
    pub(crate) untrusted: Vec<Name>,
    /// The nodes that have answered their last request for metrics with success.
    pub(crate) accepting: BTreeSet<Name>,
    pub(crate) calls: Calls,
    /// The end of the leader's log in the round before the last one.
    pub(crate) earlier_end: Option<u64>,
    /// The gRPC calls of the source to each node since its last scrape.
    pub(crate) own_calls: BTreeMap<Name, f64>,
    pub(crate) links: Links,
    /// The persistent subscriptions that can skip messages at a change of the leader.
    pub(crate) watched_groups: BTreeSet<Key>,
    /// When a node was last seen to have just started or stopped.
    pub(crate) last_start: Option<DateTime<Utc>>,
}

/// The signs in the metrics of whether the nodes serve their clients.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    /// The nodes whose last metrics have shown failing calls or a blocked queue.
    pub(crate) overloaded: BTreeSet<Name>,
    /// The nodes that have confirmed appends since the last round.
    pub(crate) appending: BTreeSet<Name>,
}

impl Results {
    /// Returns the replication of a node that refuses the credentials, if it is behind and the others accept them.
    pub(crate) fn lacks_password(&self, name: &Name) -> Option<Replication> {
        let is_accepted = self.accepting.iter().any(|other| other != name && self.state.node(other).is_some());
        if is_accepted { self.state.node(name)?.replication } else { None }
    }
}

impl Latest {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Results> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the state after the last round, and its time.
    pub(crate) fn round(&self) -> (Arc<ClusterState>, DateTime<Utc>) {
        let results = self.lock();
        (Arc::clone(&results.state), results.at)
    }

    /// Reads a value of a node; `None` if the last round does not have it.
    pub(crate) fn read<T>(&self, name: &Name, value: impl FnOnce(&NodeState) -> Option<T>) -> Option<T> {
        self.lock().state.node(name).and_then(value)
    }

    pub(crate) fn is_leader(&self, name: &Name) -> bool {
        self.lock().state.leader().is_some_and(|leader| leader.name == *name)
    }

    /// Returns the time for which a node has been the leader at least.
    pub(crate) fn leader_age(&self, name: &Name) -> Duration {
        if self.is_leader(name) { self.lock().leader_age } else { Duration::ZERO }
    }

    pub(crate) fn set_calls(&self, name: &Name, is_overloaded: bool, has_appended: bool) {
        let calls = &mut self.lock().calls;
        if is_overloaded {
            calls.overloaded.insert(name.clone());
        } else {
            calls.overloaded.remove(name);
        }
        calls.appending.extend(has_appended.then(|| name.clone()));
    }

    /// Returns the signs for the next round.
    pub(crate) fn take_calls(&self) -> Calls {
        let calls = &mut self.lock().calls;
        Calls { overloaded: calls.overloaded.clone(), appending: std::mem::take(&mut calls.appending) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_is_behind_may_lack_the_password() {
        let copying = Some(Replication::Copying);
        for (replication, accepting, expected) in
            [(copying, "a", copying), (None, "a", None), (copying, "b", None), (copying, "removed", None)]
        {
            let mut state = ClusterState::default();
            for (name, replication) in [("a", None), ("b", replication)] {
                let mut node = NodeState::new(name.into());
                node.replication = replication;
                state.nodes.push(node);
            }
            let results =
                Results { state: Arc::new(state), accepting: [accepting.into()].into(), ..Results::default() };
            assert_eq!(results.lacks_password(&"b".into()), expected, "{replication:?} {accepting}");
        }
    }
}
