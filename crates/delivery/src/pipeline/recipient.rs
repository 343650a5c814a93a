//! The steps of the pipeline for one integration.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::internal::Kind;
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent, IssueKey, Name, Severity, text};

use super::decide::received_at;
use super::escalations::{Escalation, Escalations, FAILING_FOR, Step, StepDelivery, StepHold, Wait};
use super::groups::Groups;
use super::incidents::shared_incident;
use super::releases::Releases;
use super::saved::close_abandoned;
use super::{
    Due, Effects, Hold, Holds, OpenDeliveries, OpenDelivery, Placement, Selection, Singles, as_issue, closes, is_group,
};
use crate::deprecated::Standalone;
use crate::lane::Progress;
use crate::{AlertLane, Gate, Integration, SINK_UNAVAILABLE, later};

/// The most values of the label `severity` that are logged for missing a route.
const MAX_LOGGED_SEVERITIES: usize = 100;

/// The state of the pipeline for one integration: its single issues, its groups, and the issues that it holds back.
#[derive(Debug)]
pub struct RecipientState {
    pub(super) singles: Singles,
    pub(super) groups: Groups,
    pub(super) releases: Releases,
    pub(super) escalations: Escalations,
    /// The [failure](Recipient::failure) of the integration in the last run.
    pub(super) failure: (bool, bool),
    /// The ends of listed members from before a restart. They follow the open members in the first run.
    pub(super) ended: Vec<Arc<Event>>,
    /// Whether the destination may have open issues that the lane lacks, from a router that could not save.
    pub(super) may_know: bool,
    /// The values of the label `severity` that have missed a route, and were logged.
    pub(super) logged_severities: BTreeSet<Name>,
}

/// An integration with its lane and its state, for [`Pipeline::run`](super::Pipeline::run).
#[derive(Debug)]
pub struct Recipient<'a> {
    integration: &'a Integration,
    lane: &'a mut AlertLane,
    state: &'a mut RecipientState,
    is_failing: bool,
    /// Whether it fails only by rejections. They count for the rejected issues, and for its own `sink-unavailable`.
    is_rejecting: bool,
}

/// The way of an issue to one integration.
pub(super) struct Path {
    selection: Selection,
    /// The key that its route gives its group.
    identity: Option<IssueKey>,
    is_grouped: bool,
    hold: Option<StepHold>,
    /// The note about its mute, if the sink shows such notes.
    mute: Option<Name>,
}

impl Path {
    fn new(selection: Selection, identity: Option<IssueKey>, is_grouped: bool) -> Self {
        Self { selection, identity, is_grouped, hold: None, mute: None }
    }

    pub(super) fn escalate_after(&self) -> Duration {
        self.selection.timing.escalate_after
    }
}

impl RecipientState {
    /// Continues the single issues of a restored lane.
    #[doc(hidden)]
    pub fn resume(&mut self, singles: Singles) {
        self.singles = singles.without_groups();
    }

    /// Applies changed routes. The next run must include all open issues.
    pub fn configure(&mut self, integration: &Integration, ledger: &Ledger) {
        self.groups.assign(integration, ledger);
    }

    /// Returns whether its integration has an open issue, or may select it.
    pub(super) fn concerns(&self, issue: &IssueEvent, lane: &AlertLane) -> bool {
        lane.subscription.covers_issue(&issue.key)
            || lane.has_issue(&issue.key, issue.episode)
            || self.groups.contains(&issue.key)
            || self.escalations.get(&issue.key).is_some()
    }

    /// Ends `group_wait` and `group_interval`, also for later events, because no later router will have this state.
    pub fn end_waits(&mut self, lane: &mut AlertLane) {
        lane.outbox.is_last_run = true;
        self.singles.timers.expire();
        self.groups.timers.expire();
    }

