//! One group: its members, and its own episode.
//!
//! A group is an issue that exists only in its integration. Unlike a single issue, it creates an event only when a delivery is
//! due. If the group changes while an event waits for a retry, that event is replaced or held.
//!
//! A group belongs to the lane that has its episode, so it follows a renamed integration.

mod handover;
mod news;
mod sending;

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_event::internal::{Addressee, map_times, set_times, set_within_limit};
use tidegate_event::{EpisodeId, Event, Facts, IssueEvent, IssueKey, IssueState, Onset, ProblemTimes, time};

use self::sending::GroupThread;
use super::decide::{Situation, by_deadline, closed_at, first_due, received_at, returns_in_time, was_due};
use super::ends::Ends;
use super::group_text::Form;
use super::listings::Listings;
use super::members::{Members, Response};
use super::thread::{Placement, advance};
use super::{Due, Effects, as_issue, closes, group_text};
use crate::Timing;
use crate::lane::{Fingerprint, Outbox, Plan, Progress, Purpose, Received};

#[derive(Debug)]
pub(super) struct Group {
    pub(super) key: IssueKey,
    /// The key by which new members join; `None` if its route is gone.
    pub(super) identity: Option<IssueKey>,
    pub(super) timing: Timing,
    /// Whether a member has set these times. They are not saved.
    pub(super) has_timing: bool,
    pub(super) members: Members,
    pub(super) listings: Listings,
    /// The last event; `None` until the first message is due.
    pub(super) last: Option<IssueEvent>,
    pub(super) ends: Ends,
    /// The latest member with the channel or the responders of the group, if a template selects them.
    addressee: Option<Arc<Addressee>>,
    pub(super) form: Form,
    /// The time of the next message, unless that is due already.
    pub(super) due: Option<Due>,
    /// The earliest time for the first message. It is too early if that member has left.
    first_due: Option<DateTime<Utc>>,
    /// Whether the last event may be outdated.
    has_changed: bool,
    /// When a firing member has ended in this run.
    ended_at: Option<DateTime<Utc>>,
    /// How far the machine's clock is ahead of that of the pipeline.
    clock_offset: TimeDelta,
}

/// The state of a group's last event. It gets its chance to be sent, because a group that changes all the time would never be.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LastEvent {
    InFlight,
    AwaitsSave,
    Replaceable,
}

impl Group {
    pub(super) fn new(key: IssueKey, timing: Timing) -> Self {
        Self {
            key,
            identity: None,
            timing,
            has_timing: false,
            members: Members::default(),
            listings: Listings::default(),
            last: None,
            ends: Ends::default(),
            addressee: None,
            form: Form::default(),
            due: None,
            first_due: None,
            has_changed: false,
            ended_at: None,
            clock_offset: TimeDelta::zero(),
        }
    }

    /// Continues an open group after a restart. Its members follow with the next run.
    pub(super) fn resume(last: IssueEvent) -> Self {
        let addressee = last.facts.addressee().cloned();
        Self { last: Some(last.clone()), addressee, ..Self::new(last.key, Timing::default()) }
    }

    /// `durable`: the number of the last save that has ended.
    pub(super) fn last_event_state(&self, outbox: &Outbox, durable: u64) -> LastEvent {
        match self.progress(outbox) {
            Some(progress) if progress.is_in_flight() => LastEvent::InFlight,
            // While the state fails, an edit that waits for its save must not hold back a new member.
            Some(progress)
                if progress.awaits_save(durable) && !outbox.sends_pages_unsaved() && !self.repeats_last(outbox) =>
            {
                LastEvent::AwaitsSave
            }
            _ => LastEvent::Replaceable,
        }
    }

