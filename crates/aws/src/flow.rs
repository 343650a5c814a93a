//! Limits the parallel requests of a sink.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// The number of requests that a delivery may run at once. A sink keeps it between deliveries.
///
/// It starts at one, grows by one with each accepted request, and halves with each other one. So a working service gets the
/// maximum within a few round trips, and a failing one gets single requests.
#[derive(Debug)]
pub struct Concurrency {
    limit: AtomicUsize,
    max: usize,
}

impl Concurrency {
    /// Creates a limit that grows up to `max`.
    pub fn new(max: usize) -> Self {
        Self { limit: AtomicUsize::new(1), max }
    }

    /// Returns the current limit, at least 1.
    pub fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    /// Records the result of a request.
    pub fn record(&self, is_accepted: bool) {
        let limit = if is_accepted { self.limit() + 1 } else { self.limit() / 2 };
        self.limit.store(limit.min(self.max).max(1), Ordering::Relaxed);
    }
}

/// Keeps the requests of one operation within a quota of AWS.
#[derive(Debug)]
pub struct Quota {
    interval: Duration,
    /// When the requests so far would have ended at an even rate.
    busy_until: Mutex<Option<Instant>>,
}

impl Quota {
    /// How far requests may run ahead of the even rate.
    const BURST: Duration = Duration::from_millis(250);

    /// Allows at most `requests` in any second: a fifth of them at once, and the others evenly.
    pub fn per_second(requests: u32) -> Self {
        Self { interval: (Duration::from_secs(1) + Self::BURST) / requests.max(1), busy_until: Mutex::default() }
    }

    /// Waits until the next request may start.
    pub async fn wait(&self) {
        let now = Instant::now();
        let end = {
            let mut busy_until = self.busy_until.lock().unwrap_or_else(PoisonError::into_inner);
            let end = busy_until.map_or(now, |until| until.max(now)) + self.interval;
            *busy_until.insert(end)
        };
        if end > now + Self::BURST {
            sleep_until(end - Self::BURST).await;
        }
    }
}
