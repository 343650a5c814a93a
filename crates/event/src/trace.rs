//! The recent values of a measurement, for a chart.

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};

/// A value that is older than the last one by more seconds shows that the clock was set back.
const LATE: u32 = 60;

/// A sequence of values and gaps. A point takes 8 bytes, so times have whole seconds and values have 7 digits.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(u32, Option<f32>)>")]
pub struct Trace(Vec<(u32, f32)>);

/// The density and the length of a [`Trace`], in seconds.
#[derive(Debug, Clone, Copy)]
pub struct Resolution {
    /// The time of which only the worst value stays.
    pub step: u32,
    /// The start of any step.
    pub origin: DateTime<Utc>,
    /// The age at which a value is removed.
    pub length: u32,
    /// Whether lower values are worse.
    pub keeps_lowest: bool,
}

impl Resolution {
    /// Keeps a value of each second for ever.
    pub const FULL: Self = Self { step: 1, origin: DateTime::UNIX_EPOCH, length: u32::MAX, keeps_lowest: false };
}

impl Trace {
    /// Adds a value.
    #[expect(clippy::cast_possible_truncation, reason = "a chart needs few digits")]
    pub fn add(&mut self, at: DateTime<Utc>, value: f64, resolution: Resolution) {
        let (at, value) = (seconds(at), (value as f32).clamp(f32::MIN, f32::MAX));
        if self.0.last().is_some_and(|(last, _)| *last > at.saturating_add(LATE)) {
            self.0.retain(|(time, _)| *time < at);
        }
        // The first point of a line keeps its time.
        let is_movable = matches!(self.0[..], [.., (_, before), _] if !before.is_nan());
        let step = |time: u32| time.saturating_sub(seconds(resolution.origin)) / resolution.step;
        let is_same_step = |time: u32| time >= at || (is_movable && step(time) == step(at));
        if let Some(last) = self.0.last_mut().filter(|(time, last)| !last.is_nan() && is_same_step(*time)) {
            if if resolution.keeps_lowest { value <= last.1 } else { value >= last.1 } {
                *last = (at.max(last.0), value);
            }
            return;
        }
        self.remove_before(at.saturating_sub(resolution.length));
        self.0.push((at, value));
    }

    /// Ends the line. The next value starts a new one.
    pub fn interrupt(&mut self) {
        if let Some(&(at, _)) = self.0.last().filter(|(_, value)| !value.is_nan()) {
            self.0.push((at, f32::NAN));
        }
    }

    /// Ends the line if the last value is more than `pause` older than `at`.
    pub fn interrupt_after(&mut self, pause: TimeDelta, at: DateTime<Utc>) {
        if self.0.last().is_some_and(|(last, _)| at - date(*last) > pause) {
            self.interrupt();
        }
    }

    /// Removes the middle one of three equal values before the last one, which a worse value may still replace.
    pub fn compact(&mut self) {
        if matches!(self.0[..], [.., (_, a), (_, b), (_, c), _] if a.to_bits() == b.to_bits() && b.to_bits() == c.to_bits())
        {
            self.0.remove(self.0.len() - 3);
        }
    }

    /// Returns a copy that ends with the latest value, even if that is not the worst one of its step.
    pub fn ending_with(&self, at: DateTime<Utc>, value: f64) -> Self {
        let mut copy = self.clone();
        if self.0.last().is_some_and(|(_, last)| !last.is_nan()) {
            copy.add(at, value, Resolution::FULL);
        }
        copy
    }

    /// Returns the part from `start` on.
    pub fn since(mut self, start: DateTime<Utc>) -> Self {
        self.remove_before(seconds(start));
        self
    }

    /// Appends the points of `recent` that are newer than its own.
    pub fn continue_with(&mut self, recent: &Self) {
        let last = self.0.last().map(|(at, _)| *at);
        // After a restart, the two do not overlap.
        if recent.0.first().zip(last).is_some_and(|((first, _), last)| *first > last) {
            self.interrupt();
        }
        for &(at, value) in recent.0.iter().filter(|(at, _)| Some(*at) >= last) {
            if value.is_nan() {
                self.interrupt();
            } else if Some(at) > last {
                self.0.push((at, value));
                self.compact();
            }
        }
    }

