//! Decides when the details of a group are read. A group needs no request while it is idle, or while its checkpoints show progress and a
//! reload cannot skip its messages.
//!
//! The metrics of a persistent subscription count deliveries, but no acknowledgements. So the source also reads the group's
//! buffers, and sends them as `GroupDetails`. `detect/src/kurrentdb/stalled/progress.rs` compares them over time, and
//! `detect/src/kurrentdb/skipped.rs` across a reload.

use std::cmp::Reverse;

use tidegate_detect::internal::{Checkpoints, Details, GroupDetails, SubscriptionReading};

/// The most requests in a scrape, and the most for groups whose details were read a moment ago. The groups that need them
/// only for parked messages have the same number again, so that a failing service does not hide the skips of others.
pub(super) const MOST_REQUESTS: usize = 64;
const MOST_REPEATED: usize = 16;
/// The scrapes without a checkpoint after which a group needs details.
const PATIENCE: u32 = 2;
/// The scrapes between two requests for a group.
const INTERVAL: u32 = 4;
/// The requests that follow the last details of an exposed group in the next scrapes. They show the result of a reload.
const AFTER_EXPOSURE: u32 = 2;
/// The failed requests in a row after which the details count as unavailable.
const ATTEMPTS: u32 = 3;
/// The most scrapes between two failed requests.
const LONGEST_BACKOFF: u32 = 32;

#[derive(Default)]
pub(super) struct Schedule {
    details: Option<GroupDetails>,
    /// Whether the metrics have shown a change since then.
    is_outdated: bool,
    /// Whether the metrics suggest unfinished messages.
    has_work: bool,
    /// Whether they have shown newly parked messages since the last details.
    has_parked: bool,
    /// The scrapes since the last request, and since the last checkpoint that has shown progress.
    age: u32,
    stuck_for: u32,
    failures: u32,
    /// The number of further requests that are due in each scrape.
    watched_for: u32,
    checkpoints: Checkpoints,
}

/// The reasons for a request, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// It was exposed on the former leader.
    Reloaded,
    /// It has unfinished messages, and the next details show whether there is progress.
    Compare,
    /// It has parked messages since the last details, and has no checkpoint that shows progress.
    Parking,
    /// It has work, and no details since its last progress.
    Suspect,
    /// It is or was just exposed, or its parked messages were replayed.
    Watched,
    /// It seems idle, but has had no request yet.
    First,
    /// It is busy, and becomes exposed if messages wait.
    Routine,
    /// The metrics show no change, but they do not show everything.
    Refresh,
    /// It is busy, and has parked messages.
    Parked,
}

impl Schedule {
    /// `was_exposed`: on the former leader.
    pub(super) fn new(was_exposed: bool) -> Self {
        Self { watched_for: if was_exposed { AFTER_EXPOSURE } else { 0 }, ..Self::default() }
    }

    /// Adds a scrape. `has_input`: events may wait, although none is in flight.
    pub(super) fn add(&mut self, now: &SubscriptionReading, before: &SubscriptionReading, has_input: bool) {
        self.age = self.age.saturating_add(1);
        self.stuck_for = if self.checkpoints.add(now, before) { 0 } else { self.stuck_for.saturating_add(1) };
        self.has_work = has_input || now.in_flight > Some(0.0) || now.is_abandoned();
        let values = |it: &SubscriptionReading| (it.delivered, it.in_flight, it.parked, it.connections);
        // A new event changes nothing for a group that already has unfinished messages.
        let has_first_event = now.end() != before.end() && self.details.is_some_and(|last| last.unfinished() == 0);
        self.is_outdated |= values(now) != values(before) || has_first_event;
        self.has_parked |= now.parked > before.parked;
        if now.parked < before.parked {
            // The first response may not show the replayed messages yet.
            self.watched_for = AFTER_EXPOSURE;
        }
    }

    /// Records the result of a request.
    pub(super) fn record(&mut self, details: Option<GroupDetails>) {
        self.age = 0;
        if let Some(details) = details {
            self.checkpoints.configure(&details);
            let is_exposed = details.exposure().is_some();
            self.watched_for = if is_exposed { AFTER_EXPOSURE } else { self.watched_for.saturating_sub(1) };
            (self.details, self.is_outdated, self.has_parked, self.failures) = (Some(details), false, false, 0);
        } else {
            self.failures = self.failures.saturating_add(1);
            self.details.take_if(|_| self.failures >= ATTEMPTS);
        }
    }

    /// Returns the details if they are current.
    pub(super) fn current(&self) -> Option<&GroupDetails> {
        self.details.as_ref().filter(|_| !self.is_outdated)
    }

