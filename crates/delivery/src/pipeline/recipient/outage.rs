//! Keeps `listener-unavailable` from the integration that it is about, while that cannot deliver either.
//!
//! Otherwise the alert would be the first message after the outage, while the listener still waits to reconnect.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, IssueKey};

use super::{Path, Recipient};
use crate::{LISTENER_UNAVAILABLE, later, listener_issue};

/// The time after an outage in which the listener can reconnect. It exceeds the listener's longest backoff.
const RECONNECTION: Duration = Duration::from_mins(2);

/// The outage of an integration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::pipeline) enum Outage {
    /// The pipeline has not run yet.
    Unknown,
    None,
    Ongoing,
    /// It has ended, and the listener has until this time.
    Ended(DateTime<Utc>),
}

impl Outage {
    fn next(self, is_down: bool, now: DateTime<Utc>) -> Self {
        match self {
            // Single failures in that time must not hold the alert for ever.
            Self::Ended(end) if now < end => self,
            _ if is_down => Self::Ongoing,
            Self::Ongoing => Self::Ended(later(now, RECONNECTION)),
            Self::Ended(_) | Self::Unknown | Self::None => Self::None,
        }
    }

    fn holds(self) -> bool {
        matches!(self, Self::Ongoing | Self::Ended(_))
    }

    pub(super) fn wake(self) -> Option<DateTime<Utc>> {
        if let Self::Ended(end) = self { Some(end) } else { None }
    }
}

impl Recipient<'_> {
    /// Updates the outage. Returns the issue of its listener when the hold begins or ends.
    pub(super) fn follow_outage(&mut self, now: DateTime<Utc>) -> Option<IssueKey> {
        let before = self.state.outage;
        // An alert that waits at the start may be from an outage that has ended since.
        let is_restored = before == Outage::Unknown
            && self.lane.outbox.episodes(&listener_issue(self.integration.name())).next().is_some();
        self.state.outage = if is_restored { Outage::Ongoing } else { before }.next(self.is_down, now);
        (before.holds() != self.state.outage.holds()).then(|| listener_issue(self.integration.name()))
    }

    /// Returns whether the outage holds an issue. An alert that the destination has accepted still gets its updates.
    pub(super) fn is_held_by_outage(&self, issue: &IssueEvent, path: &Path, now: DateTime<Utc>) -> bool {
        self.state.outage.holds()
            && **issue.key.kind() == *LISTENER_UNAVAILABLE
            && issue.key == listener_issue(self.integration.name())
            && !self.has_accepted(issue, path, now)
    }
}
