//! The present rates, volumes and dates of one node, and the growth of one log.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::kinds::{FigureInput, Trend, skipped_bytes};
use tidegate_event::{Name, Sample};

use super::{KEEP, MAX_SERIES};

/// With fewer lookups, the share of hits is chance.
const MIN_LOOKUPS: f64 = 100.0;

/// A value with the time of its last measurement.
#[derive(Debug, Default)]
pub(super) struct Timed<T> {
    pub(super) value: T,
    at: Option<DateTime<Utc>>,
    /// The time between the last two measurements.
    pause: TimeDelta,
}

impl<T> Timed<T> {
    fn update(&mut self, at: DateTime<Utc>) -> &mut T {
        self.pause = at - self.at.replace(at).unwrap_or(at);
        &mut self.value
    }

    /// Returns the value, unless it is older than a minute and two measurements are missing.
    pub(super) fn current(&self, now: DateTime<Utc>) -> Option<&T> {
        let pause = self.pause.clamp(TimeDelta::seconds(24), TimeDelta::minutes(10));
        ((now - self.at?).abs() <= pause * 5 / 2).then_some(&self.value)
    }
}

#[derive(Debug, Default)]
pub(super) struct NodeMeters {
    pub(super) at: DateTime<Utc>,
    pub(super) events: Timed<Trend<40>>,
    hits: Timed<Trend<300>>,
    misses: Trend<300>,
    pub(super) cpu: Timed<f64>,
    pub(super) certificate: Option<DateTime<Utc>>,
    pub(super) license: Option<DateTime<Utc>>,
    /// Sorted by name.
    pub(super) volumes: Vec<Volume>,
    pub(super) database_volumes: Vec<Name>,
}

#[derive(Debug, Default)]
pub(super) struct Volume {
    pub(super) name: Name,
    pub(super) size: f64,
    pub(super) used: Timed<Option<f64>>,
}

impl NodeMeters {
    /// Records a sample. Returns whether it is the first one of a day with the used space of a volume.
    pub(super) fn add(&mut self, input: FigureInput, sample: &Sample) -> bool {
        let at = sample.at;
        self.at = at;
        match input {
            FigureInput::WrittenEvents(count) => self.events.update(at).add_count(at, count),
            FigureInput::CacheHits(count) => self.hits.update(at).add_count(at, count),
            FigureInput::CacheMisses(count) => self.misses.add_count(at, count),
            FigureInput::CpuUsage(share) => {
                // Single values of the server are noisy.
                let weight = self.cpu.at.map_or(1.0, |last| ((at - last).abs().as_seconds_f64() / 60.0).min(1.0));
                let average = self.cpu.update(at);
                *average += (share - *average) * weight;
            }
            FigureInput::VolumeSize(bytes) => {
                let Some(volume) = self.volume(sample) else { return false };
                volume.size = bytes;
            }
            FigureInput::VolumeUsed(bytes) => {
                let Some(volume) = self.volume(sample) else { return false };
                let is_first = volume.used.at.is_none_or(|last| last.date_naive() != at.date_naive());
                *volume.used.update(at) = Some(bytes);
                return is_first;
            }
            FigureInput::Certificate(expiry) => self.certificate = expiry,
            FigureInput::License(expiry) => self.license = expiry,
            FigureInput::Scavenge(_) => {}
        }
        false
    }

    pub(super) fn cache_hits(&self, now: DateTime<Utc>) -> Option<f64> {
        let hits = self.hits.current(now)?;
        let share = hits.per_second()? / (hits.per_second()? + self.misses.per_second()?);
        (hits.change() + self.misses.change() >= MIN_LOOKUPS).then_some(share)
    }

    /// Removes the volumes that have been missing for an hour while the node reported others.
    pub(super) fn expire(&mut self) {
        let Some(latest) = self.volumes.iter().filter_map(|volume| volume.used.at).max() else { return };
        self.volumes.retain(|volume| volume.used.at.is_none_or(|at| latest - at <= KEEP));
    }

    fn volume(&mut self, sample: &Sample) -> Option<&mut Volume> {
        let name = sample.resource.part.as_ref()?;
        let index = match self.volumes.binary_search_by(|volume| volume.name.cmp(name)) {
            Ok(index) => index,
            Err(_) if self.volumes.len() >= MAX_SERIES => return None,
            Err(index) => {
                self.volumes.reserve_exact(1);
                self.volumes.insert(index, Volume { name: name.clone(), ..Volume::default() });
                index
            }
        };
        self.volumes.get_mut(index)
    }
}

/// The growth of the log of a cluster. Its positions continue with a new leader.
#[derive(Debug, Default)]
pub(super) struct LogMeter {
    position: u64,
    total: f64,
    pub(super) growth: Timed<Trend<40>>,
}

impl LogMeter {
    /// Records the leader's position. Returns the bytes that a scavenge has skipped since the last one.
    pub(super) fn add(&mut self, at: DateTime<Utc>, position: u64) -> u64 {
        let before = std::mem::replace(&mut self.position, position);
        let known = self.growth.value.per_second().zip(self.growth.at);
        let skipped =
            known.map_or(0, |(rate, last)| skipped_bytes(before, position, rate * (at - last).as_seconds_f64()));
        self.total += position.saturating_sub(before).saturating_sub(skipped) as f64;
        self.growth.update(at).add(at, self.total);
        skipped
    }
}