    /// Returns the result for the detectors; `None` if they need none in this scrape.
    pub(super) fn result(&self) -> Option<Details> {
        match self.current() {
            Some(details) => Some(Details::Read(*details)),
            None if self.has_failed() => Some(Details::Failed),
            // A leader that is stopping or overloaded refuses the last requests.
            None if self.details.is_none() || self.failures > 0 => Some(Details::Unread),
            None => self.reason().map(|_| Details::Missed),
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.details.is_none() && self.failures > 0
    }

    pub(super) fn is_watched(&self) -> bool {
        self.watched_for > 0
    }

    /// Returns whether a request is still due that can show a stall.
    pub(super) fn may_hide_stall(&self) -> bool {
        matches!(self.reason(), Some(Reason::Compare | Reason::Parking | Reason::Suspect))
    }

    /// Returns whether a request is still due that can show a skip.
    pub(super) fn may_hide_skip(&self) -> bool {
        let can_skip = self.is_watched() || (self.has_work && self.details.as_ref().is_none_or(can_be_exposed));
        can_skip && self.current().is_none() && self.reason().is_some()
    }

    fn reason(&self) -> Option<Reason> {
        if self.failures > 0 {
            let backoff = 2_u32.saturating_pow(self.failures - 1).min(LONGEST_BACKOFF);
            let reason = if self.has_failed() && !self.is_watched() { Reason::Refresh } else { Reason::Compare };
            return (self.age >= backoff).then_some(reason);
        }
        let Some(details) = &self.details else {
            let first = if self.has_work { Reason::Suspect } else { Reason::First };
            return Some(if self.is_watched() { Reason::Reloaded } else { first });
        };
        let watched = (self.is_watched() && self.age > 0).then_some(Reason::Watched);
        let routine = (self.age >= INTERVAL && self.is_outdated && can_be_exposed(details)).then_some(Reason::Routine);
        [self.reason_for_stall(details), watched, routine].into_iter().flatten().min()
    }

    fn reason_for_stall(&self, details: &GroupDetails) -> Option<Reason> {
        if self.age < INTERVAL {
            None
        } else if !self.is_outdated {
            (!details.is_drained()).then_some(Reason::Refresh)
        } else if self.stuck_for < PATIENCE {
            self.has_parked.then_some(Reason::Parked)
        } else if details.is_drained() && self.has_work {
            Some(Reason::Suspect)
        } else if details.is_drained() {
            // A group that parks each message looks idle, and so does its recovery.
            let parking = if can_be_exposed(details) { Reason::Compare } else { Reason::Parking };
            self.has_parked.then_some(parking).or((details.parked > 0).then_some(Reason::Parked))
        } else {
            Some(if self.stuck_for < self.age { Reason::Suspect } else { Reason::Compare })
        }
    }
}

/// Returns whether new events alone can expose a group.
fn can_be_exposed(details: &GroupDetails) -> bool {
    details.is_of_all || details.lacks_start()
}

/// Returns the groups whose details are read in this scrape, the most urgent first.
pub(super) fn select<'a, K>(groups: impl Iterator<Item = (K, &'a mut Schedule)>) -> Vec<(K, &'a mut Schedule)> {
    let mut due: Vec<_> = groups.filter_map(|(key, schedule)| Some((schedule.reason()?, key, schedule))).collect();
    due.sort_by_key(|(reason, _, schedule)| (*reason, Reverse(schedule.age)));
    let (mut repeated, mut parked) = (0, 0);
    due.retain(|(reason, ..)| {
        let count = match reason {
            Reason::Compare | Reason::Routine | Reason::Refresh => &mut repeated,
            Reason::Parking | Reason::Parked => &mut parked,
            Reason::Reloaded | Reason::Suspect | Reason::Watched | Reason::First => return true,
        };
        *count += 1;
        *count <= MOST_REPEATED
    });
    due.into_iter().take(MOST_REQUESTS).map(|(_, key, schedule)| (key, schedule)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_that_park_leave_requests_for_one_that_can_skip() {
        let group = |is_of_all: bool, has_parked| Schedule {
            details: Some(GroupDetails { is_live: true, is_of_all, ..GroupDetails::default() }),
            is_outdated: true,
            has_parked,
            age: INTERVAL,
            stuck_for: PATIENCE,
            ..Schedule::default()
        };
        let mut groups: Vec<_> = (0..=81).map(|number| group(number >= 80, number != 80)).collect();
        let selected: Vec<_> = select(groups.iter_mut().enumerate()).into_iter().map(|(number, _)| number).collect();
        assert_eq!(selected, [81].into_iter().chain(0..16).chain([80]).collect::<Vec<_>>());
    }
}