    /// Returns the number of issues and notifications that a stop leaves undelivered, without the edits that are not due yet.
    pub fn undelivered(&self, lane: &AlertLane, now: DateTime<Utc>) -> usize {
        let updates = lane.outbox.last_episodes().filter(|progress| progress.is_later_update(now)).count();
        lane.waiting().saturating_sub(updates) + self.lost_escalations(lane)
    }

    /// Returns the number of issues that wait for `escalate_after`, if no later router will send them.
    pub fn lost_escalations(&self, lane: &AlertLane) -> usize {
        if lane.outbox.is_last_run { self.escalations.scheduled().count() } else { 0 }
    }

    /// Returns the last events of the open groups.
    pub fn open_groups(&self) -> impl Iterator<Item = &IssueEvent> {
        self.groups.open().map(|(last, _)| last)
    }

    /// Returns the open groups with their present acknowledgement. A destination that cannot edit gets no event for its end.
    pub fn present_groups(&self) -> impl Iterator<Item = IssueEvent> {
        self.groups.open().map(|(last, members)| last.clone().with_acknowledgement(members.acknowledgement().cloned()))
    }

    /// Returns the last events of the firing members of a group.
    pub fn members(&self, group: EpisodeId) -> impl Iterator<Item = &IssueEvent> {
        self.groups.open().filter(move |(last, _)| last.episode == group).flat_map(|(_, members)| members.firing())
    }

    /// Returns the members that the destination shows for a group, each with the severity shown. They can be held or closed.
    pub fn shown_members(&self, group: EpisodeId, lane: &AlertLane) -> Vec<(&IssueKey, Severity)> {
        let Some(group) = self.open_groups().find(|last| last.episode == group) else { return Vec::new() };
        let with_severity = |member| Some((member, self.groups.shown_severity(member, &lane.outbox)?));
        self.groups.listed(&group.key).filter_map(with_severity).collect()
    }

    /// Returns the delivery states of the open issues.
    #[doc(hidden)]
    pub fn deliveries(&self, lane: &AlertLane) -> OpenDeliveries {
        let mut deliveries = self.groups.deliveries(&lane.outbox);
        for progress in lane.outbox.last_episodes() {
            self.add_single(deliveries.entry(progress.episode()), progress);
        }
        for episode in self.releases.with_hold() {
            deliveries.entry(episode).is_held = true;
        }
        for (episode, at) in self.escalations.times() {
            deliveries.entry(episode).escalates_at = Some(at);
        }
        deliveries
    }

    /// Like [`deliveries`](Self::deliveries), for one issue.
    #[doc(hidden)]
    pub fn delivery(&self, issue: &IssueEvent, lane: &AlertLane) -> OpenDelivery {
        let mut delivery = self.groups.delivery(issue, &lane.outbox);
        if let Some(progress) = lane.outbox.progress(issue) {
            self.add_single(&mut delivery, progress);
        }
        delivery.is_held |= self.releases.has_hold(issue.episode);
        delivery.escalates_at = self.escalations.get(&issue.key).map(Wait::end);
        delivery
    }

    /// Adds the progress of an issue that has its own entry in the outbox.
    fn add_single(&self, delivery: &mut OpenDelivery, progress: Progress<'_>) {
        if progress.delivered().in_digest {
            delivery.is_in_digest = true;
        } else {
            // The delay after a hold does not count.
            let has_no_hold = || progress.key().and_then(|key| self.singles.has_hold(key)) == Some(false);
            let due = progress.first_due().map(Due::First);
            *delivery =
                OpenDelivery { is_held: progress.is_held() && has_no_hold(), due, ..OpenDelivery::of(progress) };
        }
    }

    /// Returns the episodes that `escalate_after` holds, each with the time of its escalation.
    pub fn escalations(&self) -> BTreeMap<EpisodeId, DateTime<Utc>> {
        self.escalations.times()
    }

    /// Closes the groups, because the integration is removed or has another destination. Nobody receives these events.
    pub fn close_groups(&mut self, random: &mut Random, now: DateTime<Utc>) -> Effects {
        close_abandoned(std::mem::take(&mut self.groups).into_all(), random, now)
    }
}

