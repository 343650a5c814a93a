//! Finds broken links between nodes, over several rounds.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterState, Name};

use crate::clock::to_ms;

/// How long a report counts, in milliseconds. Behind a broken link, a node lists the other one as alive for up to 7 s
/// at a time, because a third node passes on its gossip.
const WINDOW: i64 = 30_000;
/// How long after its last report a link can still be broken.
pub const LINK_PAUSE: Duration = Duration::from_secs(8);
/// How long a node counts as the one that had a fault, in milliseconds. After a partition has healed, the node that was cut
/// off and another follower list each other as dead for up to 85 s.
const BLAME: i64 = 120_000;

/// The recent reports of nodes that list another node as dead, although both respond.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Links {
    /// The time of the last report, by the reporting and the reported node.
    reports: BTreeMap<Name, BTreeMap<Name, i64>>,
    /// The time of the last fault of each node.
    faults: BTreeMap<Name, i64>,
    /// The time of the last round.
    at: i64,
}

impl Links {
    /// Adds the reports of a round, and forgets old ones.
    pub(super) fn add(&mut self, state: &ClusterState, at: i64) {
        self.at = at;
        self.reports.retain(|_, reports| {
            reports.retain(|_, reported_at| (at - *reported_at).abs() <= WINDOW);
            !reports.is_empty()
        });
        self.faults.retain(|_, fault_at| (at - *fault_at).abs() <= BLAME);
        for (reporter, other) in &state.broken_links {
            self.reports.entry(reporter.clone()).or_default().insert(other.clone(), at);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.reports.is_empty() && self.faults.is_empty()
    }

    /// Records the nodes that have a fault in the last round.
    pub(super) fn add_faults<'a>(&mut self, nodes: impl Iterator<Item = &'a Name>) {
        self.faults.extend(nodes.map(|node| (node.clone(), self.at)));
    }

    /// Returns the time of the last fault of a node, if it is recent.
    pub(super) fn last_fault(&self, node: &Name) -> Option<i64> {
        self.faults.get(node).copied()
    }

    /// Returns whether a link is broken, and one of its ends has reported that in the last seconds.
    pub(super) fn is_still_broken(&self, a: &Name, b: &Name) -> bool {
        let last = self.last_report(a, b).max(self.last_report(b, a));
        self.is_broken(a, b) && last.is_some_and(|at| self.at - at <= to_ms(LINK_PAUSE))
    }

    /// Returns whether two nodes have each listed the other as dead.
    pub(super) fn is_broken(&self, a: &Name, b: &Name) -> bool {
        a != b && self.has_reported(a, b) && self.has_reported(b, a)
    }

    /// Returns whether one node has recently listed another as dead.
    pub(super) fn has_reported(&self, reporter: &Name, other: &Name) -> bool {
        self.last_report(reporter, other).is_some()
    }

    fn last_report(&self, reporter: &Name, other: &Name) -> Option<i64> {
        self.reports.get(reporter)?.get(other).copied()
    }
}
