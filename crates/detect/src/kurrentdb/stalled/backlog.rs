//! Recognises a subscription that works, but falls further and further behind. Times are in milliseconds.
//!
//! Events often arrive in batches, so only the low points of the backlog show its trend.

use serde::{Deserialize, Serialize};

use crate::kurrentdb::consumer_reading::MIN_CHECKPOINT;

/// The number of rising low points that show a trend. They are at least this part of `open_after` apart.
const POINTS: u8 = 4;
/// The most low points that are kept.
const KEPT: usize = 16;
/// The least growth between two of them, as a share of the new events. The checkpoint lags by some seconds of them.
const LEAST_GROWTH: f64 = 0.05;

/// The distance from the checkpoint to the last event.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Backlog {
    /// The measurements that the backlog has stayed above, oldest first.
    lows: Vec<Measurement>,
    /// The largest backlog since the first of them.
    peak: f64,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct Measurement {
    pub(super) at: i64,
    pub(super) backlog: f64,
    /// The last event.
    pub(super) end: f64,
}

/// A backlog that has grown for long enough.
#[derive(Debug, Clone, Copy)]
pub(super) struct Growth {
    pub(super) since: i64,
    /// The last low point that the backlog has clearly left.
    pub(super) low: f64,
}

impl Backlog {
    /// Adds a measurement. Returns the growth if the backlog is at a new peak.
    pub(super) fn add(&mut self, now: Measurement, open_after: i64) -> Option<Growth> {
        self.lows.retain(|low| low.backlog < now.backlog);
        let last = self.lows.last().copied();
        if last.is_none_or(|last| now.at - last.at >= open_after / i64::from(POINTS)) {
            if last.is_some_and(|last| !now.has_grown_since(last)) {
                self.lows.pop();
            }
            self.lows.push(now);
        }
        if self.lows.len() > KEPT {
            self.lows.remove(1);
        }
        let is_peak = now.backlog > self.peak;
        if is_peak || self.lows.len() == 1 {
            self.peak = now.backlog;
        }
        let [first, .., low, _] = self.lows[..] else { return None };
        // The first point may be from before the growth.
        let has_lasted = now.at - first.at >= open_after + open_after / 3;
        (is_peak && has_lasted && self.lows.len() >= POINTS.into())
            .then_some(Growth { since: first.at, low: low.backlog })
    }

    pub(super) fn skip(&mut self, pause: i64) {
        for low in &mut self.lows {
            low.at += pause;
        }
    }
}

impl Measurement {
    fn has_grown_since(self, earlier: Self) -> bool {
        self.backlog - earlier.backlog >= MIN_CHECKPOINT.max((self.end - earlier.end) * LEAST_GROWTH)
    }
}
