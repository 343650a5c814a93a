//! The methods for the [`Pipeline`](crate::Pipeline), which has selected the issues and formed the groups.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey};

use super::AlertLane;
use crate::Timing;
use crate::lane::entry::{Entry, Episode, Waiting};
use crate::lane::subject::{Step, Subject};
use crate::pipeline::{Action, Fingerprint, Limits, OpenDeliveries, OpenDelivery, Received};

/// The state of the delivery of a group.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Progress {
    pub(crate) received: Option<Received>,
    /// The sequence of the event that the destination has.
    pub(crate) accepted: u32,
    /// Whether an event waits.
    pub(crate) is_pending: bool,
    pub(crate) is_in_flight: bool,
    /// Whether an event is in flight, or waits for its save.
    pub(crate) is_busy: bool,
}

impl AlertLane {
    pub(crate) fn has_whole_groups(&self) -> bool {
        self.profile.has_whole_groups()
    }

    pub(crate) fn limits(&self) -> Limits {
        let update_interval = self.policy.update_interval.unwrap_or(self.profile.update_interval());
        Limits { update_interval, can_edit: self.profile.can_edit() }
    }

    /// Adds an event of an issue that is sent on its own, unless it is known. `may_know`: the destination may have received
    /// the issue from a router that could not save.
    pub(crate) fn queue_issue(
        &mut self,
        event: &Arc<Event>,
        timing: Timing,
        is_held: bool,
        may_know: bool,
        now: DateTime<Utc>,
    ) {
        let Some(subject) = Subject::of(event) else { return };
        let step = Step::of(event);
        let known = self.last_order(&subject, step.episode);
        if known.is_none() && step.closes {
            return;
        }
        let id = self.entry_of(subject);
        let entry = &mut self.entries[id];
        entry.timing = timing;
        entry.has_hold = is_held;
        if known.is_some_and(|order| order >= step.order) {
            // The routes may have changed.
            entry.keep_for_reminders(event);
            self.schedule(id, now);
            return self.check_hold(id, now);
        }
        if known.is_none() && may_know {
            entry.episode_or_new(step.episode).delivered.is_seen = true;
        }
        self.must_save = true;
        self.enqueue(id, Waiting { event: Arc::clone(event), salt: 0 }, now);
    }

    /// Adds an event of a group that is due now.
    pub(crate) fn queue_group(&mut self, event: IssueEvent, action: Action, timing: Timing, now: DateTime<Utc>) {
        let id = self.entry_of(Subject::Issue(event.key.clone()));
        let entry = &mut self.entries[id];
        entry.timing = timing;
        entry.has_hold = false;
        let episode = entry.episode_or_new(event.episode);
        episode.action = Some(action);
        if episode.pending.as_ref().is_some_and(|waiting| waiting.step().order == u64::from(event.sequence)) {
            // After a restart, the event has waited without its action.
            self.schedule(id, now);
            return self.check_hold(id, now);
        }
        self.must_save = true;
        self.enqueue(id, Waiting { event: Arc::new(event.into()), salt: 0 }, now);
    }

    /// Returns the state of the delivery of the group whose last event is `last`.
    pub(crate) fn progress(&self, last: Option<&IssueEvent>, durable: u64) -> Progress {
        let Some(last) = last else { return Progress::default() };
        let entry = self.find(&last.key);
        let episode = entry.and_then(|entry| entry.episodes.iter().find(|episode| episode.id == last.episode));
        let (Some(entry), Some(episode)) = (entry, episode) else { return Progress::default() };
        let is_pending = episode.pending.is_some();
        let is_in_flight = entry.in_flight.as_ref().is_some_and(|waiting| waiting.step().episode == episode.id);
        // While the state fails, an edit that waits for its save must not hold back a new member.
        let is_unsaved = is_pending && !entry.is_muted && !entry.is_saved(durable) && !self.sends_pages_unsaved;
        let delivered = &episode.delivered;
        let mut progress = Progress {
            received: delivered.received(),
            accepted: u32::try_from(delivered.accepted_order).unwrap_or(u32::MAX),
            is_pending,
            is_in_flight,
            is_busy: is_in_flight || is_unsaved,
        };
        if !is_pending && !is_in_flight {
            progress.accepted = last.sequence;
            // A rejected event is a dead letter. The same decision again would only add another one.
            if let Some(at) = episode.rejected_at.or(progress.received.is_none().then_some(last.at)) {
                progress.received = Some(Received::of(last, at));
            }
            // A restart forgets the rejection.
            if let Some(received) = &mut progress.received {
                received.acknowledgement = last.acknowledgement().map(Fingerprint::of);
            }
        }
        progress
    }

