//! Limits the parallel requests of a sink.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::stream::{FuturesUnordered, Next, StreamExt as _};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep_until};

/// The number of requests that a delivery may run at once. A sink keeps it between deliveries.
///
/// It starts at one, grows by one with each accepted request, and halves with each other one. So a working service gets the
/// maximum within a few round trips, and a failing one gets single requests.
#[derive(Debug)]
pub struct Concurrency {
    limit: AtomicUsize,
    max: usize,
    total: Option<Semaphore>,
}

impl Concurrency {
    /// Creates a limit that grows up to `max`.
    pub fn new(max: usize) -> Self {
        Self { limit: AtomicUsize::new(1), max, total: None }
    }

    /// Limits the requests of all deliveries together, if `total` is set.
    pub fn with_total(self, total: Option<u16>) -> Self {
        let Some(total) = total.map(|total| usize::from(total.max(1))) else { return self };
        Self { max: self.max.min(total), total: Some(Semaphore::new(total)), ..self }
    }

    /// Waits until the total allows another request. Keep the result until its response.
    pub async fn acquire(&self) -> Option<SemaphorePermit<'_>> {
        self.total.as_ref()?.acquire().await.ok()
    }

    /// Returns the current limit, at least 1.
    pub fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    /// Starts waiting requests up to the limit. Returns the next result, or `None` if none is running.
    pub fn next_result<'a, F: Future>(
        &self,
        running: &'a mut FuturesUnordered<F>,
        waiting: impl Iterator<Item = F>,
    ) -> Next<'a, FuturesUnordered<F>> {
        running.extend(waiting.take(self.limit().saturating_sub(running.len())));
        running.next()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn total_limits_the_requests_of_all_deliveries() {
        let concurrency = Concurrency::new(10).with_total(Some(2));
        let acquire = async || tokio::time::timeout(Duration::from_secs(1), concurrency.acquire()).await;
        let running = [acquire().await, acquire().await, acquire().await];
        assert_eq!(running.map(|result| result.is_ok()), [true, true, false]);
        assert!(acquire().await.is_ok());
    }
}
