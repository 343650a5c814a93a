use std::time::Duration;

use chrono::TimeDelta;

/// A histogram of the times from the start of issues to their acknowledgement, or to their end.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResponseTimes {
    /// The number of issues.
    pub count: u64,
    /// The number of issues whose time is between the previous one of the [`LIMITS`](Self::LIMITS) and this one.
    pub durations: [u64; Self::LIMITS.len()],
    /// The sum of all times.
    pub total_duration: Duration,
}

impl ResponseTimes {
    /// The upper limits of the times, ascending. Longer times are only included in `count`.
    pub const LIMITS: [Duration; 8] = [
        Duration::from_mins(1),
        Duration::from_mins(5),
        Duration::from_mins(15),
        Duration::from_mins(30),
        Duration::from_hours(1),
        Duration::from_hours(4),
        Duration::from_hours(12),
        Duration::from_hours(24),
    ];

    pub(crate) fn add(&mut self, time: TimeDelta) {
        let time = time.to_std().unwrap_or_default();
        self.count += 1;
        self.total_duration = self.total_duration.saturating_add(time);
        if let Some((count, _)) = self.durations.iter_mut().zip(Self::LIMITS).find(|(_, limit)| time <= *limit) {
            *count += 1;
        }
    }
}
