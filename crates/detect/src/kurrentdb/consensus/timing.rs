//! Converts numbers of rounds to durations, for a source that polls more often while something is wrong.

use std::time::Duration;

use tidegate_event::Sample;

use super::ClusterConsensus;
use crate::clock::to_ms;
use crate::sequence::Span;

/// Rounds are not exactly on time.
const TOLERANCE: f64 = 0.95;

/// The polling intervals of a cluster in seconds. Without samples both are zero, so that every round counts.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Timing {
    interval: f64,
    confirm: f64,
}

impl Timing {
    pub(super) fn observe(&mut self, sample: &Sample) {
        match &*sample.name {
            ClusterConsensus::INTERVAL_METRIC => self.interval = sample.value(),
            ClusterConsensus::CONFIRM_METRIC => self.confirm = sample.value(),
            _ => {}
        }
    }

    /// Returns how long a fault must last. The second round is the confirming one, and later ones are regular.
    pub(super) fn to_open(self, rounds: u32) -> Span {
        let seconds = match rounds {
            0 | 1 => 0.0,
            2 => self.confirm,
            _ => self.interval * f64::from(rounds - 2),
        };
        span(rounds, seconds)
    }

    /// Returns how long a fault must be absent to close its issue.
    pub(super) fn to_close(self, rounds: u32) -> Span {
        let seconds = self.interval * f64::from(rounds.saturating_sub(1));
        span(rounds.max(self.rounds_to_end()), seconds)
    }

    /// Returns the number of rounds without a fault that end it. A single one of the frequent rounds proves little: a
    /// node in a crash loop, or behind a broken link, looks healthy for a second.
    pub(super) fn rounds_to_end(self) -> u32 {
        if self.confirm > 0.0 { ClusterConsensus::ROUNDS_TO_RECOVER } else { 1 }
    }
}

fn span(rounds: u32, seconds: f64) -> Span {
    let duration = Duration::try_from_secs_f64(seconds * TOLERANCE).unwrap_or_default();
    Span { count: rounds, milliseconds: to_ms(duration) }
}
