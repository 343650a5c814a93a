//! The order in which the entries of an outbox are sent.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use tidegate_event::Severity;

/// The number of ranks: one for each severity. Closes have the lowest.
const RANKS: usize = 4;
/// After this number of entries of the highest waiting rank, a lower rank gets one turn.
const STREAK: usize = 4;

/// The position of an entry in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Turn {
    pub(super) due: DateTime<Utc>,
    /// Increases with each entry that is added.
    pub(super) order: u64,
    pub(super) entry: usize,
    pub(super) rank: usize,
}

/// The entries with an event to send: the highest severity first, then the oldest.
#[derive(Debug, Default)]
pub(super) struct Queue {
    ranks: [BTreeSet<Turn>; RANKS],
    /// The rank of the last entries that were taken before a lower one, and their number.
    streak: (usize, usize),
}

pub(super) fn rank(severity: Severity) -> usize {
    match severity {
        Severity::Info => 0,
        Severity::Warning => 1,
        Severity::Error => 2,
        Severity::Critical => 3,
    }
}

impl Queue {
    pub(super) fn insert(&mut self, turn: Turn) {
        self.ranks[turn.rank].insert(turn);
    }

    pub(super) fn remove(&mut self, turn: &Turn) {
        self.ranks[turn.rank].remove(turn);
    }

    pub(super) fn len(&self) -> usize {
        self.ranks.iter().map(BTreeSet::len).sum()
    }

    /// Returns all turns, the highest rank first.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Turn> {
        self.ranks.iter().rev().flatten()
    }

    /// Returns the turns that are due, the highest rank first.
    pub(super) fn due(&self, now: DateTime<Utc>) -> impl Iterator<Item = &Turn> {
        self.ranks.iter().rev().flat_map(move |rank| rank.iter().take_while(move |turn| turn.due <= now))
    }

    /// Returns the time of the earliest turn.
    pub(super) fn first_due(&self) -> Option<DateTime<Utc>> {
        self.ranks.iter().filter_map(|rank| Some(rank.first()?.due)).min()
    }

    /// Returns the time of the earliest turn after `now`.
    pub(super) fn next_due(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let last = Turn { due: now, order: u64::MAX, entry: usize::MAX, rank: RANKS };
        self.ranks.iter().filter_map(|rank| Some(rank.range(last..).next()?.due)).min()
    }

    /// Removes and returns the next turn that is due, has at least the severity `lowest`, and whose entry is ready.
    pub(super) fn pop(
        &mut self,
        now: DateTime<Utc>,
        lowest: Severity,
        is_ready: impl Fn(usize) -> bool,
    ) -> Option<Turn> {
        let first = |rank: &BTreeSet<Turn>| {
            rank.iter().take_while(|turn| turn.due <= now).find(|turn| is_ready(turn.entry)).copied()
        };
        let mut firsts = self.ranks[rank(lowest)..].iter().rev().filter_map(first);
        let highest = firsts.next()?;
        let streak = if self.streak.0 == highest.rank { self.streak.1 } else { 0 };
        let (turn, streak) = match firsts.min() {
            Some(oldest) if streak >= STREAK => (oldest, 0),
            Some(_) => (highest, streak + 1),
            None => (highest, 0),
        };
        // A rank that has run empty starts anew, so that its next entry is the next request.
        self.remove(&turn);
        let has_more = self.ranks[highest.rank].first().is_some_and(|next| next.due <= now);
        self.streak = (highest.rank, if has_more { streak } else { 0 });
        Some(turn)
    }
}
