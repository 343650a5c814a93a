use serde::{Deserialize, Serialize};

use crate::resources::{State, Tracked};
use crate::sequence::{CompiledRule, Rules, Sequence};

/// The share of the limit by which the lag of a member that is catching up must shrink to count as progress.
const STEP: f64 = 1.0 / 64.0;

/// The log positions of a node and its leader in one round, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Lag {
    pub(super) written: u64,
    pub(super) leader_written: u64,
    /// Whether the node is the leader.
    pub(super) leads: bool,
    pub(super) catching_up: bool,
}

impl Lag {
    /// Returns the lag. It is zero if the node is ahead, because it was queried a moment later.
    pub(super) fn bytes(self) -> f64 {
        self.leader_written.saturating_sub(self.written) as f64
    }
}

/// The state of a node.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Follower {
    over: Option<Over>,
    under: Sequence,
    #[serde(skip)]
    reported: Option<Lag>,
}

/// Consecutive rounds with too much lag. Times are in milliseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Over {
    /// When they began, or when the lag of a member that is catching up last shrank.
    since: i64,
    /// The lag at that time.
    then: f64,
    /// The lowest lag of a member that is catching up.
    low: f64,
    catching_up: bool,
    rounds: u32,
}

/// How long the lag has been too high, in milliseconds, and the lag at the start.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Behind {
    pub(super) held: i64,
    pub(super) then: f64,
}

/// The effect of a round.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum LagChange {
    /// No change.
    Same,
    /// The issue is open; `None` if the lag is below the limit but not for long enough yet.
    Met(Option<Behind>),
    Cleared,
}

impl Over {
    fn new(at: i64, lag: f64, catching_up: bool) -> Self {
        Self { since: at, then: lag, low: lag, catching_up, rounds: 0 }
    }

    fn extend(&mut self, at: i64, lag: f64, catching_up: bool, step: f64) {
        if catching_up && !self.catching_up {
            self.low = lag;
        } else if catching_up && lag + step <= self.low {
            *self = Self::new(at, lag, true);
        }
        self.catching_up = catching_up;
        self.rounds = self.rounds.saturating_add(1);
    }

    fn is_met(&self, at: i64, open: &CompiledRule) -> bool {
        self.rounds >= open.span.count && at - self.since >= open.span.milliseconds
    }
}

impl Follower {
    /// Returns the last lag of a node without an issue, if it is above the limit.
    pub(super) fn pending(&self) -> Option<Lag> {
        self.over.and(self.reported)
    }
}

impl State for Follower {
    fn reset(&mut self) {
        self.over = None;
        self.under.end();
    }

    fn skip(&mut self, pause: i64) {
        if let Some(over) = &mut self.over {
            over.since += pause;
        }
        self.under.skip(pause);
    }

    fn has_progress(&self) -> bool {
        self.over.is_some() || self.under.since().is_some()
    }
}

impl Tracked<Follower> {
    /// Processes a round.
    pub(super) fn round(&mut self, rules: &Rules, lag: Lag, at: i64) -> LagChange {
        let was_unknown = self.clear_unknown();
        let bytes = lag.bytes();
        let state = &mut self.state;
        if bytes > rules.open.limit {
            let over = state.over.get_or_insert_with(|| Over::new(at, bytes, lag.catching_up));
            // At least one byte, or a constant lag would count as progress.
            over.extend(at, bytes, lag.catching_up, (rules.open.limit * STEP).max(1.0));
        } else {
            state.over = None;
        }
        if !self.is_open() {
            if !self.state.over.is_some_and(|over| over.is_met(at, &rules.open)) {
                self.state.reported = Some(lag);
                return LagChange::Same;
            }
            self.open(self.state.over.map_or(at, |over| over.since));
            return self.met(lag, at);
        }
        if bytes >= rules.close.limit {
            self.state.under.end();
        } else if self.state.under.extend(at, rules.close.span) {
            self.state.reset();
            self.state.reported = None;
            self.close();
            return LagChange::Cleared;
        }
        if self.state.reported == Some(lag) && !was_unknown { LagChange::Same } else { self.met(lag, at) }
    }

    fn met(&mut self, lag: Lag, at: i64) -> LagChange {
        self.state.reported = Some(lag);
        LagChange::Met(self.state.over.map(|over| Behind { held: at - over.since, then: over.then }))
    }
}