    pub(super) fn find(&self, issue: &IssueKey) -> Option<&Entry> {
        self.index.get(&Subject::Issue(issue.clone())).map(|id| &self.entries[*id])
    }

    /// Returns whether the destination may have an alert for an open issue: its own, one that it continues, or the digest.
    pub(crate) fn has_alert(&self, issue: &IssueEvent, now: DateTime<Utc>) -> bool {
        let Some(entry) = self.find(&issue.key) else { return false };
        let is_known = entry.episodes.iter().any(|episode| episode.id == issue.episode);
        (is_known && entry.unsent_issue().is_none()) || entry.can_continue(issue.episode, now)
    }

    /// Returns whether the destination has accepted an event of an issue with at least its severity.
    pub(crate) fn has_accepted(&self, issue: &IssueEvent) -> bool {
        let mut episodes = self.find(&issue.key).into_iter().flat_map(|entry| &entry.episodes);
        let accepted =
            episodes.find(|episode| episode.id == issue.episode).and_then(|episode| episode.delivered.accepted);
        accepted.is_some_and(|(severity, _)| severity >= issue.severity)
    }

    /// Returns the sequence of the last event of a group that the destination has accepted, or else that of the first one.
    pub(crate) fn shown_sequence(&self, group: &IssueEvent) -> u32 {
        let mut episodes = self.find(&group.key).into_iter().flat_map(|entry| &entry.episodes);
        let episode = episodes.find(|episode| episode.id == group.episode);
        let accepted = episode.map_or(0, |episode| episode.delivered.accepted_order);
        u32::try_from(accepted).unwrap_or(u32::MAX).max(1)
    }

    /// Returns the delivery state of a group, and the sequence of its last accepted event.
    pub(crate) fn group_delivery(&self, group: &IssueEvent) -> Option<(OpenDelivery, u32)> {
        let entry = self.find(&group.key)?;
        let episode = entry.episodes.iter().find(|episode| episode.id == group.episode)?;
        Some((delivery(entry, episode), self.shown_sequence(group)))
    }

    /// Adds the states of the issues that are sent on their own, and marks those in the digest.
    pub(crate) fn add_deliveries(&self, deliveries: &mut OpenDeliveries) {
        for (_, entry) in self.entries.iter().filter(|(_, entry)| entry.issue().is_some()) {
            let Some(episode) = entry.episodes.last() else { continue };
            if episode.delivered.in_digest {
                deliveries.entry(episode.id).is_in_digest = true;
            } else {
                *deliveries.entry(episode.id) = delivery(entry, episode);
            }
        }
    }

    /// Returns the episode that continues the alert of the episode `first`. It reads all entries.
    pub fn continuation(&self, first: EpisodeId) -> Option<EpisodeId> {
        let mut episodes = self.entries.iter().flat_map(|(_, entry)| &entry.episodes);
        episodes.find(|episode| episode.delivered.is_continuing(first)).map(|episode| episode.id)
    }

    /// Returns the groups whose delivery has ended since the last call.
    pub(crate) fn take_settled_groups(&mut self) -> Vec<IssueKey> {
        std::mem::take(&mut self.settled_groups).into_iter().collect()
    }

    /// Returns the issues that were moved into the digest since the last call.
    pub(crate) fn take_digested(&mut self) -> Vec<IssueKey> {
        std::mem::take(&mut self.digested)
    }

    /// Returns whether an entry waits for a save that nothing else may have requested, and resets that.
    pub fn take_save_request(&mut self) -> bool {
        std::mem::take(&mut self.must_save)
    }
}

fn delivery(entry: &Entry, episode: &Episode) -> OpenDelivery {
    let delivered = &episode.delivered;
    // A restart forgets `rejected_at`. Only a rejection leaves an event neither accepted nor waiting.
    let is_settled = episode.pending.is_none() && entry.in_flight.is_none();
    let was_rejected = is_settled && delivered.accepted_order < delivered.order;
    OpenDelivery {
        accepted: delivered.accepted.map(|(severity, _)| severity),
        has_failed: entry.failures > 0 || episode.rejected_at.is_some() || was_rejected,
        is_held: entry.is_muted && !entry.has_hold,
        is_in_digest: false,
    }
}
