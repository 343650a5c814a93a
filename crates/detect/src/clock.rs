//! The clock of a detector, in milliseconds. It is set by the ticks.

use std::time::Duration;

/// The time of a series that waits for the first tick.
pub const NEXT_TICK: i64 = i64::MAX;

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
            Some(step) if step.abs() > stale_after => Self::Reset,
            Some(step) if step <= 0 => Self::Old,
            None | Some(_) => Self::Next,
        }
    }
}

/// Converts a duration to milliseconds, at most about 30 years, so that sums and dates do not overflow.
pub fn to_ms(duration: Duration) -> i64 {
    const LONGEST: i64 = 1 << 40;
    i64::try_from(duration.as_millis()).map_or(LONGEST, |ms| ms.min(LONGEST))
}
