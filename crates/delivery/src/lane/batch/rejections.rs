//! Finds the invalid lines of a rejected batch.
//!
//! The batch is halved down to single lines. Such a line becomes a dead letter if the service has accepted a line of its batch, or
//! a later one. Otherwise it waits, and later lines go first. If several wait, the integration is failing.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_sink::Reason;
use tidegate_store::Position;

use super::BatchLane;
use super::run::{Origin, Run};
use crate::lane::{Gate, later};

/// The integration is failing after this number of rejected lines in a row.
const FAILING_FROM: usize = 3;
/// After this number, only the last batch is halved.
const HALVED_BELOW: usize = 32;
/// The most halvings in a period, so that many invalid lines cannot stop the valid ones. One line in 1,000 takes 10.
const HALVINGS: u32 = 1_000;
const PERIOD: Duration = Duration::from_mins(10);
/// The wait of rejected lines.
const WAIT: Duration = Duration::from_secs(15);
/// Many services refuse lines of this age.
const OLD: TimeDelta = TimeDelta::hours(1);

/// The state of the search for invalid lines.
#[derive(Debug, Default)]
pub(super) struct Search {
    /// The position of the latest accepted line, plus one.
    accepted_to: u64,
    /// The number of different lines that have begun to wait since then.
    in_a_row: usize,
    /// Whether they have filled half of the buffer.
    is_blocked: bool,
    retry_at: Option<DateTime<Utc>>,
    /// The halvings in the present period, and its end.
    halvings: u32,
    period_end: Option<DateTime<Utc>>,
    last_half: u32,
}

/// The state of a rejected line.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rejection {
    /// The line is invalid if the service accepts a line from this position on.
    proof_from: u64,
    /// A batch has the lines of one half only. Other lines have 0.
    pub(super) half: u32,
    has_waited: bool,
}

impl Search {
    /// Returns the state of a line that is rejected for the first time, in a batch that starts at `first`.
    pub(super) fn first_rejection(&self, first: Position) -> Rejection {
        Rejection { proof_from: first.number().max(self.accepted_to), half: 0, has_waited: false }
    }

    /// Counts a halving. Returns `false` if there have been too many.
    fn take_halving(&mut self, now: DateTime<Utc>) -> bool {
        if self.period_end.is_none_or(|end| end <= now) {
            self.period_end = Some(later(now, PERIOD));
            self.halvings = 0;
        }
        self.halvings = self.halvings.saturating_add(1);
        self.halvings <= HALVINGS
    }
}

impl BatchLane {
    /// Records the last accepted line of a call. The rejected lines that wait are sent again.
    pub(super) fn note_accepted(&mut self, last: Position, now: DateTime<Utc>) {
        self.search.accepted_to = self.search.accepted_to.max(last.number().saturating_add(1));
        self.search.in_a_row = 0;
        self.search.is_blocked = false;
        if self.search.retry_at.take().is_some() {
            self.held_until = None;
            for state in self.queue.states_mut().filter(|state| state.rejection.is_some()) {
                state.retry_at = Some(now);
            }
        }
    }

    /// Decides on the lines that one call has rejected. Returns those to send again.
    pub(super) fn judge(&mut self, rejected: Vec<(Run, &Reason)>, gate: &mut Gate, now: DateTime<Utc>) -> Vec<Run> {
        let Some(&(ref first, reason)) = rejected.first() else { return Vec::new() };
        // The newest line is the most likely to pass.
        let has_newest = self.queue.back().is_none_or(|run| run.last() < first.first());
        let is_worth_halving = self.is_invalid(first) || has_newest || self.search.in_a_row < HALVED_BELOW;
        if rejected.len() > 1 && is_worth_halving && self.search.take_halving(now) {
            return self.halve(rejected.into_iter().map(|(line, _)| line).collect(), now);
        }
        // Old lines that fill the buffer would keep out the newer ones, which may be valid.
        let is_filling = self.bytes > self.policy.buffer_bytes / 2;
        self.search.is_blocked |= self.search.in_a_row >= FAILING_FROM && is_filling;
        // Lines that were not halved may be valid, so they wait for the next halvings while there is room.
        let may_give_up = rejected.len() == 1 || is_filling;
        let mut waiting = Vec::new();
        for (mut line, reason) in rejected {
            let is_old = line.events().iter().all(|event| line.state.offered_at - event.at() > OLD);
            if (may_give_up && self.is_invalid(&line)) || (self.search.is_blocked && is_old) {
                self.finish(&line, Some(reason), now);
            } else {
                self.postpone(&mut line, now);
                waiting.push(line);
            }
        }
        if self.search.in_a_row >= FAILING_FROM {
            gate.record_rejections(reason, now);
            // Once all lines were tried, new ones wait too, so that the order is kept.
            if !waiting.is_empty() && self.queue.back().is_none_or(|last| last.state.retry_at > Some(now)) {
                self.held_until = self.held_until.max(self.search.retry_at);
            }
        }
        waiting
    }

    fn halve(&mut self, mut lines: Vec<Run>, now: DateTime<Utc>) -> Vec<Run> {
        let size = lines.len().div_ceil(2);
        for half in lines.chunks_mut(size) {
            self.search.last_half = self.search.last_half.checked_add(1).unwrap_or(1);
            for line in half {
                line.state.retry_at = Some(now);
                line.state.rejection =
                    line.state.rejection.map(|known| Rejection { half: self.search.last_half, ..known });
            }
        }
        lines
    }

    fn postpone(&mut self, line: &mut Run, now: DateTime<Utc>) {
        self.search.retry_at.take_if(|at| *at <= now);
        line.state.retry_at = Some(*self.search.retry_at.get_or_insert(later(now, WAIT)));
        let have_others_passed = self.is_invalid(line);
        if let Some(rejection) = &mut line.state.rejection {
            self.search.in_a_row += usize::from(!rejection.has_waited && !have_others_passed);
            rejection.has_waited = true;
            rejection.half = 0;
        }
    }

    fn is_invalid(&self, line: &Run) -> bool {
        let was_letter = matches!(line.state.origin, Origin::DeadLetter(id) if self.again.has(id));
        was_letter || line.state.rejection.is_some_and(|rejection| self.search.accepted_to > rejection.proof_from)
    }
}
