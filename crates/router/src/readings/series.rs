//! The last hour of a metric.

use std::collections::VecDeque;
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::Sample;
use tidegate_event::internal::{Resolution, Trace};

/// The time between two points of a history.
const STEP: TimeDelta = TimeDelta::minutes(2);
const TRACE: Resolution = Resolution { step: 60, length: 3_600, ..Resolution::FULL };
const LENGTH: TimeDelta = TimeDelta::hours(1);
/// A shorter pause is never a gap, so a history has at most 60 points.
const MIN_GAP: TimeDelta = TimeDelta::minutes(1);

#[derive(Debug)]
pub(super) struct Series {
    pub(super) last: Sample,
    trace: Trace,
    /// The time of the first sample.
    pub(super) origin: DateTime<Utc>,
    /// From the last sample before each gap to the first one after it.
    pub(super) gaps: VecDeque<Range<DateTime<Utc>>>,
    /// The usual time between two samples; `None` before the second one.
    pub(super) interval: Option<TimeDelta>,
}

impl Series {
    pub(super) fn new(sample: &Sample) -> Self {
        let mut trace = Trace::default();
        trace.add(sample.at, sample.value(), TRACE);
        Self { last: sample.clone(), trace, origin: sample.at, gaps: VecDeque::new(), interval: None }
    }

    pub(super) fn add(&mut self, sample: &Sample) {
        let value = sample.value();
        let pause = sample.at - self.last.at;
        let interval = self.interval.unwrap_or(STEP);
        if self.has_gap(sample.at) {
            self.gaps.push_back(self.last.at..sample.at);
            self.trace.interrupt();
        }
        if pause > TimeDelta::zero() {
            // It grows slowly, so that one gap does not hide the next.
            self.interval = Some(pause.min(interval.clamp(MIN_GAP / 4, LENGTH) * 2));
        }
        while self.gaps.pop_front_if(|gap| sample.at - gap.end >= LENGTH).is_some() {}
        self.trace.add(sample.at, value, Resolution { origin: self.origin, ..TRACE });
        // Samples of one measurement differ in their labels, such as the queue.
        if sample.at > self.last.at || (sample.at == self.last.at && value > self.last.value()) {
            self.last = sample.clone();
        }
    }

    /// Returns whether the next sample is overdue at this time.
    pub(super) fn has_gap(&self, at: DateTime<Utc>) -> bool {
        let pause = at - self.last.at;
        pause > MIN_GAP && pause * 2 / 5 > self.interval.unwrap_or(STEP)
    }

    /// Returns the highest value of each minute, and the last one.
    pub(super) fn trace(&self) -> Trace {
        self.trace.ending_with(self.last.at, self.last.value())
    }

    /// Returns the highest value of each two minutes. A gap also begins a new point.
    pub(super) fn history(&self) -> Vec<(DateTime<Utc>, f64)> {
        let start = |at: DateTime<Utc>| {
            at - TimeDelta::seconds((at.timestamp() - self.origin.timestamp()) % STEP.num_seconds())
        };
        let mut points = Vec::new();
        for line in self.trace.lines() {
            for step in line.chunk_by(|a, b| start(a.0) == start(b.0)) {
                let highest = step.iter().map(|(_, value)| *value).fold(f64::MIN, f64::max);
                points.push((start(step[0].0).max(line[0].0), highest));
            }
        }
        points.retain(|(at, _)| start(self.last.at) - start(*at) < LENGTH);
        points
    }
}
