//! Holds an issue until nobody has acknowledged it for `escalate_after`, and the earlier steps have it.
//!
//! The integrations that select an issue form *steps*, ordered by `escalate_after`. Promise 4 in `docs/internals/alerting.md`
//! defines when that time starts.
//!
//! A waiting issue is in neither the lane nor the groups of the integration. So the integration saves no record of it, and
//! receives no close for it. A replay does send the close, because a close does not show whether its issue had escalated.
//!
//! - The hold no longer applies once the destination may have the alert, or an event of a group lists the issue. That includes
//!   an issue that returns within `group_interval`.
//! - Each member of a group waits for its own time. `group_wait` counts from the start of the episode, so the two delays do not
//!   add up.
//! - A duplicate does not escalate while an acknowledged issue covers it (`incidents.rs`), because the chat may not show the
//!   duplicate.
//!
//! A step skips its delay if the previous step is due, and one of its integrations is failing and has not accepted the issue at
//! its present severity. One failing integration is enough, because a working webhook must not hide a failing chat.
//!
//! *Failing* means paused, stopped, or without success for 30 s. If the service rejects the plain-text version of an event,
//! that counts at once for the issues in the event. An integration that receives issues also counts as a step for its own
//! `sink-unavailable`.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey};

use super::HoldReason;
use super::timers::Timers;
use crate::later;

/// How long an integration must fail, or leave an issue unsent, until the next step does not wait for it. A single retry must
/// not wake anyone.
pub(super) const FAILING_FOR: Duration = Duration::from_secs(30);
/// The time for which issues that return after their deadline can still share a message. It is below [`FAILING_FOR`].
const SHORTEST_WAIT: Duration = Duration::from_secs(20);

/// The open issues that one integration does not receive yet.
#[derive(Debug, Default)]
pub(super) struct Escalations {
    waiting: BTreeMap<IssueKey, (EpisodeId, Wait)>,
    timers: Timers<IssueKey>,
    /// The number of issues with [`Wait::EarlierStep`].
    awaiting_step: usize,
}

/// Why a step does not receive an issue yet.
#[derive(Debug, Clone, Copy)]
pub(super) enum Wait {
    /// It escalates at this time.
    Due(DateTime<Utc>),
    /// It would escalate at this time, but is acknowledged or has recovered. It needs no timer, because the end of that is an event.
    Suspended(DateTime<Utc>),
    /// Its time has come, but an earlier step does not have it yet. It waits for that until this time at most.
    EarlierStep(DateTime<Utc>),
}

/// An integration that selects an issue. If a chat or a pager has a delay, log services do not count.
#[derive(Debug)]
pub(super) struct Step {
    /// Its index among the recipients.
    pub(super) recipient: usize,
    pub(super) escalate_after: Duration,
    pub(super) hold: Option<HoldReason>,
    pub(super) delivery: StepDelivery,
}

/// Whether a step has an issue at its present severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StepDelivery {
    Accepted,
    Pending,
    /// The integration is failing, or its service has rejected the issue.
    Failed,
    /// The issue reports that the integration is failing, so the integration does not receive it.
    Subject,
}

/// The progress of an issue through its steps.
#[derive(Debug, Clone, Copy)]
pub(super) struct Escalation<'a> {
    /// The time from which `escalate_after` counts.
    since: DateTime<Utc>,
    /// In the order of `escalate_after`.
    steps: &'a [Step],
    /// The longest `escalate_after` that does not apply, because the step before it has failed.
    skipped: Duration,
    /// The `escalate_after` of the step after a [`StepDelivery::Subject`], and that of the subject.
    stand_in: Option<(Duration, Duration)>,
}

impl Escalations {
    pub(super) fn hold(&mut self, issue: &IssueEvent, wait: Wait) {
        self.waiting.insert(issue.key.clone(), (issue.episode, wait));
        self.awaiting_step += usize::from(matches!(wait, Wait::EarlierStep(_)));
        if !matches!(wait, Wait::Suspended(_)) {
            self.timers.insert(wait.end(), issue.key.clone());
        }
    }

