//! Former names.

use std::time::Duration;

use crate::{ConsensusCheck, DiskFullSoonBuilder, IssueDetails, Ledger, ThresholdBuilder};

/// The former name of [`IssueDetails`].
#[deprecated(note = "use `IssueDetails`")]
pub type Symptom = IssueDetails;

/// The former name of [`ConsensusCheck`].
#[deprecated(note = "use `ConsensusCheck`")]
pub type Judgement = ConsensusCheck;

impl DiskFullSoonBuilder {
    /// The former name of [`with_max_volumes`](Self::with_max_volumes).
    #[deprecated(note = "use `with_max_volumes`")]
    pub fn with_most_volumes(self, max: usize) -> Self {
        self.with_max_volumes(max)
    }

    /// Returns [`close_above`](Self::close_above) and [`close_after`](Self::close_after).
    #[deprecated(note = "use `close_above` and `close_after`")]
    pub fn close(&self) -> (Duration, Duration) {
        (self.close_above(), self.close_after())
    }
}

impl ThresholdBuilder {
    /// The former name of [`with_max_series`](Self::with_max_series).
    #[deprecated(note = "use `with_max_series`")]
    pub fn with_most_series(self, max: usize) -> Self {
        self.with_max_series(max)
    }
}

impl Ledger {
    /// The former name of [`skip_lost`](Self::skip_lost).
    #[deprecated(note = "use `Ledger::skip_lost`")]
    pub fn leap(&mut self, lost: u64) {
        self.skip_lost(lost);
    }
}