impl<'a> Recipient<'a> {
    /// Combines the parts of an integration.
    pub fn new(integration: &'a Integration, lane: &'a mut AlertLane, state: &'a mut RecipientState) -> Self {
        state.groups.is_whole = lane.outbox.profile().has_whole_groups();
        if let Some(singles) = lane.standalone.as_mut().and_then(Standalone::hand_over) {
            state.resume(singles);
        }
        Self { integration, lane, state, is_failing: false, is_rejecting: false }
    }

    /// Reads from the gate whether the integration is failing. Then the next step of an escalation does not wait.
    #[must_use]
    pub fn with_gate(mut self, gate: &Gate, now: DateTime<Utc>) -> Self {
        self.is_rejecting = gate.is_only_rejecting();
        self.is_failing = self.is_rejecting || gate.has_failed_for(FAILING_FOR, now);
        self
    }

    /// Returns whether it fails, and whether it does so for all issues.
    fn failure(&self) -> (bool, bool) {
        (self.is_failing, self.is_failing && !self.is_rejecting)
    }

    pub(super) fn has_new_failure(&self) -> bool {
        self.failure() > self.state.failure
    }

    /// Returns the issues that this integration must look at again. `has_new_failure`: any integration has begun to fail.
    pub(super) fn take_marked(&mut self, has_new_failure: bool, now: DateTime<Utc>) -> Vec<IssueKey> {
        self.state.failure = self.failure();
        let mut marked = self.state.releases.take_due(now);
        marked.extend(self.state.escalations.take_due(now));
        if has_new_failure {
            marked.extend(self.state.escalations.scheduled().cloned());
        }
        marked.extend(self.lane.outbox.take_digested());
        marked.extend(self.lane.standalone.iter_mut().flat_map(Standalone::take_marked));
        marked
    }

    pub(super) fn has_escalations(&self) -> bool {
        !self.state.escalations.is_empty()
    }

    pub(super) fn awaits_step(&self) -> bool {
        self.state.escalations.awaits_step()
    }

    /// Returns the issues whose delivery has ended since the last run, each with whether it was rejected.
    pub(super) fn ended_deliveries(&self, only_rejected: bool) -> impl Iterator<Item = (&IssueKey, bool)> {
        let outbox = &self.lane.outbox;
        let threads =
            outbox.progressed().iter().map(|thread| (thread, outbox.episodes(thread).any(Progress::is_rejected)));
        threads.filter(move |(_, is_rejected)| *is_rejected || !only_rejected).flat_map(|(thread, is_rejected)| {
            let members = self.state.groups.listed(thread);
            members.chain([thread]).map(move |issue| (issue, is_rejected))
        })
    }

    /// Returns whether the end of a delivery to an earlier step can end the wait of an issue.
    pub(super) fn awaits(&self, issue: &IssueKey, is_rejected: bool) -> bool {
        match self.state.escalations.get(issue) {
            Some(Wait::EarlierStep(_)) => true,
            Some(Wait::Due(_)) => is_rejected,
            Some(Wait::Suspended(_)) | None => false,
        }
    }

    /// Returns the position of the integration in the escalation of an issue; `None` if it is not a part of that.
    pub(super) fn step(&self, issue: &IssueEvent, path: Option<&Path>, now: DateTime<Utc>) -> Option<Step> {
        if self.is_subject_of(issue) && self.is_failing {
            // It never selects this issue, but would be its step if it worked.
            let route = self.integration.subscription().route(self.integration.policy(), issue);
            return Some(Step {
                escalate_after: route.timing.escalate_after,
                hold: None,
                delivery: StepDelivery::Failed,
            });
        }
        let path = path?;
        Some(Step { escalate_after: path.escalate_after(), hold: path.hold, delivery: self.delivery(issue, path, now) })
    }

