use std::collections::{BTreeSet, HashMap, HashSet};

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use serde::Deserialize;
use tidegate_event::time;
use tidegate_store::{Change, Space};

use crate::history::Attempt;

/// Limits the dead letters and the history of an integration by age, number and size.
#[derive(Debug)]
pub struct Retention {
    dead_letters: RetentionIndex,
    history: RetentionIndex,
    /// The keys of the dead letters of this run.
    new_letters: HashSet<String, foldhash::fast::FixedState>,
    /// The number of those that were dropped.
    expired_letters: usize,
}

impl Default for Retention {
    fn default() -> Self {
        Self {
            dead_letters: RetentionIndex::new(Limits {
                age: TimeDelta::days(30),
                groups: 10_000,
                bytes: 64 * 1024 * 1024,
            }),
            history: RetentionIndex::new(Limits { age: TimeDelta::days(7), groups: 10_000, bytes: 16 * 1024 * 1024 }),
            new_letters: HashSet::default(),
            expired_letters: 0,
        }
    }
}

impl Retention {
    /// Returns the number of dead letters.
    pub fn dead_letters(&self) -> usize {
        self.dead_letters.groups.len()
    }

    /// Returns the number of events that became dead letters since the start, and were not delivered later.
    pub fn undelivered(&self) -> usize {
        self.new_letters.len() + self.expired_letters
    }

    /// Adds the records that exist at the start.
    pub(crate) fn restore(&mut self, space: Space, records: &[(String, Bytes)]) {
        for (key, bytes) in records {
            self.note(space, key, bytes.len(), saved_at(bytes));
        }
    }

    /// Adds the records that are about to be saved, and the deletion of the oldest ones above the limits.
    pub fn follow(&mut self, changes: &mut Vec<Change>, now: DateTime<Utc>) {
        let before = (self.dead_letters.groups.len(), self.history.groups.len());
        for Change { space, key, value } in &*changes {
            match (space, value) {
                (Space::DeadLetter, Some(value)) => {
                    self.note(*space, key, value.len(), now);
                    self.new_letters.insert(key.clone());
                }
                (Space::DeadLetter, None) => {
                    self.dead_letters.forget(key);
                    self.new_letters.remove(key);
                }
                (_, Some(value)) => self.note(*space, key, value.len(), now),
                (_, None) => {}
            }
        }
        if before == (0, 0) && self.dead_letters.groups.is_empty() && self.history.groups.is_empty() {
            return;
        }
        let dropped = self.dead_letters.expire(now);
        if !dropped.is_empty() {
            tracing::warn!(dropped = dropped.len(), "dropped the oldest dead letters, because of their age or number");
        }
        self.expired_letters += dropped.iter().filter(|(key, _)| self.new_letters.remove(key)).count();
        changes.extend(dropped.into_iter().map(|(key, _)| Change::delete(Space::DeadLetter, key)));
        for (group, bits) in self.history.expire(now) {
            changes.extend(Attempt::keys(&group, bits).map(|key| Change::delete(Space::History, key)));
        }
    }

    fn note(&mut self, space: Space, key: &str, bytes: usize, at: DateTime<Utc>) {
        match space {
            Space::DeadLetter => self.dead_letters.note(key, 0, bytes, at),
            Space::History => self.history.note(Attempt::group(key), Attempt::bit(key), bytes, at),
            _ => {}
        }
    }
}

/// Returns the time of a record. An unreadable one counts as the oldest.
pub(super) fn saved_at(record: &[u8]) -> DateTime<Utc> {
    serde_json::from_slice::<Kept>(record).map_or(DateTime::<Utc>::MIN_UTC, |kept| kept.at)
}

/// The time in each kind of record.
#[derive(Debug, Deserialize)]
struct Kept {
    #[serde(with = "time")]
    at: DateTime<Utc>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) age: TimeDelta,
    pub(super) groups: usize,
    pub(super) bytes: usize,
}

/// Groups of records, by the time of their last record.
#[derive(Debug)]
pub(super) struct RetentionIndex {
    limits: Limits,
    groups: HashMap<String, Group, foldhash::fast::FixedState>,
    order: BTreeSet<(DateTime<Utc>, String)>,
    bytes: usize,
}

#[derive(Debug)]
struct Group {
    at: DateTime<Utc>,
    bytes: usize,
    /// The records that exist, one bit for each.
    bits: u32,
}

impl RetentionIndex {
    pub(super) fn new(limits: Limits) -> Self {
        Self { limits, groups: HashMap::default(), order: BTreeSet::new(), bytes: 0 }
    }

    /// Adds a record. The size of a record that it replaces is unknown, so the average of the group is used.
    pub(super) fn note(&mut self, name: &str, bit: u32, bytes: usize, at: DateTime<Utc>) {
        let group = self.groups.entry(name.to_owned()).or_insert(Group { at, bytes: 0, bits: 0 });
        let count = group.bits.count_ones().max(1) as usize;
        let replaced = if group.bits & bit == bit { group.bytes / count } else { 0 };
        self.bytes = self.bytes + bytes - replaced;
        self.order.remove(&(group.at, name.to_owned()));
        *group = Group { at: at.max(group.at), bytes: group.bytes + bytes - replaced, bits: group.bits | bit };
        self.order.insert((group.at, name.to_owned()));
    }