    /// Ends the hold of an issue, and returns its reason.
    pub(super) fn forget(&mut self, issue: &IssueKey) -> Option<Wait> {
        let (_, wait) = self.waiting.remove(issue)?;
        self.awaiting_step -= usize::from(matches!(wait, Wait::EarlierStep(_)));
        self.timers.remove(wait.end(), issue.clone());
        Some(wait)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns whether any issue waits for an earlier step.
    pub(super) fn awaits_step(&self) -> bool {
        self.awaiting_step > 0
    }

    pub(super) fn get(&self, issue: &IssueKey) -> Option<Wait> {
        self.waiting.get(issue).map(|(_, wait)| *wait)
    }

    pub(super) fn issues(&self) -> impl Iterator<Item = &IssueKey> {
        self.waiting.keys()
    }

    /// Returns the issues that are not suspended.
    pub(super) fn scheduled(&self) -> impl Iterator<Item = &IssueKey> {
        self.timers.keys()
    }

    pub(super) fn times(&self) -> BTreeMap<EpisodeId, DateTime<Utc>> {
        self.waiting.values().map(|(episode, wait)| (*episode, wait.end())).collect()
    }

    /// Returns the issues whose time has come.
    pub(super) fn take_due(&mut self, now: DateTime<Utc>) -> Vec<IssueKey> {
        self.timers.take_due(now)
    }

    pub(super) fn wake(&self) -> Option<DateTime<Utc>> {
        self.timers.wake()
    }
}

impl Wait {
    pub(super) fn end(self) -> DateTime<Utc> {
        let (Self::Due(at) | Self::Suspended(at) | Self::EarlierStep(at)) = self;
        at
    }
}

impl<'a> Escalation<'a> {
    /// Creates the escalation of an issue through sorted `steps`. A step does not wait if the one before it has failed.
    ///
    /// `is_own` selects the steps whose failure counts. Those of other tenants do not.
    pub(super) fn new(
        since: DateTime<Utc>,
        steps: &'a [Step],
        is_own: impl Fn(&Step) -> bool,
        now: DateTime<Utc>,
    ) -> Self {
        let mut escalation = Self { since, steps, skipped: Duration::ZERO, stand_in: None };
        let has_failed = |step: &&Step| matches!(step.delivery, StepDelivery::Failed | StepDelivery::Subject);
        for failed in steps.iter().filter(has_failed).filter(|step| is_own(step)) {
            let next = steps.iter().find(|step| step.escalate_after > failed.escalate_after && is_own(step));
            let Some(next) = next else { break };
            if escalation.has_reached(failed.escalate_after, now) {
                escalation.skipped = next.escalate_after;
            } else if failed.delivery == StepDelivery::Subject {
                escalation.stand_in = Some((next.escalate_after, failed.escalate_after));
            }
        }
        escalation
    }

    /// Returns when the wait of a step ends. The subject of an issue has no timer for it, so the next step takes its time.
    pub(super) fn wait_end(self, escalate_after: Duration) -> DateTime<Utc> {
        self.due(self.stand_in.filter(|(step, _)| *step == escalate_after).map_or(escalate_after, |(_, own)| own))
    }

    /// Returns when the issue escalates to a step, unless it is suspended.
    pub(super) fn due(self, escalate_after: Duration) -> DateTime<Utc> {
        later(self.since, escalate_after)
    }

    /// Returns whether the time of a step has passed or does not apply.
    pub(super) fn has_reached(self, escalate_after: Duration, now: DateTime<Utc>) -> bool {
        escalate_after <= self.skipped || self.due(escalate_after) <= now
    }

    /// Returns the latest time for the first message of a step: halfway to the next one. `None` for the last step.
    pub(super) fn deadline(self, escalate_after: Duration, received_at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let halfway = escalate_after.saturating_add(self.next(escalate_after)?) / 2;
        Some(self.due(halfway).max(later(received_at, halfway.min(SHORTEST_WAIT))))
    }

    /// Returns whether an earlier step works and is not held, but does not have the issue yet.
    pub(super) fn has_pending_before(self, escalate_after: Duration) -> bool {
        let mut earlier = self.steps.iter().take_while(|step| step.escalate_after < escalate_after);
        earlier.any(|step| step.delivery == StepDelivery::Pending && step.hold.is_none())
    }

    fn next(self, escalate_after: Duration) -> Option<Duration> {
        self.steps.iter().map(|step| step.escalate_after).find(|next| *next > escalate_after)
    }
}
