//! A clock that begins in the past, runs as fast as the machine can, and then continues as the system clock.
//!
//! The agent and the simulated nodes all use it and tokio's timers. So the past has the same times and durations as if the
//! agent had run then.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate::base::{Clock, SystemClock};
use tokio::time::{Instant, pause, resume, sleep};

/// The clock skips the last part of the past, which grows again while it is played.
const SKIPPED: Duration = Duration::from_millis(100);

/// Clones are the same clock.
#[derive(Clone)]
pub(super) struct DemoClock {
    start: (DateTime<Utc>, Instant),
    system: SystemClock,
    has_caught_up: Arc<AtomicBool>,
}

impl DemoClock {
    pub(super) fn starting_ago(past: Duration) -> Self {
        let system = SystemClock::new();
        Self { start: (system.now() - past, Instant::now()), system, has_caught_up: Arc::default() }
    }

    /// Lets each timer of the runtime expire as soon as all tasks wait, until the clock has reached the present.
    ///
    /// The runtime must have one thread, and its tasks must not wait for other threads or processes meanwhile.
    pub(super) async fn catch_up(&self) {
        let _paused = PausedTime::new();
        while let Some(left) = (self.system.now() - self.now()).to_std().ok().filter(|left| *left > SKIPPED) {
            sleep(left).await;
        }
        self.has_caught_up.store(true, Ordering::Relaxed);
    }
}

impl Clock for DemoClock {
    fn now(&self) -> DateTime<Utc> {
        let (time, instant) = self.start;
        if self.has_caught_up.load(Ordering::Relaxed) { self.system.now() } else { time + instant.elapsed() }
    }
}

/// Pauses tokio's time until it is dropped. The stop after an early Ctrl-C needs real time too.
struct PausedTime;

impl PausedTime {
    fn new() -> Self {
        pause();
        Self
    }
}

impl Drop for PausedTime {
    fn drop(&mut self) {
        resume();
    }
}
