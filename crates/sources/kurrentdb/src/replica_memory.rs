//! The memory of a read-only replica.
//!
//! `physical_memory` is the memory of a voting node, and a replica can have more or less. Servers of one version report the same
//! share of their memory as their heap limit, so the limits show the ratio.

use std::collections::BTreeMap;
use std::time::Duration;

use tidegate_event::{ClusterState, Name, NodeState, Presence};
use tokio::sync::watch;

use crate::node::Node;

/// The share by which the limits of equal machines can differ, because the kernel reserves some memory.
const TOLERANCE: f64 = 0.02;

/// The last heap limit of each node whose first request for metrics has ended.
#[derive(Debug, Default)]
pub(crate) struct HeapLimits(watch::Sender<BTreeMap<Name, Option<f64>>>);

/// The ratio of a node's memory to that of a voting node.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReplicaScale {
    /// The heap limit of the voting nodes, if the node is a replica and the limits are comparable.
    pub(crate) voters: Option<f64>,
    /// The node's last heap limit that was comparable, and the ratio.
    last: Option<(f64, f64)>,
}

impl HeapLimits {
    /// Records the result of a request. A node keeps its limit while it reports none.
    pub(crate) fn record(&self, node: &Name, limit: Option<f64>) {
        self.0.send_modify(|limits| {
            let known = limits.entry(node.clone()).or_default();
            *known = limit.or(*known);
        });
    }

    /// Returns the limit of the voting nodes; `None` unless `node` is a replica, and they have one limit and its version.
    ///
    /// It waits for their first requests, at most for `timeout`. Otherwise, a larger replica would page at each start.
    pub(crate) async fn of_voters(
        &self,
        node: &Name,
        state: &ClusterState,
        polled: &[Node],
        timeout: Duration,
    ) -> Option<f64> {
        let replica = state.node(node).filter(|node| node.is_read_only)?;
        let is_polled = |voter: &NodeState| polled.iter().any(|node| node.name == voter.name);
        let voters = || state.nodes.iter().filter(|node| !node.is_read_only && is_polled(node));
        let have_ended = |limits: &BTreeMap<Name, _>| {
            voters().all(|voter| voter.presence != Presence::Up || limits.contains_key(&voter.name))
        };
        let _ = tokio::time::timeout(timeout, async { self.0.subscribe().wait_for(have_ended).await.is_ok() }).await;
        let limits = self.0.borrow();
        let known: Vec<_> = voters().filter_map(|voter| Some((&voter.version, (*limits.get(&voter.name)?)?))).collect();
        let &(_, first) = known.first()?;
        known.iter().all(|&(version, limit)| *version == replica.version && is_same(limit, first)).then_some(first)
    }
}

impl ReplicaScale {
    /// Returns the ratio for the heap limit in a response; 1 if it is unknown.
    ///
    /// The ratio stays while that limit does, so a rolling upgrade or resize neither opens nor closes an issue.
    pub(crate) fn update(&mut self, heap_limit: Option<f64>) -> f64 {
        match (heap_limit, self.voters, self.last) {
            (Some(own), Some(voters), _) => {
                self.last = Some((own, if is_same(own, voters) { 1.0 } else { own / voters }));
            }
            (Some(own), None, Some((former, _))) if !is_same(own, former) => self.last = None,
            _ => {}
        }
        self.last.map_or(1.0, |(_, ratio)| ratio)
    }
}

fn is_same(limit: f64, other: f64) -> bool {
    (limit - other).abs() <= TOLERANCE * other
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    const WAIT: Duration = Duration::from_secs(10);

    /// Returns two voters and the replica `r:1`, with their versions.
    fn cluster(versions: [&str; 3]) -> (ClusterState, Vec<Node>) {
        let nodes = ["a:1", "b:1", "r:1"].map(|name| Node::parse(&format!("https://{name}")).unwrap());
        let mut state = ClusterState::default();
        for (node, version) in nodes.iter().zip(versions) {
            let mut one = NodeState::new(node.name.clone());
            (one.presence, one.version, one.is_read_only) = (Presence::Up, Some(version.into()), &*node.name == "r:1");
            state.nodes.push(one);
        }
        (state, nodes.into())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_replica_compares_with_equal_voters_of_its_version() {
        for (node, versions, reported, expected) in [
            ("r:1", ["26", "26", "26"], [Some(600.0), Some(601.0)], Some(600.0)),
            ("r:1", ["26", "26", "26"], [None, Some(600.0)], Some(600.0)),
            ("r:1", ["26", "26", "26"], [Some(600.0), Some(900.0)], None),
            ("r:1", ["26", "26", "24"], [Some(600.0), Some(600.0)], None),
            ("r:1", ["26", "26", "26"], [None, None], None),
            ("a:1", ["26", "26", "26"], [Some(600.0), Some(600.0)], None),
        ] {
            let ((state, nodes), limits) = (cluster(versions), HeapLimits::default());
            nodes.iter().zip(reported).for_each(|(node, limit)| limits.record(&node.name, limit));
            let found = limits.of_voters(&node.into(), &state, &nodes, WAIT).now_or_never();
            assert_eq!(found, Some(expected), "{node} {versions:?} {reported:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn replica_waits_for_the_first_responses_of_the_voters() {
        let ((state, nodes), limits) = (cluster(["26"; 3]), HeapLimits::default());
        let respond = async {
            tokio::time::sleep(WAIT / 2).await;
            for node in &nodes {
                limits.record(&node.name, Some(600.0));
            }
        };
        assert_eq!(tokio::join!(limits.of_voters(&nodes[2].name, &state, &nodes, WAIT), respond).0, Some(600.0));
    }

    #[test]
    fn ratio_stays_while_the_limit_of_the_replica_does() {
        let mut scale = ReplicaScale::default();
        let steps = [
            (900.0, None),
            (900.0, Some(600.0)),
            (900.0, None),
            (300.0, None),
            (300.0, Some(600.0)),
            (601.0, Some(600.0)),
        ];
        let ratios = steps.map(|(own, voters)| {
            scale.voters = voters;
            scale.update(Some(own))
        });
        assert_eq!(ratios.to_vec(), [1.0, 1.5, 1.5, 1.0, 0.5, 1.0]);
    }
}
