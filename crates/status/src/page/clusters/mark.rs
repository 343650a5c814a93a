//! The coloured state of a node, a leader or a consumer.

use super::is_following;
use crate::api::clusters::{Cluster, Consumer, Health, Node};

/// A short text with a colour.
pub(super) struct Mark {
    pub(super) text: String,
    pub(super) tone: Tone,
}

/// The meaning of a mark's colour.
#[derive(Clone, Copy)]
pub(super) enum Tone {
    Fine,
    Leader,
    Plain,
    /// A node's entry for itself in the table of gossip views.
    Itself,
    Unsure,
    Down,
}

impl Tone {
    /// Returns the CSS class.
    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Fine => "state-fine",
            Self::Leader => "state-leader",
            Self::Plain => "state-plain",
            Self::Itself => "state-self",
            Self::Unsure => "state-unsure",
            Self::Down => "state-down",
        }
    }
}

impl Mark {
    pub(super) fn new(text: impl Into<String>, tone: Tone) -> Self {
        Self { text: text.into(), tone }
    }

    /// Returns the state of a node in a word or two.
    pub(super) fn of_node(node: &Node) -> Self {
        let tone = match (node.health, node.state.as_deref()) {
            (Health::Dead | Health::Unreachable, _) => Tone::Down,
            (Health::NoData, _) => Tone::Unsure,
            _ if node.is_blocked => Tone::Down,
            (_, Some("Leader")) if !node.is_leader => Tone::Down,
            (_, Some(state)) if node.has_problem && state != "Leader" && !is_following(state) => Tone::Down,
            _ if node.has_problem => Tone::Unsure,
            _ if node.is_leader => Tone::Leader,
            (_, state) if state.is_none_or(is_following) => Tone::Fine,
            _ => Tone::Unsure,
        };
        Self::new(node.role(), tone)
    }

    /// Returns the leader status, or `None` if the cluster has no members.
    pub(super) fn of_leaders(cluster: &Cluster) -> Option<Self> {
        let has_gossip = cluster.nodes.iter().any(|node| node.gossip_at.is_some());
        let mark = match &*cluster.leaders {
            [] if has_gossip => Self::new("No leader found", Tone::Down),
            [] => Self::new("Leader unknown: no current gossip", Tone::Down),
            [leader] if cluster.nodes.iter().any(|node| node.is_leader && node.health == Health::Unreachable) => {
                Self::new(format!("Leader {leader}, unreachable"), Tone::Down)
            }
            [leader] if cluster.nodes.iter().any(|node| node.is_leader && node.is_blocked) => {
                Self::new(format!("Leader {leader}, blocked"), Tone::Down)
            }
            [leader] => Self::new(format!("Leader {leader}"), Tone::Fine),
            all => Self::new(format!("{} leaders: {}", all.len(), all.join(", ")), Tone::Down),
        };
        cluster.nodes.iter().any(|node| node.is_member).then_some(mark)
    }

    /// Returns the last reported state of a projection or a subscription.
    pub(super) fn of_consumer(consumer: &Consumer) -> Self {
        let mark = match (consumer.state.as_deref(), consumer.connections) {
            (Some("Faulted"), _) => Self::new("Faulted", Tone::Down),
            (Some(state), _) => Self::new(state, Tone::Plain),
            (None, Some(0.0)) => Self::new("No client", Tone::Plain),
            (None, Some(_)) => Self::new("Connected", Tone::Plain),
            (None, None) => Self::new("Unknown", Tone::Plain),
        };
        if consumer.current { mark } else { Self::new(format!("No data, last: {}", mark.text), Tone::Unsure) }
    }
}
