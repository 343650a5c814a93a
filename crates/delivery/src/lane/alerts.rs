//! The lane for issues and notifications: the public side of an [`Outbox`].

mod handover;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{EpisodeId, Event, IssueKey, Name, Severity};
use tidegate_sink::{OpenAlert, Outcome, Profile, SinkError};
use tidegate_store::{Change, Position, StoreError};

use super::record::{LaneRecord, alerts_key};
use super::{DeadLetter, Gate, LaneTimers, Next, Outbox, Progress, Stamp, Subject, Ticket, Unsaved};
use crate::saved::record::Record;
use crate::{Events, Integration, Policy, Subscription};

/// Delivers the issues and notifications of one integration: one event at a time for each subject, repeated until it is
/// accepted or rejected.
///
/// A [`Pipeline`](crate::Pipeline) decides which issues it sends, and when.
#[derive(Debug)]
pub struct AlertLane {
    pub(crate) outbox: Outbox,
    pub(crate) subscription: Subscription,
    /// Its record in the state.
    pub(crate) saved: Option<LaneRecord>,
    /// Whether its filters differ from the saved ones; `None` at the first start after an upgrade.
    pub(crate) is_edited: Option<bool>,
}

impl AlertLane {
    pub(crate) fn new(integration: Name, subscription: Subscription, profile: &Profile, policy: &Policy) -> Self {
        Self {
            outbox: Outbox::new(integration, profile, policy),
            subscription: subscription.limited_to(profile.kinds()),
            saved: None,
            is_edited: Some(true),
        }
    }

    /// Restores saved records. Returns an error for each unreadable one; the lane works without those.
    pub(crate) fn restore(
        &mut self,
        records: &[(String, Bytes)],
        events: &Events,
        now: DateTime<Utc>,
    ) -> Vec<StoreError> {
        let policy = self.outbox.policy().clone();
        let was_due = |issue: &_| self.subscription.has_been_due(&policy, issue, now);
        self.outbox.restore(records, events, was_due, now)
    }

    /// Applies a changed configuration with the same destination.
    pub fn configure(&mut self, integration: &Integration) {
        let profile = integration.profile();
        self.outbox.configure(profile, integration.policy());
        self.subscription = integration.subscription().clone().limited_to(profile.kinds());
    }

    /// Sets how far the machine's clock is ahead of the times that the lane gets. Its events and history have the machine's time.
    #[doc(hidden)]
    pub fn set_clock_offset(&mut self, offset: TimeDelta) {
        self.outbox.clock_offset = offset;
    }

    /// Returns its failed attempts and recent sends, for its successor after a reload.
    #[doc(hidden)]
    pub fn timers(&self) -> LaneTimers {
        self.outbox.timers()
    }

    /// Continues the timers from `before` a reload, before its first delivery. `step` is how far their clock was behind.
    #[doc(hidden)]
    pub fn resume(&mut self, before: LaneTimers, step: TimeDelta, now: DateTime<Utc>) {
        self.outbox.resume(before, step, now);
    }

    /// Sets the unique name of the router, for the IDs of new alerts in a pager.
    #[doc(hidden)]
    pub fn set_agent(&mut self, name: Option<&str>) {
        self.outbox.set_agent(name);
    }

    /// Returns the destination.
    pub fn destination(&self) -> &Name {
        self.outbox.profile().destination()
    }

    /// Adds a notification, if the lane [takes](Self::takes) it. The pipeline adds the issues.
    pub fn offer(&mut self, notification: &Arc<Event>, now: DateTime<Utc>) {
        if self.takes(notification) {
            self.outbox.put_directly(notification, 0, now);
        }
    }

