//! Decides whether a consumer is catching up. Times are seconds on a steady clock.

use std::collections::VecDeque;
use std::time::Duration;

/// The time that a trend covers.
const WINDOW: f64 = 300.0;
/// A shorter lag is normal operation, and has no trend.
const NORMAL_LAG: f64 = 10.0;
/// The share of the elapsed time by which the lag must fall.
const CLEAR_GAIN: f64 = 0.1;
/// Without such a gain, the backlog must shrink fast enough to end within this time.
const REASONABLE_WAIT: f64 = 6.0 * 3_600.0;
/// The time for which a consumer counts as gaining after its best result.
const SETBACK: f64 = 60.0;
/// The resets of the checkpoint that count as the start of a rebuild. Further ones are a crash loop.
const REBUILDS: u32 = 2;
/// A part of the log is an import if it was written this many times faster than the log grows now.
const IMPORT_SPEED: f64 = 3.0;

#[derive(Default)]
pub(super) struct Trend {
    previous: Option<Point>,
    /// The measurements in which the checkpoint had changed.
    points: VecDeque<Point>,
    /// The lowest lag and backlog during a gain. Between bursts or crashes, a consumer only seems to gain.
    best: Option<Point>,
    /// The measurement with the lowest lag since the consumer began to work on its backlog.
    lowest: Option<Point>,
    /// The resets of the checkpoint since the lag was last within its threshold.
    resets: u32,
}

#[derive(Clone, Copy)]
pub(super) struct Point {
    pub(super) at: f64,
    pub(super) checkpoint: Option<u64>,
    pub(super) lag: f64,
    /// The distance to the end, in events or bytes.
    pub(super) backlog: Option<u64>,
}

/// The progress of a consumer that is catching up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gain {
    pub(super) done_in: Option<Duration>,
}

impl Trend {
    /// Records a measurement, and returns the gain if there is one. `has_bytes`: the backlog is in bytes of the whole log.
    pub(super) fn add(&mut self, point: Point, max_lag: f64, has_bytes: bool) -> Option<Gain> {
        self.record(point, max_lag);
        let (first, last) = (*self.points.front()?, *self.points.back()?);
        if remaining(first, last).is_some() && self.has_recent_best(last, max_lag) {
            return Some(Gain { done_in: self.estimate(last) });
        }
        (has_bytes && self.resets <= REBUILDS && passes_import(self.lowest?, last)?).then_some(Gain { done_in: None })
    }

    fn has_recent_best(&mut self, last: Point, max_lag: f64) -> bool {
        let best = self.best.get_or_insert(last);
        let backlog = best.backlog.into_iter().chain(last.backlog).min();
        if last.lag < best.lag || backlog < best.backlog {
            *best = Point { lag: best.lag.min(last.lag), backlog, ..last };
        }
        last.at - best.at <= SETBACK.min(max_lag)
    }

    fn estimate(&self, last: Point) -> Option<Duration> {
        let by_backlog = self.until_zero(last, |point| point.backlog.map(|backlog| backlog as f64));
        Duration::try_from_secs_f64(by_backlog.or_else(|| self.until_zero(last, |point| Some(point.lag)))?.ceil()).ok()
    }

    /// Extrapolates a value without its largest fall, which may be a jump over skipped events.
    fn until_zero(&self, last: Point, value: impl Fn(&Point) -> Option<f64>) -> Option<f64> {
        let pairs = self.points.iter().zip(self.points.iter().skip(1));
        let steps = pairs.map(|(before, after)| Some((value(before)? - value(after)?, after.at - before.at)));
        let mut steps = steps.collect::<Option<Vec<_>>>()?;
        steps.sort_by(|(one, _), (other, _)| one.total_cmp(other));
        steps.pop();
        let (fall, time) = steps.iter().fold((0.0, 0.0), |(fall, time), step| (fall + step.0, time + step.1));
        (fall > 0.0).then_some(value(&last)? * time / fall)
    }

    fn record(&mut self, point: Point, max_lag: f64) {
        let previous = self.previous.replace(point).unwrap_or(point).checkpoint;
        let has_stopped = self.points.back().is_some_and(|last| point.at - last.at > max_lag);
        let is_reset = point.checkpoint < previous;
        if point.lag < NORMAL_LAG || has_stopped || is_reset {
            self.points.clear();
            self.lowest = None;
        }
        if point.lag <= max_lag || has_stopped || (is_reset && self.resets < REBUILDS) {
            self.best = None;
        }
        self.resets = if point.lag > max_lag { self.resets.saturating_add(is_reset.into()) } else { 0 };
        self.points.extend((point.checkpoint != previous && point.lag >= NORMAL_LAG).then_some(point));
        self.lowest = self.lowest.filter(|lowest| lowest.lag <= point.lag).or(self.points.back().copied());
        while self.points.len() > 2 && point.at - self.points[1].at > WINDOW.min(2.0 * max_lag) {
            self.points.pop_front();
        }
    }
}

