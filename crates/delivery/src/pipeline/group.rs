//! One group: its members, and its own episode.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, IssueState, time};

use super::ends::Ends;
use super::group_text::Capacity;
use super::listings::Listings;
use super::members::Members;
use super::{Action, Effects, Fingerprint, Situation, as_issue, decide, first_due, group_text, was_due};
use crate::lane::{AlertLane, Progress};
use crate::{Timing, later};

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
        let received_at = first_due(issue, &Timing::default(), now);
        received_at < later(ended_at, self.timing.group_interval.unwrap_or_default())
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

    /// Passes the action that is due to the lane. Returns when to decide again, unless something changes before.
    pub(super) fn decide(
        &mut self,
        lane: &mut AlertLane,
        random: &mut Random,
        progress: Progress,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) -> Option<DateTime<Utc>> {
        if !progress.is_pending {
            self.listings.confirm(&mut effects.changes);
        }
        let situation = self.situation(&progress, now);
        let decision = decide(progress.received, situation, &self.timing, lane.limits(), now);
        let Some(decision) = decision.filter(|decision| decision.at <= now) else {
            // An event that waits for a retry is no longer due.
            lane.set_held(&self.key, progress.is_pending, now);
            return decision.map(|decision| decision.at);
        };
        if decision.action == Action::Close {
            self.close(lane, random, now, effects);
            return None;
        }
        let is_new = self.write_event(random, progress.accepted, now, effects);
        if decision.action == Action::Edit && !is_new && !progress.is_pending {
            // The changes have cancelled each other out, but a reminder may follow.
            return self.decide(lane, random, progress, now, effects);
        }
        lane.queue_group(self.last.clone()?, decision.action, self.timing, now);
        // An edit that waits for a retry becomes the reminder when that is due.
        let may_remind = decision.action == Action::Edit && self.members.acknowledgement().is_none();
        let received = progress.received.filter(|_| may_remind)?;
        Some(later(received.notified_at.min(now), self.timing.repeat_interval?))
    }

    /// Returns whether an event that waits must not be sent, because no member fires.
    pub(super) fn is_held(&self) -> bool {
        self.members.firing_count() == 0 && self.ends.last_at().is_none() && !self.members.is_empty()
    }

    fn situation(&mut self, progress: &Progress, now: DateTime<Utc>) -> Situation {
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
            has_new_member: self.listings.has_new(&self.members, progress.accepted),
            has_changed: self.has_changed || progress.is_pending,
            acknowledgement: self.members.acknowledgement().map(Fingerprint::of),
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

    fn close(&mut self, lane: &mut AlertLane, random: &mut Random, now: DateTime<Utc>, effects: &mut Effects) {
        // Only the ends of these members have arrived. The lane makes one resolved message of both events.
        if self.last.is_none() && !self.ends.alerts.is_empty() {
            self.write_event(random, 0, now, effects);
            if let Some(first) = self.last.clone() {
                lane.queue_group(first, Action::Open, self.timing, now);
            }
        }
        if let Some(event) = self.closing(random, now, effects) {
            effects.events.push(event.clone());
            lane.queue_group(event, Action::Close, self.timing, now);
        }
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
