//! Continues the readings of an earlier router, and saves their daily history.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::Resource;
use tidegate_store::{Change, StoreError};
use tokio::time::Instant;

use crate::{Readings, RouterBuilder};

/// The records in one save. All change at midnight, and must not delay the save of an issue.
const PER_TICK: usize = 100;
/// The time between two searches for expired histories.
const SWEEP: Duration = Duration::from_hours(1);

pub(super) struct History {
    readings: Readings,
    /// The resources that are measured although no source names them.
    measured: Vec<Resource>,
    swept_at: Instant,
}

impl History {
    /// Prepares the readings for this router. `parts` is mutable because a builder is not `Sync`.
    pub(super) async fn load(parts: &mut RouterBuilder) -> Result<Self, StoreError> {
        let (readings, state) = (parts.readings.clone(), parts.state.clone());
        readings.set_limits(&parts.detectors);
        readings.inherit(parts.clock.now());
        readings.load_daily(&*state).await?;
        Ok(Self { readings, measured: parts.measured.clone(), swept_at: Instant::now() })
    }

    /// Removes the readings of the `dropped` resources, except for their nodes that are still named or measured.
    pub(super) fn remove(&self, dropped: &[Resource], named: &BTreeSet<Resource>) {
        // A cluster includes its nodes, and each removal reads all readings.
        let is_outermost = |inner: &&Resource| !dropped.iter().any(|outer| outer != *inner && outer.covers(inner));
        for resource in dropped.iter().filter(is_outermost) {
            let kept: Vec<_> = named.iter().chain(&self.measured).filter(|other| resource.covers(other)).collect();
            self.readings.remove(resource, &kept);
        }
    }

    /// Returns the next changes of the state, or all of them at the stop.
    pub(super) fn take_changes(&mut self, is_last: bool, now: DateTime<Utc>) -> Vec<Change> {
        if self.swept_at.elapsed() >= SWEEP {
            self.swept_at = Instant::now();
            self.readings.expire_daily(now);
        }
        self.readings.take_changes(if is_last { usize::MAX } else { PER_TICK })
    }
}