    /// Returns the rule by which it does not subscribe to a notification. A muted integration still subscribes.
    #[doc(hidden)]
    pub fn excludes(&self, notification: &Arc<Event>) -> Option<&'static str> {
        let name = self.outbox.integration();
        match self.subscription.is_muted() {
            _ if self.takes(notification) => None,
            true => self.subscription.clone().with_mute(false).explain(name, notification),
            false => self.subscription.explain(name, notification),
        }
    }

    /// Returns whether an event is for this lane. The filter decides only about the first event of an episode, and a close is
    /// never the first.
    pub(crate) fn takes(&self, event: &Arc<Event>) -> bool {
        let closes = Stamp::of(event).closes;
        let is_followed = self.has(event) && (closes || self.may_receive(event));
        is_followed || (!closes && self.subscription.takes(self.outbox.integration(), event))
    }

    /// Adds an event that the destination may know already: an open issue after a restart, or with a `salt` an event
    /// that is delivered again.
    pub fn offer_again(&mut self, event: &Arc<Event>, salt: u64, now: DateTime<Utc>) {
        if self.has(event) || self.subscription.takes_again(self.outbox.integration(), self.outbox.policy(), event) {
            self.outbox.put_again(event, salt, now);
        }
    }

    /// Delivers a dead letter again, as a new delivery. If there are newer events, the letter stays and is marked as
    /// outdated.
    pub fn offer_letter(&mut self, letter: DeadLetter, has_newer: bool, now: DateTime<Utc>) -> Option<Change> {
        self.outbox.put_letter(letter, has_newer, now)
    }

    /// Returns when the service has last rejected an event of an issue that is still open.
    #[doc(hidden)]
    pub fn last_rejection(&self) -> Option<DateTime<Utc>> {
        self.outbox.last_episodes().filter_map(Progress::rejected_at).max()
    }

    /// Returns whether the service has rejected an alert, and has not proved since that it accepts others.
    #[doc(hidden)]
    pub fn lacks_proof(&self) -> bool {
        self.outbox.lacks_proof()
    }

    /// Returns whether it [lacks a proof](Self::lacks_proof), and the rejected alerts have ended or are held.
    #[doc(hidden)]
    pub fn awaits_probe(&self) -> bool {
        self.outbox.awaits_probe()
    }

    /// Records a successful probe.
    #[doc(hidden)]
    pub fn probed(&mut self) {
        self.outbox.probed();
    }

    /// Continues the lane with this record.
    pub(crate) fn set_record(&mut self, record: LaneRecord) {
        self.outbox.set_id_salt(record.id_salt);
        self.outbox.restore_unproven(record.unproven);
        self.saved = Some(record);
    }

    /// Returns the severity with which the destination shows an issue or a group.
    #[doc(hidden)]
    pub fn shown_severity(&self, issue: &IssueKey) -> Option<Severity> {
        self.outbox.episodes(issue).last()?.delivered().accepted.map(|(severity, _)| severity)
    }

    /// Returns whether an episode of an issue has passed the filter.
    pub fn has_issue(&self, issue: &IssueKey, episode: EpisodeId) -> bool {
        self.outbox.episodes(issue).any(|progress| progress.episode() == episode)
    }

    /// Returns whether the episode or the notification of an event has passed the filter.
    pub(crate) fn has(&self, event: &Event) -> bool {
        Subject::of(event).and_then(|subject| self.outbox.last_order(&subject, Stamp::of(event).episode)).is_some()
    }

    /// Returns the next step. Events are sent once the save with their number is durable.
    pub fn next(&mut self, gate: &mut Gate, durable: u64, unsaved: Unsaved, now: DateTime<Utc>) -> Next {
        self.outbox.next(gate, &self.subscription, durable, unsaved, now)
    }

    /// Records the result of a delivery. Returns the changes of history and dead letters.
    pub fn settle(
        &mut self,
        ticket: Ticket,
        result: Result<Vec<Outcome>, SinkError>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        self.outbox.settle(ticket, result, gate, now)
    }

    /// Sends everything now that waits because of a failure.
    pub fn end_backoff(&mut self, now: DateTime<Utc>) {
        self.outbox.end_backoff(now);
    }

    /// Sends only the notifications that wait now, until [`end_drain`](Self::end_drain). Their backoff ends.
    #[doc(hidden)]
    pub fn begin_drain(&mut self, now: DateTime<Utc>) {
        self.outbox.end_backoff(now);
        self.outbox.begin_drain();
    }

    /// Returns whether the notifications of the drain were delivered.
    #[doc(hidden)]
    pub fn is_drained(&self) -> bool {
        self.outbox.is_drained()
    }

    /// Sends all events again.
    #[doc(hidden)]
    pub fn end_drain(&mut self) {
        self.outbox.end_drain();
    }

    /// Returns whether a running call has an event of an issue.
    #[doc(hidden)]
    pub fn is_sending_issues(&self) -> bool {
        self.outbox.is_sending_issues()
    }

    /// Returns the number of notifications that wait or are being sent.
    #[doc(hidden)]
    pub fn waiting_notifications(&self) -> usize {
        self.outbox.waiting_notifications()
    }

    /// Forgets old delivered notifications, and limits the memory for waiting events. Returns the dead letters.
    pub fn clean_up(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        self.outbox.clean_up(now)
    }

    /// Forgets a notification whose event is deleted. If it still waits, it becomes a dead letter.
    pub fn forget(&mut self, notification: u128, now: DateTime<Utc>) -> Option<Change> {
        self.outbox.forget(notification, now)
    }

    /// Adds the changes since the last save to the save `number`.
    pub fn take_changes(&mut self, number: u64, changes: &mut Vec<Change>) {
        self.outbox.take_changes(number, changes);
        if let Some(record) = self.saved.as_mut().filter(|record| record.unproven != self.outbox.unproven()) {
            record.unproven = self.outbox.unproven();
            changes.push(record.put(alerts_key(self.outbox.integration())));
        }
    }

    /// Returns whether the next save would receive changes.
    #[doc(hidden)]
    pub fn has_changes(&self) -> bool {
        self.outbox.has_changes() || self.saved.as_ref().is_some_and(|record| record.unproven != self.outbox.unproven())
    }

    /// Returns whether an entry waits for a save that nothing else may have requested, and resets that.
    pub fn take_save_request(&mut self) -> bool {
        self.outbox.take_save_request()
    }

    /// Returns the change that saves its destination.
    pub(crate) fn record(&self) -> Change {
        LaneRecord::new(Position::START, self.destination().clone()).put(alerts_key(self.outbox.integration()))
    }

    /// Gives the deliveries of issues new IDs, and returns the change that saves this. Call it before the first delivery.
    #[doc(hidden)]
    pub fn set_id_salt(&mut self, salt: u64) -> Option<Change> {
        let record = self.saved.as_mut()?;
        record.id_salt = Some(salt);
        self.outbox.set_id_salt(record.id_salt);
        Some(record.put(alerts_key(self.outbox.integration())))
    }

    /// Returns the deletion of all records.
    pub fn deletions(&self) -> impl Iterator<Item = Change> {
        self.outbox.deletions()
    }

    /// Sets whether every event of an issue that notifies people is sent without its save, not only the first one.
    #[doc(hidden)]
    pub fn send_pages_unsaved(&mut self, is_sent: bool) {
        self.outbox.send_pages_unsaved(is_sent);
    }

    /// Sets the number of the last save that may be durable, because its result is unknown.
    #[doc(hidden)]
    pub fn set_maybe_durable(&mut self, number: u64) {
        self.outbox.set_maybe_durable(number);
    }

    /// Returns the issues that were sent and are not saved yet.
    #[doc(hidden)]
    pub fn sent_unsaved(&self) -> impl Iterator<Item = &IssueKey> {
        self.outbox.sent_unsaved()
    }

    /// Returns the episodes in the digest.
    pub fn digest(&self) -> &BTreeSet<EpisodeId> {
        self.outbox.digest()
    }

    /// Returns the episode that continues the alert of the episode `first`. It reads all entries.
    pub fn continuation(&self, first: EpisodeId) -> Option<EpisodeId> {
        self.outbox.continuation(first)
    }

    /// Returns the alerts that the destination has or is receiving, each with the present episode of its issue or group.
    /// That differs from the episode of an alert that was continued. It may have closed since the last delivery.
    /// With `only`, it returns just the alerts that were sent with that episode.
    pub fn open_alerts(&self, only: Option<EpisodeId>) -> impl Iterator<Item = (OpenAlert, EpisodeId)> {
        self.outbox.last_episodes().filter_map(move |last| Some((self.outbox.open_alert(last, only)?, last.episode())))
    }

    /// Returns the number of issues and notifications that wait or are being sent.
    pub fn waiting(&self) -> usize {
        self.outbox.waiting()
    }

    /// Returns the size of the waiting events in memory.
    pub fn waiting_bytes(&self) -> usize {
        self.outbox.waiting_bytes()
    }

    /// Returns the number of episodes that were dropped before they were sent.
    pub fn given_up(&self) -> u64 {
        self.outbox.given_up()
    }

    /// Returns the number of events that became dead letters after a rejection.
    pub fn rejected(&self) -> u64 {
        self.outbox.rejected
    }

    /// Returns whether everything was delivered, except for updates that wait for their interval.
    pub fn is_flushed(&self, now: DateTime<Utc>) -> bool {
        self.outbox.is_flushed(now)
    }
}
