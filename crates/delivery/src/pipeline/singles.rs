//! The issues that one integration receives on their own.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use tidegate_event::{Event, IssueEvent, IssueKey};

use super::decide::{closed_at, returns_in_time};
use super::duplicates::{Duplicate, open_alert};
use super::incidents::Related;
use super::services::{SharedIncident, shared_incident};
use super::single::Single;
use super::thread::{Placement, Thread as _};
use super::timers::Timers;
use super::{HoldReason, as_issue, closes, is_group};
use crate::lane::{Outbox, Progress, Subject};
use crate::{AlertLane, Events, Subscription, Timing, sooner};

/// The single issues that have an episode in the outbox.
#[derive(Debug, Default)]
pub struct Singles {
    all: HashMap<IssueKey, Single, FixedState>,
    /// The issues of each shared incident that are not held. The others are their duplicates.
    unheld: BTreeMap<SharedIncident, BTreeSet<IssueKey>>,
    related: Related,
    pub(super) timers: Timers<IssueKey>,
}

impl Singles {
    /// Passes a new event to the outbox. An issue that returns within `group_interval` continues its alert.
    pub(crate) fn put(event: &Arc<Event>, timing: &Timing, outbox: &mut Outbox, now: DateTime<Utc>) {
        let Some(issue) = as_issue(event) else { return };
        match continued(issue, timing, outbox, now).map(|progress| has_content_of(issue, progress)) {
            Some(has_same_content) => outbox.continue_alert(event, has_same_content, now),
            None => outbox.put(event, now),
        }
    }

    /// Sets the latest event and the placement of an issue that the outbox has, and decides on it.
    pub(crate) fn update(&mut self, event: &Arc<Event>, placement: Placement, outbox: &mut Outbox, now: DateTime<Utc>) {
        let Some(issue) = as_issue(event) else { return };
        outbox.set_mute(&issue.key, placement.mute.clone());
        self.set_unheld(&issue.key, false);
        self.related.insert(&issue.key);
        let single = self.all.entry(issue.key.clone()).or_insert_with(|| Single::new(event, placement.timing));
        single.latest = Arc::clone(event);
        single.placement = placement;
        // The close of an issue that was held must find it held, so that it is dropped.
        if !issue.is_closed() {
            self.update_hold(&issue.key, outbox, now);
        }
        self.decide(&issue.key, outbox, now);
    }

    /// Adds an issue that the outbox has from a restart or a replay, unless it is known.
    fn adopt(&mut self, event: &Arc<Event>, subscription: &Subscription, outbox: &Outbox) {
        let Some(issue) = as_issue(event) else { return };
        let single = || Single::new(event, subscription.timing(outbox.policy(), issue));
        self.all.entry(issue.key.clone()).or_insert_with(single);
        self.related.insert(&issue.key);
        if shared_incident(&issue.key).is_some() && outbox.progress(issue).is_some_and(|it| it.unsent().is_none()) {
            self.set_unheld(&issue.key, true);
        }
    }

    /// Sets whether an issue can cover the others of its shared incident, if it has one.
    fn set_unheld(&mut self, issue: &IssueKey, is_unheld: bool) {
        let Some(incident) = self.all.get(issue).and_then(|single| shared_incident(&single.last()?.key)) else {
            return;
        };
        let mut issues = self.unheld.remove(&incident).unwrap_or_default();
        issues.remove(issue);
        issues.extend(is_unheld.then(|| issue.clone()));
        if !issues.is_empty() {
            self.unheld.insert(incident, issues);
        }
    }

    /// Continues the issues that a lane has restored. `events`: their last events.
    pub(crate) fn resume(events: &Events, lane: &mut AlertLane, now: DateTime<Utc>) -> Self {
        let AlertLane { outbox, subscription, .. } = lane;
        let mut singles = Self::default();
        let name = |last: Progress<'_>| Some(Subject::Issue(last.key()?.clone()).record(last.episode()));
        for event in outbox.last_episodes().filter_map(|last| events.get(&name(last)?)) {
            singles.adopt(event, subscription, outbox);
        }
        singles.decide_due(&outbox.take_progressed(), subscription, outbox, now);
        singles
    }