    fn delivery(&self, issue: &IssueEvent, path: &Path, now: DateTime<Utc>) -> StepDelivery {
        let (RecipientState { singles, groups, .. }, outbox) = (&*self.state, &self.lane.outbox);
        if singles.has_accepted(issue, outbox, now) || groups.has_accepted(issue, path.identity.as_ref(), outbox, now) {
            return StepDelivery::Accepted;
        }
        let is_rejected =
            outbox.progress(issue).is_some_and(Progress::is_rejected) || groups.is_rejected(&issue.key, outbox);
        if (self.is_failing && !self.is_rejecting) || is_rejected {
            StepDelivery::Failed
        } else {
            StepDelivery::Pending
        }
    }

    /// Returns the `escalate_after` for an issue; `None` if the integration does not select it.
    pub(super) fn escalate_after(&self, issue: &IssueEvent) -> Option<Duration> {
        self.integration.select(issue).ok().map(|selection| selection.timing.escalate_after)
    }

    /// Returns whether a rise makes this integration a first step. `lower`: the issue with its severity before.
    pub(super) fn is_brought_in(&self, issue: &IssueEvent, lower: &IssueEvent, now: DateTime<Utc>) -> bool {
        let is_first = |issue| self.escalate_after(issue) == Some(Duration::ZERO);
        is_first(issue) && !is_first(lower) && !self.has_alert(issue, None, now)
    }

    /// Returns whether the destination may have an alert for an open issue. `identity`: the group of its route.
    fn has_alert(&self, issue: &IssueEvent, identity: Option<&IssueKey>, now: DateTime<Utc>) -> bool {
        self.state.singles.has_alert(issue, &self.lane.outbox, now) || self.state.groups.has_alert(issue, identity, now)
    }

    /// Returns whether an issue reports that this integration is unavailable, and the integration receives issues.
    fn is_subject_of(&self, issue: &IssueEvent) -> bool {
        **issue.key.kind() == *SINK_UNAVAILABLE
            && issue.key.resource().part.as_ref() == Some(self.integration.name())
            && self.integration.subscription().kinds().contains(EventKind::Issue)
    }

    /// Selects and holds an issue. Returns `None` if the integration does not receive it.
    pub(super) fn route(
        &mut self,
        holds: &Holds,
        issue: &IssueEvent,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) -> Option<Path> {
        self.log_missed_route(issue);
        let mut path = self.select(issue, now)?;
        self.hold(holds, issue, &mut path, now, effects);
        Some(path)
    }

    /// Warns once for each word in the label `severity` that makes alerts miss a route.
    fn log_missed_route(&mut self, issue: &IssueEvent) {
        let logged = &mut self.state.logged_severities;
        let is_new = |word: &&Name| logged.len() < MAX_LOGGED_SEVERITIES && !logged.contains(*word);
        let Some(word) = issue.key.labels().value("severity").filter(is_new) else { return };
        let Some(route) = self.integration.subscription().missed_route(issue) else { return };
        logged.insert(word.clone());
        tracing::warn!(
            integration = %self.integration.name(),
            severity = text::line(word, 60),
            alert = text::line(issue.key.kind(), 60),
            "this severity counts as {0}, but misses the route {route}; use min_severity = \"{0}\" instead of the matcher",
            issue.severity
        );
    }

    /// Passes an event on, unless it must escalate first. `escalation` is `None` for a close, which never waits.
    pub(super) fn process(
        &mut self,
        holds: &Holds,
        event: &Arc<Event>,
        path: Option<Path>,
        escalation: Option<Escalation<'_>>,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        let Some(issue) = as_issue(event) else { return };
        let before = self.state.escalations.forget(&issue.key);
        let Some(path) = path else { return };
        let Some(wait) = escalation.and_then(|escalation| self.wait(holds, issue, &path, escalation, before, now))
        else {
            let deadline =
                escalation.and_then(|escalation| escalation.deadline(path.escalate_after(), received_at(issue)));
            return self.group(event, path, deadline, now, effects);
        };
        // Outside of the lane and the groups, it hides no duplicate, and its close is not sent.
        closes::drop_unsent(&issue.key, &mut self.lane.outbox, now);
        self.state.groups.remove(&issue.key);
        self.state.escalations.hold(issue, wait);
    }

