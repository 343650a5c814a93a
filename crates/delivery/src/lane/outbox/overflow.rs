//! How old events, and notifications that a changed filter excludes, leave the outbox.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::Event;
use tidegate_sink::{Delivery, Reason};
use tidegate_store::Change;

use super::entry::Entry;
use super::{Outbox, Progress};
use crate::lane::{DeadLetter, Subject};

/// How long a delivered notification is kept, so that a revision edits its message.
const REVISABLE: TimeDelta = TimeDelta::days(7);
/// The most delivered notifications.
const MAX_REVISABLE: usize = 10_000;
const TOO_MANY: &str = "too many notifications wait for this integration";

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
        let mut letters = self.remove_excluded(now);
        if self.excess() == 0 {
            return letters;
        }
        self.give_up_unseen(now);
        let mut excess = self.excess();
        while excess > 0
            && let Some(id) = self.oldest_notification()
        {
            excess = excess.saturating_sub(self.entries[id].waiting_bytes());
            letters.extend(self.move_to_dead_letters(id, TOO_MANY, now));
        }
        letters
    }

    /// Forgets a notification whose event is deleted. If it still waits, it becomes a dead letter.
    pub(in crate::lane) fn forget(&mut self, notification: u128, now: DateTime<Utc>) -> Option<Change> {
        let id = *self.index.get(&Subject::Notification(notification))?;
        let letter = self.move_to_dead_letters(id, TOO_MANY, now);
        if self.entries[id].in_flight.is_none() {
            self.remove(id);
        }
        letter
    }

    /// Stops sending the undelivered notifications for which `exclusion` returns a reason.
    pub(in crate::lane) fn exclude(&mut self, exclusion: impl Fn(&Event) -> Option<&'static str>, now: DateTime<Utc>) {
        self.excluded.clear();
        let notifications = self.entries.iter().filter(|(_, entry)| entry.issue().is_none() && !entry.is_idle());
        for id in notifications.map(|(id, _)| id).collect::<Vec<_>>() {
            let entry = &mut self.entries[id];
            entry.exclusion = excludable(entry).and_then(&exclusion);
            self.excluded.extend(entry.exclusion.map(|_| id));
            self.schedule(id, now);
        }
    }

    /// Returns whether [`exclude`](Self::exclude) applies to a notification.
    pub(in crate::lane) fn can_exclude(&self, notification: &Event) -> bool {
        let id = Subject::of(notification).and_then(|subject| self.index.get(&subject));
        id.is_none_or(|id| excludable(&self.entries[*id]).is_some())
    }

    /// Returns the dead letters of the excluded notifications. One that is in flight waits for its result.
    fn remove_excluded(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        let mut letters = Vec::new();
        for id in std::mem::take(&mut self.excluded) {
            let Some(entry) = self.entries.get_mut(id) else { continue };
            if entry.in_flight.is_some() {
                self.excluded.push(id);
            } else if let Some(rule) = entry.exclusion.take()
                && let Some(letter) = self.move_to_dead_letters(id, &format!("excluded while it waited: {rule}"), now)
            {
                letters.push(letter);
                self.remove(id);
            }
        }
        letters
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

    fn move_to_dead_letters(&mut self, id: usize, reason: &str, now: DateTime<Utc>) -> Option<Change> {
        let episode = self.entries[id].head_mut()?;
        let waiting = episode.pending.take()?;
        let prior = episode.delivered.receipt.clone();
        let maybe_applied = episode.delivered.is_seen;
        self.changed(id, now);
        let delivery = Delivery { id: self.ids.of(waiting.identity()), event: waiting.event, prior, maybe_applied };
        let reason = Reason::new(reason);
        Some(DeadLetter::new(&delivery, None, self.profile.destination(), reason, now).change(&self.integration))
    }
}

/// Returns the notification that waits or is in flight. A filter stops neither the revision of a delivered one, nor a replay.
fn excludable(entry: &Entry) -> Option<&Event> {
    let is_delivered = entry.episodes.iter().any(|episode| episode.delivered.accepted.is_some());
    let waiting = entry.head().map(|(_, waiting)| waiting).or(entry.in_flight.as_ref())?;
    (!is_delivered && !waiting.is_replay()).then_some(&waiting.event)
}
