//! Limits the new issues per minute. The others are in the digest: one group that lists them.
//!
//! The limit is in the outbox because it counts real sends.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{EpisodeId, IssueEvent, Origin};

use super::Outbox;
use super::entry::Entry;
use super::queue::{Turn, rank};
use crate::ISSUE_DIGEST;

#[derive(Debug, Default)]
pub(super) struct Storm {
    /// When the new issues of the last minute were sent, each with its rank.
    sent: VecDeque<(DateTime<Utc>, usize)>,
    /// When those that have left the digest were sent. They take no place from an issue that nobody has seen.
    promoted: VecDeque<DateTime<Utc>>,
    /// The episodes in the digest.
    pub(super) digest: BTreeSet<EpisodeId>,
}

impl Storm {
    /// Returns a copy of the recent sends, without the digest.
    pub(super) fn sends(&self) -> Self {
        Self { sent: self.sent.clone(), promoted: self.promoted.clone(), ..Self::default() }
    }

    /// Counts the sends from `before` a reload. `step` is how far their clock was behind.
    pub(super) fn resume(&mut self, before: Self, step: TimeDelta) {
        self.sent = before.sent.into_iter().map(|(at, rank)| (at + step, rank)).collect();
        self.promoted = before.promoted.into_iter().map(|at| at + step).collect();
    }

    fn expire(&mut self, now: DateTime<Utc>) {
        let is_old = |at: DateTime<Utc>| (now - at).abs() >= TimeDelta::minutes(1);
        while self.sent.pop_front_if(|(at, _)| is_old(*at)).is_some() {}
        while self.promoted.pop_front_if(|at| is_old(*at)).is_some() {}
    }

    /// Returns the number of sent issues with at least this rank.
    fn count(&self, least: usize) -> usize {
        self.sent.iter().filter(|(_, rank)| *rank >= least).count()
    }
}

impl Outbox {
    /// Returns the episodes in the digest.
    pub(crate) fn digest(&self) -> &BTreeSet<EpisodeId> {
        &self.storm.digest
    }

    /// Makes a member of the digest a new single issue, if the limit for its severity allows that. Returns whether it did.
    ///
    /// `was_listed`: an event of the digest has listed it.
    pub(crate) fn leave_digest(&mut self, issue: &IssueEvent, was_listed: bool, now: DateTime<Utc>) -> bool {
        let Some(id) = self.find(&issue.key).filter(|_| self.storm.digest.contains(&issue.episode)) else {
            return false;
        };
        self.storm.expire(now);
        let least = rank(issue.severity);
        // An issue in its `group_wait` does not count yet.
        let is_due = |entry: &Entry| !entry.is_held && entry.due(now) <= Some(now);
        let waiting = self.entries.iter().filter(|(_, entry)| is_new(entry) && is_due(entry) && entry.rank() >= least);
        let room = self
            .policy
            .new_issues_per_minute
            .map(|limit| limit.saturating_sub(self.storm.count(least) + self.storm.promoted.len()));
        if room.is_some_and(|room| waiting.take(room).count() == room) {
            return false;
        }
        self.storm.digest.remove(&issue.episode);
        let delivered = &mut self.entries[id].episode_or_new(issue.episode).delivered;
        (delivered.in_digest, delivered.was_in_digest) = (false, was_listed);
        self.put(&Arc::new(issue.clone().into()), now);
        true
    }

    /// Counts a delivery if it is the first one of an issue.
    pub(super) fn count_new(&mut self, id: usize, now: DateTime<Utc>) {
        if self.policy.new_issues_per_minute.is_some() && is_new(&self.entries[id]) {
            if was_in_digest(&self.entries[id]) {
                self.storm.promoted.push_back(now);
            } else {
                self.storm.sent.push_back((now, self.entries[id].rank()));
            }
        }
    }

    /// Moves the new issues beyond the limit into the digest. For each, only those with the same or a higher severity count.
    pub(super) fn limit_new(&mut self, now: DateTime<Utc>) {
        let Some(limit) = self.policy.new_issues_per_minute else { return };
        self.storm.expire(now);
        let new = self
            .queue
            .due(now)
            .filter(|turn| is_new(&self.entries[turn.entry]) && !was_in_digest(&self.entries[turn.entry]));
        let is_beyond = |(earlier, turn): &(usize, &Turn)| earlier + self.storm.count(turn.rank) >= limit;
        let beyond: Vec<usize> =
            new.enumerate().skip_while(|new| !is_beyond(new)).map(|(_, turn)| turn.entry).collect();
        for id in beyond {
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

fn was_in_digest(entry: &Entry) -> bool {
    entry.head().is_some_and(|(episode, _)| episode.delivered.was_in_digest)
}
