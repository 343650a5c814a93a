use serde::{Deserialize, Serialize};
use tidegate_event::Severity;

use super::steps::Steps;
use super::trend::{Line, Points};
use super::{CHUNK, FULL};
use crate::pair::{Pair, Quotient};
use crate::resources::{State, Tracked};
use crate::sequence::{CompiledRule, Sequence};

/// The settings of a [`DiskFullSoon`](super::DiskFullSoon) detector. Times are in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rules {
    /// The time left below which the issue opens.
    pub(super) open: f64,
    /// The time left above which the issue closes.
    pub(super) close: CompiledRule,
    pub(super) severity: Severity,
    pub(super) critical: Option<f64>,
    pub(super) window: i64,
    /// The minimum length of a line.
    pub(super) min_data: i64,
    /// The time between points.
    pub(super) each: i64,
    pub(super) min_fit: f64,
    pub(super) min_used: f64,
    pub(super) reach: f64,
}

/// The state of a volume.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Volume {
    #[serde(skip)]
    pub(super) pair: Pair,
    points: Points,
    steps: Steps,
    recovering: Sequence,
    #[serde(skip)]
    reported: Option<Box<Estimate>>,
}

/// The predicted growth of a volume.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Estimate {
    pub(super) line: Line,
    /// The time until less than [`CHUNK`] is free, in milliseconds; infinite if the volume does not grow.
    pub(super) left: f64,
    pub(super) used: f64,
    pub(super) size: f64,
    pub(super) severity: Severity,
    /// Whether the condition for closing holds, but not for long enough yet.
    pub(super) recovering: bool,
}

/// The effect of a measurement.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum ForecastChange {
    /// No change.
    Same,
    Met(Estimate),
    /// The issue is open, and the measurements after missing data are too few for a line.
    NoTrend,
    Cleared(Estimate),
}

impl Estimate {
    fn new(rules: &Rules, line: Line, space: Quotient) -> Self {
        let free = (space.denominator - space.numerator - CHUNK).max(0.0);
        let left = if line.rate > 0.0 { free / line.rate } else { f64::INFINITY };
        let used = space.numerator;
        let size = space.denominator;
        let estimate = Self { line, left, used, size, severity: rules.severity, recovering: false };
        let is_critical = rules.critical.is_some_and(|critical| left < critical || estimate.is_full());
        if is_critical { Self { severity: Severity::Critical, ..estimate } } else { estimate }
    }

    /// Returns whether the volume is too full to grow.
    pub(super) fn is_full(&self) -> bool {
        self.used >= self.size * FULL || self.used > self.size - CHUNK
    }
}

impl State for Volume {
    fn reset(&mut self) {
        self.recovering.end();
    }

    /// The points keep their times, because the disk has also filled during the pause.
    fn skip(&mut self, pause: i64) {
        self.recovering.skip(pause);
    }

    fn rewind(&mut self, step: i64) {
        self.skip(step);
        self.points.rewind(step);
        self.steps.rewind(step);
    }
}

impl Tracked<Volume> {
    /// Processes a measurement.
    #[inline]
    pub(super) fn measure(&mut self, rules: &Rules, space: Quotient, at: i64) -> ForecastChange {
        let was_unknown = self.clear_unknown();
        self.state.steps.add(at, space.numerator);
        let is_new_point = self.state.points.add(at, space.numerator, rules.each, rules.window);
        let verdict = if is_new_point { self.evaluate(rules, space, at) } else { ForecastChange::Same };
        if verdict != ForecastChange::Same || !was_unknown || !self.is_open() {
            return verdict;
        }
        // A gap that ends before the next point leaves the line valid, but not the used space.
        match self.state.reported.as_deref() {
            Some(reported) => self.met(Estimate::new(rules, reported.line, space)),
            None => ForecastChange::NoTrend,
        }
    }

    /// Evaluates a new point.
    fn evaluate(&mut self, rules: &Rules, space: Quotient, at: i64) -> ForecastChange {
        let is_open = self.is_open();
        let state = &mut self.state;
        if !is_open && space.value <= rules.min_used {
            return ForecastChange::Same;
        }
        let Some(recent) = state.points.recent(rules.min_data) else {
            state.reported = None;
            return ForecastChange::Same;
        };
        // The line still rises for half an hour after the growth has ended.
        let rate = if state.steps.has_ended(at, rules.min_data / 3) { 0.0 } else { recent.rate };
        let recent = Estimate::new(rules, recent.with_rate(rate), space);
        let recovering = recent.left > rules.close.limit && !recent.is_full();
        let trend = || state.points.trend(rules.min_data, rules.min_fit);
        if !is_open {
            let opens = |estimate: &Estimate| {
                estimate.left < rules.open && estimate.left <= rules.reach * estimate.line.span as f64
            };
            let trend = if recovering { None } else { trend() };
            let estimate = trend.map(|line| Estimate::new(rules, line, space)).filter(opens);
            return estimate.map_or(ForecastChange::Same, |estimate| {
                self.open(at);
                self.met(estimate)
            });
        }
        if recovering {
            if state.recovering.extend(at, rules.close.span) {
                state.reset();
                state.reported = None;
                self.close();
                return ForecastChange::Cleared(recent);
            }
            return self.met(Estimate { recovering, ..recent });
        }
        let line = trend().unwrap_or(recent.line);
        state.recovering.end();
        self.met(Estimate::new(rules, line, space))
    }

    fn met(&mut self, estimate: Estimate) -> ForecastChange {
        self.state.reported = Some(Box::new(estimate));
        ForecastChange::Met(estimate)
    }

    #[cfg(test)]
    pub(super) fn points(&self) -> usize {
        self.state.points.len()
    }
}
