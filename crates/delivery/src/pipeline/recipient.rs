//! The steps of the pipeline for one integration.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent, IssueKey};

use super::decide::close_due;
use super::escalations::{Escalation, Escalations, Step};
use super::groups::Groups;
use super::releases::Releases;
use super::saved::close_abandoned;
use super::{Effects, Holds, OpenDeliveries, OpenDelivery, Selection, Singles, as_issue, closes, is_group};
use crate::{AlertLane, Gate, Integration, SINK_UNAVAILABLE, Timing, later};

/// How long deliveries must fail until the next step of an escalation does not wait. A single retry must not wake anyone.
const FAILING_FOR: Duration = Duration::from_secs(30);

/// The state of the pipeline for one integration: its single issues, its groups, and the issues that it holds back.
#[derive(Debug)]
pub struct RecipientState {
    pub(super) singles: Singles,
    pub(super) groups: Groups,
    pub(super) releases: Releases,
    pub(super) escalations: Escalations,
    /// Whether the integration was failing in the last run.
    pub(super) was_failing: bool,
    /// The ends of listed members from before a restart. They follow the open members in the first run.
    pub(super) ended: Vec<Arc<Event>>,
    /// Whether the destination may have open issues that the lane lacks, from a router that could not save.
    pub(super) may_know: bool,
}

/// An integration with its lane and its state, for [`Pipeline::run`](super::Pipeline::run).
#[derive(Debug)]
pub struct Recipient<'a> {
    integration: &'a Integration,
    lane: &'a mut AlertLane,
    state: &'a mut RecipientState,
    is_failing: bool,
}

/// The way of an issue to one integration.
struct Path {
    selection: Selection,
    /// The key that its route gives its group.
    identity: Option<IssueKey>,
    is_grouped: bool,
}

