//! The decision that single issues and groups share.
//!
//! A *thread* is a single issue or a group, as the pipeline decides on it. It is unrelated to OS threads.

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name};

use super::closes;
use super::decide::{Decision, Limits, Situation, decide, reminder_due};
use crate::Timing;
use crate::handover::Address;
use crate::lane::{Outbox, Purpose};

/// The results of the earlier stages for one issue in one integration.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Placement {
    pub(crate) timing: Timing,
    /// Whether it has a [hold](super::HoldReason) before the check for duplicates.
    pub(crate) is_held: bool,
    /// Whether it is a member that has recovered before the destination has accepted it with its severity.
    pub(crate) is_unannounced: bool,
    /// The note about its mute, if the sink shows such notes.
    pub(crate) mute: Option<Name>,
    /// The latest time for the first message about it, so that this comes before the next step.
    pub(crate) deadline: Option<DateTime<Utc>>,
    /// The hash of its route and audience, if it shares an incident with other issues of its kind.
    pub(crate) recipients: Option<u64>,
    /// Whether the integration has its alert, but no longer selects it.
    pub(crate) is_deselected: bool,
    /// Its channel or responders, if it is selected and the sink has any.
    pub(crate) address: Option<Address>,
    /// Whether a template selects them.
    pub(crate) has_address_template: bool,
}

impl Placement {
    pub(super) fn holds_member(&self) -> bool {
        self.is_held || self.is_unannounced
    }
}

/// One alert in a destination: that of a single issue, or that of a group.
pub(super) trait Thread {
    /// Returns its last event; `None` for a group before its first message.
    fn last(&self) -> Option<&IssueEvent>;

    fn timing(&self) -> Timing;

    fn situation(&mut self, outbox: &Outbox, now: DateTime<Utc>) -> Situation;

    /// Lets the outbox send the event of a decision that is due.
    fn send(&mut self, decision: Decision, outbox: &mut Outbox, now: DateTime<Utc>) -> Sending;

    /// Stops the outbox from sending now. `next`: the delivery that is due later, if there is one.
    fn wait(&mut self, next: Option<Decision>, outbox: &mut Outbox, now: DateTime<Utc>);
}

/// The result of [`Thread::send`].
pub(super) enum Sending {
    Planned,
    /// The situation has changed, and nothing is planned yet.
    DecideAgain,
}

/// Decides what a thread sends next, and passes that to the outbox. Returns when to decide again, unless something changes before.
pub(super) fn advance(thread: &mut impl Thread, outbox: &mut Outbox, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
    let received = thread.last().and_then(|last| outbox.progress(last)?.received(last));
    let situation = thread.situation(outbox, now);
    let timing = thread.timing();
    let is_group = thread.last().is_some_and(|last| last.key.group().is_some());
    let mut decision = decide(received.as_ref(), &situation, &timing, Limits::of(outbox, &timing, is_group), now);
    if let Some(decision) = decision.as_mut().filter(|decision| is_last_chance(decision.purpose, thread, outbox)) {
        decision.at = decision.at.min(now);
    }
    let Some(due) = decision.filter(|decision| decision.at <= now) else {
        thread.wait(decision, outbox, now);
        return decision.map(|decision| decision.at);
    };
    match thread.send(due, outbox, now) {
        Sending::DecideAgain => advance(thread, outbox, now),
        // An edit that waits for a retry becomes the reminder when that is due.
        Sending::Planned if due.purpose == Purpose::Edit => reminder_due(&received?, &situation, &timing, now),
        Sending::Planned => None,
    }
}

/// Returns whether a message must not wait for its time, because no later router will send it.
fn is_last_chance(purpose: Purpose, thread: &impl Thread, outbox: &Outbox) -> bool {
    if !outbox.is_last_run {
        return false;
    }
    let Some(last) = thread.last() else { return true };
    match purpose {
        Purpose::Remind => false,
        // The edit of a group reports the members that have ended.
        Purpose::Edit => last.key.group().is_some(),
        Purpose::Close => {
            outbox.progress(last).is_some_and(|it| closes::is_allowed(it, &thread.timing(), outbox.profile()))
        }
        _ => true,
    }
}
