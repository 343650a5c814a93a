//! The saved form of a daily history. `docs/internals/formats.md` describes it.

use chrono::{DateTime, NaiveDate, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::Record;
use tidegate_event::Resource;
use tidegate_store::{Change, Space};

use super::daily::History;
use super::days::Days;
use super::{DailyPoint, DailyUptime};

pub(super) const PREFIX: &str = "daily/";
pub(super) const MIB: f64 = 1_048_576.0;

#[derive(Serialize, Deserialize)]
struct Saved {
    /// Each run of consecutive days: the first date, and the values in the unit of the resource.
    days: Vec<(NaiveDate, Vec<i64>)>,
    /// Each date with its monitored, outage and unreachable seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    uptime: Vec<(NaiveDate, [i32; 3])>,
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<(DateTime<Utc>, u64)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    watched_since: Option<DateTime<Utc>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_scavenge_at: Option<DateTime<Utc>>,
}

impl Record for Saved {
    const SPACE: Space = Space::Catalog;
}

/// Returns the change that saves a history, or deletes a missing one; `None` if the names are too long for a key.
#[expect(clippy::cast_possible_truncation, reason = "the values are rounded, and the cast saturates")]
pub(super) fn change(resource: &Resource, history: Option<&History>) -> Option<Change> {
    let names = serde_json::to_string(&(&resource.cluster, &resource.node, &resource.part)).ok()?;
    let key = format!("{PREFIX}{names}");
    if key.len() > Change::LONGEST_KEY {
        return None;
    }
    let Some(history) = history else { return Some(Change::delete(Saved::SPACE, key)) };
    let value = |point: &DailyPoint| (point.bytes / unit(resource)).round() as i64;
    let runs = history.days.all().chunk_by(|before, after| before.date.succ_opt() == Some(after.date));
    let seconds = |day: &DailyUptime| {
        [day.monitored_seconds, day.outage_seconds, day.unreachable_seconds].map(|seconds| seconds.round() as i32)
    };
    let saved = Saved {
        days: runs.filter_map(|run| Some((run.first()?.date, run.iter().map(value).collect::<Vec<_>>()))).collect(),
        uptime: history.uptime.all().iter().map(|day| (day.date, seconds(day))).collect(),
        position: history.position,
        watched_since: history.watched_since,
        last_scavenge_at: history.last_scavenge_at,
    };
    Some(saved.put(key))
}

/// Parses a record; `None` if it is unreadable.
pub(super) fn read(key: &str, bytes: &[u8]) -> Option<(Resource, History)> {
    let (cluster, node, part) = serde_json::from_str(key.strip_prefix(PREFIX)?).ok()?;
    let resource = Resource { cluster, node, part };
    let Saved { days: runs, uptime: uptime_days, position, watched_since, last_scavenge_at } =
        Saved::read(key, bytes).ok()?;
    let mut days = Days::<DailyPoint>::default();
    for (date, value) in runs.into_iter().flat_map(|(first, values)| first.iter_days().zip(values)) {
        days.entry(date).bytes += value as f64 * unit(&resource);
    }
    let mut uptime = Days::default();
    for (date, seconds) in uptime_days {
        let [monitored_seconds, outage_seconds, unreachable_seconds] = seconds.map(f64::from);
        *uptime.entry(date) = DailyUptime { date, monitored_seconds, outage_seconds, unreachable_seconds };
    }
    Some((resource, History { days, uptime, position, watched_since, last_scavenge_at }))
}

/// Returns the bytes in one unit of a saved value. MiB halve the size of the many records of volumes.
fn unit(resource: &Resource) -> f64 {
    if resource.part.is_some() { MIB } else { 1.0 }
}
