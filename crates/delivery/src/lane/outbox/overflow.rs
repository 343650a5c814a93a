//! How the oldest events leave the outbox.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_sink::{Delivery, Reason};
use tidegate_store::Change;

use super::entry::Entry;
use super::{Outbox, Progress};
use crate::lane::{DeadLetter, Subject};

/// How long a delivered notification is kept, so that a revision edits its message.
const REVISABLE: TimeDelta = TimeDelta::days(7);
/// The most delivered notifications.
const MAX_REVISABLE: usize = 10_000;

impl Outbox {
    /// Forgets old delivered notifications, and limits the memory for waiting events. Returns the dead letters.
    pub(in crate::lane) fn clean_up(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        while let Some((at, id)) = self.idle.first().copied()
            && (now - at > REVISABLE || self.idle.len() > MAX_REVISABLE)
        {
            self.idle.pop_first();
            if self.entries.get(id).and_then(Entry::idle_since) == Some(at) {
                self.remove(id);
            }
        }
        let mut letters = Vec::new();
        if self.excess() == 0 {
            return letters;
        }
        self.give_up_unseen(now);
        let mut excess = self.excess();
        while excess > 0
            && let Some(id) = self.oldest_notification()
        {
            excess = excess.saturating_sub(self.entries[id].waiting_bytes());
            letters.extend(self.move_to_dead_letters(id, now));
        }
        letters
    }

    /// Forgets a notification whose event is deleted. If it still waits, it becomes a dead letter.
    pub(in crate::lane) fn forget(&mut self, notification: u128, now: DateTime<Utc>) -> Option<Change> {
        let id = *self.index.get(&Subject::Notification(notification))?;
        let letter = self.move_to_dead_letters(id, now);
        if self.entries[id].in_flight.is_none() {
            self.remove(id);
        }
        letter
    }

    fn excess(&self) -> usize {
        self.waiting_bytes().saturating_sub(self.policy.window_bytes)
    }

    /// Drops the queued episodes that closed before the destination saw them.
    fn give_up_unseen(&mut self, now: DateTime<Utc>) {
        let queued = self.queue.iter().flat_map(|turn| Progress::all(&self.entries[turn.entry]));
        let unseen = queued.filter(|progress| progress.is_unseen()).filter_map(Progress::outgoing);
        let closed = unseen.filter(|issue| issue.is_closed());
        let closed: Vec<_> = closed.map(|issue| (issue.key.clone(), issue.episode)).collect();
        for (issue, episode) in closed {
            self.given_up += 1;
            self.drop_episode(&issue, episode, now);
        }
    }

    fn oldest_notification(&self) -> Option<usize> {
        let notifications = self.queue.iter().filter(|turn| self.entries[turn.entry].issue().is_none());
        notifications.min().map(|turn| turn.entry)
    }

    fn move_to_dead_letters(&mut self, id: usize, now: DateTime<Utc>) -> Option<Change> {
        let episode = self.entries[id].head_mut()?;
        let waiting = episode.pending.take()?;
        let prior = episode.delivered.receipt.clone();
        let maybe_applied = episode.delivered.is_seen;
        self.changed(id, now);
        let delivery = Delivery { id: self.ids.of(waiting.identity()), event: waiting.event, prior, maybe_applied };
        let reason = Reason::new("too many notifications wait for this integration");
        Some(DeadLetter::new(&delivery, None, self.profile.destination(), reason, now).change(&self.integration))
    }
}