    /// Returns why `escalate_after` holds an issue. It holds none that the destination has. `before`: the reason so far.
    fn wait(
        &self,
        holds: &Holds,
        issue: &IssueEvent,
        path: &Path,
        escalation: Escalation<'_>,
        before: Option<Wait>,
        now: DateTime<Utc>,
    ) -> Option<Wait> {
        let delay = path.escalate_after();
        if delay.is_zero() || self.has_alert(issue, path.identity.as_ref(), now) {
            return None;
        }
        if holds.suspension(issue).is_some_and(|hold| !self.is_of_other_team(&hold, issue)) {
            return Some(Wait::Suspended(escalation.due(delay)));
        }
        if !escalation.has_reached(delay, now) {
            return Some(Wait::Due(escalation.due(delay)));
        }
        let is_queued = self.lane.has_issue(&issue.key, issue.episode) || self.state.groups.contains(&issue.key);
        let end = match (before, shared_incident(&issue.key).and_then(|_| Kind::of(&issue.key)?.incident)) {
            (Some(Wait::EarlierStep(end)), _) => end,
            // The earlier steps hold it for this time after the acknowledged alert has closed.
            (Some(Wait::Suspended(_)), Some(incident)) => later(now + incident.outlasts, FAILING_FOR),
            _ => later(now, FAILING_FOR),
        };
        (escalation.has_pending_before(delay) && !is_queued && now < end).then_some(Wait::EarlierStep(end))
    }

    /// Returns whether a hold is the acknowledgement of another subscription, which has other recipients here.
    fn is_of_other_team(&self, hold: &Hold<'_>, issue: &IssueEvent) -> bool {
        let Hold::Duplicate(cover) = hold else { return false };
        let cover = IssueEvent { key: IssueKey::clone(cover), ..issue.clone() };
        cover.key.kind() == issue.key.kind()
            && self.integration.recipients_of(&cover) != self.integration.recipients_of(issue)
    }

    /// Returns the way of an issue; `None` if the integration does not receive it. An issue stays on the way of its first
    /// message, so that it is open exactly once.
    fn select(&mut self, issue: &IssueEvent, now: DateTime<Utc>) -> Option<Path> {
        let integration = self.integration;
        let kept = || integration.subscription().route(integration.policy(), issue);
        if self.lane.digest().contains(&issue.episode) {
            return Some(Path::new(kept(), Some(integration.digest_of(issue)), true));
        }
        let has_left = || !integration.select(issue).is_ok_and(|selection| selection.group.is_none());
        let has_hold = self.state.singles.has_hold(&issue.key) == Some(true);
        if has_hold && closes::find_unsent(&issue.key, &self.lane.outbox).is_some() && has_left() {
            closes::drop_unsent(&issue.key, &mut self.lane.outbox, now);
        }
        if self.lane.has_issue(&issue.key, issue.episode) {
            return Some(Path::new(kept(), None, false));
        }
        let is_listed = self.state.groups.lists(&issue.key);
        let Ok(selection) = integration.select(issue) else {
            if !is_listed {
                self.state.groups.remove(&issue.key);
            }
            return is_listed.then(|| Path::new(kept(), None, true));
        };
        let identity = integration.group_key(&selection);
        let is_grouped = is_listed || identity.is_some();
        Some(Path::new(selection, identity, is_grouped))
    }

