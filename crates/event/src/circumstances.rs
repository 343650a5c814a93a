//! The state of a cluster, as far as the message about an issue depends on it.

use serde::{Deserialize, Serialize};

use crate::remarks::Comeback;

/// The facts about a cluster whose change makes an open message false. Such a message is edited at once, without a notification.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct Circumstances {
    /// Whether the cluster accepts no writes.
    pub is_outage: bool,
    /// Whether the remedy says to start no node.
    pub forbids_start: bool,
    /// Whether a node stays the leader without any follower.
    pub has_lone_leader: bool,
    /// Whether such a node has stopped since.
    pub had_lone_leader: bool,
    /// The number of nodes that may have the last copy of lost events.
    pub last_copies: u8,
    /// Whether the cluster has a leader since a node has crashed; `None` for other issues, and if no later gossip shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_leader: Option<bool>,
    /// Whether the node has joined the cluster again since it logged the problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comeback: Option<Comeback>,
    /// The number of other issues whose cause and remedy the message repeats.
    #[serde(skip_serializing_if = "is_zero")]
    pub lenders: u8,
}

impl Circumstances {
    /// Returns whether none of the facts applies.
    pub fn is_usual(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the circumstances of a message that lists two issues.
    pub fn or(self, other: Self) -> Self {
        Self {
            is_outage: self.is_outage || other.is_outage,
            forbids_start: self.forbids_start || other.forbids_start,
            has_lone_leader: self.has_lone_leader || other.has_lone_leader,
            had_lone_leader: self.had_lone_leader || other.had_lone_leader,
            last_copies: self.last_copies.max(other.last_copies),
            has_leader: self.has_leader.into_iter().chain(other.has_leader).min(),
            comeback: self.comeback.max(other.comeback),
            lenders: self.lenders.saturating_add(other.lenders),
        }
    }

    /// Returns whether a pager must get the change at once. The end of a borrowed remedy can wait, because it needs no action.
    pub fn has_news_since(self, former: Self) -> bool {
        Self { lenders: self.lenders.max(former.lenders), ..self } != former
    }

    /// Returns these circumstances without their remarks. A *remark* only informs people, and needs no action.
    pub fn without_remarks(self) -> Self {
        self.with_remarks_of(Self::default())
    }

    /// Returns these circumstances with the remarks of `other`.
    pub fn with_remarks_of(self, other: Self) -> Self {
        Self { has_leader: other.has_leader, comeback: other.comeback, ..self }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &u8) -> bool {
    *count == 0
}
