//! The state of a cluster, as far as the message about an issue depends on it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::Name;
use crate::remarks::Comeback;

/// The facts about a cluster whose change makes an open message false. Such a message is edited at once, without a notification.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Circumstances {
    /// Whether the cluster accepts no writes.
    pub is_outage: bool,
    /// Whether the remedy says to start no node.
    pub forbids_start: bool,
    /// Whether it says so in case a former leader has run alone.
    pub had_lone_leader: bool,
    /// The number of nodes that it keeps stopped, because they may have the last copy of lost events.
    pub last_copies: u8,
    /// Whether the cluster has a leader since a node has crashed; `None` for other issues, and if no later gossip shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_leader: Option<bool>,
    /// Whether the node has joined the cluster again since it logged the problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comeback: Option<Comeback>,
    /// The steps that the remedy puts before a start.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub precautions: BTreeSet<Precaution>,
}

/// A step of a remedy without which a start fails or loses events.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Precaution {
    /// Empty nodes stay stopped until there is a leader.
    SafeOrder,
    /// No node starts if the cluster was recovered elsewhere.
    RecoveryCheck,
    /// The data of this node is copied.
    Copy(Name),
    /// The cause that this node has logged is removed. Another cause is no news, because a crash loop can alternate between them.
    Repair(Name),
    /// This node is not started with its data.
    NoStart(Name),
}

impl Circumstances {
    /// Returns whether none of the facts applies.
    pub fn is_usual(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the circumstances of a message that lists two issues.
    pub fn or(mut self, other: &Self) -> Self {
        self.precautions.extend(other.precautions.iter().cloned());
        Self {
            is_outage: self.is_outage || other.is_outage,
            forbids_start: self.forbids_start || other.forbids_start,
            had_lone_leader: self.had_lone_leader || other.had_lone_leader,
            last_copies: self.last_copies.max(other.last_copies),
            has_leader: self.has_leader.into_iter().chain(other.has_leader).min(),
            comeback: self.comeback.max(other.comeback),
            precautions: self.precautions,
        }
    }

    /// Returns whether a pager must get the change at once. The end of a precaution can wait, because it needs no action.
    pub fn has_news_since(&self, former: &Self) -> bool {
        let facts = |all: &Self| (all.is_outage, all.forbids_start, all.had_lone_leader, all.last_copies);
        facts(self) != facts(former) || !self.precautions.is_subset(&former.precautions)
    }

    /// Returns these circumstances without their remarks. A *remark* only informs people, and needs no action.
    pub fn without_remarks(&self) -> Self {
        self.with_remarks_of(&Self::default())
    }

    /// Returns these circumstances with the remarks of `other`.
    pub fn with_remarks_of(&self, other: &Self) -> Self {
        Self { has_leader: other.has_leader, comeback: other.comeback, ..self.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_further_precaution_is_news_even_if_others_end() {
        let copies = |nodes: &[&str]| Circumstances {
            precautions: nodes.iter().map(|node| Precaution::Copy((*node).into())).collect(),
            ..Circumstances::default()
        };
        for (former, present, is_news) in
            [(&["a"][..], &["b"][..], true), (&["a", "b"], &["c"], true), (&["a", "b"], &["b"], false)]
        {
            assert_eq!(copies(present).has_news_since(&copies(former)), is_news, "{former:?} {present:?}");
        }
    }
}
