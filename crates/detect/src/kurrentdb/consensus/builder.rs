use std::time::Duration;

use tidegate_event::{Name, Severity};

use super::{ClusterConsensus, Focus};
use crate::common::{Common, common_settings};
use crate::{DetectError, DetectErrorKind};

/// After this time without gossip, the state is unknown: three rounds at the usual two a minute, with some margin.
const STALE_AFTER: Duration = Duration::from_secs(100);

/// The settings of a [`ClusterConsensus`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct ClusterConsensusBuilder {
    pub(super) focus: Focus,
    pub(super) open_rounds: u32,
    pub(super) close_rounds: u32,
    pub(super) common: Common<Severity, Option<Name>>,
}

impl ClusterConsensusBuilder {
    common_settings!(common, severity = "error, and critical for `cluster-unavailable`", stale_after = "100 s");

    pub(super) fn new(focus: Focus, severity: Severity) -> Self {
        Self { focus, open_rounds: 2, close_rounds: 1, common: Common::new(severity, None, STALE_AFTER) }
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
        self.common.check()?;
        Ok(ClusterConsensus::new(self))
    }
}
