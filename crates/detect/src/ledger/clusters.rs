//! Completes findings with the last state of their cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{saved, with_node_address};
use tidegate_event::{ClusterState, IssueEvent, IssueKey, Name, Origin, Resource};

use super::Ledger;
use super::content::Content;
use crate::log::LINES;
use crate::{ClusterRound, IssueDetails, safeguard};

pub(super) type Clusters = BTreeMap<Option<Name>, Arc<ClusterState>>;

impl Ledger {
    /// Records a gossip round. It includes [`observe_gossip`](Self::observe_gossip).
    ///
    /// Returns the updates of the issues whose node must no longer be started, or may be started again.
    #[doc(hidden)]
    pub fn observe_round(&mut self, round: &ClusterRound<'_>) -> Vec<IssueEvent> {
        self.observe_gossip(round.views);
        let cluster = &round.views.resource;
        let before = self.clusters.insert(cluster.cluster.clone(), Arc::clone(&round.state)).unwrap_or_default();
        if !safeguard::has_changed(&before, &round.state) {
            return Vec::new();
        }
        let keys: Vec<IssueKey> =
            self.open().map(|issue| &issue.key).filter(|key| cluster.covers(key.resource())).cloned().collect();
        keys.iter().filter_map(|key| self.update_remedy(key, round.views.at)).collect()
    }

    /// Removes the last state of a cluster. Has no effect for a node or a part.
    #[doc(hidden)]
    pub fn forget_cluster(&mut self, resource: &Resource) {
        if resource.node.is_none() && resource.part.is_none() {
            self.clusters.remove(&resource.cluster);
        }
    }

    fn update_remedy(&mut self, key: &IssueKey, at: DateTime<Utc>) -> Option<IssueEvent> {
        let content = Content::latest(self.open.get(key)?);
        let own = self.replaced_remedies.get(key).unwrap_or(&content.remedy).clone();
        let remedy = Some(self.remedy(key, own)).filter(|remedy| *remedy != content.remedy)?;
        // The usual remedy can wait: its issue may be about to close.
        let is_urgent = self.replaced_remedies.contains_key(key);
        self.update(key, Content { remedy, ..content }, is_urgent, at)
    }

    /// Returns the remedy to send instead of the detector's `own`: one that erases no events, with the cluster's commands.
    pub(super) fn remedy(&mut self, key: &IssueKey, own: Name) -> Name {
        let state = self.clusters.get(&key.resource().cluster);
        let remedy = if let Some(advice) = state.and_then(|state| safeguard::for_issue(state, key, &own)) {
            self.replaced_remedies.insert(key.clone(), own);
            advice.into()
        } else {
            self.replaced_remedies.remove(key);
            own
        };
        self.platforms.adapt(key, &remedy).unwrap_or(remedy)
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
