//! Moves an alert to other recipients, to another key, or to another issue.

use std::mem::take;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent};
use tidegate_sink::Keeps;

use super::entry::Episode;
use super::{Delivered, Outbox, Progress, Waiting, agent};
use crate::handover::{Address, Handover};
use crate::lane::{Stamp, Subject};

/// The entry of a running delivery whose result is ignored.
const NO_ENTRY: usize = usize::MAX;

impl Outbox {
    /// Sets the present address of a single issue. An alert at another address keeps that until it moves or rises.
    pub(crate) fn set_address(&mut self, issue: &IssueEvent, address: Address) {
        let is_unseen = self.progress(issue).is_some_and(Progress::is_unseen);
        let Some(id) = self.find(&issue.key) else { return };
        self.entries[id].address = Some(address);
        let Some(Episode { delivered, .. }) = self.entries[id].episode_mut(issue.episode) else { return };
        let is_there = is_unseen || delivered.address.is_none_or(|saved| saved.hash == address.hash);
        if is_there && delivered.address.replace(address) != Some(address) {
            self.saving.changed.insert(id);
            self.saving.is_requested = true;
        }
    }

    /// Ends the alert for an event as moved, if the destination may have one. The episode then starts again.
    pub(crate) fn start_move(&mut self, event: &Arc<Event>, now: DateTime<Utc>) {
        let Event::Issue(issue) = &**event else { return };
        let has_alert = self.progress(issue).is_some_and(|it| !it.is_unseen() && !it.delivered().is_moving);
        let Some(id) = self.find(&issue.key).filter(|_| has_alert) else { return };
        let episode = self.entries[id].episode_or_new(issue.episode);
        episode.delivered.is_moving = true;
        episode.pending.get_or_insert_with(|| Waiting::new(Arc::clone(event), 0));
        self.entries[id].saved_with = None;
        self.saving.is_requested = true;
        self.changed(id, now);
    }

    /// Lets an episode start again. `has_ended`: the service has accepted the end of the former alert.
    pub(super) fn finish_move(&mut self, id: usize, sent: Waiting, has_ended: bool) {
        self.rejections.remove(id);
        self.saving.is_requested = true;
        let entry = &mut self.entries[id];
        self.rerouted.extend(entry.issue().cloned());
        entry.failures = 0;
        entry.not_before = None;
        // After a crash, a repeated move would close the new alert.
        entry.saved_with = None;
        let episode = entry.episode_or_new(sent.stamp().episode);
        let earlier_attempts = Some(episode.delivered.all_attempts());
        let Delivered { agent, rejected, .. } = take(&mut episode.delivered);
        episode.delivered = Delivered { agent, earlier_attempts, rejected, ..Delivered::default() };
        episode.rejected_at = None;
        let latest = episode.pending.take().unwrap_or(sent).event;
        episode.pending = Some(Waiting::new(Arc::clone(&latest), 0));
        let Event::Issue(issue) = &*latest else { return };
        if issue.is_closed() {
            self.remove_episode(id, issue.episode);
        }
        if !has_ended {
            tracing::warn!(integration = %self.integration, issue = issue.key.id(),
                "cannot close the alert of the former recipients; close it in the service");
            self.use_own_id(issue);
        }
    }

    /// Records the IDs of former recipients' alerts, if the service would merge a new alert into those.
    pub(crate) fn avoid_ids(&mut self, ids: impl IntoIterator<Item = String>) {
        if self.profile.has_shared_ids() {
            self.taken_ids.extend(ids);
        }
    }

    /// Gives an unsent episode its own ID if former recipients have the usual one.
    pub(crate) fn separate_id(&mut self, issue: &IssueEvent) {
        let is_taken = |it: Progress<'_>| self.taken_ids.contains(&it.delivered().alert_key(&issue.key).pager_id());
        if !self.taken_ids.is_empty() && self.progress(issue).is_some_and(is_taken) {
            self.use_own_id(issue);
        }
    }

    /// Gives an unsent episode its own ID in a pager. The usual one belongs to an open alert, so it would page nobody.
    pub(crate) fn use_own_id(&mut self, issue: &IssueEvent) {
        let applies = self.profile.keeps() == Keeps::Alerts && self.progress(issue).is_some_and(Progress::is_unseen);
        let Some(id) = self.find(&issue.key).filter(|_| applies) else { return };
        let delivered = &mut self.entries[id].episode_or_new(issue.episode).delivered;
        let attempts = delivered.earlier_attempts.unwrap_or(0);
        delivered.agent = Some(agent::short_hash(&format!("{} {} {attempts}", issue.episode, self.integration)));
        self.saving.changed.insert(id);
    }

    /// Lets the issue `heir` continue the alert after the event `last`, which must not be in flight.
    pub(crate) fn pass_on(&mut self, last: &IssueEvent, heir: &IssueEvent, now: DateTime<Utc>) {
        let Some(episode) = self.find(&last.key).and_then(|id| self.entries[id].episode_mut(last.episode)) else {
            return;
        };
        let mut delivered = take(&mut episode.delivered);
        self.drop_episode(&last.key, last.episode, now);
        delivered.continue_with(last, heir);
        let id = self.entry_of(Subject::Issue(heir.key.clone()));
        let episode = self.entries[id].episode_or_new(heir.episode);
        episode.delivered = delivered;
        episode.pending = None;
        self.put(&Arc::new(heir.clone().into()), now);
        self.rerouted.push(heir.key.clone());
    }

    /// Forgets an episode or a notification, even if it is in flight.
    pub(in crate::lane) fn abandon(&mut self, event: &Event, now: DateTime<Utc>) {
        let Some(&id) = Subject::of(event).and_then(|subject| self.index.get(&subject)) else { return };
        let episode = Stamp::of(event).episode;
        if self.entries[id].in_flight.take_if(|sent| sent.stamp().episode == episode).is_some() {
            let running = self.calls.values_mut().flat_map(|call| &mut call.deliveries);
            running.filter(|(entry, _)| *entry == id).for_each(|(entry, _)| *entry = NO_ENTRY);
        }
        self.storm.digest.remove(&episode);
        self.remove_episode(id, episode);
        self.report_progress(id);
        self.changed(id, now);
    }

    /// Marks the deliveries that the present owner may not have received.
    pub(in crate::lane) fn mark_inherited(&mut self, handover: Handover<'_>) {
        for (_, entry) in &mut self.entries {
            // The scope of a delivered notification is unknown until its next revision.
            let is_notification = entry.issue().is_none();
            for Episode { delivered, .. } in &mut entry.episodes {
                delivered.is_inherited |= is_notification || handover.has_new_key();
                delivered.receipt.take_if(|_| is_notification && handover.has_new_destination());
            }
        }
        self.save_all();
    }
}

impl Progress<'_> {
    /// Returns the ID of the alert that a pager may have.
    pub(crate) fn pager_id(self) -> Option<String> {
        Some(self.delivered().alert_key(self.key().filter(|_| !self.is_unseen())?).pager_id())
    }
}
