//! Fits straight lines through the used space. Times are in milliseconds, space in bytes.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// A longer line is preferred if its fit is at most this much worse.
const FIT_TOLERANCE: f64 = 0.01;
/// The share of the growth that must exceed the earlier maximum.
const MIN_NEW_SHARE: f64 = 0.25;
/// A gap may cover at most one part in this many of the line.
const MAX_GAP_PART: i64 = 4;

/// The average of consecutive measurements.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
struct Point {
    at: i64,
    used: f64,
}

/// The averages of the window, oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Points {
    points: VecDeque<Point>,
    next: Mean,
}

/// The average that is still being computed.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Mean {
    begin: i64,
    count: u32,
    /// The sum of the times since `begin`.
    later: i64,
    used: f64,
}

/// A line through the latest points.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Line {
    /// The slope in bytes per millisecond.
    pub(super) rate: f64,
    /// The fit (R²), from 0 to 1.
    pub(super) fit: f64,
    /// The length.
    pub(super) span: i64,
    /// The number of points.
    count: usize,
}

/// An incremental least-squares fit. It stores means and sums of deviations, because sums of squares of large numbers
/// lose precision.
#[derive(Debug, Default)]
struct Fit {
    count: f64,
    at: f64,
    used: f64,
    at_at: f64,
    at_used: f64,
    used_used: f64,
}

impl Line {
    pub(super) fn with_rate(self, rate: f64) -> Self {
        Self { rate, ..self }
    }
}

impl Fit {
    fn add(&mut self, at: f64, used: f64) {
        self.count += 1.0;
        let before_at = at - self.at;
        let before_used = used - self.used;
        self.at += before_at / self.count;
        self.used += before_used / self.count;
        self.at_at += before_at * (at - self.at);
        self.at_used += before_at * (used - self.used);
        self.used_used += before_used * (used - self.used);
    }

    fn rate(&self) -> f64 {
        if self.at_at > 0.0 { self.at_used / self.at_at } else { 0.0 }
    }

    fn explained(&self) -> f64 {
        let all = self.at_at * self.used_used;
        // Equal points have no slope to fit.
        if all > 0.0 { (self.at_used * self.at_used / all).min(1.0) } else { 0.0 }
    }
}

impl Points {
    pub(super) fn rewind(&mut self, step: i64) {
        self.next.begin += step;
        self.points.iter_mut().for_each(|point| point.at += step);
    }

    /// Adds a measurement. Returns whether it completed a point.
    pub(super) fn add(&mut self, at: i64, used: f64, each: i64, window: i64) -> bool {
        if self.next.count > 0 && at < self.next.begin {
            // The clock was set back: all points are in the future.
            *self = Self::default();
        }
        let completed = self.next.count > 0 && at - self.next.begin >= each;
        if completed {
            self.points.push_back(self.next.point());
            self.next = Mean::default();
            while self.points.front().is_some_and(|oldest| oldest.at < at - window) {
                self.points.pop_front();
            }
        }
        self.next.add(at, used);
        completed
    }

    /// Returns the lines through the latest points, from a length of `least` up to all points.
    fn lines(&self, least: i64) -> impl Iterator<Item = Line> {
        let end = self.points.back().map_or(0, |point| point.at);
        let mut fit = Fit::default();
        let mut gap = 0;
        let mut newer = end;
        self.points.iter().rev().enumerate().filter_map(move |(number, point)| {
            fit.add((point.at - end) as f64, point.used);
            gap = gap.max(newer - point.at);
            newer = point.at;
            let span = end - point.at;
            let line = || Line { rate: fit.rate(), fit: fit.explained(), span, count: number + 1 };
            (span >= least && gap <= span / MAX_GAP_PART).then(line)
        })
    }

    /// Returns the line of length `least`, regardless of its fit.
    pub(super) fn recent(&self, least: i64) -> Option<Line> {
        self.lines(least).next()
    }

    /// Returns the rising line with the best fit, at least `min_fit`; of similar fits, the longest line. Returns `None`
    /// if most of the growth only refills space that was freed within the window.
    pub(super) fn trend(&self, least: i64, min_fit: f64) -> Option<Line> {
        let rising = || self.lines(least).filter(|line| line.rate > 0.0);
        let best = rising().map(|line| line.fit).fold(0.0, f64::max);
        let line = rising().filter(|line| line.fit >= min_fit.max(best - FIT_TOLERANCE)).last()?;
        let begin = self.points.len() - line.count;
        let before = self.points.iter().take(begin).map(|point| point.used).fold(0.0, f64::max);
        let reached = self.points.get(begin)?.used + line.rate * line.span as f64 * (1.0 - MIN_NEW_SHARE);
        (before <= reached).then_some(line)
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.points.len()
    }
}

impl Mean {
    fn add(&mut self, at: i64, used: f64) {
        if self.count == 0 {
            self.begin = at;
        }
        self.count += 1;
        self.later += at - self.begin;
        self.used += (used - self.used) / f64::from(self.count);
    }

    fn point(&self) -> Point {
        Point { at: self.begin + self.later / i64::from(self.count.max(1)), used: self.used }
    }
}
