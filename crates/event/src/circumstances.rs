//! The state of a cluster, as far as the message about an issue depends on it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{IssueEvent, Name};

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

/// The state of a node that has joined its cluster again after a crash or a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Comeback {
    /// It is a member.
    IsBack,
    /// It has stopped since, without logging the problem again.
    WasBack,
}

impl Comeback {
    /// Returns the remark in the summary.
    pub fn line(self) -> &'static str {
        match self {
            Self::IsBack => "; the node is back",
            Self::WasBack => "; the node has joined and stopped again",
        }
    }
}

const HAS_LEADER: &str = "; the cluster has a leader";
const HAS_NO_LEADER: &str = "; the cluster has no leader";

impl Circumstances {
    /// Returns the end of the summary of a crash, with the state of the cluster.
    pub fn leader_line(self) -> &'static str {
        match self.has_leader {
            Some(true) => HAS_LEADER,
            Some(false) => HAS_NO_LEADER,
            None => "",
        }
    }

    /// Returns an event without the remarks at the end of its summary; `None` if it has none. A pager would keep them after
    /// they have become false.
    pub fn omit_remarks(issue: &IssueEvent) -> Option<IssueEvent> {
        let last_first = [HAS_LEADER, HAS_NO_LEADER, Comeback::IsBack.line(), Comeback::WasBack.line()];
        let summary = last_first.iter().fold(&*issue.summary, |rest, line| rest.strip_suffix(line).unwrap_or(rest));
        (summary.len() < issue.summary.len()).then(|| IssueEvent { summary: summary.to_owned(), ..issue.clone() })
    }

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

    /// Returns these circumstances with the remarks of `other`. A *remark* only informs people, and needs no action.
    pub fn with_remarks_of(self, other: Self) -> Self {
        Self { has_leader: other.has_leader, comeback: other.comeback, ..self }
    }

    /// Returns whether more than a remark has changed. The end of a borrowed remedy is a remark too.
    pub fn has_news_since(self, former: Self) -> bool {
        Self { lenders: self.lenders.max(former.lenders), ..self.with_remarks_of(former) } != former
    }

    /// Returns whether a node has logged its problem again since a message about its comeback. That message lacks the steps before a start.
    pub fn has_relapsed_since(self, received: Self) -> bool {
        received.comeback.is_some() && self.comeback.is_none()
    }
}

/// The last event of an episode that changed more than a [remark](Circumstances::with_remarks_of) or the form of a command.
///
/// A pager receives no edit for a remark. If a person has resolved the incident there, any edit opens a new one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeforeRemark {
    /// The sequence number of that event.
    pub sequence: u32,
    summary: String,
    cause: String,
    remedy: Name,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    comeback: Option<Comeback>,
}

impl BeforeRemark {
    /// Returns the attachment for the event after `last`, which changes only a remark.
    pub fn after(last: &IssueEvent) -> Arc<Self> {
        last.facts.before_remark().cloned().unwrap_or_else(|| {
            let (summary, cause, remedy) = (last.summary.clone(), last.cause.clone(), last.remedy.clone());
            let comeback = last.facts.circumstances().comeback;
            Arc::new(Self { sequence: last.sequence, summary, cause, remedy, comeback })
        })
    }

    /// Returns an event with the texts from before its remark; `None` if it has changed more than that.
    pub fn restore(issue: &IssueEvent) -> Option<IssueEvent> {
        let Self { summary, cause, remedy, comeback, .. } = issue.facts.before_remark()?.as_ref().clone();
        let mut facts = issue.facts.clone();
        facts.published_mut().composed.circumstances.comeback = comeback;
        Some(IssueEvent { summary, cause, remedy, facts, ..issue.clone() })
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &u8) -> bool {
    *count == 0
}
