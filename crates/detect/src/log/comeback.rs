//! Decides whether a node is back after a crash or a truncation, and what is left to do then.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::figure::time;
use tidegate_event::internal::Comeback;
use tidegate_event::{ClusterChange, ClusterState, Name, NodeState};

use crate::consensus::is_member;
use crate::kinds::commands::RECOVERY;
use crate::remedy::MORE_MEMORY;

/// How long one process must be a member, in milliseconds: 30 s, less the jitter of the rounds. A node that crashes at each
/// start can follow the leader for 9 s.
const MEMBER_FOR: i64 = 28_500;

/// The first step for a node that has stopped again.
pub(super) const CHECK_AGAIN: &str = "Check why the node has stopped again, and start the node unless it runs. ";

/// The work that remains when the node is back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Aftermath {
    /// A restart does not repair the problem, so the node never counts as back.
    Damage,
    Crash,
    FullDisk,
    FullHeap,
    /// The node has deleted records that it had indexed. Few real losses log that they were committed.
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
                "The deleted events may have been acknowledged, so check the latest writes of your clients. To restore events \
                 from a copy, follow {RECOVERY}. {enable}"
            ),
            Self::DeletedTail => enable.to_owned(),
        })
    }
}

/// The signs of a node since the last line that reported its problem.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Return {
    /// The issue has it.
    #[serde(skip)]
    pub(super) comeback: Option<Comeback>,
    /// Whether the process that logged the line has ended. Not each fatal error ends it.
    pub(super) has_restarted: bool,
    member: Option<Membership>,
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
    pub(super) fn restored(comeback: Option<Comeback>) -> Self {
        Self { comeback, has_restarted: comeback.is_some(), member: None }
    }

    pub(super) fn restore(&mut self, saved: Self) {
        self.has_restarted |= saved.has_restarted;
        self.member = saved.member;
    }

    pub(super) fn skip(&mut self, pause: i64) {
        self.member.iter_mut().for_each(|member| member.paused += pause);
    }

    /// Starts the count again, after missing data.
    pub(super) fn reset(&mut self) {
        self.member = None;
    }

    /// Processes a gossip round. Returns whether the comeback has changed.
    pub(super) fn observe(&mut self, node: &NodeState, state: &ClusterState, at: DateTime<Utc>) -> bool {
        self.has_restarted |=
            !node.is_alive() || state.changes.contains(&ClusterChange::Restarted(node.member.clone()));
        let is_other = self.member.as_ref().is_some_and(|member| member.instance != node.instance || member.since > at);
        if is_other {
            self.member = None;
        }
        let comeback = if node.role.is_some_and(is_member) {
            let member =
                self.member.get_or_insert_with(|| Membership { instance: node.instance.clone(), since: at, paused: 0 });
            let lasted = (at - member.since).num_milliseconds() - member.paused;
            match self.comeback {
                _ if self.has_restarted && lasted >= MEMBER_FOR => Some(Comeback::IsBack),
                Some(_) if is_other => Some(Comeback::WasBack),
                comeback => comeback,
            }
        } else {
            self.member = None;
            // An election takes each node's role for a moment.
            self.comeback.map(|comeback| if node.is_alive() && !is_other { comeback } else { Comeback::WasBack })
        };
        std::mem::replace(&mut self.comeback, comeback) != comeback
    }

    /// Returns the sentence for the cause, with a leading space.
    pub(super) fn sentence(&self) -> String {
        let sentence = |member: &Membership| format!(" The node was a member again at {}.", time(member.since));
        self.member.as_ref().map(sentence).unwrap_or_default()
    }
}
