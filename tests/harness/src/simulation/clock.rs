use chrono::{DateTime, Utc};
use tidegate_base::Clock;
use tidegate_testkit::{TokioClock, sample};
use tokio::time::Instant;

/// A [`TokioClock`] that also converts between its times and tokio's.
#[derive(Debug, Clone, Copy)]
pub struct SimulatedClock {
    clock: TokioClock,
    start: Instant,
}

impl SimulatedClock {
    pub fn new() -> Self {
        Self { clock: TokioClock::new(), start: Instant::now() }
    }

    /// Returns the seconds since the start.
    pub fn seconds(&self) -> f64 {
        self.start.elapsed().as_secs_f64()
    }

    /// Converts a time of this clock to an instant.
    pub fn instant(&self, at: DateTime<Utc>) -> Instant {
        self.start + (at - sample::at()).to_std().unwrap_or_default()
    }
}

impl Clock for SimulatedClock {
    fn now(&self) -> DateTime<Utc> {
        self.clock.now()
    }
}
