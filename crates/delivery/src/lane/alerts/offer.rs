//! How events get into the lane, and how the oldest ones leave it.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{EpisodeId, Event, IssueKey};
use tidegate_sink::{Delivery, Keeps, Reason};
use tidegate_store::Change;

use super::{AlertLane, identity};
use crate::lane::DeadLetter;
use crate::lane::entry::{Entry, Episode, Waiting};
use crate::lane::subject::{Step, Subject};
use crate::pipeline::{close_due, is_group, was_due};

/// How long a delivered notification is kept, so that a revision edits its message.
const REVISABLE: TimeDelta = TimeDelta::days(7);
/// The most delivered notifications.
const MAX_REVISABLE: usize = 10_000;

impl AlertLane {
    /// Adds an event. The filter decides only about the first event of an episode, and a close is never the first.
    pub fn offer(&mut self, event: &Arc<Event>, now: DateTime<Utc>) {
        let (Some(subject), step) = (Subject::of(event), Step::of(event)) else { return };
        if self.update_digest(&subject, step, now) {
            return;
        }
        let is_wanted = || !step.closes && self.subscription.takes(&self.integration, event);
        if self.has(&subject, step.episode) || is_wanted() {
            self.route_and_enqueue(subject, Waiting { event: Arc::clone(event), salt: 0 }, now);
        }
    }

    /// Adds an event that the destination may know already: an open issue after a restart, or with a `salt` an event
    /// that is delivered again.
    pub fn offer_again(&mut self, event: &Arc<Event>, salt: u64, now: DateTime<Utc>) {
        let (Some(subject), step) = (Subject::of(event), Step::of(event)) else { return };
        let is_outdated = self.last_order(&subject, step.episode).is_some_and(|order| order > step.order);
        let is_wanted = || self.subscription.takes(&self.integration, event) && !self.needs_escalation(event);
        if !is_outdated && (self.has(&subject, step.episode) || is_wanted()) {
            // Nobody has received an alert that a mute has delayed so far.
            let is_known = self.has(&subject, step.episode);
            let id = self.entry_of(subject.clone());
            let is_delayed = is_known && self.entries[id].is_muted;
            self.digest.remove(&step.episode);
            let delivered = &mut self.entries[id].episode_or_new(step.episode).delivered;
            delivered.is_seen |= !is_delayed;
            delivered.in_digest = false;
            self.route_and_enqueue(subject, Waiting { event: Arc::clone(event), salt }, now);
        }
    }

    /// Returns whether only the pipeline may add an issue, because it has an `escalate_after`. A close does not show whether
    /// its issue has escalated, and a needless close does less harm than a missing one.
    fn needs_escalation(&self, event: &Event) -> bool {
        let Event::Issue(issue) = event else { return false };
        let delay = self.subscription.route(&self.policy, issue).timing.escalate_after;
        !is_group(&issue.key) && !issue.is_closed() && !delay.is_zero()
    }

    /// Delivers a dead letter again, as a new delivery. If there are newer events, the letter stays and is marked as
    /// outdated.
    pub fn offer_letter(&mut self, letter: DeadLetter, has_newer: bool, now: DateTime<Utc>) -> Option<Change> {
        let subject = Subject::of(&letter.event)?;
        let step = Step::of(&letter.event);
        let waiting = Waiting { event: Arc::clone(&letter.event), salt: letter.asked? };
        let id = self.ids.of(identity(&waiting));
        if !self.again.take_on(id, letter.id) {
            return None;
        }
        let is_here = letter.destination == *self.destination();
        let entry = self.index.get(&subject).map(|id| &self.entries[*id]);
        if entry.and_then(Entry::head).is_some_and(|(_, known)| identity(known) == identity(&waiting)) {
            // The retry began before a restart.
            return None;
        }
        let is_current = !has_newer
            && match entry {
                Some(entry) => {
                    let is_last =
                        |episode: &Episode| episode.id == step.episode && episode.delivered.order <= step.order;
                    entry.is_idle()
                        && (entry.episodes.iter().any(is_last) || (entry.episodes.is_empty() && step.closes))
                }
                // The episode is over, or the notification is old.
                None => matches!(subject, Subject::Notification(_)) || (step.closes && is_here),
            };
        if !is_current {
            self.again.settled(id);
            tracing::warn!(integration = %self.integration, letter = %letter.id,
                "the dead letter is not delivered again, because there are newer events");
            let outdated = DeadLetter { asked: None, outdated: true, ..letter };
            return Some(outdated.change(&self.integration));
        }
        let id = self.entry_of(subject.clone());
        let delivered = &mut self.entries[id].episode_or_new(step.episode).delivered;
        delivered.is_seen = true;
        delivered.receipt = delivered.receipt.take().or(letter.prior.filter(|_| is_here));
        self.route_and_enqueue(subject, waiting, now);
        None
    }

    /// Returns whether an episode of an issue has passed the filter.
    pub fn has_issue(&self, issue: &IssueKey, episode: EpisodeId) -> bool {
        self.has(&Subject::Issue(issue.clone()), episode)
    }

    pub(super) fn has(&self, subject: &Subject, episode: EpisodeId) -> bool {
        let entry = self.index.get(subject).map(|id| &self.entries[*id]);
        entry.is_some_and(|entry| entry.episodes.iter().any(|known| known.id == episode))
    }

    /// Adds an event that the pipeline has not routed.
    fn route_and_enqueue(&mut self, subject: Subject, waiting: Waiting, now: DateTime<Utc>) {
        let id = self.entry_of(subject);
        self.update_timing(id, &waiting.event);
        self.enqueue(id, waiting, now);
    }

