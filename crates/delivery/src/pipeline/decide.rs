//! Step 4: compares an issue or a group with what the destination has. This is the table in `docs/design.md`.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Acknowledgement, IssueEvent, Notice, Severity};

use crate::lane::digest;
use crate::{StoryKind, Timing, later};

/// The open alert that the destination has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Received {
    pub(crate) severity: Severity,
    /// When it accepted the last event.
    pub(crate) at: DateTime<Utc>,
    /// When it accepted the last event that was more than an edit.
    pub(crate) notified_at: DateTime<Utc>,
    pub(crate) acknowledgement: Option<Fingerprint>,
}

/// The hash of an acknowledgement, to detect a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fingerprint(u64);

impl Received {
    /// Returns the state after a notification with this event.
    pub(crate) fn of(issue: &IssueEvent, at: DateTime<Utc>) -> Self {
        let acknowledgement = issue.acknowledgement().map(Fingerprint::of);
        Self { severity: issue.severity, at, notified_at: at, acknowledgement }
    }
}

impl Fingerprint {
    /// The state after a failed request that may have changed the acknowledgement. It differs from every other state.
    pub(crate) const UNKNOWN: Self = Self(0);

    pub(crate) fn of(acknowledgement: &Acknowledgement) -> Self {
        let start = acknowledgement.at.timestamp_millis();
        let end = acknowledgement.until.map_or(0, |until| until.timestamp_millis());
        let text = format!("{start} {end} {}\n{}", acknowledgement.author, acknowledgement.note);
        Self(u64::try_from(digest(&text) >> 64).unwrap_or_default())
    }
}

/// The present state of an issue or a group.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Situation {
    /// It has members that are not held.
    Open {
        severity: Severity,
        /// When its first message is due.
        first_due: DateTime<Utc>,
        has_new_member: bool,
        /// Whether its texts or values may differ from those of the destination.
        has_changed: bool,
        acknowledgement: Option<Fingerprint>,
    },
    /// All its members are held.
    Held,
    /// Its last member that was not held has ended at this time, or all have.
    Ended(DateTime<Utc>),
}

/// The properties of the destination that matter for a decision.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) update_interval: Duration,
    pub(crate) can_edit: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Open,
    RaiseSeverity,
    AnnounceMember,
    Remind,
    Edit,
    Close,
}

/// The next action, and when it is due. That can be in the past.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Decision {
    pub(crate) action: Action,
    pub(crate) at: DateTime<Utc>,
}

impl Action {
    /// Returns how the story of an issue shows the action, if it notifies people.
    pub(crate) fn purpose(self, timing: &Timing) -> Option<StoryKind> {
        match self {
            Self::Open if !timing.escalate_after.is_zero() => Some(StoryKind::Escalated),
            Self::Open | Self::RaiseSeverity | Self::AnnounceMember => Some(StoryKind::Notified),
            Self::Remind => Some(StoryKind::Reminded),
            _ => None,
        }
    }

    pub(crate) fn notice(self) -> Option<Notice> {
        match self {
            Self::AnnounceMember => Some(Notice::NewAlert),
            Self::Remind => Some(Notice::Reminder),
            Self::Open | Self::RaiseSeverity | Self::Edit | Self::Close => None,
        }
    }
}

/// Returns the next action, if the situation stays as it is.
pub(crate) fn decide(
    received: Option<Received>,
    situation: Situation,
    timing: &Timing,
    limits: Limits,
    now: DateTime<Utc>,
) -> Option<Decision> {
    let due = |action, at| Some(Decision { action, at });
    match (received, situation) {
        (_, Situation::Held) => None,
        (None, Situation::Open { first_due, .. }) => due(Action::Open, first_due),
        (None, Situation::Ended(_)) => due(Action::Close, now),
        (Some(_), Situation::Ended(at)) => due(Action::Close, close_due(at, timing, now)),
        (Some(received), Situation::Open { severity, .. }) if severity > received.severity => {
            due(Action::RaiseSeverity, now)
        }
        (Some(received), Situation::Open { has_new_member, has_changed, acknowledgement, .. }) => {
            // The clock may have been set back.
            let notified_at = received.notified_at.min(now);
            let repeat_interval = timing.repeat_interval.filter(|_| acknowledgement.is_none());
            let reminder = repeat_interval.map(|interval| later(notified_at, interval));
            let is_urgent = acknowledgement != received.acknowledgement;
            if has_new_member && is_urgent {
                // An edit would list the member, and then it would not be new any more.
                return due(Action::AnnounceMember, now);
            }
            if has_new_member {
                let interval = timing.group_interval.unwrap_or(limits.update_interval);
                let at = later(notified_at, interval);
                return due(Action::AnnounceMember, reminder.map_or(at, |reminder| reminder.min(at)));
            }
            let edit = (has_changed && limits.can_edit).then(|| later(received.at.min(now), limits.update_interval));
            // The end of an acknowledgement is not worth a new message.
            let edit = if is_urgent && (limits.can_edit || acknowledgement.is_some()) { Some(now) } else { edit };
            match (reminder, edit) {
                (Some(reminder), Some(edit)) if edit.max(now) < reminder => due(Action::Edit, edit),
                (Some(reminder), _) => due(Action::Remind, reminder),
                (None, edit) => due(Action::Edit, edit?),
            }
        }
    }
}

/// Returns when tidegate received an issue. An alert can have begun long before.
pub(super) fn received_at(issue: &IssueEvent) -> DateTime<Utc> {
    issue.episode.opened_at().unwrap_or(issue.opened_at)
}

/// Returns when the first message about an issue is due.
pub(crate) fn first_due(issue: &IssueEvent, timing: &Timing, now: DateTime<Utc>) -> DateTime<Utc> {
    later(received_at(issue).min(now), timing.group_wait)
}

/// Returns when the close of an open alert is due. Until then, an issue that returns continues the alert.
pub(crate) fn close_due(ended_at: DateTime<Utc>, timing: &Timing, now: DateTime<Utc>) -> DateTime<Utc> {
    timing.group_interval.map_or(now, |interval| later(ended_at.min(now), interval))
}

/// Returns whether a closed issue has lasted until its first message was due.
pub(crate) fn was_due(closed: &IssueEvent, timing: &Timing) -> bool {
    // Only the end has arrived, so tidegate or the network was down while it fired.
    let was_missed = closed.at - received_at(closed) <= TimeDelta::milliseconds(1);
    let start = if was_missed { closed.opened_at } else { received_at(closed) };
    timing.group_wait.is_zero() || later(start, timing.group_wait) <= closed.at
}