    /// Decides on the issues whose delivery has `progressed`, and on those whose time has come.
    pub(crate) fn decide_due(
        &mut self,
        progressed: &[IssueKey],
        subscription: &Subscription,
        outbox: &mut Outbox,
        now: DateTime<Utc>,
    ) {
        for issue in progressed {
            if let Some(event) = current(issue, outbox).and_then(Progress::pending) {
                self.adopt(event, subscription, outbox);
            }
            self.decide(issue, outbox, now);
        }
        for issue in self.timers.take_due(now) {
            self.check_duplicate(&issue, outbox, now);
            self.decide(&issue, outbox, now);
        }
    }

    /// Ends the hold of a duplicate if no other alert covers it any more.
    pub(super) fn check_duplicate(&mut self, issue: &IssueKey, outbox: &mut Outbox, now: DateTime<Utc>) {
        if self.all.get(issue).is_some_and(|single| single.duplicate != Duplicate::No) {
            self.update_hold(issue, outbox, now);
            self.decide(issue, outbox, now);
        }
    }

    /// Returns the hold of an issue that is a duplicate.
    pub(super) fn duplicate(&self, issue: &IssueKey) -> Option<HoldReason> {
        self.all.get(issue)?.duplicate.reason()
    }

    /// Returns the latest event of an issue.
    pub(super) fn latest(&self, issue: &IssueKey) -> Option<&IssueEvent> {
        self.all.get(issue)?.last()
    }

    /// Returns whether the destination may have an alert for an open issue: its own, or one that it continues.
    pub(super) fn has_alert(&self, issue: &IssueEvent, outbox: &Outbox, now: DateTime<Utc>) -> bool {
        let continues = |single: &Single| continued(issue, &single.timing(), outbox, now).is_some();
        let was_sent =
            |it: Progress<'_>| it.delivered().was_in_digest || (it.unsent().is_none() && !it.delivered().in_digest);
        outbox.progress(issue).is_some_and(was_sent) || self.all.get(&issue.key).is_some_and(continues)
    }

    /// Returns whether the destination has accepted an issue with at least its severity, also in an alert that it continues.
    pub(super) fn has_accepted(&self, issue: &IssueEvent, outbox: &Outbox, now: DateTime<Utc>) -> bool {
        let continued = || continued(issue, &self.all.get(&issue.key)?.timing(), outbox, now);
        outbox.progress(issue).or_else(continued).is_some_and(|it| it.delivered().severity() >= Some(issue.severity))
    }

    /// Forgets the groups, which [`resume`](Self::resume) has adopted like single issues.
    pub(super) fn without_groups(mut self) -> Self {
        self.all.retain(|key, _| !is_group(key));
        self
    }

    pub(crate) fn wake(&self) -> Option<DateTime<Utc>> {
        self.timers.wake()
    }

    /// Holds or releases the events of an open issue.
    fn update_hold(&mut self, issue: &IssueKey, outbox: &mut Outbox, now: DateTime<Utc>) {
        let progress = outbox.episodes(issue).last();
        let unsent = progress.and_then(Progress::unsent);
        let cover = unsent.and_then(|unsent| self.cover(unsent, outbox));
        let is_separated = cover.is_none() && self.is_separated(issue);
        let Some(single) = self.all.get_mut(issue) else { return };
        single.duplicate = match unsent {
            None => Duplicate::No,
            Some(_) if is_separated => Duplicate::separated(now),
            Some(_) => single.duplicate.next(issue, cover, now),
        };
        // A problem that has ended while it was held needs no resolved message either.
        let stays_held = unsent.is_some() && single.waits_to_close() && progress.is_some_and(Progress::was_held);
        let is_held = single.placement.is_held || single.duplicate != Duplicate::No || stays_held;
        outbox.set_held(issue, is_held, now);
        // An alert that its integration no longer selects would not remind anyone.
        let can_cover = !is_held && !single.placement.is_deselected;
        self.set_unheld(issue, can_cover);
    }