    pub(super) fn enqueue(&mut self, id: usize, mut waiting: Waiting, now: DateTime<Utc>) {
        let step = waiting.step();
        let event = Arc::clone(&waiting.event);
        let entry = &mut self.entries[id];
        entry.saved_with = None;
        if let Some(earlier) = entry.continue_alert(&waiting, now) {
            self.deleted.push(entry.subject.record(earlier));
        } else {
            let episode = entry.episode_or_new(step.episode);
            waiting.salt = waiting.salt.max(episode.pending.as_ref().map_or(0, |known| known.salt));
            episode.pending = Some(waiting);
        }
        entry.keep_for_reminders(&event);
        // The close of an issue that was held must find it held, so that it is dropped.
        if !step.closes {
            self.check_hold(id, now);
        }
        self.update(id, now);
    }

    /// Records that an entry has changed, and drops the closes that need no message.
    ///
    /// An episode that closed before the destination saw it needs no alert. A service that keeps messages gets it as one
    /// closed message, unless it was held or ended before it was due.
    pub(super) fn update(&mut self, id: usize, now: DateTime<Utc>) {
        let keeps_messages = self.profile.keeps() != Keeps::Alerts;
        if !keeps_messages || self.entries[id].is_muted {
            self.drop_unseen(id);
        }
        self.drop_needless_closes(id, now);
        self.changed(id, now);
    }

    /// Drops the closes of brief issues, and those that `send_resolved` omits. Returns whether there were any.
    pub(super) fn drop_needless_closes(&mut self, id: usize, now: DateTime<Utc>) -> bool {
        let edits_messages = self.profile.keeps() != Keeps::Alerts && !self.profile.has_separate_updates();
        let entry = &mut self.entries[id];
        let timing = entry.timing;
        let is_group = entry.is_group();
        let is_only = entry.episodes.len() == 1;
        let dropped = entry.remove_closed(|closed, delivered| {
            let was_brief = !is_group && delivered.attempts == 0 && !delivered.is_seen && !was_due(closed, &timing);
            let is_edit = edits_messages && delivered.receipt.is_some();
            let may_return =
                !is_group && is_only && delivered.accepted.is_some() && now < close_due(closed.at, &timing, now);
            was_brief || !(timing.send_resolved || is_edit || may_return)
        });
        self.deleted.extend(dropped.iter().map(|episode| entry.subject.record(episode.id)));
        !dropped.is_empty()
    }

    /// Drops the episodes that closed before the destination saw them, and returns their number.
    fn drop_unseen(&mut self, id: usize) -> usize {
        let entry = &mut self.entries[id];
        let dropped = entry.remove_unseen();
        self.deleted.extend(dropped.iter().map(|episode| entry.subject.record(episode.id)));
        dropped.len()
    }

    /// Releases duplicates, forgets old delivered notifications, and limits the memory for waiting events. Returns the
    /// dead letters.
    pub fn clean_up(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        self.check_duplicates(now);
        while let Some((at, id)) = self.idle.first().copied()
            && (now - at > REVISABLE || self.idle.len() > MAX_REVISABLE)
        {
            self.idle.pop_first();
            if self.entries.get(id).and_then(Entry::idle_since) == Some(at) {
                self.remove(id);
            }
        }
        let excess = |lane: &Self| lane.waiting_bytes().saturating_sub(lane.policy.window_bytes);
        let mut letters = Vec::new();
        if excess(self) == 0 {
            return letters;
        }
        let ids: Vec<usize> = self.queue.iter().map(|turn| turn.entry).collect();
        for id in ids {
            let dropped = self.drop_unseen(id);
            if dropped > 0 {
                self.given_up += dropped as u64;
                self.changed(id, now);
            }
        }
        let mut excess = excess(self);
        while excess > 0
            && let Some(id) = self.oldest_notification()
        {
            excess = excess.saturating_sub(self.entries[id].waiting_bytes());
            letters.extend(self.move_to_dead_letters(id, now));
        }
        letters
    }

    fn oldest_notification(&self) -> Option<usize> {
        let is_notification = |id: &usize| matches!(self.entries[*id].subject, Subject::Notification(_));
        self.queue.iter().filter(|turn| is_notification(&turn.entry)).min().map(|turn| turn.entry)
    }

    /// Forgets a notification whose event is deleted. If it still waits, it becomes a dead letter.
    pub fn forget(&mut self, notification: u128, now: DateTime<Utc>) -> Option<Change> {
        let id = *self.index.get(&Subject::Notification(notification))?;
        let letter = self.move_to_dead_letters(id, now);
        if self.entries[id].in_flight.is_none() {
            self.remove(id);
        }
        letter
    }

    fn move_to_dead_letters(&mut self, id: usize, now: DateTime<Utc>) -> Option<Change> {
        let episode = self.entries[id].episodes.iter_mut().find(|episode| episode.pending.is_some())?;
        let waiting = episode.pending.take()?;
        let prior = episode.delivered.receipt.clone();
        let maybe_applied = episode.delivered.is_seen;
        self.changed(id, now);
        let id = self.ids.of(identity(&waiting));
        let delivery = Delivery { id, event: waiting.event, prior, maybe_applied };
        let reason = Reason::new("too many notifications wait for this integration");
        Some(DeadLetter::new(&delivery, None, self.destination(), reason, now).change(&self.integration))
    }
}
