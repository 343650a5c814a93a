//! Counts the rounds with and without a fault.

use super::timing::Span;
use crate::tracker::State;

/// The recent rounds of a node, or of a cluster as a whole.
#[derive(Debug, Default)]
pub(super) struct Streak {
    bad: Run,
    good: Run,
}

/// Rounds with the same result.
#[derive(Debug, Clone, Copy, Default)]
struct Run {
    rounds: u32,
    /// The time of the first round, in milliseconds.
    since: i64,
}

impl State for Streak {
    fn reset(&mut self) {
        *self = Self::default();
    }
}

impl Streak {
    /// Adds a round with a fault. Returns whether the fault has lasted for `span`.
    pub(super) fn add_bad(&mut self, at: i64, span: Span) -> bool {
        self.good = Run::default();
        self.bad.add(at, span)
    }

    /// Adds a round without a fault. Returns whether there was none for `span`.
    pub(super) fn add_good(&mut self, at: i64, span: Span) -> bool {
        self.good.add(at, span)
    }

    /// Returns the number of rounds since the last fault.
    pub(super) fn good_rounds(&self) -> u32 {
        self.good.rounds
    }
}

impl Run {
    fn add(&mut self, at: i64, span: Span) -> bool {
        if self.rounds == 0 {
            self.since = at;
        }
        self.rounds = self.rounds.saturating_add(1);
        self.rounds >= span.rounds && at - self.since >= span.milliseconds
    }
}
