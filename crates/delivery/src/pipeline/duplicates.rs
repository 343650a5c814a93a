//! Holds a single issue while the destination has another alert about the same incident.
//!
//! Each integration decides for itself, so that an issue that is muted or filtered out hides no other.

use std::time::Duration;

use chrono::{DateTime, SubsecRound, Utc};
use tidegate_event::internal::Kind;
use tidegate_event::{EpisodeId, IssueKey, Severity};

use crate::lane::Progress;
use crate::later;

/// Whether an issue is held as a duplicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Duplicate {
    No,
    Covered,
    /// The other alert has closed. The hold ends at this time.
    Until(DateTime<Utc>),
}

impl Duplicate {
    /// Returns the state after a check. `is_covered`: the destination has or gets another alert about the incident.
    pub(super) fn next(self, issue: &IssueKey, is_covered: bool, now: DateTime<Utc>) -> Self {
        let end = match self {
            _ if is_covered => return Self::Covered,
            Self::No => return Self::No,
            Self::Covered => {
                Kind::of(issue).and_then(|kind| kind.incident).map_or(now, |incident| now + incident.outlasts)
            }
            Self::Until(end) => end,
        };
        if now < end { Self::Until(end) } else { Self::No }
    }

    /// Returns the time of the next check: the next full second, so that one run checks all duplicates.
    pub(super) fn next_check(self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        (self != Self::No).then(|| later(now.trunc_subsecs(0), Duration::from_secs(1)))
    }
}

/// Returns the episode and severity of the open alert that the destination has, or is about to get.
pub(super) fn open_alert(progress: Progress<'_>) -> Option<(EpisodeId, Severity)> {
    if progress.is_held() || progress.is_closing() {
        return None;
    }
    let outgoing = progress.outgoing().map(|issue| issue.severity);
    Some((progress.episode(), outgoing.max(progress.delivered().severity())?))
}
