//! The times of an event by a clock that nobody sets, from which the pipeline counts durations.

use chrono::{DateTime, TimeDelta, Utc};

use crate::IssueEvent;

/// The times of an event by the router's steady clock.
#[derive(Debug, Clone, Copy)]
pub struct SteadyTimes {
    /// When tidegate opened the episode. An alert can have begun long before.
    pub received_at: DateTime<Utc>,
    /// When the event occurred.
    pub at: DateTime<Utc>,
}

/// Returns the times from which durations count.
pub fn steady_times(issue: &IssueEvent) -> SteadyTimes {
    let own = || SteadyTimes { received_at: issue.episode.opened_at().unwrap_or(issue.opened_at), at: issue.at };
    issue.facts.steady().unwrap_or_else(own)
}

/// Sets the [`steady_times`].
pub fn set_steady_times(issue: &mut IssueEvent, times: SteadyTimes) {
    issue.facts.set_steady(times);
}

/// Moves the time of an event forward to `at`. Its steady time keeps its distance, which is the offset of the machine's clock.
pub(crate) fn advance_time(issue: &mut IssueEvent, at: DateTime<Utc>) {
    let step = (crate::time::truncate(at) - issue.at).max(TimeDelta::zero());
    issue.at += step;
    if let Some(times) = issue.facts.steady() {
        set_steady_times(issue, SteadyTimes { at: times.at.checked_add_signed(step).unwrap_or(times.at), ..times });
    }
}
