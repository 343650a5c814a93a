//! One issue that is sent on its own.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent};

use super::decide::{Decision, Situation, by_deadline, closed_at, first_due, needs_attention};
use super::duplicates::Duplicate;
use super::thread::{Placement, Sending, Thread, advance};
use super::{as_issue, closes};
use crate::lane::{Fingerprint, Outbox, Plan, Progress, Purpose};
use crate::{Timing, later};

/// The polling interval for a running delivery.
const RUNNING_CHECK: Duration = Duration::from_secs(1);

/// An issue that is sent on its own. Unlike a group, it puts each event into the outbox at once, so that the event is saved.
#[derive(Debug)]
pub(super) struct Single {
    pub(super) latest: Arc<Event>,
    pub(super) placement: Placement,
    pub(super) duplicate: Duplicate,
    /// Its time in the timers.
    pub(super) wake: Option<DateTime<Utc>>,
}

impl Single {
    pub(super) fn new(latest: &Arc<Event>, timing: Timing) -> Self {
        let placement = Placement { timing, ..Placement::default() };
        Self { latest: Arc::clone(latest), placement, duplicate: Duplicate::No, wake: None }
    }

    pub(super) fn waits_to_close(&self) -> bool {
        self.last().is_some_and(IssueEvent::waits_to_close)
    }

    /// Plans the next delivery. Returns when to decide again, unless something changes before.
    ///
    /// The end of a delivery leads to a decision too. The fallback timers serve callers that run the pipeline only at
    /// `Effects::wake`.
    pub(super) fn decide(&mut self, outbox: &mut Outbox, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let progress = self.progress(outbox)?;
        if progress.is_in_flight() {
            return Some(later(now, RUNNING_CHECK));
        }
        let repeat_interval = self.timing().repeat_interval;
        let shows_mute = progress.delivered().mute == self.mute();
        let is_done = progress.pending().is_none() && repeat_interval.is_none() && shows_mute;
        if is_done || progress.delivered().in_digest {
            return None;
        }
        advance(self, outbox, now).or_else(|| Some(later(now, repeat_interval?.max(RUNNING_CHECK))))
    }

    fn mute(&self) -> Option<Fingerprint> {
        self.placement.mute.as_deref().map(Fingerprint::of_text)
    }

    fn progress<'a>(&self, outbox: &'a Outbox) -> Option<Progress<'a>> {
        outbox.progress(self.last()?)
    }

    fn plan(&self, plan: Option<Plan>, outbox: &mut Outbox, now: DateTime<Utc>) {
        if let Some(issue) = self.last() {
            outbox.plan(issue, plan, now);
        }
    }
}

impl Thread for Single {
    fn last(&self) -> Option<&IssueEvent> {
        as_issue(&self.latest)
    }

    fn timing(&self) -> Timing {
        self.placement.timing
    }

    fn situation(&mut self, outbox: &Outbox, now: DateTime<Utc>) -> Situation {
        let acknowledgement = self.last().and_then(IssueEvent::acknowledgement).map(Fingerprint::of);
        match self.last().zip(self.progress(outbox)) {
            Some((issue, _)) if issue.is_closed() => Situation::Ended(closed_at(issue)),
            Some((issue, progress)) if !progress.is_held() && !would_page_good_news(issue, progress) => {
                Situation::Open {
                    severity: issue.severity,
                    first_due: by_deadline(first_due(issue, &self.timing(), now), self.placement.deadline),
                    news: None,
                    has_changed: has_changed(issue, progress),
                    acknowledgement,
                    is_recovered: issue.is_recovered(),
                    circumstances: issue.facts.circumstances().clone(),
                    needs_attention: needs_attention(issue) && !self.placement.is_deselected,
                }
            }
            _ => Situation::Held { acknowledgement, mute: self.mute() },
        }
    }

    fn send(&mut self, Decision { purpose, at }: Decision, outbox: &mut Outbox, now: DateTime<Utc>) -> Sending {
        if self.progress(outbox).is_some_and(|progress| progress.pending().is_none()) {
            // After a rejection, the reminder may have to be the first message.
            outbox.repeat(&self.latest);
            return Sending::DecideAgain;
        }
        // A new issue takes its turn behind those that wait already.
        let is_new = matches!(purpose, Purpose::Open | Purpose::Escalate);
        self.plan(Some(Plan { purpose, at: (!is_new).then_some(at) }), outbox, now);
        Sending::Planned
    }

    /// Plans ahead, so that the event counts as waiting, and a router that stops can still send it.
    fn wait(&mut self, next: Option<Decision>, outbox: &mut Outbox, now: DateTime<Utc>) {
        let may_close = |progress| closes::is_allowed(progress, &self.timing(), outbox.profile());
        let next = next.filter(|next| next.purpose != Purpose::Close || self.progress(outbox).is_some_and(may_close));
        self.plan(next.map(|Decision { purpose, at }| Plan { purpose, at: Some(at) }), outbox, now);
    }
}

/// Returns whether the pending event may differ from the alert in the destination.
fn has_changed(issue: &IssueEvent, progress: Progress<'_>) -> bool {
    progress.pending().is_some() && (progress.is_replay() || !issue.is_unchanged_since(progress.accepted_sequence()))
}

/// Returns whether an issue has recovered, but its event would be a first message, a rise or the end of an acknowledgement.
fn would_page_good_news(issue: &IssueEvent, progress: Progress<'_>) -> bool {
    issue.waits_to_close()
        && progress.received(issue).is_none_or(|received| {
            let ends_acknowledgement = received.acknowledgement.is_some() && issue.acknowledgement().is_none();
            received.severity < Some(issue.severity) || ends_acknowledgement
        })
}
