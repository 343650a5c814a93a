//! How events get into the outbox, and how the pipeline plans, holds and drops them.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{Acknowledgement, EpisodeId, Event, IssueEvent, IssueKey, Name};
use tidegate_sink::Keeps;
use tidegate_store::Change;

use super::entry::{Entry, Episode};
use super::queue::rank;
use super::{Fingerprint, Outbox, Plan, Purpose, Waiting, rejections};
use crate::lane::{DeadLetter, Stamp, Subject, later};

impl Outbox {
    /// Makes an event the one that waits in its episode. It needs a save and a [plan](Self::plan).
    pub(crate) fn put(&mut self, event: &Arc<Event>, now: DateTime<Utc>) {
        let Some(subject) = Subject::of(event) else { return };
        let id = self.entry_of(subject);
        self.saving.is_requested = true;
        self.enqueue(id, Waiting::new(Arc::clone(event), 0), now);
    }

    /// Queues the last event of an episode again, for a reminder. It needs no save: a restart leads to the same decision.
    pub(crate) fn repeat(&mut self, event: &Arc<Event>) {
        let Event::Issue(issue) = &**event else { return };
        if let Some(episode) = self.find(&issue.key).and_then(|id| self.entries[id].episode_mut(issue.episode)) {
            episode.pending.get_or_insert_with(|| Waiting::new(Arc::clone(event), 0));
        }
    }

    /// Sets why and when the event that waits in an episode is sent. Without a plan, it stays in the outbox.
    pub(crate) fn plan(&mut self, issue: &IssueEvent, plan: Option<Plan>, now: DateTime<Utc>) {
        let Some(id) = self.find(&issue.key) else { return };
        let episode = self.entries[id].episode_mut(issue.episode);
        if let Some(waiting) = episode.and_then(|episode| episode.pending.as_mut()) {
            waiting.plan = plan;
            self.schedule(id, now);
        }
    }

    /// Sets whether only the closes and responses of an issue or a group are sent. An event that was held is sent after the next save.
    pub(crate) fn set_held(&mut self, issue: &IssueKey, is_held: bool, now: DateTime<Utc>) {
        let Some(id) = self.find(issue).filter(|id| self.entries[*id].is_held != is_held) else { return };
        let entry = &mut self.entries[id];
        entry.is_held = is_held;
        if entry.head().is_some() {
            entry.saved_with = None;
            entry.was_held = !is_held;
            self.saving.is_requested = true;
            self.changed(id, now);
        }
    }

    /// Shortens the wait of a rejected group, because a member has joined or risen. Another rejection lets that member escalate.
    pub(crate) fn retry_soon(&mut self, group: &IssueEvent, now: DateTime<Utc>) {
        let Some(id) = self.find(&group.key) else { return };
        if !self.rejections.is_waiting(id) {
            return;
        }
        let entry = &mut self.entries[id];
        let rejected_at = entry.episodes.iter().filter_map(|episode| episode.rejected_at).max();
        entry.not_before = entry.not_before.min(rejected_at.map(|at| later(at, rejections::WAIT)));
        self.schedule(id, now);
    }

    /// Sets the last event of a digest whose members were announced; `None` if no listed member awaits that.
    pub(crate) fn set_announced(&mut self, digest: &IssueEvent, sequence: Option<u32>) {
        let Some(id) = self.find(&digest.key) else { return };
        if let Some(episode) = self.entries[id].episode_mut(digest.episode) {
            episode.delivered.announced = sequence;
            self.saving.changed.insert(id);
        }
    }

    /// Sets the note about the mute of an issue or a group.
    pub(crate) fn set_mute(&mut self, issue: &IssueKey, note: Option<Name>) {
        if let Some(id) = self.find(issue) {
            self.entries[id].mute = note;
        }
    }

    /// Records that the destination may have an episode from a router that could not save.
    pub(crate) fn assume_seen(&mut self, issue: &IssueEvent) {
        let id = self.entry_of(Subject::Issue(issue.key.clone()));
        self.entries[id].episode_or_new(issue.episode).delivered.is_seen = true;
    }

    /// Forgets an episode that has no event in flight. The destination receives nothing more about it.
    pub(crate) fn drop_episode(&mut self, issue: &IssueKey, episode: EpisodeId, now: DateTime<Utc>) {
        let Some(id) = self.find(issue) else { return };
        self.storm.digest.remove(&episode);
        self.remove_episode(id, episode);
        self.report_progress(id);
        self.saving.is_requested = true;
        self.changed(id, now);
    }

    /// Drops the close that waits, and lets the episode of `returned` continue its alert.
    ///
    /// `has_same_content`: the destination shows the content of that event, so it is not sent.
    pub(crate) fn continue_alert(&mut self, returned: &Arc<Event>, has_same_content: bool, now: DateTime<Utc>) {
        let Event::Issue(issue) = &**returned else { return };
        let Some(id) = self.find(&issue.key) else { return };
        let entry = &mut self.entries[id];
        let [last] = entry.episodes.as_mut_slice() else { return };
        let Some(closed) = last.pending.as_ref().and_then(Waiting::issue) else { return };
        last.delivered.continue_with(closed, issue);
        let is_shown = has_same_content && !last.delivered.is_moving && !last.delivered.is_inherited;
        last.pending = (!is_shown).then(|| Waiting::new(Arc::clone(returned), 0));
        if is_shown {
            last.delivered.accepted_order = last.delivered.order;
        }
        let earlier = std::mem::replace(&mut last.id, issue.episode);
        entry.saved_with = None;
        self.saving.deleted.push(entry.subject.record(earlier));
        self.saving.is_requested = true;
        self.changed(id, now);
    }