    /// Reduces it to at most `count` points, of at least 5. The ends, the extremes and the gaps of each period stay.
    pub fn thin(&mut self, count: u32) {
        let [(first, _), .., (last, _)] = self.0[..] else { return };
        if self.0.len() <= count as usize {
            return;
        }
        let period = last.saturating_sub(first) / (count / 5).max(1) + 1;
        let index = |at: u32| at.saturating_sub(first) / period;
        let mut kept = Vec::new();
        for points in self.0.chunk_by(|a, b| index(a.0) == index(b.0)) {
            let values = (0..points.len()).filter(|at| !points[*at].1.is_nan());
            let by_value = |a: &usize, b: &usize| points[*a].1.total_cmp(&points[*b].1);
            let gap = points.iter().position(|(_, value)| value.is_nan());
            let selected =
                [Some(0), values.clone().min_by(by_value), values.max_by(by_value), gap, Some(points.len() - 1)];
            kept.extend((0..points.len()).filter(|at| selected.contains(&Some(*at))).map(|at| points[at]));
        }
        self.0 = kept;
    }

    /// Returns the lines between the gaps, oldest first.
    pub fn lines(&self) -> Vec<Vec<(DateTime<Utc>, f64)>> {
        // The detour through text turns 0.8 into 0.8, and not into 0.800000012.
        let point = |&(at, value): &(u32, f32)| (date(at), value.to_string().parse().unwrap_or_default());
        let lines = self.0.split(|(_, value)| value.is_nan()).filter(|line| !line.is_empty());
        lines.map(|line| line.iter().map(point).collect()).collect()
    }

    /// Returns the time of the first value.
    pub fn first_at(&self) -> Option<DateTime<Utc>> {
        self.0.first().map(|(at, _)| date(*at))
    }

    /// Returns the time of the last value.
    pub fn last_at(&self) -> Option<DateTime<Utc>> {
        self.0.last().map(|(at, _)| date(*at))
    }

    fn remove_before(&mut self, start: u32) {
        let mut old = self.0.partition_point(|(at, _)| *at < start);
        // A constant that began earlier now begins at the start.
        if old > 0
            && self.0.get(old).is_some_and(|&(at, value)| at > start && value.to_bits() == self.0[old - 1].1.to_bits())
        {
            old -= 1;
            self.0[old].0 = start;
        }
        self.0.drain(..old);
    }
}

/// JSON has `null` for a gap.
impl From<Vec<(u32, Option<f32>)>> for Trace {
    fn from(points: Vec<(u32, Option<f32>)>) -> Self {
        Self(points.into_iter().map(|(at, value)| (at, value.unwrap_or(f32::NAN))).collect())
    }
}

fn seconds(at: DateTime<Utc>) -> u32 {
    at.timestamp().max(0).try_into().unwrap_or(u32::MAX)
}

fn date(seconds: u32) -> DateTime<Utc> {
    DateTime::from_timestamp(seconds.into(), 0).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(times: std::ops::Range<u32>, resolution: Resolution, value: fn(u32) -> f64) -> Trace {
        let mut trace = Trace::default();
        for at in times.step_by(10) {
            trace.add(date(at), value(at), resolution);
            trace.compact();
        }
        trace
    }

    fn json(trace: &Trace) -> String {
        serde_json::to_string(trace).unwrap()
    }

    #[test]
    fn spike_keeps_its_time_and_a_constant_needs_few_points() {
        let resolution = Resolution { step: 60, length: 600, ..Resolution::FULL };
        let spike = trace(0..1_200, resolution, |at| if at == 930 { 9.0 } else { 1.0 });
        assert_eq!(json(&spike), "[[540,1.0],[890,1.0],[930,9.0],[1010,1.0],[1130,1.0],[1190,1.0]]");
    }

    #[test]
    fn restart_leaves_a_gap_that_survives_saving_and_thinning() {
        let mut whole = trace(0..9_000, Resolution::FULL, |at| if at == 4_440 { 99.0 } else { f64::from(at % 7) });
        whole.continue_with(&trace(9_500..9_600, Resolution::FULL, |_| 0.8));
        whole.thin(50);
        let lines = serde_json::from_str::<Trace>(&json(&whole)).unwrap().lines();
        assert!(lines[0].contains(&(date(4_440), 99.0)) && lines[0].len() < 50);
        assert_eq!((lines.len(), lines[1].last()), (2, Some(&(date(9_590), 0.8))));
    }
}
