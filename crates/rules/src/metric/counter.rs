//! The value of one series of samples: the last one, or the rate of a counter.
//!
//! A rate is the increase divided by the elapsed time. Prometheus extrapolates instead, so its rate can cross a
//! threshold one sample earlier or later.

use serde::{Deserialize, Serialize};
use tidegate_event::internal::{desaturate, saturate};

use super::settings::Settings;

/// About the most steps that a counter keeps. Shorter ones are merged, so the start of the period is accurate
/// to about 3 %.
const STEPS: i64 = 32;
/// The longest time for which samples are ignored after the clock was set back, in milliseconds.
const LONGEST_DELAY: i64 = 600_000;

/// A value to compare with a limit.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Value {
    /// An infinity is [saturated](saturate). It is NaN for a ratio of two zeros.
    pub(super) number: f64,
    /// Whether this is a rate whose samples cover only a part of its period. The true rate may be higher.
    pub(super) is_partial: bool,
}

/// The recent samples of a series.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Counter {
    /// The time in milliseconds and the value of the last sample.
    last: Option<(i64, f64)>,
    /// The steps within the period of a rate, oldest first.
    steps: Vec<Step>,
    /// Whether the steps have covered the period.
    is_full: bool,
}

/// The change between two samples. Small, because there are many.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(from = "(u32, f32)", into = "(u32, f32)")]
struct Step {
    milliseconds: u32,
    increase: f32,
}

impl From<(u32, f32)> for Step {
    fn from((milliseconds, increase): (u32, f32)) -> Self {
        Self { milliseconds, increase }
    }
}

impl From<Step> for (u32, f32) {
    fn from(step: Step) -> Self {
        (step.milliseconds, step.increase)
    }
}

impl Counter {
    /// Returns the time of the last sample.
    pub(super) fn at(&self) -> Option<i64> {
        self.last.map(|(at, _)| at)
    }

    /// Returns whether a sample is not newer than the last one. A much older one means that the clock was set back.
    pub(super) fn is_old(&self, settings: &Settings, at: i64) -> bool {
        self.at().is_some_and(|last| (0..=settings.stale_after.min(LONGEST_DELAY)).contains(&(last - at)))
    }

    /// Leaves the time until the next sample out of the rate.
    pub(super) fn skip_step(&mut self) {
        self.last = None;
    }

    /// Adds a sample that is not old. Returns `None` for the first sample of a rate.
    pub(super) fn add(&mut self, settings: &Settings, at: i64, number: f64) -> Option<Value> {
        // An infinite counter has no increase.
        if settings.query.rate.is_some() && desaturate(number).is_infinite() {
            return None;
        }
        let last = self.last.replace((at, number));
        let Some(over) = settings.query.rate else { return Some(Value { number, is_partial: false }) };
        let (before, earlier) = last?;
        let elapsed = at - before;
        if !(1..=over.max(settings.stale_after)).contains(&elapsed) {
            self.steps.clear();
            self.is_full = false;
            return None;
        }
        let increase = if number < earlier { number } else { number - earlier };
        if over == 0 {
            return Some(Value { number: saturate(increase * 1_000.0 / elapsed as f64), is_partial: false });
        }
        Some(self.add_step(over, elapsed, increase))
    }

    #[expect(clippy::cast_possible_truncation, reason = "seven digits are enough for the increase of one step")]
    fn add_step(&mut self, over: i64, elapsed: i64, increase: f64) -> Value {
        let increase = (increase as f32).clamp(0.0, f32::MAX);
        let step = Step { milliseconds: u32::try_from(elapsed).unwrap_or(u32::MAX), increase };
        let length = |step: &Step| i64::from(step.milliseconds);
        let mut covered = self.steps.iter().map(length).sum::<i64>() + elapsed;
        self.is_full |= covered + elapsed / 2 >= over;
        // A step counts if most of it is within the period.
        while self.steps.first().is_some_and(|first| covered - length(first) / 2 >= over) {
            covered -= length(&self.steps.remove(0));
        }
        if let Some(last) = self.steps.last_mut().filter(|last| length(last) < over / STEPS) {
            last.milliseconds = last.milliseconds.saturating_add(step.milliseconds);
            last.increase = (last.increase + step.increase).min(f32::MAX);
        } else {
            if self.steps.len() == self.steps.capacity() {
                self.steps.reserve_exact(4);
            }
            self.steps.push(step);
        }
        let is_partial = !self.is_full;
        let total: f64 = self.steps.iter().map(|step| f64::from(step.increase)).sum();
        Value { number: total * 1_000.0 / (if is_partial { over } else { covered }) as f64, is_partial }
    }
}
