//! The state of the pipeline for one integration.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name, Severity};

use super::escalations::{Escalations, Wait};
use super::groups::Groups;
use super::recipient::Outage;
use super::releases::Releases;
use super::saved::close_abandoned;
use super::{Due, Effects, HoldReason, OpenDeliveries, OpenDelivery, Singles};
use crate::lane::Progress;
use crate::{AlertLane, Integration};

/// The time at which an issue escalates to an integration. The earlier one sorts first.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepTime {
    /// At this time.
    At(DateTime<Utc>),
    /// Only after a mute or an inhibition has ended.
    Held,
}

/// The state of the pipeline for one integration: its single issues, its groups, and the issues that it holds back.
#[derive(Debug)]
pub struct RecipientState {
    pub(super) singles: Singles,
    pub(super) groups: Groups,
    pub(super) releases: Releases,
    pub(super) escalations: Escalations,
    /// The failure of the integration in the last run: whether it has failed, and whether it has for all issues.
    pub(super) failure: (bool, bool),
    pub(super) outage: Outage,
    /// The ends of listed members from before a restart. They follow the open members in the first run.
    pub(super) ended: Vec<Arc<Event>>,
    /// Whether the destination may have open issues that the lane lacks, from a router that could not save.
    pub(super) may_know: bool,
    /// Whether an earlier version has saved the state, and the pipeline has not run since.
    pub(super) is_upgraded: bool,
    /// The holds of the open issues, except those of duplicates.
    pub(super) holds: HashMap<EpisodeId, HoldReason, FixedState>,
    /// The values of the label `severity` that have missed a route, and were logged.
    pub(super) logged_severities: BTreeSet<Name>,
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

    /// Records that the labels of open issues have changed at this start. The issues that the lane lacks are then new to it.
    pub fn set_relabelled(&mut self) {
        self.may_know = false;
    }

    /// Closes the groups that a handover has dropped from the lane. Nobody receives these events.
    pub fn close_dropped_groups(&mut self, lane: &AlertLane, random: &mut Random, now: DateTime<Utc>) -> Effects {
        close_abandoned(self.groups.take_abandoned(&lane.outbox).into_iter(), random, now)
    }

    /// Returns whether its integration has an open issue, or may select it.
    pub(super) fn concerns(&self, issue: &IssueEvent, lane: &AlertLane) -> bool {
        lane.subscription.covers_issue(&issue.key)
            || lane.has_issue(&issue.key, issue.episode)
            || self.groups.contains(&issue.key)
            || self.escalations.get(&issue.key).is_some()
    }

    /// Returns the issues that its integration has, or holds back. Some may have closed.
    #[doc(hidden)]
    pub fn issues<'a>(&'a self, lane: &'a AlertLane) -> impl Iterator<Item = &'a IssueKey> {
        lane.outbox
            .last_episodes()
            .filter_map(Progress::key)
            .chain(self.groups.all_members())
            .chain(self.escalations.issues())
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

    /// Returns the members of groups whose close waits for the next message.
    pub fn unsent_ends(&self) -> impl Iterator<Item = &IssueKey> {
        self.groups.unsent_ends()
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

    /// Returns the members that the events of a group list.
    pub(crate) fn listed_members(&self, group: &IssueKey) -> impl Iterator<Item = &IssueKey> + use<'_> {
        self.groups.listed(group)
    }

    /// Returns the progress of the alert for an issue: its own, or that of its group.
    pub(crate) fn progress<'a>(&self, issue: &IssueEvent, lane: &'a AlertLane) -> Option<Progress<'a>> {
        let own = lane.outbox.progress(issue).filter(|progress| !progress.delivered().in_digest);
        own.or_else(|| self.groups.progress(&issue.key, &lane.outbox))
    }

    /// Returns the delivery states of the open issues.
    #[doc(hidden)]
    pub fn deliveries(&self, lane: &AlertLane) -> OpenDeliveries {
        let mut deliveries = self.groups.deliveries(&lane.outbox);
        for progress in lane.outbox.last_episodes() {
            self.add_single(deliveries.entry(progress.episode()), progress);
        }
        for (episode, hold) in &self.holds {
            deliveries.entry(*episode).hold = Some(hold.clone());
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
        delivery.hold = self.holds.get(&issue.episode).cloned().or(delivery.hold);
        delivery.escalates_at = self.escalations.get(&issue.key).map(Wait::end);
        delivery
    }

    /// Adds the progress of an issue that has its own entry in the outbox.
    fn add_single(&self, delivery: &mut OpenDelivery, progress: Progress<'_>) {
        if progress.delivered().in_digest {
            delivery.is_in_digest = true;
        } else {
            let hold = progress.key().and_then(|key| self.singles.duplicate(key));
            let due = progress.first_due().map(Due::First);
            *delivery = OpenDelivery { hold, due, ..OpenDelivery::of(progress) };
        }
    }

    /// Returns the episodes that `escalate_after` holds, each with the time of its escalation.
    pub fn escalations(&self) -> BTreeMap<EpisodeId, DateTime<Utc>> {
        self.escalations.times()
    }

    /// Returns when it will receive an issue unless someone acknowledges that.
    pub fn step_time(&self, issue: &IssueEvent, now: DateTime<Utc>) -> Option<StepTime> {
        match self.escalations.get(&issue.key)? {
            Wait::Suspended(_) => None,
            _ if self.holds.contains_key(&issue.episode) => Some(StepTime::Held),
            Wait::Due(at) => Some(StepTime::At(at)),
            // It follows as soon as that step has the issue.
            Wait::EarlierStep(_) => Some(StepTime::At(now)),
        }
    }

    /// Closes the groups, because the integration is removed or has another destination. Nobody receives these events.
    pub fn close_groups(&mut self, random: &mut Random, now: DateTime<Utc>) -> Effects {
        close_abandoned(std::mem::take(&mut self.groups).into_all(), random, now)
    }
}
