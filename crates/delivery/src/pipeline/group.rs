//! One group: its members, and its own episode.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, IssueState, time};

use super::decide::{Decision, Situation, first_due, received_at, returns_in_time, was_due};
use super::ends::Ends;
use super::group_text::Capacity;
use super::listings::Listings;
use super::members::Members;
use super::thread::{Sending, Thread, advance};
use super::{Effects, as_issue, closes, group_text};
use crate::Timing;
use crate::lane::{Fingerprint, Outbox, Plan, Progress, Purpose};

#[derive(Debug)]
pub(super) struct Group {
    pub(super) key: IssueKey,
    /// The key by which new members join; `None` if its route is gone.
    pub(super) identity: Option<IssueKey>,
    pub(super) timing: Timing,
    pub(super) members: Members,
    pub(super) listings: Listings,
    /// The last event; `None` until the first message is due.
    pub(super) last: Option<IssueEvent>,
    pub(super) ends: Ends,
    /// Whether the destination tracks each member.
    pub(super) is_whole: bool,
    /// The earliest time for the first message. It is too early if that member has left.
    first_due: Option<DateTime<Utc>>,
    /// Whether the last event may be outdated.
    has_changed: bool,
}

impl Group {
    pub(super) fn new(key: IssueKey, timing: Timing) -> Self {
        Self {
            key,
            identity: None,
            timing,
            members: Members::default(),
            listings: Listings::default(),
            last: None,
            ends: Ends::default(),
            is_whole: false,
            first_due: None,
            has_changed: false,
        }
    }

    /// Continues an open group after a restart. Its members follow with the next run.
    pub(super) fn resume(last: IssueEvent) -> Self {
        Self { last: Some(last.clone()), ..Self::new(last.key, Timing::default()) }
    }

