//! The times of the requests to many nodes. The first ones are spread out, so that their responses are not all in memory at
//! once. Later ones go in groups, because waking up for each request costs more than the request.
//!
//! The samples of one group also share a write to the bulk log, because a sync costs more than the samples of one response.

use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The time between two first requests: a few times as long as a response takes to process.
const STEP: Duration = Duration::from_millis(2);
/// The number of requests that start without a delay.
const BURST: u32 = 50;

/// The number of times in an interval at which regular requests start. With many nodes, more slots take more CPU time, and
/// fewer take more memory.
const SLOTS: u32 = 40;

#[derive(Debug, Default)]
pub(crate) struct Ramp {
    /// The start of the first slot.
    origin: OnceLock<Instant>,
    /// The last reserved time, before the burst is subtracted.
    last: Mutex<Option<Instant>>,
}

impl Ramp {
    /// Returns the start of the slot of `at`, for requests that repeat every `interval`.
    pub(crate) fn align(&self, at: Instant, interval: Duration) -> Instant {
        let since_origin = at - *self.origin.get_or_init(Instant::now);
        let excess = since_origin.as_nanos().checked_rem((interval / SLOTS).as_nanos());
        at - Duration::from_nanos_u128(excess.unwrap_or_default())
    }

    /// Reserves the time of a first request, and returns its delay from `now`. It is less than `limit`.
    pub(crate) fn delay(&self, now: Instant, limit: Duration) -> Duration {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let next = last.map_or(now, |last| last.max(now)) + STEP;
        *last = Some(next);
        let delay = (next - now).saturating_sub(STEP * BURST);
        // Requests beyond the limit start from the beginning again, so that they stay spread out.
        limit.mul_f64((delay.as_secs_f64() / limit.max(STEP).as_secs_f64()).fract())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn spreads_only_large_numbers_of_requests_and_keeps_the_limit() {
        let (ramp, now, limit) = (Ramp::default(), Instant::now(), Duration::from_secs(1));
        let delays: Vec<Duration> = (0..1_050).map(|_| ramp.delay(now, limit)).collect();
        assert_eq!(delays[..50], [Duration::ZERO; 50]);
        for tenth in 0..10 {
            let count = delays[50..].iter().filter(|delay| delay.as_millis() / 100 == tenth).count();
            assert!((95..=105).contains(&count), "{count} requests in tenth {tenth}");
        }
        assert!(delays.iter().all(|delay| *delay < limit));
        assert_eq!(ramp.delay(now + Duration::from_secs(3), limit), Duration::ZERO, "a node that is added later");
    }

    #[tokio::test(start_paused = true)]
    async fn requests_move_to_the_start_of_their_slot() {
        let (ramp, now) = (Ramp::default(), Instant::now());
        let aligned = |millis| ramp.align(now + Duration::from_millis(millis), Duration::from_secs(15)) - now;
        assert_eq!([0, 374, 375, 15_600].map(|millis| aligned(millis).as_millis()), [0, 0, 375, 15_375]);
    }
}
