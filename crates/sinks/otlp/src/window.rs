//! Limits the events in flight, so that parallel requests to a slow endpoint do not all time out.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// The smallest window, in bytes of events in memory: about three requests.
const SMALLEST: u32 = 1_536 * 1024;
/// The largest window, which exceeds a batch.
const LARGEST: u32 = 16 << 20;
/// The least size that an event counts with, so that the window also limits their number.
pub(crate) const SMALLEST_EVENT: usize = 256;

/// The bytes that the endpoint accepts in a third of the timeout, at the rate of the last call.
pub(crate) struct Window {
    bytes: AtomicU32,
    time: Duration,
}

impl Window {
    pub(crate) fn new(timeout: Duration) -> Self {
        Self { bytes: AtomicU32::new(SMALLEST), time: timeout / 3 }
    }

    pub(crate) fn bytes(&self) -> u32 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Records the accepted bytes of a call, and its duration.
    pub(crate) fn record(&self, accepted: usize, duration: Duration) {
        let bytes = (accepted as u128).saturating_mul(self.time.as_millis()) / duration.as_millis().max(1);
        self.bytes.store(u32::try_from(bytes).unwrap_or(LARGEST).clamp(SMALLEST, LARGEST), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follows_the_rate_of_the_last_call() {
        let window = Window::new(Duration::from_secs(15));
        for (mebibytes, seconds, expected) in [(2, 0, LARGEST), (4, 10, 2 << 20), (0, 0, SMALLEST), (1, 14, SMALLEST)] {
            window.record(mebibytes << 20, Duration::from_secs(seconds));
            assert_eq!(window.bytes(), expected);
        }
    }
}
