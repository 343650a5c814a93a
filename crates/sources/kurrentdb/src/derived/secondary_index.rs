//! Finds a default secondary index that no longer follows the log. A user's index may have been stopped on purpose.
//!
//! This is based on the server's source code, and has not been tested against a real server.

use chrono::{DateTime, Utc};
use tidegate_detect::internal::INDEX_STALLED;
use tidegate_event::Sample;

use crate::list::Origin;

/// The scrapes in which the gap must grow. One event can stay unindexed, or have the pause before it as its lag.
const ENOUGH_GROWTHS: u32 = 4;

#[derive(Debug, Default)]
pub(crate) struct SecondaryIndex {
    last: Option<Mark>,
    /// The first scrape in which the gap has grown since the last progress, and the number of such scrapes.
    growth: Option<(Mark, u32)>,
    /// Whether the last sample has reported progress.
    is_cleared: bool,
}

/// The distance between the last written and the last indexed event.
#[derive(Debug, Clone, Copy)]
struct Mark {
    at: DateTime<Utc>,
    bytes: f64,
    seconds: f64,
}

impl SecondaryIndex {
    /// Returns the lag of an index that makes no progress, and once 0 for one that does. `pace`: the speed of the node's time.
    pub(crate) fn measure(&mut self, samples: &[Sample], origin: Origin<'_>, pace: f64) -> Option<Sample> {
        let mark = Mark::of(samples, origin.at)?;
        let last = self.last.replace(mark).unwrap_or(mark);
        if self.has_progress(last, mark, pace) {
            self.growth = None;
            let was_cleared = std::mem::replace(&mut self.is_cleared, true);
            return origin.gauge(INDEX_STALLED, &[], 0.0).filter(|_| !was_cleared);
        }
        if mark.bytes > last.bytes {
            let (_, count) = self.growth.get_or_insert((mark, 0));
            *count = count.saturating_add(1);
        }
        self.growth.filter(|(_, count)| *count >= ENOUGH_GROWTHS)?;
        self.is_cleared = false;
        origin.gauge(INDEX_STALLED, &[], mark.seconds)
    }

    fn has_progress(&self, last: Mark, mark: Mark, pace: f64) -> bool {
        // During an import, the gap of a working index grows too, but its lag grows more slowly than the time.
        let is_slower =
            |(first, _): (Mark, u32)| mark.seconds - first.seconds < 0.9 * (last.at - first.at).as_seconds_f64() * pace;
        mark.bytes <= 0.0 || mark.bytes < last.bytes || (mark.bytes > last.bytes && self.growth.is_some_and(is_slower))
    }
}

impl Mark {
    fn of(samples: &[Sample], at: DateTime<Utc>) -> Option<Self> {
        let is_default = |sample: &&Sample| sample.labels.value("index").is_none_or(|index| &**index == "default");
        let value =
            |name: &str| samples.iter().filter(|sample| *sample.name == *name).find(is_default).map(Sample::value);
        Some(Self {
            at,
            bytes: value("kurrentdb.indexes_secondary_gap_bytes")?,
            seconds: value("kurrentdb.indexes_secondary_lag_seconds")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::Resource;

    use super::*;

    /// Returns the highest reported lag in 40 scrapes. `state` returns the gap and the lag at a second.
    fn highest(state: fn(f64) -> [f64; 2]) -> String {
        let mut index = SecondaryIndex::default();
        let lags = (0..600).step_by(15).filter_map(|second: i32| {
            let origin = Origin { resource: &Resource::new(), at: DateTime::from_timestamp(second.into(), 0)? };
            let gauge = |(name, value)| {
                origin.gauge(&format!("kurrentdb.indexes_secondary_{name}"), &[("index", "default")], value)
            };
            let samples: Vec<Sample> =
                ["gap_bytes", "lag_seconds"].into_iter().zip(state(second.into())).filter_map(gauge).collect();
            Some(index.measure(&samples, origin, 1.0)?.value())
        });
        lags.fold(0.0, f64::max).to_string()
    }

    #[test]
    fn only_an_index_without_progress_has_a_lag() {
        assert_eq!(highest(|second| [second * 100.0, second]), "585");
        assert_eq!(highest(|second| [(second / 120.0).floor() * 120.0; 2]), "480", "rare writes");
        assert_eq!(highest(|second| [1e9 - second, 1e6]), "0", "a rebuild");
        assert_eq!(highest(|second| [second * 100.0, 900.0 + second / 2.0]), "0", "an import");
        assert_eq!(highest(|second| if second < 60.0 { [0.0; 2] } else { [200.0, 9_000.0] }), "0", "one skipped event");
    }
}
