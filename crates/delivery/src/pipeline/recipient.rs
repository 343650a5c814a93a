//! The steps of the pipeline for one integration.

mod outage;
mod path;
mod streams;

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::internal::stated;
use tidegate_event::{Event, EventKind, IssueEvent, IssueKey, Name, Severity, text};

pub(super) use self::outage::Outage;
pub(super) use self::path::{Path, separate_ids};
use super::decide::received_at;
use super::escalations::{Escalation, FAILING_FOR, Step, StepDelivery, Wait};
use super::group_text::Form;
use super::rise::Rise;
use super::services::shared_incident;
use super::{Effects, Hold, HoldReason, Holds, Placement, RecipientState, Singles, as_issue, closes, is_group};
use crate::lane::Progress;
use crate::{AlertLane, Gate, Integration, failed_integration, later};

/// The most values of the label `severity` that are logged for missing a route.
const MAX_LOGGED_SEVERITIES: usize = 100;

/// An integration with its lane and its state, for [`Pipeline::run`](super::Pipeline::run).
#[derive(Debug)]
pub struct Recipient<'a> {
    integration: &'a Integration,
    lane: &'a mut AlertLane,
    state: &'a mut RecipientState,
    /// Whether its last request has failed.
    is_down: bool,
    is_failing: bool,
    /// Whether it fails only by rejections. They count for the rejected issues, and for its own `sink-unavailable`.
    is_rejecting: bool,
}

impl<'a> Recipient<'a> {
    /// Combines the parts of an integration.
    pub fn new(integration: &'a Integration, lane: &'a mut AlertLane, state: &'a mut RecipientState) -> Self {
        state.groups.set_form(Form::of(lane.outbox.profile()));
        Self { integration, lane, state, is_down: false, is_failing: false, is_rejecting: false }
    }

    /// Reads from the gate whether the integration is failing. Then the next step of an escalation does not wait.
    #[must_use]
    pub fn with_gate(mut self, gate: &Gate, now: DateTime<Utc>) -> Self {
        self.is_rejecting = gate.is_only_rejecting();
        self.is_down = !self.is_rejecting && gate.has_failed_for(Duration::ZERO, now);
        self.is_failing = self.is_rejecting || gate.has_failed_for(FAILING_FOR, now);
        self
    }

    pub(super) fn integration(&self) -> &Integration {
        self.integration
    }

