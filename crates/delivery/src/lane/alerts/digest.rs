//! Limits the new issues per minute. The others are in the digest: one issue that lists them.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{EpisodeId, Origin};

use super::AlertLane;
use crate::lane::entry::Entry;
use crate::lane::subject::{Step, Subject};
use crate::pipeline::is_group;

impl AlertLane {
    /// Returns the episodes in the digest.
    pub fn digest(&self) -> &BTreeSet<EpisodeId> {
        &self.digest
    }

    /// Counts a delivery if it is the first one of an issue.
    pub(super) fn count_new(&mut self, id: usize, now: DateTime<Utc>) {
        if self.policy.new_issues_per_minute.is_some() && is_new(&self.entries[id]) {
            self.new_sent.push_back(now);
        }
    }

    /// Moves the new issues beyond the limit into the digest, the least severe ones first.
    pub(super) fn limit_new(&mut self, now: DateTime<Utc>) {
        let Some(limit) = self.policy.new_issues_per_minute else { return };
        while self.new_sent.pop_front_if(|at| (now - *at).abs() >= TimeDelta::minutes(1)).is_some() {}
        let due = self.queue.due(now).map(|turn| turn.entry);
        let mut new: Vec<usize> = due.filter(|id| is_new(&self.entries[*id])).collect();
        let room = limit.saturating_sub(self.new_sent.len());
        if new.len() <= room {
            return;
        }
        new.sort_by_key(|id| Reverse(self.entries[*id].head().map(|(_, waiting)| waiting.step().severity)));
        for id in new.split_off(room) {
            let Some(episode) = self.entries[id].episodes.iter_mut().find(|episode| episode.pending.is_some()) else {
                continue;
            };
            episode.delivered.in_digest = true;
            episode.pending = None;
            self.digest.insert(episode.id);
            self.digested.extend(self.entries[id].issue().cloned());
            self.changed(id, now);
        }
    }

    /// Processes an event of an issue in the digest. Returns `false` if the issue is not there.
    pub(super) fn update_digest(&mut self, subject: &Subject, step: Step, now: DateTime<Utc>) -> bool {
        if !self.digest.contains(&step.episode) {
            return false;
        }
        let Some(id) = self.index.get(subject).copied().filter(|_| step.closes) else { return true };
        self.digest.remove(&step.episode);
        self.entries[id].episodes.retain(|episode| episode.id != step.episode);
        self.deleted.push(subject.record(step.episode));
        self.changed(id, now);
        true
    }
}

/// Returns whether the next event of an entry is the first one of an issue, and was not attempted yet.
fn is_new(entry: &Entry) -> bool {
    // Alerts have groups instead. In the digest, a short one would never be shown.
    entry.issue().is_some_and(|issue| issue.origin() == Origin::Own && !is_group(issue))
        && entry.has_new_issue()
        && entry.head().is_some_and(|(episode, _)| !episode.delivered.is_seen && episode.delivered.attempts == 0)
}
