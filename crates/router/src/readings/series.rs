//! The last hour of a metric.

use std::collections::VecDeque;
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::Sample;

/// The time between two points of a history.
const STEP: TimeDelta = TimeDelta::minutes(2);
const LENGTH: TimeDelta = TimeDelta::hours(1);
/// A shorter pause is never a gap, so a history has at most 60 points.
const MIN_GAP: TimeDelta = TimeDelta::minutes(1);

#[derive(Debug)]
pub(super) struct Series {
    pub(super) last: Sample,
    /// The highest value of each two minutes. A gap also begins a new point.
    pub(super) points: VecDeque<(DateTime<Utc>, f64)>,
    /// From the last sample before each gap to the first one after it.
    pub(super) gaps: VecDeque<Range<DateTime<Utc>>>,
    /// The usual time between two samples; `None` before the second one.
    pub(super) interval: Option<TimeDelta>,
}

impl Series {
    pub(super) fn new(sample: &Sample) -> Self {
        let points = VecDeque::from([(sample.at, sample.value())]);
        Self { last: sample.clone(), points, gaps: VecDeque::new(), interval: None }
    }

    pub(super) fn add(&mut self, sample: &Sample) {
        let value = sample.value();
        let pause = sample.at - self.last.at;
        let interval = self.interval.unwrap_or(STEP);
        let is_gap = pause > MIN_GAP && pause * 2 / 5 > interval;
        if is_gap {
            self.gaps.push_back(self.last.at..sample.at);
        }
        if pause > TimeDelta::zero() {
            // It grows slowly, so that one gap does not hide the next.
            self.interval = Some(pause.min(interval.clamp(MIN_GAP / 4, LENGTH) * 2));
        }
        match self.points.back_mut() {
            Some((at, highest)) if !is_gap && sample.at - *at < STEP => *highest = highest.max(value),
            _ => self.add_point(sample.at, value),
        }
        // Samples of one measurement differ in their labels, such as the queue.
        if sample.at > self.last.at || (sample.at == self.last.at && value > self.last.value()) {
            self.last = sample.clone();
        }
    }

    fn add_point(&mut self, at: DateTime<Utc>, value: f64) {
        while self.points.pop_front_if(|(first, _)| at - *first >= LENGTH).is_some() {}
        while self.gaps.pop_front_if(|gap| at - gap.end >= LENGTH).is_some() {}
        self.points.push_back((at, value));
    }
}
