//! The times of the rounds of gossip: regular while all is well, frequent while something is wrong.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::select;
use tidegate_detect::ClusterConsensus;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

/// The longest time between rounds while something is wrong. Nodes exchange gossip every 2 s.
const LONGEST_RECHECK: Duration = Duration::from_secs(3);

/// The intervals of a cluster, in the time of its nodes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Intervals {
    pub(crate) regular: Duration,
    pub(crate) confirm: Duration,
    /// The speed of the nodes' time relative to real time.
    pub(crate) pace: f64,
}

impl Intervals {
    /// Returns the time between frequent rounds. It divides `confirm`, so that a round is due when that has passed.
    fn recheck(self) -> Duration {
        let rounds = self.confirm.div_duration_f64(LONGEST_RECHECK).ceil().max(1.0);
        self.confirm.div_f64(rounds)
    }

    /// Converts a duration to real time.
    pub(crate) fn real(self, duration: Duration) -> Duration {
        Duration::try_from_secs_f64(duration.as_secs_f64() / self.pace).unwrap_or(duration)
    }
}

#[derive(Debug)]
pub(crate) struct Schedule {
    interval: Duration,
    recheck: Duration,
    next: Instant,
    next_regular: Instant,
    /// The number of good rounds that are still needed for a return to the regular interval.
    rechecks_left: u32,
    /// Starts a round at once.
    trigger: Arc<Notify>,
}

impl Schedule {
    /// Schedules the first round at once and the second after half an interval to a whole one, depending on `phase` (0
    /// to 1), so that the requests to clusters that start together spread out.
    pub(crate) fn new(intervals: Intervals, phase: f64, trigger: Arc<Notify>) -> Self {
        let now = Instant::now();
        let interval = intervals.real(intervals.regular);
        Self {
            interval,
            recheck: intervals.real(intervals.recheck()),
            next: now,
            next_regular: now + interval.mul_f64(0.5 + phase.clamp(0.0, 1.0) / 2.0),
            rechecks_left: 0,
            trigger,
        }
    }

    /// Waits for the next round.
    pub(crate) async fn wait(&self) {
        let due = sleep_until(self.next).boxed();
        if self.is_rechecking() {
            due.await;
            // This round replaces one that was triggered in the meantime.
            self.trigger.notified().now_or_never();
        } else {
            select(self.trigger.notified().boxed(), due).await;
        }
    }

    /// Returns whether the rounds are frequent.
    pub(crate) fn is_rechecking(&self) -> bool {
        self.rechecks_left > 0
    }

    /// Returns whether the time of a regular round has come since the last round.
    pub(crate) fn is_regular_due(&self) -> bool {
        self.next_regular <= Instant::now()
    }

    /// Schedules the round after the one that started at `began`.
    pub(crate) fn finish_round(&mut self, began: Instant, is_bad: bool) {
        while self.next_regular <= began {
            self.next_regular += self.interval;
        }
        self.rechecks_left =
            if is_bad { ClusterConsensus::ROUNDS_TO_RECOVER } else { self.rechecks_left.saturating_sub(1) };
        self.next = if self.is_rechecking() { began + self.recheck } else { self.next_regular };
    }
}
