//! Counts the rounds with and without a fault.

use serde::{Deserialize, Serialize};

use crate::resources::State;
use crate::sequence::{Sequence, Span};

/// The recent rounds of a node, or of a cluster as a whole.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Streak {
    bad: Sequence,
    good: Sequence,
    /// The fault in the last round.
    #[serde(skip)]
    pub(super) alert: Option<Box<super::Alert>>,
    /// Whether that fault is too new to be more than an observation.
    #[serde(skip)]
    pub(super) is_brief: bool,
}

impl State for Streak {
    const IS_INDEPENDENT_OF_ISSUE: bool = true;

    fn reset(&mut self) {
        *self = Self::default();
    }

    fn skip(&mut self, pause: i64) {
        self.bad.skip(pause);
        self.good.skip(pause);
    }
}

impl Streak {
    /// Adds a round with a fault. Returns whether the fault has lasted for `span`.
    pub(super) fn add_bad(&mut self, at: i64, span: Span) -> bool {
        self.good.end();
        self.bad.extend(at, span)
    }

    /// Adds a round without a fault. Returns whether there was none for `span`.
    pub(super) fn add_good(&mut self, at: i64, span: Span) -> bool {
        self.alert = None;
        self.good.extend(at, span)
    }

    /// Returns the milliseconds since the first round with the fault.
    pub(super) fn lasted(&self, at: i64) -> i64 {
        at - self.bad.since().unwrap_or(at)
    }

    pub(super) fn has_fault(&self) -> bool {
        self.bad.since().is_some()
    }

    /// Returns the number of rounds since the last fault.
    pub(super) fn good_rounds(&self) -> u32 {
        self.good.count()
    }
}
