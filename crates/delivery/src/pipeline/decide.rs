//! Compares a single issue or a group with what the destination has. This is the table in `docs/design.md`.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{IssueEvent, Severity};

use crate::lane::{Fingerprint, Outbox, Purpose, Received};
use crate::{Timing, later};

/// The present state of an issue or a group.
#[derive(Debug, Clone, Copy)]
pub(super) enum Situation {
    /// It has members that are not held.
    Open {
        severity: Severity,
        /// When its first message is due.
        first_due: DateTime<Utc>,
        has_new_member: bool,
        /// Whether its texts or values may differ from those of the destination.
        has_changed: bool,
        acknowledgement: Option<Fingerprint>,
        /// Whether it is a single issue whose problem has ended.
        is_recovering: bool,
    },
    /// All its members are held.
    Held,
    /// Its last member that was not held has ended at this time, or all have.
    Ended(DateTime<Utc>),
}

/// The properties of the destination that matter for a decision.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    update_interval: Duration,
    can_edit: bool,
}

/// The next delivery, and when it is due. That can be in the past.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Decision {
    pub(super) purpose: Purpose,
    pub(super) at: DateTime<Utc>,
}

impl Limits {
    pub(super) fn of(outbox: &Outbox) -> Self {
        let profile = outbox.profile();
        let update_interval = outbox.policy().update_interval.unwrap_or(profile.update_interval());
        Self { update_interval, can_edit: profile.can_edit() }
    }
}

/// Returns the next delivery, if the situation stays as it is.
pub(super) fn decide(
    received: Option<Received>,
    situation: Situation,
    timing: &Timing,
    limits: Limits,
    now: DateTime<Utc>,
) -> Option<Decision> {
    let due = |purpose, at| Some(Decision { purpose, at });
    match (received, situation) {
        (_, Situation::Held) => None,
        (None, Situation::Open { first_due, .. }) if timing.escalate_after.is_zero() => due(Purpose::Open, first_due),
        (None, Situation::Open { first_due, .. }) => due(Purpose::Escalate, first_due),
        (None, Situation::Ended(_)) => due(Purpose::Close, now),
        (Some(_), Situation::Ended(at)) => due(Purpose::Close, close_due(at, timing, now)),
        (Some(received), Situation::Open { severity, .. }) if Some(severity) > received.severity => {
            due(Purpose::RaiseSeverity, now)
        }
        (Some(received), Situation::Open { has_new_member, has_changed, acknowledgement, .. }) => {
            let reminder = reminder_due(received, situation, timing, now);
            let is_urgent = acknowledgement != received.acknowledgement;
            if has_new_member && is_urgent {
                // An edit would list the member, and then it would not be new any more.
                return due(Purpose::AnnounceMember, now);
            }
            if has_new_member {
                let interval = timing.group_interval.unwrap_or(limits.update_interval);
                let at = after(received.notified_at, interval, now);
                return due(Purpose::AnnounceMember, reminder.map_or(at, |reminder| reminder.min(at)));
            }
            let edit = (has_changed && limits.can_edit).then(|| after(received.at, limits.update_interval, now));
            // The end of an acknowledgement is not worth a new message.
            let edit = if is_urgent && (limits.can_edit || acknowledgement.is_some()) { Some(now) } else { edit };
            match (reminder, edit) {
                (Some(reminder), Some(edit)) if edit.max(now) < reminder => due(Purpose::Edit, edit),
                (Some(reminder), _) => due(Purpose::Remind, reminder),
                (None, edit) => due(Purpose::Edit, edit?),
            }
        }
    }
}

/// Returns when the next reminder is due; `None` if there is none.
pub(super) fn reminder_due(
    received: Received,
    situation: Situation,
    timing: &Timing,
    now: DateTime<Utc>,
) -> Option<DateTime<Utc>> {
    let Situation::Open { acknowledgement: None, is_recovering: false, .. } = situation else { return None };
    Some(after(received.notified_at, timing.repeat_interval?, now))
}

/// Returns the end of an interval. If the clock was set back by more than the interval, it has ended.
fn after(start: DateTime<Utc>, interval: Duration, now: DateTime<Utc>) -> DateTime<Utc> {
    if start > later(now, interval) { now } else { later(start, interval) }
}

/// Returns when tidegate received an issue. An alert can have begun long before.
pub(super) fn received_at(issue: &IssueEvent) -> DateTime<Utc> {
    issue.episode.opened_at().unwrap_or(issue.opened_at)
}

/// Returns when the first message about an issue is due.
pub(super) fn first_due(issue: &IssueEvent, timing: &Timing, now: DateTime<Utc>) -> DateTime<Utc> {
    after(received_at(issue), timing.group_wait, now)
}

/// Returns when the close of an open alert is due. Until then, an issue that returns continues the alert.
pub(super) fn close_due(ended_at: DateTime<Utc>, timing: &Timing, now: DateTime<Utc>) -> DateTime<Utc> {
    timing.group_interval.map_or(now, |interval| after(ended_at, interval, now))
}

/// Returns whether an issue that opens again at `returned_at` continues its alert without a notification.
pub(super) fn returns_in_time(ended_at: DateTime<Utc>, returned_at: DateTime<Utc>, timing: &Timing) -> bool {
    returned_at < close_due(ended_at, timing, returned_at)
}

/// Returns whether a closed issue has lasted until its first message was due.
pub(super) fn was_due(closed: &IssueEvent, timing: &Timing) -> bool {
    // Only the end has arrived, so tidegate or the network was down while it fired.
    let was_missed = closed.at - received_at(closed) <= TimeDelta::milliseconds(1);
    let start = if was_missed { closed.opened_at } else { received_at(closed) };
    timing.group_wait.is_zero() || later(start, timing.group_wait) <= closed.at
}
