//! The times in which no router ran. They are part of every cluster's timeline.

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::figure;
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::{TimelineEntry, TimelineKind};
use crate::saved::record::Record;

const KEY: &str = "downtime";
/// A running router saves its progress every 30 s, so a shorter pause may be none.
const SHORTEST: TimeDelta = TimeDelta::seconds(45);
const KEPT: usize = 100;

#[derive(Default, Serialize, Deserialize)]
struct Downtime {
    /// The last save before each stop, and the next start.
    periods: Vec<(DateTime<Utc>, DateTime<Utc>)>,
}

impl Record for Downtime {
    const SPACE: Space = Space::Catalog;
}

/// Returns the change that records the time since the last router's last save, unless that is short.
///
/// # Errors
/// When the store fails.
pub async fn record_downtime(
    state: &dyn StateStore,
    saved_at: Option<DateTime<Utc>>,
    now: DateTime<Utc>,
) -> Result<Option<Change>, StoreError> {
    let Some(from) = saved_at.filter(|at| now - *at >= SHORTEST) else { return Ok(None) };
    let mut periods = read(state).await?;
    // A router that crashes at its start saves no progress.
    periods.retain(|(earlier, _)| *earlier != from);
    periods.push((from, now));
    periods.drain(..periods.len().saturating_sub(KEPT));
    Ok(Some(Downtime { periods }.put(KEY)))
}

async fn read(state: &dyn StateStore) -> Result<Vec<(DateTime<Utc>, DateTime<Utc>)>, StoreError> {
    let records = state.load(Downtime::SPACE, KEY).await?;
    Ok(records.first().and_then(|(key, value)| Downtime::read(key, value).ok()).unwrap_or_default().periods)
}

pub(super) async fn entries(state: &dyn StateStore) -> Result<Vec<TimelineEntry>, StoreError> {
    let entry = |(from, to): (DateTime<Utc>, DateTime<Utc>)| TimelineEntry {
        details: Some(format!("It started again at {}.", figure::time(to))),
        ..TimelineEntry::new(
            TimelineKind::NotMonitored,
            from,
            format!("tidegate was not running for up to {}", figure::span(to - from)),
        )
    };
    Ok(read(state).await?.into_iter().map(entry).collect())
}
