//! The recent change of a value, in constant memory.

use chrono::{DateTime, TimeDelta, Utc};

/// Measurements that are further apart show nothing about the present.
const GAP: TimeDelta = TimeDelta::minutes(15);

type Point = (DateTime<Utc>, f64);

/// The change of a value in the last `SECONDS` to twice as many, or since its first measurement.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Trend<const SECONDS: i64> {
    /// The start of the period, the start of the next one, and the last measurement.
    points: Option<[Point; 3]>,
}

impl<const SECONDS: i64> Trend<SECONDS> {
    /// Adds a measurement. Starts again after a gap, or if the clock was set back.
    pub fn add(&mut self, at: DateTime<Utc>, value: f64) {
        let new = (at, value);
        let points = self.points.filter(|[.., last]| (TimeDelta::zero()..=GAP).contains(&(at - last.0)));
        self.points = Some(match points {
            Some([_, next, _]) if (at - next.0).num_seconds() >= SECONDS => [next, new, new],
            Some([first, next, _]) => [first, next, new],
            None => [new; 3],
        });
    }

    /// Adds a measurement of a counter. Starts again if a restart has reset it.
    pub fn add_count(&mut self, at: DateTime<Utc>, count: f64) {
        self.points = self.points.filter(|[.., last]| last.1 <= count);
        self.add(at, count);
    }

    /// Returns the change in the period.
    pub fn change(&self) -> f64 {
        self.points.map_or(0.0, |[first, _, last]| last.1 - first.1)
    }

    /// Returns the change per second; `None` until the measurements span a second.
    pub fn per_second(&self) -> Option<f64> {
        let [first, _, last] = self.points?;
        let seconds = (last.0 - first.0).as_seconds_f64();
        Some(self.change() / seconds).filter(|rate| seconds >= 1.0 && rate.is_finite())
    }
}
