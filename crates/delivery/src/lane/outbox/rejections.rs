//! Decides whether a rejection concerns the event or the service.
//!
//! A rejected event is sent again at once, as plain text. If that is rejected too, the event waits and the integration is failing.
//! Other events do not wait for it. It becomes a dead letter when it is rejected again after others have passed.
//!
//! That verdict can be wrong, as when another event has taken the last of a quota. So a page is still retried afterwards.
//!
//! The heartbeat does not depend on these counts. For it, [one later alert](super::proof) is enough.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tidegate_sink::DeliveryId;

/// The wait grows by this time with each event that waits, and with each attempt, so that the service gets few requests.
pub(super) const WAIT: Duration = Duration::from_secs(10);
const LONGEST_WAIT: Duration = Duration::from_mins(1);
/// The wait of a page that is a dead letter grows in steps of `LONGEST_WAIT`, up to this time.
const LONGEST_PAGE_WAIT: Duration = Duration::from_mins(15);

/// The entries whose last attempt was rejected, by their index in the outbox.
#[derive(Debug, Clone, Default)]
pub(super) struct Rejections {
    /// The rejections of each entry since it last became a dead letter.
    attempts: BTreeMap<usize, Rejection>,
    /// Those whose plain text was rejected too.
    waiting: BTreeSet<usize>,
    /// The pages and the closes of incidents that are dead letters, and are still retried.
    letters: BTreeMap<usize, RetriedLetter>,
}

#[derive(Debug, Clone)]
struct RetriedLetter {
    letter: DeliveryId,
    waits: u32,
}

#[derive(Debug, Clone)]
struct Rejection {
    is_next_plain: bool,
    /// The number of events that were accepted or under way before its first rejection.
    accepted_before: u64,
    /// The most events that have waited together with it. A quota may let them pass one by one, so that many must pass.
    most_waiting: usize,
    waits: usize,
}

/// The consequence of a rejection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AfterRejection {
    SendPlain,
    Wait(Duration),
    DeadLetter,
}

impl Rejection {
    /// Returns whether enough events have passed to rule out a quota: one for this entry, and one for each of the `others` that
    /// are rejected now or have waited with it. `accepted`: the number of all accepted events.
    fn concerns_event(&self, accepted: u64, others: usize) -> bool {
        accepted.saturating_sub(self.accepted_before) >= self.most_waiting.max(others + 1) as u64
    }

    /// Counts a wait, and returns its length. `waiting`: the number of entries that wait.
    fn next_wait(&mut self, waiting: usize) -> Duration {
        let steps = u32::try_from(waiting + self.waits).unwrap_or(u32::MAX);
        self.waits += 1;
        WAIT.saturating_mul(steps).min(LONGEST_WAIT)
    }
}

impl Rejections {
    pub(super) fn is_next_plain(&self, entry: usize) -> bool {
        self.attempts.get(&entry).is_some_and(|rejection| rejection.is_next_plain)
    }

    pub(super) fn is_waiting(&self, entry: usize) -> bool {
        self.waiting.contains(&entry) || self.letters.contains_key(&entry)
    }

    /// Returns the dead letter of an entry that is still retried.
    pub(super) fn letter(&self, entry: usize) -> Option<DeliveryId> {
        self.letters.get(&entry).map(|retried| retried.letter)
    }

    /// Retries an event although it is the dead letter `letter`. Returns its wait.
    pub(super) fn retry_letter(&mut self, entry: usize, letter: DeliveryId) -> Duration {
        self.reset(entry);
        let retried = self.letters.entry(entry).or_insert(RetriedLetter { letter, waits: 0 });
        retried.waits = retried.waits.saturating_add(1);
        LONGEST_WAIT.saturating_mul(retried.waits).min(LONGEST_PAGE_WAIT)
    }

    /// Records a rejection. `accepted` is the number of accepted events; `accepted_before` counts those that were sent before this one.
    pub(super) fn add(&mut self, entry: usize, accepted_before: u64, accepted: u64) -> AfterRejection {
        let others = self.attempts.len() - usize::from(self.attempts.contains_key(&entry));
        let rejection = self.attempts.entry(entry).or_insert(Rejection {
            is_next_plain: false,
            accepted_before,
            most_waiting: 0,
            waits: 0,
        });
        // The full and the plain text take turns.
        rejection.is_next_plain = !rejection.is_next_plain;
        if rejection.is_next_plain {
            return AfterRejection::SendPlain;
        }
        self.waiting.insert(entry);
        rejection.most_waiting = rejection.most_waiting.max(self.waiting.len());
        if rejection.concerns_event(accepted, others) {
            return AfterRejection::DeadLetter;
        }
        AfterRejection::Wait(rejection.next_wait(self.waiting.len()))
    }

    /// Takes the rejections of the entry `former` from `before` a reload, for the same subject in `entry`.
    pub(super) fn resume(&mut self, entry: usize, before: &mut Self, former: usize) {
        self.attempts.extend(before.attempts.remove(&former).map(|rejection| (entry, rejection)));
        self.waiting.extend(before.waiting.contains(&former).then_some(entry));
        self.letters.extend(before.letters.remove(&former).map(|retried| (entry, retried)));
    }

    /// Starts the count of an entry again, and keeps its dead letter. Returns whether it had a count.
    pub(super) fn reset(&mut self, entry: usize) -> bool {
        self.waiting.remove(&entry);
        self.attempts.remove(&entry).is_some()
    }

    /// Returns whether the entry had a rejection.
    pub(super) fn remove(&mut self, entry: usize) -> bool {
        let had_letter = self.remove_letter(entry);
        self.reset(entry) || had_letter
    }

    /// Returns whether the entry had a dead letter.
    pub(super) fn remove_letter(&mut self, entry: usize) -> bool {
        self.letters.remove(&entry).is_some()
    }
}