    /// Returns whether nothing is left of it.
    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty() && self.last.is_none() && self.ends.alerts.is_empty()
    }

    /// Adds or updates an open member.
    pub(super) fn put(&mut self, event: &Arc<Event>, is_held: bool, now: DateTime<Utc>, effects: &mut Effects) {
        let Some(issue) = as_issue(event) else { return };
        let ended_at = self.listings.get_mut(&issue.key).and_then(|listing| listing.ended_at.take());
        if ended_at.is_some_and(|ended_at| !self.returns_in_time(issue, ended_at, now)) {
            effects.changes.extend(self.listings.expire(&issue.key));
        }
        self.listings.follow(issue, &mut effects.changes);
        let before = self.members.remove(&issue.key);
        self.members.insert(event, is_held);
        if before.is_some() == is_held {
            self.listings.mark(&issue.key, !is_held);
        }
        self.has_changed |= before.as_ref() != (!is_held).then_some(event);
        if !is_held {
            let due = first_due(issue, &self.timing, now);
            self.first_due = Some(self.first_due.map_or(due, |earliest| earliest.min(due)));
            self.ends.revoke(issue);
        }
    }

    /// Returns whether a member returns within `group_interval`, which is no news.
    fn returns_in_time(&self, issue: &IssueEvent, ended_at: DateTime<Utc>, now: DateTime<Utc>) -> bool {
        returns_in_time(ended_at, received_at(issue).min(now), &self.timing)
    }

    /// Returns whether an event lists an open issue, or an earlier episode that it continues.
    pub(super) fn covers(&self, issue: &IssueEvent, now: DateTime<Utc>) -> bool {
        let Some(listing) = self.listings.get(&issue.key).filter(|listing| !listing.is_expired()) else { return false };
        listing.ended_at.is_none_or(|ended_at| self.returns_in_time(issue, ended_at, now))
    }

    /// Removes a member that has closed.
    pub(super) fn end(&mut self, issue: &IssueEvent, is_held: bool) {
        // Its inhibitor may have ended in the same request.
        let is_held = is_held || self.members.is_held(&issue.key);
        self.leave(&issue.key);
        let listing = self.listings.get_mut(&issue.key);
        let is_listed = listing.as_ref().is_some_and(|listing| listing.until.is_none());
        let is_restored = listing.and_then(|listing| listing.ended_at.replace(issue.at)).is_some();
        if is_restored && self.ends.has_record {
            return;
        }
        let mut last_at = self.ends.last_at();
        if self.members.firing_count() == 0 && !is_held {
            last_at = last_at.max(Some(issue.at));
        } else if self.members.is_empty() {
            last_at.get_or_insert(issue.at);
        }
        let is_due = is_listed || (!is_held && was_due(issue, &self.timing));
        let is_shown = is_due && (self.timing.send_resolved || !self.is_whole);
        self.ends.add(issue, is_shown.then_some(Capacity::new(self.is_whole).ended), last_at);
    }

    /// Removes a member without a trace.
    pub(super) fn leave(&mut self, member: &IssueKey) {
        self.members.remove(member);
        self.listings.mark(member, false);
        self.has_changed = true;
    }

    /// Saves the ends of members, once the group has an episode.
    pub(super) fn save_ends(&mut self, effects: &mut Effects) {
        effects.changes.extend(self.last.as_ref().and_then(|last| self.ends.save(last.episode)));
    }

    /// Passes the event that is due to the outbox. Returns when to decide again, unless something changes before.
    pub(super) fn decide(
        &mut self,
        outbox: &mut Outbox,
        random: &mut Random,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) -> Option<DateTime<Utc>> {
        if !self.is_pending(outbox) {
            self.listings.confirm(&mut effects.changes);
        }
        advance(&mut GroupThread { group: self, random, effects }, outbox, now)
    }

    /// Returns the progress of its last event.
    pub(super) fn progress<'a>(&self, outbox: &'a Outbox) -> Option<Progress<'a>> {
        outbox.progress(self.last.as_ref()?)
    }

    fn is_pending(&self, outbox: &Outbox) -> bool {
        self.progress(outbox).and_then(Progress::pending).is_some()
    }

    /// Returns whether the last event needs no further request. After a restart, one with a rejected acknowledgement does.
    fn is_delivered(&self, outbox: &Outbox) -> bool {
        let Some((last, progress)) = self.last.as_ref().zip(self.progress(outbox)) else { return true };
        let acknowledgement = last.acknowledgement().map(Fingerprint::of);
        progress.pending().is_none() && progress.received(last).is_none_or(|it| it.acknowledgement == acknowledgement)
    }

    /// Returns the sequence of the last event that the destination has accepted or rejected; 0 if there is none.
    pub(super) fn received_sequence(&self, outbox: &Outbox) -> u32 {
        match self.last.as_ref().zip(self.progress(outbox)) {
            Some((last, progress)) if progress.outgoing().is_none() => last.sequence,
            Some((_, progress)) => progress.accepted_sequence(),
            None => 0,
        }
    }

    /// Returns whether an event that waits must not be sent, because no member fires.
    pub(super) fn is_held(&self) -> bool {
        self.members.firing_count() == 0 && self.ends.last_at().is_none() && !self.members.is_empty()
    }

    fn situation(&mut self, outbox: &Outbox, now: DateTime<Utc>) -> Situation {
        let Some(severity) = self.members.firing().next().map(|member| member.severity) else {
            self.first_due = None;
            return if self.is_held() { Situation::Held } else { Situation::Ended(self.ends.last_at_or(now)) };
        };
        if self.last.is_none() && self.first_due.is_none_or(|due| due <= now) {
            self.first_due = self.members.firing().map(|member| first_due(member, &self.timing, now)).min();
        }
        Situation::Open {
            severity,
            first_due: self.first_due.filter(|_| self.last.is_none()).unwrap_or(now),
            has_new_member: self.listings.has_new(&self.members, self.received_sequence(outbox)),
            has_changed: self.has_changed || self.is_pending(outbox),
            acknowledgement: self.members.acknowledgement().map(Fingerprint::of),
            is_recovering: false,
        }
    }

    /// Recomputes the times, because the settings may have changed.
    pub(super) fn reset_times(&mut self) {
        self.first_due = None;
    }

    /// Creates the next event, unless the last one has the same content. Returns whether there is a new one.
    fn write_event(&mut self, random: &mut Random, accepted: u32, now: DateTime<Utc>, effects: &mut Effects) -> bool {
        self.has_changed = false;
        let event = self.next_event(random, now);
        let is_same = |last: &IssueEvent| {
            last.severity == event.severity
                && last.summary == event.summary
                && last.cause == event.cause
                && last.acknowledgement() == event.acknowledgement()
                && last.key.group().is_none_or(|content| Some(content) == event.key.group())
        };
        // A new member can replace one that has left, beyond the end of the list.
        let latest = self.last.as_ref().map_or(0, |last| last.sequence);
        if self.last.as_ref().is_some_and(is_same) && !self.listings.has_new(&self.members, latest) {
            return false;
        }
        self.listings.list(&self.members, event.episode, event.sequence, accepted, &mut effects.changes);
        effects.events.push(event.clone());
        self.last = Some(event);
        true
    }

    fn next_event(&mut self, random: &mut Random, now: DateTime<Utc>) -> IssueEvent {
        let now = time::truncate(now);
        let capacity = Capacity::new(self.is_whole);
        let content = group_text::describe(&self.key, &self.members, self.ends.alerts.make_contiguous(), capacity);
        let episode = self.last.as_ref().map_or_else(|| EpisodeId::new(now, random.bytes()), |last| last.episode);
        let event = IssueEvent::new(content.key, episode, content.severity, content.summary, now);
        let mut event = event.with_acknowledgement(self.members.acknowledgement().cloned());
        event.cause = content.cause;
        event.remedy = content.remedy;
        if let Some(last) = &self.last {
            event.sequence = last.sequence.saturating_add(1);
            event.opened_at = last.opened_at;
            event.at = now.max(last.at);
        } else {
            let starts = self.members.firing().map(|member| member.opened_at);
            event.opened_at =
                starts.chain(self.ends.alerts.iter().map(|ended| ended.starts_at)).fold(now, DateTime::min);
        }
        event
    }

    /// Lets the outbox send the last event, at once.
    fn queue(&self, purpose: Purpose, outbox: &mut Outbox, now: DateTime<Utc>) {
        let Some(last) = &self.last else { return };
        let outgoing = self.progress(outbox).and_then(Progress::outgoing);
        if outgoing.is_none_or(|outgoing| outgoing.sequence != last.sequence) {
            outbox.put(&Arc::new(last.clone().into()), now);
        }
        outbox.set_held(&self.key, false, now);
        outbox.plan(last, Some(Plan::at_once(purpose)), now);
    }

    fn close(&mut self, outbox: &mut Outbox, random: &mut Random, now: DateTime<Utc>, effects: &mut Effects) {
        // Only the ends of these members have arrived. The outbox makes one resolved message of both events.
        if self.last.is_none() && !self.ends.alerts.is_empty() {
            self.write_event(random, 0, now, effects);
            self.queue(Purpose::Open, outbox, now);
        }
        let Some(closed) = self.closing(random, now, effects) else { return };
        outbox.put(&Arc::new(closed.clone().into()), now);
        outbox.plan(&closed, Some(Plan::at_once(Purpose::Close)), now);
        // The members have waited for these times already.
        let timing = Timing { group_wait: Duration::ZERO, group_interval: None, ..self.timing };
        closes::drop_needless(&self.key, &timing, outbox, now);
        effects.events.push(closed);
    }

    /// Ends the episode, and returns its last event. Members that are held stay.
    pub(super) fn closing(
        &mut self,
        random: &mut Random,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) -> Option<IssueEvent> {
        let severity = self.last.as_ref().map(|last| last.severity);
        let event =
            severity.map(|severity| IssueEvent { state: IssueState::Closed, severity, ..self.next_event(random, now) });
        self.listings.clear(&mut effects.changes);
        effects.changes.extend(self.last.take().and_then(|last| self.ends.deletion(last.episode)));
        self.ends = Ends::default();
        event
    }
}

