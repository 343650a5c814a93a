//! The delivery state of the open issues in one integration. It needs no reads of the store.

use std::collections::HashMap;

use foldhash::fast::FixedState;
use tidegate_event::{EpisodeId, Severity};

use crate::lane::Progress;

/// The delivery state of an open issue.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct OpenDelivery {
    /// The severity of the last accepted event of the issue, or of its group if that event lists it.
    pub accepted: Option<Severity>,
    /// Whether the last attempt failed or was rejected.
    pub has_failed: bool,
    /// Whether the issue is muted, inhibited or a duplicate.
    pub is_held: bool,
    /// Whether the issue is only in the digest.
    pub is_in_digest: bool,
}

/// The delivery states of the open issues in one integration.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct OpenDeliveries(HashMap<EpisodeId, OpenDelivery, FixedState>);

impl OpenDelivery {
    pub(super) fn of(progress: Progress<'_>) -> Self {
        Self { accepted: progress.delivered().severity(), has_failed: progress.has_failed(), ..Self::default() }
    }
}

impl OpenDeliveries {
    /// Returns the state of an episode: the default if the integration does not select it, or has no event for it yet.
    pub fn get(&self, episode: EpisodeId) -> OpenDelivery {
        self.0.get(&episode).copied().unwrap_or_default()
    }

    pub(super) fn with_capacity(capacity: usize) -> Self {
        Self(HashMap::with_capacity_and_hasher(capacity, FixedState::default()))
    }

    pub(super) fn entry(&mut self, episode: EpisodeId) -> &mut OpenDelivery {
        self.0.entry(episode).or_default()
    }
}
