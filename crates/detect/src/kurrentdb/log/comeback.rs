//! Decides whether a node is back after a crash or a truncation, and what is left to do then.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::figure::time;
use tidegate_event::internal::{Comeback, Remark};
use tidegate_event::{ClusterChange, ClusterState, Name, NodeState};

use crate::kinds::commands::RECOVERY;
use crate::kurrentdb::consensus::is_member;
use crate::remedy::MORE_MEMORY;

/// How long one process must be a member, in milliseconds: 30 s, less the jitter of the rounds. A node that crashes at each
/// start can follow the leader for 9 s.
const MEMBER_FOR: i64 = 28_500;

/// The first step for a node that has stopped again.
const CHECK_AGAIN: &str = "Check why the node has stopped again, and start the node unless it runs. ";

/// The work that remains when the node is back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Aftermath {
    /// A restart does not repair the problem, so the node never counts as back.
    Damage,
    Crash,
    FullDisk,
    FullHeap,
    /// The node had to delete records that it had indexed, and may have refused. Few real losses log that they were committed.
    DeletedEvents,
    /// It has deleted only records that it had not indexed.
    DeletedTail,
}

impl Aftermath {
    pub(super) fn remedy(self) -> Option<String> {
        let enable = "If you have disabled the automatic restart of the node, enable it again.";
        Some(match self {
            Self::Damage => return None,
            Self::Crash => "To prevent the next crash, read the exception and the log lines before it.".to_owned(),
            Self::FullDisk => "Check that the node's volume now has enough room (`df -h`).".to_owned(),
            Self::FullHeap => format!("The same crash can happen again. {MORE_MEMORY}"),
            Self::DeletedEvents => format!(
                "If the node has deleted its events, they may have been acknowledged, so check the latest writes of your clients. \
                 To restore events from a copy, follow {RECOVERY}. {enable}"
            ),
            Self::DeletedTail => enable.to_owned(),
        })
    }
}

/// The signs of a node since the last line that reported its problem.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Return {
    /// It is restored from the issue.
    #[serde(skip)]
    pub(super) remark: Option<Arc<Remark>>,
    /// Whether the process that logged the line has ended. Not each fatal error ends it.
    pub(super) has_restarted: bool,
    member: Option<Membership>,
    /// The longest time that a process was a member while the node counted as back, in milliseconds.
    #[serde(default)]
    longest: i64,
    /// Whether the node has logged its problem again after a comeback, or has come back twice. The next process must then be a
    /// member for twice the `longest` time, so that a crash loop does not edit the alert twice in each cycle.
    #[serde(default)]
    may_loop: bool,
}

/// The work that is left for a node that is back.
pub(super) struct Work {
    /// `None` if the remedy is configured.
    pub(super) left: Option<String>,
    /// Whether the issue covers the alert that would report the node as down.
    pub(super) covers_stop: bool,
}

/// The process that is a member.
#[derive(Debug, Serialize, Deserialize)]
struct Membership {
    instance: Option<Name>,
    /// The first round that has shown it.
    since: DateTime<Utc>,
    /// The milliseconds since then in which the agent was not running.
    paused: i64,
}

impl Return {
    pub(super) fn restored(remark: Option<Arc<Remark>>) -> Self {
        Self { has_restarted: remark.is_some(), remark, ..Self::default() }
    }

    /// Starts again after another line that reports the problem.
    pub(super) fn relapse(&mut self) {
        *self = Self { longest: self.longest, may_loop: self.longest > 0, ..Self::default() };
    }

    pub(super) fn restore(&mut self, saved: Self) {
        self.has_restarted |= saved.has_restarted;
        (self.member, self.longest, self.may_loop) = (saved.member, saved.longest, saved.may_loop);
    }

    pub(super) fn skip(&mut self, pause: i64) {
        self.member.iter_mut().for_each(|member| member.paused += pause);
    }

    /// Starts the count again, after missing data.
    pub(super) fn reset(&mut self) {
        self.member = None;
    }

    /// Processes a gossip round. Returns whether the remark has changed.
    pub(super) fn observe(&mut self, node: &NodeState, state: &ClusterState, work: Work, at: DateTime<Utc>) -> bool {
        let before = self.remark.as_ref().map(|remark| remark.comeback);
        let Some(comeback) = self.comeback(before, node, state, at).filter(|comeback| Some(*comeback) != before) else {
            return false;
        };
        self.may_loop |= (before, comeback) == (Some(Comeback::WasBack), Comeback::IsBack);
        // A restart of the agent can lose the aftermath, so the first texts stay.
        let first = self.remark.as_deref();
        let sentence = first.map_or_else(|| self.sentence(), |first| first.sentence.clone());
        let first_left = first.and_then(|first| first.remedy.as_deref()).map(|it| it.trim_start_matches(CHECK_AGAIN));
        let first_step = if work.covers_stop && comeback == Comeback::WasBack { CHECK_AGAIN } else { "" };
        let remedy = work.left.map(|left| format!("{first_step}{}", first_left.unwrap_or(&left)).into());
        self.remark = Some(Arc::new(Remark { comeback, sentence, remedy }));
        true
    }

    fn comeback(
        &mut self,
        before: Option<Comeback>,
        node: &NodeState,
        state: &ClusterState,
        at: DateTime<Utc>,
    ) -> Option<Comeback> {
        self.has_restarted |=
            !node.is_alive() || state.changes.contains(&ClusterChange::Restarted(node.member.clone()));
        let is_other = self.member.take_if(|member| member.instance != node.instance || member.since > at).is_some();
        if !node.role.is_some_and(is_member) {
            self.member = None;
            // An election takes each node's role for a moment.
            return before.map(|before| if node.is_alive() && !is_other { before } else { Comeback::WasBack });
        }
        let member =
            self.member.get_or_insert_with(|| Membership { instance: node.instance.clone(), since: at, paused: 0 });
        let lasted = (at - member.since).num_milliseconds() - member.paused;
        let required = if self.may_loop { MEMBER_FOR.max(self.longest.saturating_mul(2)) } else { MEMBER_FOR };
        let comeback = match before {
            _ if self.has_restarted && lasted >= required => Some(Comeback::IsBack),
            Some(_) if is_other => Some(Comeback::WasBack),
            _ => before,
        };
        if comeback == Some(Comeback::IsBack) {
            self.longest = self.longest.max(lasted);
        }
        comeback
    }

    /// Returns the sentence for the cause, with a leading space.
    fn sentence(&self) -> String {
        let sentence = |member: &Membership| format!(" The node was a member again at {}.", time(member.since));
        self.member.as_ref().map(sentence).unwrap_or_default()
    }
}