/// A group with the random source and the effects that its events need.
struct GroupThread<'a> {
    group: &'a mut Group,
    random: &'a mut Random,
    effects: &'a mut Effects,
}

impl Thread for GroupThread<'_> {
    fn last(&self) -> Option<&IssueEvent> {
        self.group.last.as_ref()
    }

    fn timing(&self) -> Timing {
        self.group.timing
    }

    fn situation(&mut self, outbox: &Outbox, now: DateTime<Utc>) -> Situation {
        self.group.situation(outbox, now)
    }

    fn send(&mut self, decision: Decision, outbox: &mut Outbox, now: DateTime<Utc>) -> Sending {
        let Self { group, random, effects } = self;
        if decision.purpose == Purpose::Close {
            group.close(outbox, random, now, effects);
            return Sending::Planned;
        }
        let is_delivered = group.is_delivered(outbox);
        let is_new = group.write_event(random, group.received_sequence(outbox), now, effects);
        if decision.purpose == Purpose::Edit && !is_new && is_delivered {
            // The changes have cancelled each other out, but a reminder may follow.
            return Sending::DecideAgain;
        }
        group.queue(decision.purpose, outbox, now);
        Sending::Planned
    }

    /// Holds an event that waits for a retry. The group creates its next event only when that is due.
    fn wait(&mut self, _next: Option<Decision>, outbox: &mut Outbox, now: DateTime<Utc>) {
        outbox.set_held(&self.group.key, self.group.is_pending(outbox), now);
    }
}
