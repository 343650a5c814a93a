//! The latest gossip of a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::ClusterRound;
use tidegate_detect::kinds::REPLICATION_LAG;
use tidegate_event::{ClusterState, Member, Name, NodeView, Sample};

const MAX_MEMBERS: usize = 32;
/// How long the report of a lost peer is kept: two rounds. Behind a broken link, a node lists the other one as alive for
/// seconds at a time, because a third node passes on its gossip.
const KEEP_LOST: TimeDelta = TimeDelta::seconds(65);

#[derive(Debug, Default)]
pub(super) struct Gossip {
    /// The time of the last round.
    pub(super) at: DateTime<Utc>,
    /// The node's own entry in its last response.
    pub(super) member: Option<Member>,
    pub(super) view: Vec<Member>,
    /// The state of the cluster after the last round.
    pub(super) state: Option<Arc<ClusterState>>,
    /// The first failed round since the last response, and the last error.
    pub(super) failure: Option<(DateTime<Utc>, String)>,
    /// When the node last listed each peer as dead although both responded.
    pub(super) lost: BTreeMap<Name, DateTime<Utc>>,
    /// The start of a new router, until its first round.
    pub(super) inherited_at: Option<DateTime<Utc>>,
}

/// The times between the last rounds. The longest one is the regular interval: other rounds come in between.
#[derive(Debug, Default)]
pub(super) struct Pauses([Option<TimeDelta>; 3]);

impl Pauses {
    /// Starts from the interval that a source reports before each of its frequent rounds.
    pub(super) fn reported(interval: Option<TimeDelta>) -> Self {
        Self([interval; 3])
    }

    pub(super) fn add(&mut self, pause: TimeDelta) {
        let [_, older, last] = self.0;
        self.0 = [older, last, Some(pause)];
    }

    pub(super) fn interval(&self) -> Option<TimeDelta> {
        self.0.into_iter().flatten().max()
    }
}

impl Gossip {
    pub(super) fn add(&mut self, polled: &NodeView, round: &ClusterRound<'_>) {
        let ClusterRound { views: round, state, .. } = round;
        self.at = round.at;
        self.inherited_at = None;
        self.state = Some(Arc::clone(state));
        self.lost.retain(|_, at| (round.at - *at).abs() <= KEEP_LOST);
        let view = match &polled.view {
            Ok(view) => view,
            Err(error) => {
                let since = self.failure.as_ref().map_or(round.at, |(since, _)| round.at.min(*since));
                self.failure = Some((since, error.message.clone()));
                self.view.clear();
                return;
            }
        };
        self.failure = None;
        self.member = view.own_member().cloned();
        self.view = view.members.iter().take(MAX_MEMBERS).cloned().collect();
        let lost = state.broken_links.iter().filter(|(reporter, _)| *reporter == polled.node);
        self.lost.extend(lost.map(|(_, peer)| (peer.clone(), round.at)));
    }
}

/// Returns the replication lag of each node that has responded; none unless there is exactly one leader.
pub(super) fn lags(round: &ClusterRound<'_>) -> impl Iterator<Item = Sample> {
    let ClusterRound { views, state, .. } = round;
    state.nodes.iter().filter_map(|node| {
        let bytes = state.lag(node)? as f64;
        Sample::new(REPLICATION_LAG, views.resource.clone().with_node(node.name.clone()), bytes, "By", views.at).ok()
    })
}
