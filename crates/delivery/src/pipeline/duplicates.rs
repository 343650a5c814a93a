//! Holds a single issue while the destination has another alert about the same incident.
//!
//! Each integration decides for itself, so that an issue that is muted or filtered out hides no other.

use std::time::Duration;

use chrono::{DateTime, SubsecRound, Utc};
use tidegate_event::internal::Kind;
use tidegate_event::{EpisodeId, IssueKey, Severity};

use super::HoldReason;
use crate::lane::Progress;
use crate::later;

/// Whether an issue is held as a duplicate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Duplicate {
    No,
    /// The destination has or gets an alert for this issue.
    Covered(IssueKey),
    /// The other alert has closed. The hold ends at this time.
    Until(DateTime<Utc>),
}

impl Duplicate {
    /// Returns the state after a check. `cover`: the issue of another alert about the incident.
    pub(super) fn next(&self, issue: &IssueKey, cover: Option<IssueKey>, now: DateTime<Utc>) -> Self {
        if let Some(cover) = cover {
            return Self::Covered(cover);
        }
        let end = match self {
            Self::No => return Self::No,
            Self::Covered(_) => {
                Kind::of(issue).and_then(|kind| kind.incident).map_or(now, |incident| now + incident.outlasts)
            }
            Self::Until(end) => *end,
        };
        if now < end { Self::Until(end) } else { Self::No }
    }

    /// Returns the state of a stream that has other recipients than its cover now. It waits only until the pipeline has
    /// applied the edit to all streams.
    pub(super) fn separated(now: DateTime<Utc>) -> Self {
        Self::Until(later(now, Duration::from_secs(1)))
    }

    pub(super) fn reason(&self) -> Option<HoldReason> {
        match self {
            Self::No => None,
            Self::Covered(cover) => Some(HoldReason::Duplicate(cover.clone())),
            Self::Until(end) => Some(HoldReason::AfterDuplicate(*end)),
        }
    }

    /// Returns the time of the next check: the next full second, so that one run checks all duplicates.
    pub(super) fn next_check(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        (*self != Self::No).then(|| later(now.trunc_subsecs(0), Duration::from_secs(1)))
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
