//! The clock of a detector, in milliseconds. It is set by the ticks.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The time of a series that waits for the first tick.
pub const NEXT_TICK: i64 = i64::MAX;

/// A measurement that is older than the last one by more than this shows that the clock was set back.
pub(crate) const LONGEST_DELAY: i64 = 600_000;
/// The longest pause of the router after which the time beyond a limit continues to count.
const LONGEST_PAUSE: u32 = 3_600_000;

/// The time of the last tick.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TickClock {
    now: Option<i64>,
}

impl TickClock {
    /// Returns the time of the last tick.
    pub(crate) fn now(self) -> Option<i64> {
        self.now
    }

    /// Sets the time. Returns whether this is the first tick, or the clock was set back.
    pub(crate) fn set(&mut self, now: i64) -> bool {
        self.now.replace(now).is_none_or(|earlier| now < earlier)
    }

    /// Returns when a measurement of time `at` was received. Ticks are a second apart, so `at` may be a little ahead.
    /// Any other difference means that the source has another clock or that the measurement was delayed.
    #[inline]
    pub(crate) fn received_at(self, at: i64, stale_after: i64) -> i64 {
        match self.now {
            Some(now) if at < now || at > now + stale_after => now,
            _ => at,
        }
    }
}

/// The order of a measurement relative to the last one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// Not newer than the last one.
    Old,
    /// Newer, without missing data in between.
    Next,
    /// After missing data, or after the clock was set back. Counting starts again.
    Reset,
}

impl Order {
    #[inline]
    pub(crate) fn between(last: Option<i64>, at: i64, stale_after: i64) -> Self {
        match last.map(|last| at - last) {
            Some(step) if step.abs() > stale_after || step < -LONGEST_DELAY => Self::Reset,
            Some(step) if step <= 0 => Self::Old,
            None | Some(_) => Self::Next,
        }
    }
}

/// Returns the time to add to earlier measurements if the clock was set back, so that the one at `at` follows the `last` one.
///
/// That is certain if the last one lies in the future of the tick at `now`, and the new one does not. This test also covers a step
/// during a request or a restart, which a notification of the step would miss.
#[inline]
pub fn step_back(last: i64, at: i64, now: i64) -> Option<i64> {
    /// Ticks are a second apart.
    const TOLERANCE: i64 = 2_000;
    (at <= now + TOLERANCE && now + TOLERANCE < last).then(|| at - last - 1)
}

/// The time for which the router has been down since the last measurement of a subject. It does not count towards a limit.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Pause(u32);

impl Pause {
    /// Adds a further pause.
    pub fn extend(&mut self, pause: Duration) {
        self.0 = self.0.saturating_add(u32::try_from(pause.as_millis()).unwrap_or(u32::MAX));
    }

    /// Returns whether there was a pause since the last measurement.
    pub fn is_pending(self) -> bool {
        self.0 > 0
    }

    /// Returns whether the earlier measurements are too old to count.
    pub fn is_too_long(self) -> bool {
        self.0 > LONGEST_PAUSE
    }

    /// Ends the pause. Returns how much of it lies between two measurements: a node agent also measures during the pause.
    #[inline]
    pub fn take(&mut self, last: i64, next: i64) -> i64 {
        i64::from(std::mem::take(&mut self.0)).min(next - last - 1).max(0)
    }
}

/// Converts a duration to milliseconds, at most about 30 years, so that sums and dates do not overflow.
pub fn to_ms(duration: Duration) -> i64 {
    const LONGEST: i64 = 1 << 40;
    i64::try_from(duration.as_millis()).map_or(LONGEST, |ms| ms.min(LONGEST))
}
