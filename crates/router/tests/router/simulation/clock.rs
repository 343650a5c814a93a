//! A clock that stands still during a round, so that all times are exact.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicU32, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;

/// A time or a duration, in rounds.
pub(super) type Round = u32;

/// Clones show the same time.
#[derive(Debug, Clone)]
pub(super) struct RoundClock {
    length: Duration,
    round: Arc<AtomicU32>,
    /// The milliseconds after the time of the round; negative before it.
    offset: Arc<AtomicI32>,
    /// The rounds by which the machine's clock is ahead.
    ahead: Arc<AtomicI32>,
}

impl RoundClock {
    pub(super) fn new(length: Duration) -> Self {
        Self { length, round: Arc::default(), offset: Arc::default(), ahead: Arc::default() }
    }

    pub(super) fn round(&self) -> Round {
        self.round.load(Ordering::Relaxed)
    }

    pub(super) fn set_round(&self, round: Round) {
        self.round.store(round, Ordering::Relaxed);
        self.set_offset(0);
    }

    pub(super) fn set_offset(&self, milliseconds: i32) {
        self.offset.store(milliseconds, Ordering::Relaxed);
    }

    /// Lets a millisecond pass within the round.
    pub(super) fn nudge(&self) {
        self.offset.fetch_add(1, Ordering::Relaxed);
    }

    /// Sets the machine's clock forward, or back.
    pub(super) fn step(&self, rounds: i32) {
        self.ahead.fetch_add(rounds, Ordering::Relaxed);
    }
}

impl Clock for RoundClock {
    fn now(&self) -> DateTime<Utc> {
        let offset = TimeDelta::milliseconds(self.offset.load(Ordering::Relaxed).into());
        DateTime::from_timestamp(1_795_489_200, 0).expect("24 November 2026") + self.length * self.round() + offset
    }

    fn system_time(&self) -> DateTime<Utc> {
        self.now() + TimeDelta::from_std(self.length).expect("a short time") * self.ahead.load(Ordering::Relaxed)
    }
}
