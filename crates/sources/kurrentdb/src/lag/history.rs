//! The earlier measurements of a consumer. Times are seconds on a steady clock.

use std::collections::VecDeque;
use std::time::Duration;

/// The number of remembered ends from which they are thinned out.
const ENDS: usize = 64;
/// The time that a trend covers.
const WINDOW: f64 = 300.0;
/// A shorter lag is normal operation, and has no trend.
const NORMAL_LAG: f64 = 10.0;
/// The share of the elapsed time by which the lag must fall.
const CLEAR_GAIN: f64 = 0.1;
/// Without such a gain, the backlog must shrink fast enough to end within this time.
const REASONABLE_WAIT: f64 = 6.0 * 3_600.0;

#[derive(Default)]
pub(super) struct History {
    /// When the stream had which end.
    ends: VecDeque<(f64, u64)>,
    /// The measurements with a new checkpoint, while the consumer is behind.
    points: VecDeque<Point>,
}

#[derive(Clone, Copy)]
pub(super) struct Point {
    pub(super) at: f64,
    pub(super) checkpoint: Option<u64>,
    pub(super) lag: f64,
    /// The distance to the end, in events or bytes.
    pub(super) backlog: Option<u64>,
}

impl History {
    /// Records the end of the stream. No event up to the position `done` waits.
    pub(super) fn add_end(&mut self, at: f64, end: u64, done: Option<u64>) {
        while self.ends.pop_back_if(|(_, last)| *last > end).is_some() {}
        self.ends.push_back((at, end));
        while self.ends.get(1).is_some_and(|(_, second)| Some(*second) <= done) {
            self.ends.pop_front();
        }
        if self.ends.len() > ENDS {
            let span = |index: &usize| self.ends[index + 1].0 - self.ends[index - 1].0;
            // The first two enclose the waiting event.
            let densest = (2..ENDS).min_by(|a, b| span(a).total_cmp(&span(b)));
            densest.and_then(|index| self.ends.remove(index));
        }
    }

    /// Limits the age of an event by the observed time of its arrival, because the leader's clock may be wrong.
    pub(super) fn plausible_age(&self, position: u64, age: f64, now: f64) -> f64 {
        let absent = self.ends.iter().rfind(|(_, end)| *end < position);
        let present = self.ends.iter().find(|(_, end)| *end >= position);
        age.min(absent.map_or(f64::MAX, |(at, _)| now - at)).max(present.map_or(0.0, |(at, _)| now - at))
    }

    pub(super) fn end_trend(&mut self) {
        self.points.clear();
    }

    /// Returns the time until the consumer is done, if it gains. After `pause` without a checkpoint, it counts as stopped.
    pub(super) fn estimate(&mut self, point: Point, pause: f64) -> Option<Duration> {
        let last = self.points.back().copied();
        let moves = last.is_none_or(|last| last.checkpoint != point.checkpoint);
        let has_stopped = last.is_some_and(|last| point.at - last.at > pause);
        if point.lag < NORMAL_LAG || has_stopped || last.is_some_and(|last| point.checkpoint < last.checkpoint) {
            self.end_trend();
        }
        if moves || self.points.len() <= 1 {
            // Until the consumer moves, the trend starts from its highest lag.
            self.points.pop_back_if(|_| !moves);
            self.points.extend((point.lag >= NORMAL_LAG).then_some(point));
        }
        while self.points.get(1).is_some_and(|second| point.at - second.at > WINDOW.min(2.0 * pause))
            && self.points.len() > 2
        {
            self.points.pop_front();
        }
        let (first, last) = (self.points.front()?, self.points.back()?);
        let time = last.at - first.at;
        let remaining = |before: f64, now: f64| (before > now).then(|| now / (before - now) * time);
        let by_backlog = first.backlog.zip(last.backlog).and_then(|(before, now)| remaining(before as f64, now as f64));
        // While a consumer works through a burst, its backlog shrinks although its lag grows.
        let seconds = if first.lag - last.lag > time * CLEAR_GAIN {
            by_backlog.or(remaining(first.lag, last.lag))
        } else {
            by_backlog.filter(|seconds| *seconds <= REASONABLE_WAIT)
        };
        Duration::try_from_secs_f64(seconds?.ceil()).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the estimate after 10 minutes. `course` returns the checkpoint, the lag and the backlog at a second.
    fn estimate(course: fn(u64) -> (u64, u64, u64)) -> Option<u64> {
        let mut history = History::default();
        let mut estimate = None;
        for second in (0..=600).step_by(15) {
            let (checkpoint, lag, backlog) = course(second);
            let point =
                Point { at: second as f64, checkpoint: Some(checkpoint), lag: lag as f64, backlog: Some(backlog) };
            estimate = history.estimate(point, 300.0);
        }
        estimate.map(|time| time.as_secs())
    }

    #[test]
    fn only_a_consumer_that_gains_has_an_estimate() {
        assert_eq!(estimate(|t| (t, 90_000 - 10 * t, 1_230 - t)), Some(630), "a rebuild");
        assert_eq!(estimate(|t| (t, 100 + t, 1_230 - t)), Some(630), "a burst");
        assert_eq!(estimate(|t| (t, 100 + t / 2, 100 + t)), None, "too slow");
        assert_eq!(estimate(|t| (t / 60, 100 + t, 90_000 - t / 60)), None, "a crawl on an idle stream");
        assert_eq!(estimate(|t| (t.min(200), 90_000 - t.min(200), 900 - t.min(200))), None, "a stopped rebuild");
    }

    #[test]
    fn observed_arrival_corrects_a_wrong_clock() {
        let mut history = History::default();
        for round in 0..1_000_u32 {
            history.add_end(f64::from(round * 15), (round * 10).into(), Some(24));
        }
        let age = |reported| history.plausible_age(25, reported, 15_000.0).to_string();
        assert_eq!([-3_600.0, 14_960.0, 90_000.0].map(age), ["14955", "14960", "14970"]);
        assert_eq!(history.ends.len(), ENDS);
    }
}
