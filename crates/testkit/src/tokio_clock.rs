use chrono::{DateTime, Utc};
use tidegate_base::Clock;
use tokio::time::Instant;

/// A clock that follows tokio's time.
///
/// Pass it to the router and its sources in a `#[tokio::test(start_paused = true)]`, and hours pass in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct TokioClock {
    start: DateTime<Utc>,
    created: Instant,
}

impl TokioClock {
    /// Creates a clock that starts at the time of the [samples](crate::sample::at).
    pub fn new() -> Self {
        Self::starting_at(crate::sample::at())
    }

    /// Creates a clock that starts at `start`.
    pub fn starting_at(start: DateTime<Utc>) -> Self {
        Self { start, created: Instant::now() }
    }
}

impl Default for TokioClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for TokioClock {
    fn now(&self) -> DateTime<Utc> {
        self.start + self.created.elapsed()
    }
}
