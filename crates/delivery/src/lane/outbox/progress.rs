//! What the pipeline and the router can read from the outbox.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey};
use tidegate_sink::OpenAlert;

use super::entry::{Entry, Episode};
use super::{Delivered, Outbox, Received, Waiting};
use crate::lane::{Purpose, Stamp, Subject};

/// The state of the delivery of one episode.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Progress<'a> {
    entry: &'a Entry,
    episode: &'a Episode,
}

impl Outbox {
    /// Returns the progress of the episode of an event; `None` if the outbox does not have that episode.
    pub(crate) fn progress(&self, issue: &IssueEvent) -> Option<Progress<'_>> {
        self.episodes(&issue.key).find(|progress| progress.episode() == issue.episode)
    }

    /// Returns the episodes of an issue or a group, oldest first. Only the last one can be open.
    pub(crate) fn episodes(&self, issue: &IssueKey) -> impl Iterator<Item = Progress<'_>> + use<'_> {
        let entry = self.find(issue).map(|id| &self.entries[id]);
        entry.into_iter().flat_map(Progress::all)
    }

    /// Returns the last episode of each issue and group.
    pub(crate) fn last_episodes(&self) -> impl Iterator<Item = Progress<'_>> {
        let entries = self.entries.iter().map(|(_, entry)| entry).filter(|entry| entry.issue().is_some());
        entries.filter_map(|entry| Some(Progress { entry, episode: entry.episodes.last()? }))
    }

    /// Returns all episodes of the issues, groups and notifications.
    pub(crate) fn all_episodes(&self) -> impl Iterator<Item = Progress<'_>> {
        self.entries.iter().flat_map(|(_, entry)| Progress::all(entry))
    }

    /// Returns the order of the last known event of an episode or a notification.
    pub(crate) fn last_order(&self, subject: &Subject, episode: EpisodeId) -> Option<u64> {
        self.entries[*self.index.get(subject)?].episode(episode).map(Episode::last_order)
    }

    /// Returns the delivered state of an episode or a notification.
    pub(crate) fn delivered(&self, event: &Event) -> Option<&Delivered> {
        let entry = &self.entries[*self.index.get(&Subject::of(event)?)?];
        Some(&entry.episode(Stamp::of(event).episode)?.delivered)
    }

    /// Returns the waiting events.
    pub(crate) fn pending(&self) -> impl Iterator<Item = &Arc<Event>> {
        let episodes = self.entries.iter().flat_map(|(_, entry)| &entry.episodes);
        episodes.filter_map(|episode| Some(&episode.pending.as_ref()?.event))
    }

    /// Returns the notifications and closes that wait or are in flight.
    pub(in crate::lane) fn final_events(&self) -> impl Iterator<Item = &Arc<Event>> {
        let waiting = self.all_episodes().filter_map(Progress::waiting);
        waiting.filter(|waiting| waiting.issue().is_none_or(IssueEvent::is_closed)).map(|waiting| &waiting.event)
    }

    /// Returns the episode that continues the alert of the episode `first`. It reads all entries.
    pub(in crate::lane) fn continuation(&self, first: EpisodeId) -> Option<EpisodeId> {
        let mut episodes = self.entries.iter().flat_map(|(_, entry)| &entry.episodes);
        let continues = |episode: &&Episode| episode.delivered.continues.as_ref().is_some_and(|it| it.episode == first);
        episodes.find(continues).map(|episode| episode.id)
    }

    /// Returns the first stream and episode of the alert that another stream continues.
    pub(in crate::lane) fn first_stream(&self, stream: &IssueEvent) -> Option<(IssueKey, EpisodeId)> {
        let first = self.progress(stream)?.delivered().continues.as_ref()?;
        Some((first.key.clone()?, first.episode))
    }

    /// Returns the alert that the destination has or is receiving; with `only`, just one that was sent with that episode.
    pub(in crate::lane) fn open_alert(&self, progress: Progress<'_>, only: Option<EpisodeId>) -> Option<OpenAlert> {
        let delivered = progress.delivered();
        let sent_as = delivered.continues.as_ref().map_or(progress.episode(), |first| first.episode);
        if progress.is_unseen() || only.is_some_and(|only| only != sent_as) {
            return None;
        }
        let key = delivered.alert_key(progress.key()?);
        let mut alert = OpenAlert::new(self.profile.destination().clone(), key, sent_as);
        alert.receipt.clone_from(&delivered.receipt);
        Some(alert)
    }
}

impl<'a> Progress<'a> {
    pub(super) fn all(entry: &'a Entry) -> impl Iterator<Item = Self> {
        entry.episodes.iter().map(move |episode| Self { entry, episode })
    }