    /// Adds an event that does not come from the pipeline. It is sent after its save, unless the pipeline changes its plan.
    pub(in crate::lane) fn put_directly(&mut self, event: &Arc<Event>, salt: u64, now: DateTime<Utc>) {
        let Some(subject) = Subject::of(event) else { return };
        let id = self.entry_of(subject);
        let mut waiting = Waiting::new(Arc::clone(event), salt);
        waiting.plan = Some(Plan::at_once(if waiting.stamp().closes { Purpose::Close } else { Purpose::Open }));
        self.report_progress(id);
        self.enqueue(id, waiting, now);
    }

    /// Adds an event that the destination may have already, unless the outbox has a later one.
    pub(in crate::lane) fn put_again(&mut self, event: &Arc<Event>, salt: u64, now: DateTime<Utc>) {
        let (Some(subject), stamp) = (Subject::of(event), Stamp::of(event)) else { return };
        let known = self.last_order(&subject, stamp.episode);
        if known.is_some_and(|order| order > stamp.order) {
            return;
        }
        let id = self.entry_of(subject);
        // Nobody has received an alert that was held so far.
        let is_delayed = known.is_some() && self.entries[id].is_held;
        self.storm.digest.remove(&stamp.episode);
        let delivered = &mut self.entries[id].episode_or_new(stamp.episode).delivered;
        delivered.is_seen |= !is_delayed;
        delivered.is_in_doubt = true;
        // Only a replay has a salt.
        delivered.may_be_missing |= salt != 0;
        delivered.in_digest = false;
        self.put_directly(event, salt, now);
    }

    /// Delivers a dead letter again. If there are newer events, returns the change that marks it as outdated.
    pub(in crate::lane) fn put_letter(
        &mut self,
        letter: DeadLetter,
        has_newer: bool,
        now: DateTime<Utc>,
    ) -> Option<Change> {
        let subject = Subject::of(&letter.event)?;
        let salt = letter.asked?;
        let identity = Waiting::new(Arc::clone(&letter.event), salt).identity();
        let delivery = self.ids_of(&subject).of(&identity);
        if !self.again.take_on(delivery, letter.id) {
            return None;
        }
        let id = self.index.get(&subject).copied();
        if let Some(id) = id.filter(|id| self.rejections.letter(*id) == Some(letter.id)) {
            // It is still retried.
            self.entries[id].not_before = None;
            self.schedule(id, now);
            self.again.settled(delivery);
            return None;
        }
        let entry = id.map(|id| &self.entries[id]);
        if entry.and_then(Entry::head).is_some_and(|(_, known)| known.identity() == identity) {
            // The retry began before a restart.
            return None;
        }
        let is_same_destination = letter.destination == *self.profile.destination();
        if has_newer || !is_current(&letter.event, entry, is_same_destination) {
            self.again.settled(delivery);
            tracing::warn!(integration = %self.integration, letter = %letter.id,
                "the dead letter is not delivered again, because there are newer events");
            let outdated = DeadLetter { asked: None, outdated: true, ..letter };
            return Some(outdated.change(&self.integration));
        }
        let id = self.entry_of(subject);
        let delivered = &mut self.entries[id].episode_or_new(Stamp::of(&letter.event).episode).delivered;
        delivered.is_seen = true;
        delivered.is_in_doubt = true;
        if is_same_destination && delivered.receipt.is_none() {
            delivered.receipt = letter.prior;
        }
        self.put_directly(&letter.event, salt, now);
        None
    }

    fn enqueue(&mut self, id: usize, waiting: Waiting, now: DateTime<Utc>) {
        let entry = &mut self.entries[id];
        entry.saved_with = None;
        // A higher severity or a close does not wait for a rejected event.
        let stamp = waiting.stamp();
        if self.rejections.is_waiting(id) && (stamp.closes || rank(stamp.severity) > entry.rank()) {
            entry.not_before = None;
        }
        let Episode { pending, delivered, .. } = entry.episode_or_new(stamp.episode);
        // A pager is silent from the moment of its own acknowledgement, so it needs the end even if it never gets this event.
        let is_own = |given: &&Acknowledgement| given.origin.as_ref() == Some(self.profile.destination());
        if self.profile.keeps() == Keeps::Alerts
            && let Some(own) = waiting.acknowledgement().filter(is_own)
            && delivered.acknowledgement != Some(Fingerprint::of(own))
        {
            delivered.acknowledgement = Some(Fingerprint::UNKNOWN);
            delivered.may_be_acknowledged = true;
        }
        *pending = Some(match pending.take() {
            Some(earlier) => waiting.replacing(&earlier),
            None => waiting,
        });
        self.changed(id, now);
    }
}

/// Returns whether the event of a dead letter is the last of its subject. `is_same_destination`: it was for the present destination.
fn is_current(event: &Event, entry: Option<&Entry>, is_same_destination: bool) -> bool {
    let stamp = Stamp::of(event);
    let is_last = |episode: &Episode| episode.delivered.order <= stamp.order;
    match entry {
        // A new destination has taken it from the queue of the former one.
        Some(entry)
            if entry.in_flight.is_none() && entry.head().is_some_and(|(_, waiting)| *waiting.event == *event) =>
        {
            true
        }
        Some(entry) => entry.is_idle() && entry.episode(stamp.episode).is_some_and(is_last),
        // The episode is over, or the notification is old.
        None => matches!(event, Event::Notification(_)) || (stamp.closes && is_same_destination),
    }
}