    /// Adds the hold of an issue to its path.
    fn hold(&mut self, holds: &Holds, issue: &IssueEvent, path: &mut Path, now: DateTime<Utc>, effects: &mut Effects) {
        let name = self.integration.name();
        let group_mute = path.identity.as_ref().and_then(|group| holds.group_mute(group, name));
        let reason = group_mute.map(Hold::Mute).or_else(|| holds.reason(issue, name));
        let timing = &path.selection.timing;
        let delay = timing.group_interval.unwrap_or(timing.group_wait);
        let releases = &mut self.state.releases;
        let is_held = releases.is_held(issue, reason.is_some(), delay, now, &mut effects.changes);
        path.hold = match reason {
            Some(Hold::Mute(mute)) => {
                path.mute =
                    self.lane.outbox.profile().has_mute_notes().then(|| format!("Muted {}", mute.describe()).into());
                Some(StepHold::Mute)
            }
            Some(_) => Some(StepHold::Inhibition),
            None => is_held.then(|| StepHold::Delay(later(releases.released_at(issue.episode).unwrap_or(now), delay))),
        };
    }

    /// Passes an issue to its group, or treats it as a single one.
    fn group(
        &mut self,
        event: &Arc<Event>,
        path: Path,
        deadline: Option<DateTime<Utc>>,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        let Some(issue) = as_issue(event) else { return };
        let is_unannounced = path.is_grouped
            && issue.waits_to_close()
            && !self.state.groups.has_accepted(issue, path.identity.as_ref(), &self.lane.outbox, now);
        let (timing, is_held) = (path.selection.timing, path.hold.is_some());
        let recipients = shared_incident(&issue.key)
            .filter(|_| self.integration.alerts_people())
            .and_then(|_| self.integration.recipients_of(issue));
        let placement = Placement { timing, is_held, is_unannounced, mute: path.mute, deadline, recipients };
        if !path.is_grouped {
            self.state.groups.remove(&issue.key);
            return self.put_single(event, placement, now);
        }
        if placement.holds_member() && self.state.groups.delivery(issue, &self.lane.outbox).accepted.is_some() {
            effects.held_members.push((issue.key.clone(), self.integration.name().clone()));
        }
        self.state.groups.put(event, path.identity, &placement, now, effects);
        if issue.is_closed() && self.lane.digest().contains(&issue.episode) {
            self.lane.outbox.drop_episode(&issue.key, issue.episode, now);
        }
    }

    /// Passes a single issue to the outbox, and decides on it.
    fn put_single(&mut self, event: &Arc<Event>, mut placement: Placement, now: DateTime<Utc>) {
        let Some(issue) = as_issue(event) else { return };
        placement.is_held |= self.lane.has_own_hold(&issue.key);
        let outbox = &mut self.lane.outbox;
        match outbox.progress(issue) {
            // Only its route or its hold may have changed.
            Some(progress) if progress.has(issue) => {}
            None if issue.is_closed() => return,
            None if self.state.may_know => {
                outbox.assume_seen(issue);
                outbox.put(event, now);
            }
            _ => Singles::put(event, &placement.timing, outbox, now),
        }
        self.state.singles.update(event, placement, outbox, now);
    }

    /// Decides on the single issues and the groups that have changed, whose delivery has progressed, or whose time has come.
    pub(super) fn decide(
        &mut self,
        holds: &Holds,
        random: &mut Random,
        durable: u64,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        self.state.may_know = false;
        for event in std::mem::take(&mut self.state.ended) {
            let path = as_issue(&event).and_then(|member| self.route(holds, member, now, effects));
            self.process(holds, &event, path, None, now, effects);
        }
        let outbox = &mut self.lane.outbox;
        let mut progressed = outbox.take_progressed();
        for group in progressed.extract_if(.., |issue| is_group(issue)) {
            self.state.groups.mark(&group);
        }
        self.state.singles.decide_due(&progressed, self.integration.subscription(), outbox, now);
        self.state.groups.decide(outbox, random, durable, now, effects);
    }

    pub(super) fn wake(&self) -> Option<DateTime<Utc>> {
        let RecipientState { singles, groups, releases, escalations, .. } = &*self.state;
        [singles.wake(), groups.wake(), releases.wake(), escalations.wake()].into_iter().flatten().min()
    }
}