    pub(super) fn is_upgraded(&self) -> bool {
        self.state.is_upgraded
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
        marked.extend(self.lane.outbox.take_rerouted());
        marked.extend(self.follow_outage(now));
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
    pub(super) fn step(
        &self,
        recipient: usize,
        issue: &IssueEvent,
        path: Option<&Path>,
        now: DateTime<Utc>,
    ) -> Option<Step> {
        if self.is_subject_of(issue) && self.is_failing {
            // It never selects this issue, but would be its step if it worked.
            let route = self.integration.subscription().route(self.integration.policy(), issue);
            return Some(Step {
                recipient,
                escalate_after: route.timing.escalate_after,
                hold: None,
                delivery: StepDelivery::Subject,
            });
        }
        let path = path.filter(|path| path.is_selected)?;
        Some(Step {
            recipient,
            escalate_after: path.escalate_after(),
            hold: path.hold.clone(),
            delivery: self.delivery(issue, path, now),
        })
    }

    fn has_accepted(&self, issue: &IssueEvent, path: &Path, now: DateTime<Utc>) -> bool {
        let (RecipientState { singles, groups, .. }, outbox) = (&*self.state, &self.lane.outbox);
        singles.has_accepted(issue, outbox, now) || groups.has_accepted(issue, path.identity.as_ref(), outbox, now)
    }

    fn delivery(&self, issue: &IssueEvent, path: &Path, now: DateTime<Utc>) -> StepDelivery {
        let (groups, outbox) = (&self.state.groups, &self.lane.outbox);
        if self.has_accepted(issue, path, now) {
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

    /// Ends a mute of the lower severity without a delay, and takes a critical issue out of the digest.
    pub(super) fn follow_rise(
        &mut self,
        issue: &IssueEvent,
        rise: &Rise,
        holds: &Holds,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        if rise.unmuted.contains(self.integration.name()) {
            effects.changes.extend(self.state.releases.forget(issue.episode));
        }
        let can_page = issue.severity == Severity::Critical
            && !issue.waits_to_close()
            && holds.reason(issue, self.integration.name()).is_none();
        if can_page && self.lane.outbox.leave_digest(issue, self.state.groups.lists(&issue.key), now) {
            self.state.groups.move_out(&issue.key, effects);
        }
    }

    /// Returns whether the destination may have an alert for an open issue. `identity`: the group of its route.
    pub(super) fn has_alert(&self, issue: &IssueEvent, identity: Option<&IssueKey>, now: DateTime<Utc>) -> bool {
        self.state.singles.has_alert(issue, &self.lane.outbox, now) || self.state.groups.has_alert(issue, identity, now)
    }

    /// Returns whether an issue reports that this integration is unavailable, and the integration receives issues.
    fn is_subject_of(&self, issue: &IssueEvent) -> bool {
        failed_integration(issue) == Some(self.integration.name())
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
        let Some(mut path) = self.select(issue, now, effects) else {
            effects.changes.extend(self.state.releases.forget(issue.episode));
            return None;
        };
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
        self.state.holds.remove(&issue.episode);
        let Some(path) = path else { return };
        let wait = escalation.and_then(|escalation| self.wait(holds, issue, &path, escalation, before, now));
        let hold = match &path.hold {
            _ if issue.is_closed() => None,
            None | Some(HoldReason::Delay(_)) if issue.waits_to_close() && wait.is_none() => {
                Some(HoldReason::Recovered)
            }
            hold => hold.clone(),
        };
        self.state.holds.extend(hold.map(|hold| (issue.episode, hold)));
        let Some(wait) = wait else {
            let deadline =
                escalation.and_then(|escalation| escalation.deadline(path.escalate_after(), received_at(issue)));
            return self.group(&self.integration.view_event(event), path, deadline, now, effects);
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
        if holds.suspension_for(issue, self.integration.owner()).is_some() {
            return Some(Wait::Suspended(escalation.due(delay)));
        }
        if !escalation.has_reached(delay, now) {
            return Some(Wait::Due(escalation.wait_end(delay)));
        }
        let is_queued = self.lane.has_issue(&issue.key, issue.episode) || self.state.groups.contains(&issue.key);
        let end = if let Some(Wait::EarlierStep(end)) = before { end } else { later(now, FAILING_FOR) };
        (escalation.has_pending_before(delay) && !is_queued && now < end).then_some(Wait::EarlierStep(end))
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
        if path.hold.is_some() {
            return;
        }
        if let Some(Hold::Mute(mute)) = reason {
            path.mute =
                self.lane.outbox.profile().has_mute_notes().then(|| format!("Muted {}", mute.describe()).into());
        }
        let delay =
            is_held.then(|| HoldReason::Delay(later(releases.released_at(issue.episode).unwrap_or(now), delay)));
        let has_recovered = stated(&issue.key).waits_for_streams && !self.has_alert(issue, path.identity.as_ref(), now);
        let outage = self.is_held_by_outage(issue, path, now).then_some(HoldReason::OwnOutage);
        path.hold =
            reason.and_then(HoldReason::of).or(delay).or(has_recovered.then_some(HoldReason::Recovered)).or(outage);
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
        let is_shared = self.integration.alerts_people() && shared_incident(&issue.key).is_some();
        let recipients = if is_shared { self.integration.recipients_of(issue) } else { None };
        let placement = Placement {
            timing,
            is_held,
            is_unannounced,
            mute: path.mute,
            deadline,
            recipients,
            is_deselected: !path.is_selected,
            address: path.address,
            has_address_template: self.integration.has_address_template(),
        };
        if !path.is_grouped {
            self.state.groups.remove(&issue.key);
            self.put_single(event, placement, now);
            self.lane.outbox.separate_id(issue);
            if self.has_passed_on(issue) {
                self.lane.outbox.use_own_id(issue);
            }
            return;
        }
        if placement.holds_member() && self.state.groups.delivery(issue, &self.lane.outbox).accepted.is_some() {
            effects.held_members.push((issue.key.clone(), self.integration.name().clone()));
        }
        self.state.groups.put(event, path.identity.as_ref(), &placement, now, effects);
        if issue.is_closed() && self.lane.digest().contains(&issue.episode) {
            self.lane.outbox.drop_episode(&issue.key, issue.episode, now);
        }
    }

    /// Passes a single issue to the outbox, and decides on it.
    fn put_single(&mut self, event: &Arc<Event>, placement: Placement, now: DateTime<Utc>) {
        let Some(issue) = as_issue(event) else { return };
        let outbox = &mut self.lane.outbox;
        match outbox.progress(issue) {
            // Only its route or its hold may have changed.
            Some(progress) if progress.has(issue) => {}
            None if issue.is_closed() => return,
            None if self.state.may_know && !issue.waits_to_close() && shared_incident(&issue.key).is_none() => {
                outbox.assume_seen(issue);
                outbox.put(event, now);
            }
            _ => Singles::put(event, &placement.timing, outbox, now),
        }
        // A recovered issue would not be sent to the new recipients, so it ends at the old address.
        if !issue.waits_to_close()
            && let Some(address) = placement.address
        {
            let saved = outbox.progress(issue).and_then(|progress| progress.delivered().address);
            if self.integration.has_moved(issue, saved, Some(address)) {
                outbox.start_move(event, now);
            }
            outbox.set_address(issue, address);
        }
        self.state.singles.update(event, placement, outbox, now);
    }

    /// Decides on the single issues and the groups that have changed, whose delivery has progressed, or whose time has come.
    pub(super) fn decide(
        &mut self,
        holds: &Holds,
        ledger: &Ledger,
        random: &mut Random,
        durable: u64,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        self.state.may_know = false;
        self.state.is_upgraded = false;
        self.pass_on_settled(holds, ledger, now);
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
        let RecipientState { singles, groups, releases, escalations, outage, .. } = &*self.state;
        [singles.wake(), groups.wake(), releases.wake(), escalations.wake(), outage.wake()].into_iter().flatten().min()
    }
}