    pub(crate) fn key(self) -> Option<&'a IssueKey> {
        self.entry.issue()
    }

    pub(crate) fn episode(self) -> EpisodeId {
        self.episode.id
    }

    pub(crate) fn delivered(self) -> &'a Delivered {
        &self.episode.delivered
    }

    /// Returns whether the outbox has this event, or a later one.
    pub(crate) fn has(self, issue: &IssueEvent) -> bool {
        self.episode.last_order() >= u64::from(issue.sequence)
    }

    /// Returns the event that waits.
    pub(crate) fn pending(self) -> Option<&'a Arc<Event>> {
        self.episode.pending.as_ref().map(|waiting| &waiting.event)
    }

    /// Returns the planned time of the first message, unless that is due already.
    pub(crate) fn first_due(self) -> Option<DateTime<Utc>> {
        let plan = self.episode.pending.as_ref()?.plan?;
        if matches!(plan.purpose, Purpose::Open | Purpose::Escalate) { plan.at } else { None }
    }

    /// Returns whether the event that waits is only an edit or a reminder, and not due yet.
    pub(crate) fn is_later_update(self, now: DateTime<Utc>) -> bool {
        let Some(plan) = self.episode.pending.as_ref().and_then(|pending| pending.plan) else { return false };
        let waits_alone = self.is_only() && !self.is_held() && !self.is_in_flight();
        waits_alone && matches!(plan.purpose, Purpose::Edit | Purpose::Remind) && plan.at > Some(now)
    }

    /// Returns whether the event that waits is a replay.
    pub(crate) fn is_replay(self) -> bool {
        self.episode.pending.as_ref().is_some_and(Waiting::is_replay)
    }

    /// Returns the close that waits, unless it is a replay.
    pub(crate) fn pending_close(self) -> Option<&'a IssueEvent> {
        let waiting = self.episode.pending.as_ref().filter(|waiting| !waiting.is_replay())?;
        waiting.issue().filter(|issue| issue.is_closed())
    }

    /// Returns the event that waits, or else the one in flight.
    pub(crate) fn outgoing(self) -> Option<&'a IssueEvent> {
        self.waiting()?.issue()
    }

    fn waiting(self) -> Option<&'a Waiting> {
        self.episode.pending.as_ref().or(self.entry.in_flight_of(self.episode.id))
    }

    /// Returns whether its close waits or is in flight.
    pub(crate) fn is_closing(self) -> bool {
        self.outgoing().is_some_and(IssueEvent::is_closed)
    }

    /// Returns whether its issue has no other episode in the outbox.
    pub(crate) fn is_only(self) -> bool {
        self.entry.episodes.len() == 1
    }

    pub(crate) fn is_in_flight(self) -> bool {
        self.entry.in_flight_of(self.episode.id).is_some()
    }

    /// Returns whether no event of the episode can have reached the destination.
    pub(crate) fn is_unseen(self) -> bool {
        !self.episode.delivered.is_seen && !self.is_in_flight()
    }

    /// Returns the latest event of an open issue that waits for its first message.
    pub(crate) fn unsent(self) -> Option<&'a IssueEvent> {
        self.outgoing().filter(|issue| self.is_unseen() && !issue.is_closed())
    }

    pub(crate) fn is_held(self) -> bool {
        self.entry.is_held
    }

    /// Returns whether the event that waits is held, or has not been attempted since its hold.
    pub(crate) fn was_held(self) -> bool {
        self.entry.is_held || self.entry.was_held
    }

    /// Returns whether the event that waits is not in the save `durable` yet, and needs nothing else.
    pub(crate) fn awaits_save(self, durable: u64) -> bool {
        self.pending().is_some() && !self.entry.is_held && !self.entry.is_saved(durable)
    }

    /// Returns whether the last attempt has failed or was rejected.
    pub(crate) fn has_failed(self) -> bool {
        self.entry.failures > 0 || self.is_rejected()
    }

    /// Returns the time of the rejection, if the episode [has one](Self::is_rejected). After a restart, that is its start.
    pub(crate) fn rejected_at(self) -> Option<DateTime<Utc>> {
        self.is_rejected().then(|| self.episode.rejected_at.or(self.episode.id.opened_at()))?
    }

    /// Returns whether the service has rejected an event, and accepted none since.
    pub(crate) fn is_rejected(self) -> bool {
        // A restart forgets `rejected_at`. Only a rejection leaves an event neither accepted nor waiting.
        let is_settled = self.pending().is_none() && self.entry.in_flight.is_none();
        let Delivered { accepted, accepted_order, order, .. } = self.delivered();
        // Earlier versions did not save the order of the accepted event.
        let is_behind = accepted_order < order && (accepted.is_none() || *accepted_order > 0);
        self.episode.rejected_at.is_some() || (is_settled && is_behind)
    }

    /// Returns the alert to compare the present state with. `last`: the last event that was put into the outbox.
    ///
    /// A rejected event counts as received. It is a dead letter, and the same decision again would only add another one.
    pub(crate) fn received(self, last: &IssueEvent) -> Option<Received> {
        let accepted = self.delivered().received();
        if self.outgoing().is_some() {
            return accepted;
        }
        match self.episode.rejected_at {
            Some(at) => Some(Received::of(last, at)),
            // A restart forgets the rejection.
            None => accepted.or_else(|| Some(Received::of(last, last.at))),
        }
    }

    /// Returns the sequence of the last event that the destination has accepted; 0 if there is none.
    pub(crate) fn accepted_sequence(self) -> u32 {
        u32::try_from(self.delivered().accepted_order).unwrap_or(u32::MAX)
    }
}
