//! The values that the polling of the gossip and that of the metrics share.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use chrono::{DateTime, Utc};
use tidegate_event::{ClusterViews, Detail, MemberRole, Name, View};

/// The last known values of each node.
#[derive(Debug, Default)]
pub(crate) struct LastGossip(Mutex<BTreeMap<Name, NodeValues>>);

#[derive(Debug, Clone, Default)]
pub(crate) struct NodeValues {
    pub(crate) version: Option<Name>,
    /// The end of its log in bytes.
    pub(crate) written: Option<u64>,
    pub(crate) epoch: Option<Name>,
    /// Whether its last metrics have shown failing calls or a blocked queue.
    pub(crate) has_failures: bool,
    /// The time of the last round, and whether the node has responded; `None` if its gossip is not polled.
    pub(crate) round: Option<(DateTime<Utc>, bool)>,
    /// Whether it was the leader in that round.
    pub(crate) is_leader: bool,
}

impl LastGossip {
    pub(crate) fn learn(&self, views: &ClusterViews) {
        let mut nodes = self.nodes();
        for polled in &views.nodes {
            let node = nodes.entry(polled.node.clone()).or_default();
            node.round = Some((views.at, polled.view.is_ok()));
            node.is_leader =
                polled.view.as_ref().ok().and_then(View::own_member).is_some_and(|own| own.role == MemberRole::Leader);
        }
        for view in views.nodes.iter().filter_map(|node| node.view.as_ref().ok()) {
            for member in view.members.iter().filter(|member| member.alive) {
                let node = nodes.entry(member.node.clone()).or_default();
                node.version = member.detail(Detail::VERSION).cloned().or(node.version.take());
                if view.own.as_ref() == Some(&member.node) {
                    node.written = member.written;
                    node.epoch = member.detail("epoch").cloned();
                }
            }
        }
    }

    pub(crate) fn set_has_failures(&self, node: Name, has_failures: bool) {
        self.nodes().entry(node).or_default().has_failures = has_failures;
    }

    pub(crate) fn set_version(&self, node: Name, version: Name) {
        self.nodes().entry(node).or_default().version = Some(version);
    }

    pub(crate) fn of(&self, node: &Name) -> NodeValues {
        self.nodes().get(node).cloned().unwrap_or_default()
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<Name, NodeValues>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
