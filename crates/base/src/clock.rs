use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use chrono::{DateTime, TimeDelta, Utc};

/// A source of the current time.
pub trait Clock: Send + Sync {
    /// Returns the current time in UTC. It never runs backwards.
    fn now(&self) -> DateTime<Utc>;

    /// Returns the time of the machine's clock, which can be set in both directions. Use it for timestamps, and to compare
    /// with times from outside, such as expiry dates. Default: `now`.
    fn system_time(&self) -> DateTime<Utc> {
        self.now()
    }

    /// Returns a time that never steps, for durations. After the machine's clock was set, it is no valid date. Default: `now`.
    fn steady_time(&self) -> DateTime<Utc> {
        self.now()
    }
}

#[deny(clippy::missing_trait_methods)]
impl<T: Clock + ?Sized> Clock for Arc<T> {
    fn now(&self) -> DateTime<Utc> {
        (**self).now()
    }

    fn system_time(&self) -> DateTime<Utc> {
        (**self).system_time()
    }

    fn steady_time(&self) -> DateTime<Utc> {
        (**self).steady_time()
    }
}

#[deny(clippy::missing_trait_methods)]
impl<T: Clock + ?Sized> Clock for Box<T> {
    fn now(&self) -> DateTime<Utc> {
        (**self).now()
    }

    fn system_time(&self) -> DateTime<Utc> {
        (**self).system_time()
    }

    fn steady_time(&self) -> DateTime<Utc> {
        (**self).steady_time()
    }
}

/// The system clock, except that it never runs backwards.
///
/// If the system time is set back, this clock runs at half speed until the system time has caught up. Intervals still
/// end and events keep their order. If the system time jumps forward, for example after a suspend, this clock follows
/// at once.
#[derive(Clone)]
pub struct SystemClock {
    first: Reading,
    last: Arc<Mutex<Reading>>,
}

#[derive(Clone, Copy)]
struct Reading {
    time: DateTime<Utc>,
    at: Instant,
}

impl SystemClock {
    /// Creates a clock that starts at the system time.
    #[allow(clippy::disallowed_methods)] // the only code that reads the system clock
    pub fn new() -> Self {
        let first = Reading { at: Instant::now(), time: Utc::now() };
        Self { first, last: Arc::new(Mutex::new(first)) }
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for SystemClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SystemClock")
    }
}

impl Clock for SystemClock {
    #[allow(clippy::disallowed_methods)] // the only code that reads the system clock
    fn now(&self) -> DateTime<Utc> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let at = Instant::now();
        let elapsed = TimeDelta::from_std(at.saturating_duration_since(last.at)).unwrap_or(TimeDelta::MAX);
        *last = Reading { time: next_time(last.time, elapsed, Utc::now()), at };
        last.time
    }

    #[allow(clippy::disallowed_methods)] // the only code that reads the system clock
    fn system_time(&self) -> DateTime<Utc> {
        Utc::now()
    }

    fn steady_time(&self) -> DateTime<Utc> {
        self.first.time + self.first.at.elapsed()
    }
}

/// Returns the time to report: the system time, or the last time plus half of `elapsed` if that is later.
fn next_time(last: DateTime<Utc>, elapsed: TimeDelta, system: DateTime<Utc>) -> DateTime<Utc> {
    let slow = last.checked_add_signed(elapsed / 2).unwrap_or(last);
    system.max(slow)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> DateTime<Utc> {
        DateTime::from_timestamp(1_700_000_000 + seconds, 0).expect("a date of this century")
    }

    #[test]
    fn follows_the_system_clock_forward() {
        assert_eq!(next_time(at(0), TimeDelta::seconds(10), at(10)), at(10));
        assert_eq!(next_time(at(0), TimeDelta::seconds(10), at(5_000)), at(5_000));
    }

    #[test]
    fn runs_at_half_speed_until_the_system_clock_has_caught_up() {
        let mut time = at(3_600);
        let mut system = at(0);
        for _ in 0..720 {
            let earlier = time;
            system += TimeDelta::seconds(10);
            time = next_time(time, TimeDelta::seconds(10), system);
            assert!(time > earlier);
        }
        assert_eq!(time, system);
    }

    #[test]
    fn never_runs_backwards() {
        let clock = SystemClock::new();
        let mut earlier = clock.now();
        for _ in 0..1_000 {
            let now = clock.now();
            assert!(now >= earlier);
            earlier = now;
        }
    }
}
