use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::time;

/// The real time in which a cluster is expected to start after it was built.
const START: Duration = Duration::from_secs(5);

/// The scale between real and simulated time. Both are equal at `origin`, which must stay the same for a cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scale {
    pub(crate) origin: DateTime<Utc>,
    /// Finite and above zero.
    pub(crate) speed: f64,
}

impl Scale {
    /// Returns a scale whose simulated time is not ahead of the real time, during a story that starts soon after `now`.
    /// Detectors write simulated times into their texts.
    pub(crate) fn new(now: DateTime<Utc>, speed: f64, story: Duration) -> Self {
        let scale = Self { origin: time::truncate(now), speed };
        if speed <= 1.0 {
            return scale;
        }
        // Faster time begins in the past, and reaches the real time after the end.
        let length = TimeDelta::from_std(scale.to_real(story).saturating_add(START)).unwrap_or(TimeDelta::MAX);
        Self { origin: time::truncate(add(scale.origin, length, 1.0)), speed }
    }

    pub(crate) fn simulated_time(self, real: DateTime<Utc>) -> DateTime<Utc> {
        add(self.origin, real - self.origin, self.speed)
    }

    /// Converts a time that was calculated from real milliseconds back to the same millisecond.
    pub(crate) fn real_time(self, simulated: DateTime<Utc>) -> DateTime<Utc> {
        let real = add(self.origin, simulated - self.origin, 1.0 / self.speed);
        time::truncate(real.checked_add_signed(TimeDelta::microseconds(500)).unwrap_or(real))
    }

    pub(crate) fn to_real(self, simulated: Duration) -> Duration {
        Duration::try_from_secs_f64(simulated.as_secs_f64() / self.speed).unwrap_or(Duration::MAX)
    }

    pub(crate) fn to_simulated(self, real: Duration) -> Duration {
        Duration::try_from_secs_f64(real.as_secs_f64() * self.speed).unwrap_or(Duration::MAX)
    }
}

/// Adds `delta` times `factor` to `start`, within the range of dates.
fn add(start: DateTime<Utc>, delta: TimeDelta, factor: f64) -> DateTime<Utc> {
    let seconds = delta.as_seconds_f64() * factor;
    let size = Duration::try_from_secs_f64(seconds.abs()).ok().and_then(|size| TimeDelta::from_std(size).ok());
    let size = size.unwrap_or(TimeDelta::MAX);
    if seconds < 0.0 {
        start.checked_sub_signed(size).unwrap_or(DateTime::<Utc>::MIN_UTC)
    } else {
        start.checked_add_signed(size).unwrap_or(DateTime::<Utc>::MAX_UTC)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: i64) -> DateTime<Utc> {
        DateTime::from_timestamp_millis(1_795_489_200_000 + millis).expect("a valid time")
    }

    #[test]
    fn converts_times_back_to_the_same_millisecond() {
        for speed in [0.1, 1.0, 3.0, 24.0, 1_000.0] {
            let scale = Scale { origin: at(0), speed };
            for millis in [0, 1, 7, 417, 999, 37_499, 86_400_123, -1, -3_333, -600_001] {
                assert_eq!(scale.real_time(scale.simulated_time(at(millis))), at(millis), "{millis} at {speed}");
            }
        }
    }

    #[test]
    fn converts_durations_and_earlier_times() {
        let scale = Scale { origin: at(0), speed: 24.0 };
        assert_eq!((scale.simulated_time(at(1_000)), scale.simulated_time(at(-1_000))), (at(24_000), at(-24_000)));
        assert_eq!(scale.to_real(Duration::from_mins(2)), Duration::from_secs(5));
        assert_eq!(scale.to_simulated(Duration::from_secs(5)), Duration::from_mins(2));
    }

    #[test]
    fn simulated_time_is_never_in_the_future() {
        let story = Duration::from_mins(15);
        for speed in [0.1, 1.0, 24.0, 120.0] {
            let scale = Scale::new(at(0), speed, story);
            for now in [at(0), at(4_000) + scale.to_real(story)] {
                assert!(scale.simulated_time(now) <= now, "{now} at {speed}");
            }
        }
    }

    #[test]
    fn stays_within_the_range_of_dates() {
        let fast = Scale { origin: DateTime::UNIX_EPOCH, speed: 1e300 };
        assert_eq!(fast.simulated_time(at(0)), DateTime::<Utc>::MAX_UTC);
        assert_eq!(fast.simulated_time(DateTime::UNIX_EPOCH - TimeDelta::seconds(1)), DateTime::<Utc>::MIN_UTC);
        let slow = Scale { speed: 1e-300, ..fast };
        assert_eq!(slow.to_real(Duration::from_secs(1)), Duration::MAX);
        assert_eq!(slow.real_time(at(0)).timestamp(), 253_402_300_799, "the end of the year 9999");
    }
}