/// Returns whether the consumer works through an import at a reasonable speed. Its lag grows in that time, and so can its
/// distance to the end, because of checkpoints and events that it will skip.
fn passes_import(first: Point, last: Point) -> Option<bool> {
    let time = last.at - first.at;
    let read = last.checkpoint?.checked_sub(first.checkpoint.unwrap_or(0))? as f64;
    let written = read + last.backlog? as f64 - first.backlog? as f64;
    let written_in = time - (last.lag - first.lag);
    let is_import = read * time > IMPORT_SPEED * written * written_in && time > IMPORT_SPEED * written_in;
    // Checkpoints add about as many bytes as it reads. Much more than that is new work.
    Some(is_import && written <= 2.0 * read && last.backlog? as f64 * time <= REASONABLE_WAIT * read)
}

/// Extrapolates two measurements; `None` unless they show a gain.
fn remaining(first: Point, last: Point) -> Option<f64> {
    let time = last.at - first.at;
    let until_zero = |before: f64, now: f64| (before > now).then(|| now / (before - now) * time);
    let by_backlog = first.backlog.zip(last.backlog).and_then(|(before, now)| until_zero(before as f64, now as f64));
    // While a consumer works through a burst, its backlog shrinks although its lag grows.
    if first.lag - last.lag > time * CLEAR_GAIN {
        by_backlog.or(until_zero(first.lag, last.lag))
    } else {
        by_backlog.filter(|seconds| *seconds <= REASONABLE_WAIT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the estimate after 10 minutes. `course` returns the checkpoint, the lag and the backlog at a second.
    fn estimate(course: fn(u64) -> (u64, u64, u64)) -> Option<u64> {
        gain(course).map(|gain| gain.done_in.expect("an estimate").as_secs())
    }

    fn gain(course: fn(u64) -> (u64, u64, u64)) -> Option<Gain> {
        let mut trend = Trend::default();
        let mut gain = None;
        for second in (0..=600).step_by(15) {
            let (checkpoint, lag, backlog) = course(second);
            let point =
                Point { at: second as f64, checkpoint: Some(checkpoint), lag: lag as f64, backlog: Some(backlog) };
            gain = trend.add(point, 300.0, true);
        }
        gain
    }

    #[test]
    fn import_is_a_gain_although_checkpoints_extend_the_log() {
        assert_eq!(gain(|t| (t * 100, 3_600 + t, 300_000 + t * 5)), Some(Gain { done_in: None }));
        assert_eq!(gain(|t| (t * 100, 3_600 + t, 300_000 + t * 300)), None, "too slow for the new events");
    }

    #[test]
    fn one_jump_changes_no_estimate() {
        assert_eq!(
            estimate(|t| if t < 500 { (t, 900 + t, 901_230 - t) } else { (900_000 + t, t, 1_230 - t) }),
            Some(630)
        );
        assert_eq!(
            gain(|t| if t < 590 { (t, 900 + t, 900_000) } else { (900_000, 400, 600) }),
            Some(Gain { done_in: None })
        );
    }

    #[test]
    fn only_a_consumer_that_gains_has_an_estimate() {
        assert_eq!(estimate(|t| (t, 90_000 - 10 * t, 1_230 - t)), Some(630), "a rebuild");
        assert_eq!(estimate(|t| (t, 100 + t, 1_230 - t)), Some(630), "a burst");
        assert_eq!(estimate(|t| (t, 100 + t / 2, 100 + t)), None, "too slow");
        assert_eq!(estimate(|t| (t / 60, 100 + t, 90_000 - t / 60)), None, "a crawl on an idle stream");
        assert_eq!(estimate(|t| (t.min(200), 90_000 - t.min(200), 900 - t.min(200))), None, "a stopped rebuild");
        assert_eq!(estimate(|t| (t % 130, 9_000 + t - t % 130 * 9, 900 + t - t % 130 * 5)), None, "a crash loop");
        let restarted = |t| (t % 250, 90_000 + t - t % 250 * 9, 900 - t % 250 * 2);
        assert_eq!(estimate(restarted), Some(350), "a rebuild that is started twice");
        assert_eq!(estimate(|t| (t, 900 + t / 10, 1_000 + t / 205 * 220 - t)), None, "bursts that add up");
    }
}
