//! Compares the details of a subscription with earlier ones. Times are in milliseconds.

use serde::{Deserialize, Serialize};

use crate::kurrentdb::consumer_reading::GroupDetails;
use crate::kurrentdb::stalled::parking::Counts;

/// Details are compared after this number of rounds or this time, whichever comes first. The parked count lags for up to a minute.
pub(super) const COMPARE_AFTER_ROUNDS: u32 = 4;
pub(super) const COMPARE_AFTER_TIME: i64 = 55_000;

/// The details with which the next ones are compared.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Last {
    pub(super) details: GroupDetails,
    pub(super) at: i64,
    /// The rounds since then.
    pub(super) age: u32,
    /// `true` if their comparison was `Overdue`, `false` if it was `MayBeWorking`, and otherwise `None`.
    pub(super) is_overdue: Option<bool>,
}

/// The meaning of new details.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    /// There are no earlier details. A message has finished if the group is drained, and parking does not explain that.
    First { has_finished: bool },
    /// The server has loaded the group again, as after an election. That empties its buffers without any progress.
    Reloaded,
    /// The earlier details are too recent, and the group is not drained. They stay, and the new ones are ignored.
    TooSoon,
    /// A message was acknowledged.
    Finished,
    /// No message was acknowledged, although a healthy group would have shown it. The consumer hangs, throws or is missing.
    Overdue,
    /// Nothing proves progress, but a slow consumer looks the same: the server refills its buffer, and no checkpoint is due.
    MayBeWorking,
}

impl Last {
    pub(super) fn new(details: GroupDetails, at: i64, comparison: Comparison) -> Self {
        let is_overdue = match comparison {
            Comparison::Overdue => Some(true),
            Comparison::MayBeWorking => Some(false),
            Comparison::First { .. } | Comparison::Reloaded | Comparison::TooSoon | Comparison::Finished => None,
        };
        Self { details, at, age: 0, is_overdue }
    }

    fn is_recent(&self, at: i64) -> bool {
        self.age < COMPARE_AFTER_ROUNDS && at - self.at < COMPARE_AFTER_TIME
    }
}

impl Comparison {
    /// `first`: the counts at the last progress or reload. `attempts`: the deliveries after which the server parks a message.
    pub(super) fn of(details: &GroupDetails, at: i64, last: Option<&Last>, first: Counts, attempts: f64) -> Self {
        let now = Counts::of_details(details);
        // More deliveries have ended than parking explains. Each ended with an acknowledgement, or with a retry.
        let has_ended_deliveries = now.acknowledges_since(first, attempts);
        let is_drained_by_consumer = details.is_drained() && has_ended_deliveries;
        let Some(last) = last else { return Self::First { has_finished: is_drained_by_consumer } };

        let before = &last.details;
        let may_acknowledge = has_ended_deliveries && !details.has_kept_all_events_since(before);
        let has_checkpoint =
            has_advanced(details.checkpoint, before.checkpoint) && !now.has_passed_only_parked_since(first);
        // A healthy group can keep its buffer full. Only its next checkpoint then shows progress.
        let is_refilled = !details.is_live || has_advanced(details.last_event, before.last_event);
        let is_checkpoint_due = now.ended_since(first) > checkpoint_after(details);
        match () {
            () if details.is_reloaded_since(before) => Self::Reloaded,
            () if last.is_recent(at) && !details.is_drained() => Self::TooSoon,
            () if is_drained_by_consumer || details.has_finished_since(before) => Self::Finished,
            () if may_acknowledge && has_checkpoint => Self::Finished,
            () if is_checkpoint_due => Self::Overdue,
            () if may_acknowledge && is_refilled && details.delivered > before.delivered => Self::MayBeWorking,
            () => Self::Overdue,
        }
    }

    pub(super) fn has_finished(self) -> bool {
        matches!(self, Self::First { has_finished: true } | Self::Finished)
    }
}

/// Returns the most deliveries that a healthy group makes between two checkpoints.
pub(super) fn checkpoint_after(details: &GroupDetails) -> f64 {
    details.min_checkpoint.saturating_add(details.in_flight) as f64
}

/// Returns whether a position is later than before. A group has none until its first event or checkpoint.
fn has_advanced(now: Option<u64>, before: Option<u64>) -> bool {
    now.is_some_and(|now| before.is_none_or(|before| now > before))
}
