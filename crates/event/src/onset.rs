//! The start of a problem, as far as a pager needs it to judge an alert of another episode.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::plain::full;
use crate::{IssueEvent, time};

/// The time from which a problem is new. An alert from before that time has not paged for it.
///
/// It is not in the JSON form of an event. A later onset is greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Onset {
    /// The first measurement has shown the problem, so any earlier alert may be about it.
    BeforeFirstMeasurement,
    /// The problem began at this time.
    At(#[serde(with = "time")] DateTime<Utc>),
}

impl Onset {
    /// Returns the onset of an issue. By default, that is when it [began](IssueEvent::began_at).
    pub fn of(issue: &IssueEvent) -> Self {
        full(issue).facts.memo().onset.unwrap_or_else(|| Self::At(issue.began_at()))
    }

    /// Attaches it to an event.
    pub fn attach(self, issue: &mut IssueEvent) {
        let onset = (self != Self::At(issue.began_at())).then_some(self);
        if issue.facts.memo().onset != onset {
            issue.facts.memo_mut().onset = onset;
        }
    }

    /// Returns whether the problem began after `at`.
    pub fn is_after(self, at: DateTime<Utc>) -> bool {
        self > Self::At(at)
    }
}