impl RecipientState {
    /// Applies changed routes. The next run must include all open issues.
    pub fn configure(&mut self, integration: &Integration, ledger: &Ledger) {
        self.groups.assign(integration, ledger);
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

    /// Returns whether the last event of a group that the destination has accepted lists a member.
    pub fn shows(&self, member: &IssueKey, lane: &AlertLane) -> bool {
        self.groups.shows(member, &lane.outbox)
    }

    /// Returns the delivery states of the open issues.
    #[doc(hidden)]
    pub fn deliveries(&self, lane: &AlertLane) -> OpenDeliveries {
        let mut deliveries = self.groups.deliveries(&lane.outbox);
        for progress in lane.outbox.last_episodes() {
            let delivery = deliveries.entry(progress.episode());
            if progress.delivered().in_digest {
                delivery.is_in_digest = true;
            } else {
                // The delay after a hold does not count.
                let has_no_hold = || progress.key().and_then(|key| self.singles.has_hold(key)) == Some(false);
                *delivery = OpenDelivery { is_held: progress.is_held() && has_no_hold(), ..OpenDelivery::of(progress) };
            }
        }
        for episode in self.releases.with_hold() {
            deliveries.entry(episode).is_held = true;
        }
        deliveries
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
        if let Some(singles) = lane.standalone.hand_over() {
            state.singles = singles.without_groups();
        }
        Self { integration, lane, state, is_failing: false }
    }

    /// Reads from the gate whether the integration is failing. Then the next step of an escalation does not wait.
    #[must_use]
    pub fn with_gate(mut self, gate: &Gate, now: DateTime<Utc>) -> Self {
        self.is_failing = gate.has_failed_for(FAILING_FOR, now);
        self
    }

    pub(super) fn is_failing(&self) -> bool {
        self.is_failing
    }

    pub(super) fn has_new_failure(&self) -> bool {
        self.is_failing && !self.state.was_failing
    }

    /// Returns the issues that this integration must look at again. `has_new_failure`: any integration has begun to fail.
    pub(super) fn take_marked(&mut self, has_new_failure: bool, now: DateTime<Utc>) -> Vec<IssueKey> {
        self.state.was_failing = self.is_failing;
        let mut marked = self.state.releases.take_due(now);
        marked.extend(self.state.escalations.take_due(now));
        if has_new_failure {
            marked.extend(self.state.escalations.scheduled().cloned());
        }
        marked.extend(self.lane.outbox.take_digested());
        marked.extend(self.lane.standalone.take_marked());
        marked
    }

    /// Returns the position of the integration in the escalation of an issue; `None` if it is not a part of that.
    pub(super) fn escalation_step(&self, issue: &IssueEvent) -> Option<Step> {
        if self.is_subject_of(issue) {
            // It never selects this issue, but would be its step if it worked.
            let route = self.integration.subscription().route(self.integration.policy(), issue);
            return Some(Step { escalate_after: route.timing.escalate_after, has_failed: self.is_failing });
        }
        let escalate_after = self.integration.select(issue).ok()?.timing.escalate_after;
        Some(Step { escalate_after, has_failed: self.is_failing && !self.has_accepted(issue) })
    }

    /// Returns the end of the `group_interval` after a close, if the issue has reached this integration. `since`: the start
    /// of its escalation.
    pub(super) fn continues_until(
        &self,
        closed: &IssueEvent,
        since: DateTime<Utc>,
        now: DateTime<Utc>,
    ) -> Option<DateTime<Utc>> {
        let timing = self.integration.select(closed).ok()?.timing;
        let was_due = later(since, timing.escalate_after.max(timing.group_wait)) <= closed.at.max(since);
        let until = close_due(closed.at, &timing, now);
        (now < until && (was_due || self.has_accepted(closed))).then_some(until)
    }

    fn has_accepted(&self, issue: &IssueEvent) -> bool {
        let outbox = &self.lane.outbox;
        outbox.progress(issue).is_some_and(|progress| progress.delivered().severity() >= Some(issue.severity))
            || self.state.groups.has_accepted(issue, outbox)
    }

    /// Returns whether an issue reports that this integration is unavailable, and the integration receives issues.
    fn is_subject_of(&self, issue: &IssueEvent) -> bool {
        **issue.key.kind() == *SINK_UNAVAILABLE
            && issue.key.resource().part.as_ref() == Some(self.integration.name())
            && self.integration.subscription().kinds().contains(EventKind::Issue)
    }

    /// Selects, holds and groups an event. `escalation` is `None` for a close, which never waits.
    pub(super) fn process(
        &mut self,
        holds: &Holds,
        event: &Arc<Event>,
        escalation: Option<Escalation>,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        let Some(issue) = as_issue(event) else { return };
        self.state.escalations.forget(&issue.key);
        let Some(path) = self.select(issue, now) else { return };
        let is_held = self.hold(holds, issue, &path, now, effects);
        let awaited = escalation.filter(|escalation| self.awaits_escalation(holds, issue, &path, *escalation, now));
        let Some(escalation) = awaited else { return self.group(event, &path, is_held, now, effects) };
        // Outside of the lane and the groups, it hides no duplicate, and its close is not sent.
        closes::drop_unsent(&issue.key, &mut self.lane.outbox, now);
        self.state.groups.remove(&issue.key);
        let due = escalation.due(path.selection.timing.escalate_after);
        self.state.escalations.hold(issue, due, holds.suspension(issue).is_some());
    }

    /// Returns whether `escalate_after` holds an issue. It holds none that the destination has.
    fn awaits_escalation(
        &self,
        holds: &Holds,
        issue: &IssueEvent,
        path: &Path,
        escalation: Escalation,
        now: DateTime<Utc>,
    ) -> bool {
        let delay = path.selection.timing.escalate_after;
        !delay.is_zero()
            && (!escalation.has_reached(delay, now) || holds.suspension(issue).is_some())
            && !self.state.singles.has_alert(issue, &self.lane.outbox, now)
            && !self.state.groups.has_alert(issue, path.identity.as_ref(), now)
    }

    /// Returns the way of an issue; `None` if the integration does not receive it. An issue stays on the way of its first
    /// message, so that it is open exactly once.
    fn select(&mut self, issue: &IssueEvent, now: DateTime<Utc>) -> Option<Path> {
        let integration = self.integration;
        let kept = || integration.subscription().route(integration.policy(), issue);
        if self.lane.digest().contains(&issue.episode) {
            return Some(Path { selection: kept(), identity: Some(integration.digest_key()), is_grouped: true });
        }
        let has_left = || !integration.select(issue).is_ok_and(|selection| selection.group.is_none());
        let has_hold = self.state.singles.has_hold(&issue.key) == Some(true);
        if has_hold && closes::find_unsent(&issue.key, &self.lane.outbox).is_some() && has_left() {
            closes::drop_unsent(&issue.key, &mut self.lane.outbox, now);
        }
        if self.lane.has_issue(&issue.key, issue.episode) {
            return Some(Path { selection: kept(), identity: None, is_grouped: false });
        }
        let is_listed = self.state.groups.lists(&issue.key);
        let Ok(selection) = integration.select(issue) else {
            if !is_listed {
                self.state.groups.remove(&issue.key);
            }
            return is_listed.then(|| Path { selection: kept(), identity: None, is_grouped: true });
        };
        let identity = integration.group_key(&selection);
        Some(Path { selection, is_grouped: is_listed || identity.is_some(), identity })
    }

    /// Returns whether an issue is held back.
    fn hold(
        &mut self,
        holds: &Holds,
        issue: &IssueEvent,
        path: &Path,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) -> bool {
        let name = self.integration.name();
        let has_hold = holds.reason(issue, name).is_some()
            || path.identity.as_ref().is_some_and(|group| holds.mutes_group(group, name));
        let timing = &path.selection.timing;
        let delay = timing.group_interval.unwrap_or(timing.group_wait);
        self.state.releases.is_held(issue, has_hold, delay, now, &mut effects.changes)
    }

    /// Passes an issue to its group, or treats it as a single one.
    fn group(&mut self, event: &Arc<Event>, path: &Path, is_held: bool, now: DateTime<Utc>, effects: &mut Effects) {
        let Some(issue) = as_issue(event) else { return };
        if !path.is_grouped {
            self.state.groups.remove(&issue.key);
            return self.put_single(event, path.selection.timing, is_held, now);
        }
        self.state.groups.put(event, path.identity.clone(), path.selection.timing, is_held, now, effects);
        if issue.is_closed() && self.lane.digest().contains(&issue.episode) {
            self.lane.outbox.drop_episode(&issue.key, issue.episode, now);
        }
    }

    /// Passes a single issue to the outbox, and decides on it.
    fn put_single(&mut self, event: &Arc<Event>, timing: Timing, is_held: bool, now: DateTime<Utc>) {
        let Some(issue) = as_issue(event) else { return };
        let is_held = is_held || self.lane.standalone.holds(&issue.key, self.integration.name());
        let outbox = &mut self.lane.outbox;
        match outbox.progress(issue) {
            // Only its route or its hold may have changed.
            Some(progress) if progress.has(issue) => {}
            None if issue.is_closed() => return,
            None if self.state.may_know => {
                outbox.assume_seen(issue);
                outbox.put(event, now);
            }
            _ => Singles::put(event, &timing, outbox, now),
        }
        self.state.singles.update(event, timing, is_held, outbox, now);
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
            self.process(holds, &event, None, now, effects);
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
