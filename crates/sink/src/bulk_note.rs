//! The notes that the batch lane and tidegate's own sinks exchange in receipts.

use serde::{Deserialize, Serialize};

use crate::{Delivery, Outcome, Receipt};

/// Distinguishes a note from the receipts of other sinks, without parsing those.
const START: &str = "{\"bulk_note\":";

/// A note about a batch of logs or metrics.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "bulk_note")]
pub enum BulkNote {
    /// From the lane: the batch [exceeds the usual size](crate::Profile::with_largest_batch), and a request may have this many bytes.
    Grown { bytes: usize },
    /// From the lane: earlier lines are not saved at the central agent, so it must only pass these to its detectors.
    Ahead,
    /// In an error: the central agent has passed the lines to its detectors, but cannot save them. Later ones follow at once.
    Seen,
    /// In an error: the central agent can save lines again. The lane repeats them from the first unsaved one.
    Ready,
    /// In the outcome of an accepted event: the service has discarded some events of the request, and does not name them.
    Discarded { count: u64, why: String },
}

impl BulkNote {
    pub fn of(receipt: Option<&Receipt>) -> Option<Self> {
        receipt.filter(|receipt| receipt.as_str().starts_with(START))?.read().ok()
    }

    /// Returns the lane's note, which the first delivery carries.
    pub fn of_batch(batch: &[Delivery]) -> Option<Self> {
        Self::of(batch.first()?.prior.as_ref())
    }

    pub fn to_receipt(&self) -> Option<Receipt> {
        Receipt::new(self).ok()
    }
}

impl Delivery {
    /// Returns the most bytes for one request, if the router has [enlarged](crate::Profile::with_largest_batch) this batch.
    pub fn grown_bytes(batch: &[Self]) -> Option<usize> {
        if let BulkNote::Grown { bytes } = BulkNote::of_batch(batch)? { Some(bytes) } else { None }
    }
}

impl Outcome {
    /// Accepts a log record or a sample, and reports that the service has discarded `count` unnamed events of its request.
    ///
    /// Return it for one event of that request, and `Accepted` for the others. The router reports the events as dropped.
    pub fn partly_discarded(count: u64, why: impl Into<String>) -> Self {
        Self::Accepted((count > 0).then(|| BulkNote::Discarded { count, why: why.into() }.to_receipt()).flatten())
    }
}