    /// Removes a group.
    pub(super) fn forget(&mut self, group: &str) {
        if let Some(Group { at, bytes, .. }) = self.groups.remove(group) {
            self.order.remove(&(at, group.to_owned()));
            self.bytes -= bytes;
        }
    }

    /// Removes the groups above the limits, and returns them with their bits.
    pub(super) fn expire(&mut self, now: DateTime<Utc>) -> Vec<(String, u32)> {
        let mut expired = Vec::new();
        while let Some((at, _)) = self.order.first()
            && (now.signed_duration_since(at) > self.limits.age
                || self.groups.len() > self.limits.groups
                || self.bytes > self.limits.bytes)
            && let Some((_, name)) = self.order.pop_first()
        {
            if let Some(Group { bytes, bits, .. }) = self.groups.remove(&name) {
                self.bytes -= bytes;
                expired.push((name, bits));
            }
        }
        expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> DateTime<Utc> {
        DateTime::from_timestamp(1_700_000_000 + seconds, 0).expect("a date of this century")
    }

    fn index(groups: usize, bytes: usize) -> RetentionIndex {
        RetentionIndex::new(Limits { age: TimeDelta::seconds(100), groups, bytes })
    }

    #[test]
    fn the_longest_untouched_go_first_by_age_number_and_bytes() {
        let mut by_number = index(2, 1_000);
        for (second, group) in [(0, "a"), (1, "b"), (2, "a"), (3, "c")] {
            by_number.note(group, 0, 10, at(second));
        }
        let names = |expired: Vec<(String, u32)>| expired.into_iter().map(|(name, _)| name).collect::<Vec<_>>();
        assert_eq!(names(by_number.expire(at(3))), ["b"]);
        assert_eq!(by_number.bytes, 20);
        assert_eq!(by_number.expire(at(102)), [], "none is older than its age");
        assert_eq!(names(by_number.expire(at(103))), ["a"]);

        let mut by_bytes = index(10, 25);
        for (second, group) in [(0, "a"), (1, "b"), (2, "c")] {
            by_bytes.note(group, 0, 10, at(second));
        }
        assert_eq!(names(by_bytes.expire(at(2))), ["a"]);
    }

    #[test]
    fn a_save_that_buries_too_much_deletes_the_oldest_of_it() {
        let mut retention = Retention::default();
        retention.dead_letters.limits.groups = 1;
        retention.restore(Space::DeadLetter, &[("ops/1".to_owned(), r#"{"at":"2026-11-24T03:00:00.000Z"}"#.into())]);
        let mut changes = vec![Change::put(Space::DeadLetter, "ops/2", "{}")];
        retention.follow(&mut changes, at(400_000_000));
        assert_eq!(changes.last(), Some(&Change::delete(Space::DeadLetter, "ops/1")));
        assert_eq!(changes.len(), 2);
    }

    #[test]
    fn a_dead_letter_that_was_delivered_counts_no_more() {
        let mut retention = Retention::default();
        retention.dead_letters.limits.groups = 1;
        retention.follow(&mut vec![Change::put(Space::DeadLetter, "ops/1", "{}")], at(0));
        let mut changes =
            vec![Change::delete(Space::DeadLetter, "ops/1"), Change::put(Space::DeadLetter, "ops/2", "{}")];
        retention.follow(&mut changes, at(1));
        assert_eq!(changes.len(), 2, "nothing must go for it");
        assert_eq!((retention.dead_letters.bytes, retention.dead_letters.order.len()), (2, 1));
    }

    #[test]
    fn the_attempts_of_an_episode_go_together_and_nothing_else_is_deleted() {
        let mut retention = Retention::default();
        retention.restore(Space::History, &[("ops/e/19".to_owned(), r#"{"at":"2023-11-14T22:13:10.000Z"}"#.into())]);
        let mut changes =
            vec![Change::put(Space::History, "ops/e/00", "{}"), Change::put(Space::History, "ops/e/01", "{}")];
        retention.follow(&mut changes, at(0));
        assert_eq!(changes.len(), 2);
        let mut later = Vec::new();
        retention.follow(&mut later, at(0) + TimeDelta::days(8));
        assert_eq!(later, ["ops/e/00", "ops/e/01", "ops/e/19"].map(|key| Change::delete(Space::History, key)));
    }

    #[test]
    fn records_that_are_replaced_count_once() {
        let mut shelf = index(10, 1_000);
        for second in 0..100 {
            shelf.note("episode", 1 << (second % 4), 10, at(second));
            shelf.note("letter", 0, 10, at(second));
        }
        assert_eq!(shelf.bytes, 50);
    }
}
