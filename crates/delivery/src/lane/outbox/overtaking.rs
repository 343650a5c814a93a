//! Lets a new episode overtake a close that the service refuses.
//!
//! If the new episode is refused too, the fault is that of the service, and both keep waiting. If it passes, the close is tried
//! once more. If that passes too, the new episode is sent again, because the close may have resolved it.

use chrono::{DateTime, Utc};
use tidegate_sink::Receipt;

use super::entry::Entry;
use super::settle::Ended;

#[derive(Debug, Default)]
pub(super) enum Overtaking {
    #[default]
    No,
    /// The last episode has the next attempt.
    Next,
    /// The service has accepted the last episode, so a rejection of the close is final.
    Passed(Box<Passed>),
}

/// The accepted delivery of the last episode. It counts once the closes before it are given up.
#[derive(Debug)]
pub(super) struct Passed {
    pub(super) ended: Ended,
    pub(super) receipt: Option<Receipt>,
}

impl Entry {
    /// Gives the next attempt to the last episode, if that is due and has not had one. Returns whether it does.
    pub(super) fn overtake(&mut self, now: DateTime<Utc>) -> bool {
        let overtakes = !self.has_passed() && self.has_due_successor(now);
        if overtakes {
            self.overtaking = Overtaking::Next;
            self.not_before = None;
        }
        overtakes
    }

    /// Lets the close go first again, unless the last episode has passed.
    pub(super) fn stop_overtaking(&mut self) {
        if matches!(self.overtaking, Overtaking::Next) {
            self.overtaking = Overtaking::No;
        }
    }

    /// Ends the overtaking if there is no need for it any more.
    pub(super) fn check_overtaking(&mut self, now: DateTime<Utc>) {
        if self.in_flight.is_none() && !self.has_due_successor(now) {
            self.overtaking = Overtaking::No;
        }
    }

    /// Returns the number of episodes that the next attempt skips.
    pub(super) fn overtaken(&self) -> usize {
        if matches!(self.overtaking, Overtaking::Next) { self.episodes.len().saturating_sub(1) } else { 0 }
    }

    /// Returns whether the service has accepted the very event that waits in the last episode.
    pub(super) fn has_passed(&self) -> bool {
        let Overtaking::Passed(passed) = &self.overtaking else { return false };
        let pending = self.episodes.last().and_then(|last| last.pending.as_ref());
        pending.is_some_and(|pending| pending.identity() == passed.ended.waiting.identity())
    }

    fn has_due_successor(&self, now: DateTime<Utc>) -> bool {
        let [_, .., last] = self.episodes.as_slice() else { return false };
        let open = last.pending.as_ref().filter(|waiting| !waiting.stamp().closes && !self.is_held);
        open.and_then(|waiting| waiting.plan).is_some_and(|plan| plan.at <= Some(now))
    }
}
