use std::time::Duration;

use tidegate_event::{Name, Severity};

use super::ClusterConsensus;
use crate::{DetectError, DetectErrorKind};

/// After this time without gossip, the state is unknown: three rounds at the usual two a minute, with some margin.
const STALE_AFTER: Duration = Duration::from_secs(100);

/// The settings of a [`ClusterConsensus`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct ClusterConsensusBuilder {
    pub(super) kind: &'static str,
    pub(super) open_rounds: u32,
    pub(super) close_rounds: u32,
    pub(super) severity: Severity,
    pub(super) stale_after: Duration,
    source_interval: Option<Duration>,
    pub(super) remedy: Option<Name>,
}

impl ClusterConsensusBuilder {
    pub(super) fn new(kind: &'static str, severity: Severity) -> Self {
        Self {
            kind,
            open_rounds: 2,
            close_rounds: 1,
            severity,
            stale_after: STALE_AFTER,
            source_interval: None,
            remedy: None,
        }
    }

    /// Sets how many consecutive bad rounds open the issue. Default: 2, to ignore changes that take a few seconds.
    pub fn with_open_rounds(mut self, rounds: u32) -> Self {
        self.open_rounds = rounds;
        self
    }

    /// Sets how many consecutive good rounds close the issue. Default: 1.
    pub fn with_close_rounds(mut self, rounds: u32) -> Self {
        self.close_rounds = rounds;
        self
    }

    /// Sets the severity. Default: [`Severity::Error`], and [`Severity::Critical`] for `cluster-unavailable`.
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Sets after how long without gossip the state is unknown. Default: 100 s.
    pub fn with_stale_after(mut self, stale_after: Duration) -> Self {
        self.stale_after = stale_after;
        self
    }

    /// Sets the polling interval of the source. [`build`](Self::build) then checks that `stale_after` is at least three
    /// times as long.
    pub fn with_source_interval(mut self, interval: Duration) -> Self {
        self.source_interval = Some(interval);
        self
    }

    /// Sets the recommended action, as a sentence. Default: one that fits the fault.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }

    /// Returns the number of bad rounds in a row after which an issue opens.
    pub fn open_rounds(&self) -> u32 {
        self.open_rounds
    }

    /// Returns the number of clean rounds in a row after which an issue closes.
    pub fn close_rounds(&self) -> u32 {
        self.close_rounds
    }

    /// Creates the detector.
    ///
    /// # Errors
    /// If a number of rounds or `stale_after` is zero, or `stale_after` is less than three times the polling interval.
    pub fn build(self) -> Result<ClusterConsensus, DetectError> {
        for (field, rounds) in [("open.rounds", self.open_rounds), ("close.rounds", self.close_rounds)] {
            if rounds == 0 {
                let context = format!("{field} is 0; it must be at least 1");
                return Err(DetectError::new(DetectErrorKind::Missing, context));
            }
        }
        crate::threshold::check_stale_after(self.stale_after, self.source_interval)?;
        Ok(ClusterConsensus::new(self))
    }
}
