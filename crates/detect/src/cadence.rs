//! Learns how often a source measures, so that a slow source does not count as a failing one.
//!
//! For such a source, the learned interval extends the `stale_after` of a detector.

use serde::{Deserialize, Serialize};

/// The longest first interval that counts as usual before a second one confirms it, in milliseconds.
const LONGEST_FIRST: i64 = 600_000;

/// The last intervals between the measurements of a series, in seconds. The newest comes first, and 0 means none.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Cadence([u16; 4]);

impl Cadence {
    /// Records the milliseconds between two measurements.
    #[inline]
    pub fn add(&mut self, step: i64) {
        let [first, second, third, _] = self.0;
        let seconds = u16::try_from((step.max(1) + 999) / 1_000).unwrap_or(u16::MAX);
        self.0 = [seconds, first, second, third];
    }

    /// Returns the usual interval in milliseconds; `None` before the third measurement.
    ///
    /// It is the second longest one, so neither an outage nor an early measurement changes it.
    pub fn interval(self) -> Option<i64> {
        let mut sorted = self.0;
        sorted.sort_unstable();
        (sorted[2] > 0).then(|| i64::from(sorted[2]) * 1_000)
    }

    /// Returns the milliseconds after which a measurement is missing: one and a half intervals, but at least `least`.
    pub fn timeout(self, least: i64) -> i64 {
        let first = Some(i64::from(self.0[0]) * 1_000).filter(|first| *first <= LONGEST_FIRST);
        self.interval().or(first).map_or(least, |interval| least.max(interval * 3 / 2))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_follows_a_slow_source_but_no_single_outage() {
        let table: [(&[i64], i64); 7] = [
            (&[], 60),
            (&[30, 30, 30], 60),
            (&[300], 450),
            (&[300, 1, 300, 1], 450),
            (&[15, 15, 600], 60),
            (&[600, 15], 60),
            (&[300, 300, 15, 15, 15], 60),
        ];
        for (steps, expected) in table {
            let mut cadence = Cadence::default();
            for step in steps {
                cadence.add(step * 1_000);
            }
            assert_eq!(cadence.timeout(60_000), expected * 1_000, "{steps:?}");
        }
    }
}
