use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use crate::Clock;

/// A [`Clock`] that moves only when a test or a simulation moves it. Clones are the same clock.
#[derive(Clone)]
pub struct ManualClock {
    now: Arc<Mutex<DateTime<Utc>>>,
    /// How far the machine's clock is behind `now`.
    behind: Arc<Mutex<TimeDelta>>,
}

impl ManualClock {
    /// 2026-11-24T03:00:00Z in seconds since 1970.
    const START: i64 = 1_795_489_200;

    /// Creates a clock at 2026-11-24T03:00:00Z, so that tests are reproducible.
    pub fn new() -> Self {
        Self::starting_at(DateTime::from_timestamp(Self::START, 0).unwrap_or(DateTime::UNIX_EPOCH))
    }

    /// Creates a clock at `start`.
    pub fn starting_at(start: DateTime<Utc>) -> Self {
        Self { now: Arc::new(Mutex::new(start)), behind: Arc::default() }
    }

    /// Advances the clock and returns the new time. It stops at the last time that chrono supports.
    pub fn advance(&self, duration: Duration) -> DateTime<Utc> {
        let mut now = lock(&self.now);
        let delta = TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX);
        *now = now.checked_add_signed(delta).unwrap_or(DateTime::<Utc>::MAX_UTC);
        *now
    }

    /// Advances the clock to `at`, unless that is in the past.
    pub fn set(&self, at: DateTime<Utc>) {
        let mut now = lock(&self.now);
        *now = at.max(*now);
    }

    /// Sets the machine's clock back: [`system_time`](Clock::system_time) changes, [`now`](Clock::now) does not.
    pub fn set_system_back(&self, duration: Duration) {
        *lock(&self.behind) += TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX);
    }

    /// Sets the machine's clock forward: only [`system_time`](Clock::system_time) changes.
    pub fn set_system_forward(&self, duration: Duration) {
        *lock(&self.behind) -= TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX);
    }

    /// Sets the clock back, which a [`Clock`] must never do: for tests of code that receives times from other machines.
    pub fn set_back(&self, duration: Duration) {
        let mut now = lock(&self.now);
        let delta = TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX);
        *now = now.checked_sub_signed(delta).unwrap_or(DateTime::<Utc>::MIN_UTC);
    }
}

impl Default for ManualClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for ManualClock {
    fn now(&self) -> DateTime<Utc> {
        *lock(&self.now)
    }

    fn system_time(&self) -> DateTime<Utc> {
        self.now() - *lock(&self.behind)
    }
}

impl fmt::Debug for ManualClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ManualClock({})", *lock(&self.now))
    }
}

fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
