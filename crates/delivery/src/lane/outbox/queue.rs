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
    pub(super) class: Class,
}

/// The kind of event that an entry sends next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    /// With the severity of the issue, which is above its rank for a close.
    Issue(Severity),
    Notification,
}

/// The entries with an event to send: the highest severity first, then the oldest.
///
/// A notification waits for all issues of the same or a higher severity, so that a job in a loop delays no alert.
#[derive(Debug, Default)]
pub(super) struct Queue {
    issues: [BTreeSet<Turn>; RANKS],
    notifications: [BTreeSet<Turn>; RANKS],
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
        self.set_of(&turn).insert(turn);
    }

    pub(super) fn remove(&mut self, turn: &Turn) {
        self.set_of(turn).remove(turn);
    }

    fn set_of(&mut self, turn: &Turn) -> &mut BTreeSet<Turn> {
        match turn.class {
            Class::Issue(_) => &mut self.issues[turn.rank],
            Class::Notification => &mut self.notifications[turn.rank],
        }
    }

    /// Returns the sets of turns, the highest rank first.
    fn sets(&self) -> impl Iterator<Item = &BTreeSet<Turn>> {
        (0..RANKS).rev().flat_map(|rank| [&self.issues[rank], &self.notifications[rank]])
    }

    pub(super) fn len(&self) -> usize {
        self.sets().map(BTreeSet::len).sum()
    }

    /// Returns all turns, the highest rank first.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Turn> {
        self.sets().flatten()
    }

    /// Returns the turns that are due, the highest rank first.
    pub(super) fn due(&self, now: DateTime<Utc>) -> impl Iterator<Item = &Turn> {
        self.sets().flat_map(move |set| due_in(set, now))
    }

    /// Returns the time of the earliest turn.
    pub(super) fn first_due(&self) -> Option<DateTime<Utc>> {
        self.sets().filter_map(|set| Some(set.first()?.due)).min()
    }

    /// Returns the time of the earliest turn after `now`.
    pub(super) fn next_due(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let last = Turn { due: now, order: u64::MAX, entry: usize::MAX, rank: RANKS, class: Class::Notification };
        self.sets().filter_map(|set| Some(set.range(last..).next()?.due)).min()
    }

    /// Removes and returns the next turn that is due, has at least the severity `lowest`, and whose entry is ready.
    pub(super) fn pop(
        &mut self,
        now: DateTime<Utc>,
        lowest: Severity,
        is_ready: impl Fn(usize) -> bool,
    ) -> Option<Turn> {
        let first = |set| due_in(set, now).find(|turn| is_ready(turn.entry)).copied();
        let has_issue = |least: usize| {
            let mut issues = self.issues[rank(lowest)..].iter().rev().flat_map(|set| due_in(set, now));
            issues.any(|turn| matches!(turn.class, Class::Issue(it) if rank(it) >= least) && is_ready(turn.entry))
        };
        let first_of = |rank: usize| {
            first(&self.issues[rank]).or_else(|| first(&self.notifications[rank]).filter(|turn| !has_issue(turn.rank)))
        };
        let mut firsts = (rank(lowest)..RANKS).rev().filter_map(first_of);
        let highest = firsts.next()?;
        let streak = if self.streak.0 == highest.rank { self.streak.1 } else { 0 };
        let (turn, streak) = match firsts.min() {
            Some(oldest) if streak >= STREAK => (oldest, 0),
            Some(_) => (highest, streak + 1),
            None => (highest, 0),
        };
        // A rank that has run empty starts anew, so that its next entry is the next request.
        self.remove(&turn);
        let sets = [&self.issues[highest.rank], &self.notifications[highest.rank]];
        let has_more = sets.into_iter().any(|set| due_in(set, now).next().is_some());
        self.streak = (highest.rank, if has_more { streak } else { 0 });
        Some(turn)
    }
}

fn due_in(set: &BTreeSet<Turn>, now: DateTime<Utc>) -> impl Iterator<Item = &Turn> {
    set.iter().take_while(move |turn| turn.due <= now)
}