    /// Returns whether a stream has other recipients or a higher severity than the one that has covered it.
    fn is_separated(&self, stream: &IssueKey) -> bool {
        let Some(own @ Single { duplicate: Duplicate::Covered(cover), .. }) = self.all.get(stream) else {
            return false;
        };
        let severity = |single: &Single| single.last().map(|last| last.severity);
        let differs =
            |other: &Single| other.placement.recipients != own.placement.recipients || severity(other) < severity(own);
        own.placement.recipients.is_some() && cover.kind() == stream.kind() && self.all.get(cover).is_none_or(differs)
    }

    /// Returns the issue of another alert about the incident that the destination has or gets, of at least the same severity.
    fn cover(&self, issue: &IssueEvent, outbox: &Outbox) -> Option<IssueKey> {
        let alert = |other: &IssueKey| {
            let waits_to_close = self.all.get(other).is_some_and(Single::waits_to_close);
            open_alert(outbox.episodes(other).last().filter(|_| !waits_to_close)?)
        };
        let first_stream = |member: &IssueKey| {
            let own = self.all.get(member).filter(|own| !own.placement.is_held && !own.waits_to_close())?;
            let last = own.last().filter(|last| !last.is_closed())?;
            own.placement.recipients?;
            // After a restart, the other issue may have no route yet.
            let has_same_recipients = |other: &&IssueKey| {
                let recipients = self.all.get(other).and_then(|other| other.placement.recipients);
                *other != member && (recipients.is_none() || recipients == own.placement.recipients)
            };
            let mut others = self.unheld.get(&shared_incident(&last.key)?)?.iter().filter(has_same_recipients);
            others.find(|other| alert(other).is_some_and(|(_, severity)| severity >= last.severity))
        };
        let cover = self.related.find_cover(issue, |other| alert(other).or_else(|| alert(first_stream(other)?)));
        cover.or_else(|| first_stream(&issue.key)).cloned()
    }

    /// Drops the needless closes of an issue, plans its next delivery, and sets its timer.
    fn decide(&mut self, issue: &IssueKey, outbox: &mut Outbox, now: DateTime<Utc>) {
        let Some(single) = self.all.get_mut(issue) else { return };
        if let Some(at) = single.wake.take() {
            self.timers.remove(at, issue.clone());
        }
        closes::drop_needless(issue, &single.timing(), outbox, now);
        let Some(progress) = current(issue, outbox) else {
            self.set_unheld(issue, false);
            self.all.remove(issue);
            self.related.remove(issue);
            return;
        };
        if let Some(event) = progress.pending() {
            single.latest = Arc::clone(event);
        }
        single.wake = sooner(single.decide(outbox, now), single.duplicate.next_check(now));
        if let Some(at) = single.wake {
            self.timers.insert(at, issue.clone());
        }
    }
}

/// Returns the episode to decide on: the open one, or else the last. The outbox closes the others by itself.
fn current<'a>(issue: &IssueKey, outbox: &'a Outbox) -> Option<Progress<'a>> {
    outbox.episodes(issue).max_by_key(|progress| !progress.is_closing())
}

/// Returns the episode whose alert an open issue would continue, because its close still waits for `group_interval`.
fn continued<'a>(issue: &IssueEvent, timing: &Timing, outbox: &'a Outbox, now: DateTime<Utc>) -> Option<Progress<'a>> {
    let earlier = outbox.episodes(&issue.key).next().filter(|earlier| earlier.is_only() && !earlier.is_in_flight())?;
    let closed = earlier.pending_close()?;
    let delivered = earlier.delivered();
    let is_open_at_destination = delivered.accepted.is_some() && delivered.order < u64::from(closed.sequence);
    let has_returned = !issue.is_closed() && issue.episode != closed.episode;
    (is_open_at_destination && has_returned && returns_in_time(closed_at(closed), now, timing)).then_some(earlier)
}

/// Returns whether an issue returns with the severity and texts that the destination had when the `earlier` episode closed.
fn has_content_of(returned: &IssueEvent, earlier: Progress<'_>) -> bool {
    let Some(closed) = earlier.pending_close() else { return false };
    // The close may have replaced an update.
    earlier.delivered().accepted_order.saturating_add(1) == u64::from(closed.sequence)
        && earlier.delivered().acknowledgement.is_none()
        && closed.severity == returned.severity
        && closed.summary == returned.summary
        && closed.key.annotations() == returned.key.annotations()
}
