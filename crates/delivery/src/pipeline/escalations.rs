//! Holds an issue until nobody has acknowledged it for `escalate_after`.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey};

use super::timers::Timers;
use crate::later;

/// The open issues that one integration does not receive yet.
#[derive(Debug, Default)]
pub(super) struct Escalations {
    /// With the episode, and the time of its escalation.
    waiting: BTreeMap<IssueKey, (EpisodeId, DateTime<Utc>)>,
    timers: Timers<IssueKey>,
}

/// An integration that selects an issue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Step {
    pub(super) escalate_after: Duration,
    /// Whether it is failing, and has not accepted the issue.
    pub(super) has_failed: bool,
}

/// The progress of an issue through its steps.
#[derive(Debug, Clone, Copy)]
pub(super) struct Escalation {
    /// The time from which `escalate_after` counts.
    since: DateTime<Utc>,
    /// The longest `escalate_after` that does not apply, because the step before it has failed.
    skipped: Duration,
}

impl Escalations {
    /// Holds an issue. A suspended one needs no timer, because the end of that state is an event.
    pub(super) fn hold(&mut self, issue: &IssueEvent, due: DateTime<Utc>, is_suspended: bool) {
        self.waiting.insert(issue.key.clone(), (issue.episode, due));
        if !is_suspended {
            self.timers.insert(due, issue.key.clone());
        }
    }

    pub(super) fn forget(&mut self, issue: &IssueKey) {
        if let Some((_, due)) = self.waiting.remove(issue) {
            self.timers.remove(due, issue.clone());
        }
    }

    /// Returns the issues that wait only for their time.
    pub(super) fn scheduled(&self) -> impl Iterator<Item = &IssueKey> {
        self.timers.keys()
    }

    pub(super) fn times(&self) -> BTreeMap<EpisodeId, DateTime<Utc>> {
        self.waiting.values().copied().collect()
    }

    /// Returns the issues whose time has come.
    pub(super) fn take_due(&mut self, now: DateTime<Utc>) -> Vec<IssueKey> {
        self.timers.take_due(now)
    }

    pub(super) fn wake(&self) -> Option<DateTime<Utc>> {
        self.timers.wake()
    }
}

impl Escalation {
    /// Creates the escalation of an issue through `steps`. A step does not wait if the one before it has failed.
    pub(super) fn new(since: DateTime<Utc>, mut steps: Vec<Step>, now: DateTime<Utc>) -> Self {
        steps.sort();
        let mut escalation = Self { since, skipped: Duration::ZERO };
        for failed in steps.iter().filter(|step| step.has_failed) {
            let delay = failed.escalate_after;
            if escalation.has_reached(delay, now) {
                let next = steps.iter().map(|step| step.escalate_after).find(|next| *next > delay);
                escalation.skipped = next.unwrap_or(escalation.skipped);
            }
        }
        escalation
    }

    /// Returns when the issue escalates to a step, unless it is suspended.
    pub(super) fn due(self, escalate_after: Duration) -> DateTime<Utc> {
        later(self.since, escalate_after)
    }

    /// Returns whether the time of a step has passed or does not apply.
    pub(super) fn has_reached(self, escalate_after: Duration, now: DateTime<Utc>) -> bool {
        escalate_after <= self.skipped || self.due(escalate_after) <= now
    }
}
