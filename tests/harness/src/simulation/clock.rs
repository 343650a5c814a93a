use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tokio::time::Instant;

/// 24 November 2026.
const START: DateTime<Utc> = DateTime::from_timestamp(1_795_489_200, 0).expect("a valid time");

/// A clock with the paused time of tokio, which advances only while all tasks wait.
#[derive(Debug, Clone, Copy)]
pub struct SimulatedClock {
    start: Instant,
}

impl SimulatedClock {
    pub fn new() -> Self {
        Self { start: Instant::now() }
    }

    /// Returns the seconds since the start.
    pub fn seconds(&self) -> f64 {
        self.start.elapsed().as_secs_f64()
    }

    /// Converts a time of this clock to an instant.
    pub fn instant(&self, at: DateTime<Utc>) -> Instant {
        self.start + (at - START).to_std().unwrap_or_default()
    }
}

impl Clock for SimulatedClock {
    fn now(&self) -> DateTime<Utc> {
        START + TimeDelta::from_std(self.start.elapsed()).expect("a short simulation")
    }
}