    /// Returns whether nothing is left of it.
    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty() && self.last.is_none() && self.ends.alerts.is_empty()
    }

    /// Adds or updates an open member.
    pub(super) fn put(&mut self, event: &Arc<Event>, placement: &Placement, now: DateTime<Utc>, effects: &mut Effects) {
        let Some(issue) = as_issue(event) else { return };
        let is_held = placement.holds_member();
        let ended_at = self.listings.get_mut(&issue.key).and_then(|listing| listing.ended_at.take());
        if ended_at.is_some_and(|ended_at| !self.returns_in_time(issue, ended_at, now)) {
            effects.changes.extend(self.listings.expire(&issue.key));
        }
        self.listings.follow(issue, &mut effects.changes);
        // After a fall of its severity, a member stays although it has another address.
        if let Some(address) = placement.address.filter(|address| self.listings.fits(&issue.key, *address)) {
            effects.changes.extend(self.listings.set_address(&issue.key, address));
            self.addressee = placement.has_address_template.then(|| Arc::new(Addressee::new(issue)));
        }
        let keeps_end = placement.is_unannounced && !placement.is_held && self.members.has_reportable_end(&issue.key);
        let before = self.members.remove(&issue.key);
        self.members.insert(event, placement);
        if keeps_end {
            self.members.set_unannounced(&issue.key);
        }
        if before.is_some() == is_held {
            self.listings.mark(&issue.key, !is_held);
        }
        self.has_changed |= before.as_ref() != (!is_held).then_some(event);
        if !is_held {
            let due = first_due(issue, &self.timing, now);
            self.first_due = Some(self.first_due.map_or(due, |earliest| earliest.min(due)));
            self.ends.revoke(issue);
            self.listings.mark_severity(issue);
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
        let is_held = is_held || self.members.is_silenced(&issue.key);
        self.leave(&issue.key);
        let listing = self.listings.get_mut(&issue.key);
        let is_listed = listing.as_ref().is_some_and(|listing| listing.until.is_none());
        let is_restored = listing.and_then(|listing| listing.ended_at.replace(closed_at(issue))).is_some();
        if is_restored && self.ends.has_record {
            return;
        }
        let mut last_at = self.ends.last_at();
        if !is_held {
            self.ended_at = self.ended_at.max(Some(closed_at(issue)));
        }
        if self.members.firing_count() == 0 && !is_held {
            last_at = last_at.max(Some(closed_at(issue)));
        } else if self.members.is_empty() {
            last_at.get_or_insert(closed_at(issue));
        }
        let is_due = is_listed || (!is_held && was_due(issue, &self.timing));
        let is_shown = is_due && (self.timing.send_resolved || !self.form.is_whole);
        self.ends.add(issue, is_shown.then_some(self.form.capacity().ended), last_at);
    }

    /// Lets a group whose other members are held close, if one has ended in this run or since the last accepted event.
    pub(super) fn check_ends(&mut self, outbox: &Outbox) {
        let in_run = self.ended_at.take();
        if self.is_held() {
            let listed = self.listings.in_event(self.received_sequence(outbox));
            if let Some(at) = listed.filter_map(|(_, listing)| listing.ended_at).chain(in_run).max() {
                self.ends.last_at_or(at);
            }
        }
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
        self.end_needless_announcement(outbox);
        if !self.is_pending(outbox) && !self.is_rejected(outbox) && self.announced(outbox).is_none() {
            self.listings.confirm(&mut effects.changes);
        }
        self.follow_clock(outbox.clock_offset);
        self.hand_over(outbox, random, now, effects);
        advance(&mut GroupThread { group: self, random, effects }, outbox, now)
    }

    /// Moves the times of its last event with the machine's clock.
    fn follow_clock(&mut self, offset: TimeDelta) {
        let step = offset - std::mem::replace(&mut self.clock_offset, offset);
        if let Some(last) = &mut self.last {
            last.at = time::truncate(last.at + step);
            last.opened_at = time::truncate(last.opened_at + step);
            map_times(&mut last.key, |at| at + step);
        }
        self.ends.last_seen_at = self.ends.last_seen_at.map(|at| at + step);
    }

    /// Returns the progress of its last event.
    pub(super) fn progress<'a>(&self, outbox: &'a Outbox) -> Option<Progress<'a>> {
        outbox.progress(self.last.as_ref()?)
    }

    fn is_pending(&self, outbox: &Outbox) -> bool {
        self.progress(outbox).and_then(Progress::pending).is_some()
    }

    pub(super) fn is_rejected(&self, outbox: &Outbox) -> bool {
        self.progress(outbox).is_some_and(Progress::is_rejected)
    }

    /// Returns whether a replay of the event that the destination has accepted waits. The members may have changed since.
    pub(super) fn repeats_last(&self, outbox: &Outbox) -> bool {
        let Some((last, progress)) = self.last.as_ref().zip(self.progress(outbox)) else { return false };
        progress.is_replay() && progress.accepted_sequence() == last.sequence
    }

    /// Returns whether the last event needs no further request. After a restart, one with a rejected acknowledgement does.
    fn is_delivered(&self, outbox: &Outbox) -> bool {
        let Some((last, progress)) = self.last.as_ref().zip(self.progress(outbox)) else { return true };
        let acknowledgement = last.acknowledgement().map(Fingerprint::of);
        let is_shown = |it: Received| it.acknowledgement == acknowledgement && it.mute.is_none();
        progress.pending().is_none() && progress.received(last).is_none_or(is_shown)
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
            if !self.is_held() {
                return Situation::Ended(self.ends.last_at_or(now));
            }
            // After a rejected first message, there is nothing to edit.
            let is_open = self.progress(outbox).is_some_and(|progress| progress.delivered().accepted.is_some());
            let Response { acknowledgement, mute } = if is_open { self.response() } else { Response::default() };
            let acknowledgement = acknowledgement.as_ref().map(Fingerprint::of);
            return Situation::Held { acknowledgement, mute: mute.as_deref().map(Fingerprint::of_text) };
        };
        if self.last.is_none() && self.first_due.is_none_or(|due| due <= now) {
            self.first_due = self.members.firing().map(|member| first_due(member, &self.timing, now)).min();
        }
        let announced = self.announced(outbox).unwrap_or_else(|| self.received_sequence(outbox));
        let deadline = self.members.deadline(|member| self.listings.lists(member, announced));
        Situation::Open {
            severity,
            first_due: by_deadline(self.first_due.filter(|_| self.last.is_none()).unwrap_or(now), deadline),
            news: self.news(outbox, deadline),
            has_changed: self.has_changed || self.is_pending(outbox),
            acknowledgement: self.members.acknowledgement().map(Fingerprint::of),
            is_recovered: self.members.are_recovered(),
            circumstances: self.members.circumstances(),
            needs_attention: self.members.need_attention(),
        }
    }

    /// Returns the response to the members of the last event, which are all held.
    fn response(&self) -> Response {
        let listed = self.listings.in_event(self.last.as_ref().map_or(0, |last| last.sequence));
        self.members.response(listed.map(|(member, _)| member).filter(|member| self.members.is_held(member)))
    }

    /// Lets the outbox send the last event again, with the response to its held members.
    fn show_response(&mut self, outbox: &mut Outbox, now: DateTime<Utc>, effects: &mut Effects) {
        let Response { acknowledgement, mute } = self.response();
        if let Some(last) = self.last.take_if(|last| last.acknowledgement() != acknowledgement.as_ref()) {
            let mut next = last.with_acknowledgement(acknowledgement);
            next.sequence = next.sequence.saturating_add(1);
            next.at = next.at.max(time::truncate(now + self.clock_offset));
            effects.events.push(next.clone());
            self.last = Some(next);
        }
        outbox.set_mute(&self.key, mute);
        self.queue(Purpose::ShowResponse, outbox, now);
    }

    /// Recomputes the times, because the settings may have changed.
    pub(super) fn reset_times(&mut self) {
        self.first_due = None;
    }

    /// Creates the next event, unless the last one has the same content and there is no news. Returns whether there is a new one.
    fn write_event(
        &mut self,
        random: &mut Random,
        accepted: u32,
        has_news: bool,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) -> bool {
        self.has_changed = false;
        let event = self.next_event(random, now);
        if let Some(last) = &mut self.last {
            group_text::adopt_texts(last, &event);
        }
        let is_same = |last: &IssueEvent| {
            last.severity == event.severity
                && last.summary == event.summary
                && last.cause == event.cause
                && last.remedy == event.remedy
                && last.acknowledgement() == event.acknowledgement()
                && last.key.group().is_none_or(|content| Some(content) == event.key.group())
        };
        // A member can join or rise beyond the end of the list.
        if self.last.as_ref().is_some_and(is_same) && !has_news {
            return false;
        }
        self.ends.set_moved(false);
        self.listings.list(&self.members, event.episode, event.sequence, accepted, &mut effects.changes);
        effects.events.push(event.clone());
        self.last = Some(event);
        true
    }

    fn next_event(&mut self, random: &mut Random, now: DateTime<Utc>) -> IssueEvent {
        let now = time::truncate(now + self.clock_offset);
        let content = group_text::describe(&self.key, &self.members, self.ends.alerts.make_contiguous(), self.form);
        let episode = self.last.as_ref().map_or_else(|| EpisodeId::new(now, random.bytes()), |last| last.episode);
        let facts = Facts::of_group(self.addressee.clone(), self.members.circumstances());
        let event =
            IssueEvent { facts, ..IssueEvent::new(content.key, episode, content.severity, content.summary, now) };
        let mut event = event.with_acknowledgement(self.members.acknowledgement().cloned());
        event.cause = content.cause;
        event.remedy = content.remedy;
        set_within_limit(&mut event.key, self.members.are_recovered());
        if let Some(last) = &self.last {
            event.sequence = last.sequence.saturating_add(1);
            event.opened_at = last.opened_at;
            event.at = now.max(last.at);
        } else {
            let starts = self.members.firing().map(|member| member.opened_at);
            event.opened_at =
                starts.chain(self.ends.alerts.iter().map(|ended| ended.starts_at)).fold(now, DateTime::min);
        }
        set_times(&mut event.key, self.times(event.opened_at));
        if let Some(latest) = self.members.firing().map(Onset::of).max() {
            latest.attach(&mut event);
        }
        event
    }

    /// Returns the times from the first problem of a member to the last.
    fn times(&self, opened_at: DateTime<Utc>) -> ProblemTimes {
        let began_at =
            self.members.firing().map(IssueEvent::began_at).chain(self.last.as_ref().map(IssueEvent::began_at)).min();
        let latest = self
            .members
            .firing()
            .try_fold(self.ends.last_seen_at, |latest, member| Some(latest.max(Some(member.last_seen_at()?))));
        ProblemTimes { began_at: began_at.filter(|at| *at < opened_at), last_seen_at: latest.flatten() }
    }

    /// Lets the outbox send the last event, at once.
    fn queue(&self, purpose: Purpose, outbox: &mut Outbox, now: DateTime<Utc>) {
        let Some(last) = &self.last else { return };
        let outgoing = self.progress(outbox).and_then(Progress::outgoing);
        if outgoing.is_none_or(|outgoing| outgoing.sequence != last.sequence) {
            outbox.put(&Arc::new(last.clone().into()), now);
            outbox.separate_id(last);
        }
        outbox.set_held(&self.key, purpose == Purpose::ShowResponse, now);
        outbox.plan(last, Some(Plan::at_once(purpose)), now);
    }

    fn close(&mut self, outbox: &mut Outbox, random: &mut Random, now: DateTime<Utc>, effects: &mut Effects) {
        // Only the ends of these members have arrived. The outbox makes one resolved message of both events.
        if self.last.is_none() && !self.ends.alerts.is_empty() {
            self.write_event(random, 0, false, now, effects);
            self.queue(Purpose::Open, outbox, now);
        }
        if let Some(closed) = self.closing(random, now, effects) {
            self.queue_close(closed, outbox, now, effects);
        }
    }

    fn queue_close(&self, closed: IssueEvent, outbox: &mut Outbox, now: DateTime<Utc>, effects: &mut Effects) {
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
