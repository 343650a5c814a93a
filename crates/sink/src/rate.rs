use std::time::Duration;

/// A maximum rate of calls, as a token bucket that holds `calls` and refills evenly.
///
/// After a quiet time, `calls` start at once, so one period can have almost twice as many. If the service counts strictly, use
/// [`without_burst`](Self::without_burst).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    calls: u32,
    per: Duration,
}

impl Rate {
    /// Creates a rate of `calls` (at least 1) in each period `per` (1 ms to 1 day).
    pub fn new(calls: u32, per: Duration) -> Self {
        Self { calls: calls.max(1), per: per.clamp(Duration::from_millis(1), Duration::from_hours(24)) }
    }

    /// Spaces the calls evenly, so that no period has more than `calls`.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use tidegate_sink::Rate;
    /// let rate = Rate::new(4, Duration::from_secs(60)).without_burst();
    /// assert_eq!(rate, Rate::new(1, Duration::from_secs(15)));
    /// ```
    pub fn without_burst(self) -> Self {
        let nanos = self.per.as_nanos().div_ceil(self.calls.into());
        Self { calls: 1, per: u64::try_from(nanos).map_or(self.per, Duration::from_nanos) }
    }

    /// Returns the number of calls in each period.
    pub fn calls(&self) -> u32 {
        self.calls
    }

    /// Returns the period.
    pub fn per(&self) -> Duration {
        self.per
    }
}
