//! The saved form of a daily history. `docs/internals/formats.md` describes it.

use chrono::{DateTime, NaiveDate, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::Record;
use tidegate_event::Resource;
use tidegate_store::{Change, Space};

use super::daily::History;
use super::days::{Day, Days};
use super::usage::{Mean, Usage, UsageDay, thousandths};
use super::{DailyPoint, DailyUptime, DailyUsage};

pub(super) const PREFIX: &str = "daily/";
pub(super) const MIB: f64 = 1_048_576.0;

/// Each run of consecutive days: the first date, and a value for each day.
type Runs<T> = Vec<(NaiveDate, Vec<T>)>;

/// Keep its version: older binaries ignore a new field, but discard a record with another version.
#[derive(Serialize, Deserialize)]
struct Saved {
    /// In the unit of the resource.
    days: Runs<i64>,
    /// Each date with its monitored, outage and unreachable seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    uptime: Vec<(NaiveDate, [i32; 3])>,
    /// The load and the memory.
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<[SavedUsage; 2]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<(DateTime<Utc>, u64)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    watched_since: Option<DateTime<Utc>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_scavenge_at: Option<DateTime<Utc>>,
}

/// The values are in thousandths.
#[derive(Serialize, Deserialize)]
struct SavedUsage {
    days: Runs<SavedDay>,
    /// The start, the average and the minutes.
    hour: Option<(DateTime<Utc>, i32, u16)>,
}

/// The average, the busiest hour, and the minutes of an incomplete day.
#[derive(Serialize, Deserialize)]
struct SavedDay(i32, Option<i32>, #[serde(default, skip_serializing_if = "Option::is_none")] Option<u16>);

impl SavedUsage {
    fn new(usage: &Usage) -> Self {
        let day = |UsageDay { mean, busiest_hour, .. }: &UsageDay| {
            SavedDay(
                thousandths(mean.value),
                busiest_hour.map(thousandths),
                (mean.minutes < DailyUsage::WHOLE_DAY).then_some(mean.minutes),
            )
        };
        Self {
            days: to_runs(&usage.days, day),
            hour: usage.hour.map(|(start, mean)| (start, thousandths(mean.value), mean.minutes)),
        }
    }

    fn restore(self) -> Usage {
        let value = |thousandths: i32| thousandths as f32 / 1e3;
        let mut days = Days::default();
        for (date, SavedDay(average, busiest_hour, minutes)) in from_runs(self.days) {
            let mean = Mean { value: value(average), minutes: minutes.unwrap_or(DailyUsage::WHOLE_DAY) };
            *days.entry(date) = UsageDay { date, mean, busiest_hour: busiest_hour.map(value) };
        }
        Usage {
            days,
            hour: self.hour.map(|(start, average, minutes)| (start, Mean { value: value(average), minutes })),
        }
    }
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
    let seconds = |day: &DailyUptime| {
        [day.monitored_seconds, day.outage_seconds, day.unreachable_seconds].map(|seconds| seconds.round() as i32)
    };
    let saved = Saved {
        days: to_runs(&history.days, value),
        uptime: history.uptime.all().iter().map(|day| (day.date, seconds(day))).collect(),
        usage: history.usage.as_ref().map(|usage| usage.each_ref().map(SavedUsage::new)),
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
    let Saved { days: runs, uptime: uptime_days, usage, position, watched_since, last_scavenge_at } =
        Saved::read(key, bytes).ok()?;
    let mut days = Days::<DailyPoint>::default();
    for (date, value) in from_runs(runs) {
        days.entry(date).bytes += value as f64 * unit(&resource);
    }
    let mut uptime = Days::default();
    for (date, seconds) in uptime_days {
        let [monitored_seconds, outage_seconds, unreachable_seconds] = seconds.map(f64::from);
        *uptime.entry(date) = DailyUptime { date, monitored_seconds, outage_seconds, unreachable_seconds };
    }
    let usage = usage.map(|saved| Box::new(saved.map(SavedUsage::restore)));
    Some((resource, History { days, uptime, usage, position, watched_since, last_scavenge_at }))
}

fn to_runs<D: Day, T>(days: &Days<D>, value: impl Fn(&D) -> T) -> Runs<T> {
    let runs = days.all().chunk_by(|before, after| before.date().succ_opt() == Some(after.date()));
    runs.filter_map(|run| Some((run.first()?.date(), run.iter().map(&value).collect()))).collect()
}

fn from_runs<T>(runs: Runs<T>) -> impl Iterator<Item = (NaiveDate, T)> {
    runs.into_iter().flat_map(|(first, values)| first.iter_days().zip(values))
}

/// Returns the bytes in one unit of a saved value. MiB halve the size of the many records of volumes.
fn unit(resource: &Resource) -> f64 {
    if resource.part.is_some() { MIB } else { 1.0 }
}
