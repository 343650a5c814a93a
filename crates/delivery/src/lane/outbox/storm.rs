//! Limits the new issues per minute. The others are in the digest: one group that lists them.
//!
//! The limit is in the outbox because it counts real sends.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{EpisodeId, Origin};

use super::Outbox;
use super::entry::Entry;
use crate::ISSUE_DIGEST;

#[derive(Debug, Default)]
pub(super) struct Storm {
    /// When the new issues of the last minute were sent.
    sent: VecDeque<DateTime<Utc>>,
    /// The episodes in the digest.
    pub(super) digest: BTreeSet<EpisodeId>,
}

impl Outbox {
    /// Returns the episodes in the digest.
    pub(crate) fn digest(&self) -> &BTreeSet<EpisodeId> {
        &self.storm.digest
    }

    /// Counts a delivery if it is the first one of an issue.
    pub(super) fn count_new(&mut self, id: usize, now: DateTime<Utc>) {
        if self.policy.new_issues_per_minute.is_some() && is_new(&self.entries[id]) {
            self.storm.sent.push_back(now);
        }
    }

    /// Moves the new issues beyond the limit into the digest, the least severe ones first.
    pub(super) fn limit_new(&mut self, now: DateTime<Utc>) {
        let Some(limit) = self.policy.new_issues_per_minute else { return };
        while self.storm.sent.pop_front_if(|at| (now - *at).abs() >= TimeDelta::minutes(1)).is_some() {}
        let due = self.queue.due(now).map(|turn| turn.entry);
        let mut new: Vec<usize> = due.filter(|id| is_new(&self.entries[*id])).collect();
        let room = limit.saturating_sub(self.storm.sent.len());
        if new.len() <= room {
            return;
        }
        new.sort_by_key(|id| Reverse(self.entries[*id].head().map(|(_, waiting)| waiting.stamp().severity)));
        for id in new.split_off(room) {
            let Some(episode) = self.entries[id].head_mut() else { continue };
            episode.delivered.in_digest = true;
            episode.pending = None;
            self.storm.digest.insert(episode.id);
            self.rerouted.extend(self.entries[id].issue().cloned());
            self.changed(id, now);
        }
    }
}

/// Returns whether the next event of an entry is the first one of an issue, and was not attempted yet.
fn is_new(entry: &Entry) -> bool {
    // Alerts have groups instead. In the digest, a short one would never be shown.
    entry.issue().is_some_and(|issue| issue.origin() == Origin::Own && **issue.kind() != *ISSUE_DIGEST)
        && entry.has_new_issue()
        && entry.head().is_some_and(|(episode, _)| !episode.delivered.is_seen && episode.delivered.attempts == 0)
}
