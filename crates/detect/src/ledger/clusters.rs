//! Completes findings with the last state of their cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidegate_event::internal::{saved, with_node_address};
use tidegate_event::{ClusterState, IssueKey, Name, Origin, Resource};

use super::Ledger;
use crate::log::LINES;
use crate::{ClusterRound, IssueDetails};

pub(super) type Clusters = BTreeMap<Option<Name>, Arc<ClusterState>>;

impl Ledger {
    /// Records a gossip round. It includes [`observe_gossip`](Self::observe_gossip).
    #[doc(hidden)]
    pub fn observe_round(&mut self, round: &ClusterRound<'_>) {
        self.observe_gossip(round.views);
        self.clusters.insert(round.views.resource.cluster.clone(), Arc::clone(&round.state));
    }

    /// Returns the polled node that a log names in another way.
    #[doc(hidden)]
    pub fn polled_node(&self, log: &Resource) -> Option<&Name> {
        let name = log.node.as_ref()?;
        Some(&self.clusters.get(&log.cluster)?.resolve(name)?.name).filter(|polled| *polled != name)
    }

    /// Adds the polled node to an issue from a log, so that the node's mutes cover it.
    pub(super) fn with_polled_node(&self, key: IssueKey, details: &IssueDetails) -> IssueKey {
        if key.origin() != Origin::Own || details.evidence.iter().all(|reading| *reading.name != *LINES) {
            return key;
        }
        let earlier = || saved(&self.find(&key)?.key).node_address.as_ref();
        let address = self.polled_node(key.resource()).or_else(earlier).cloned();
        with_node_address(key, address)
    }
}
