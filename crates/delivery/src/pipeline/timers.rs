//! The times at which the pipeline looks at an issue or a group again.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

/// Keys in the order of their times. A key can have several.
#[derive(Debug)]
pub(super) struct Timers<K>(BTreeSet<(DateTime<Utc>, K)>);

impl<K> Default for Timers<K> {
    fn default() -> Self {
        Self(BTreeSet::new())
    }
}

impl<K: Ord> Timers<K> {
    pub(super) fn insert(&mut self, at: DateTime<Utc>, key: K) {
        self.0.insert((at, key));
    }

    pub(super) fn remove(&mut self, at: DateTime<Utc>, key: K) {
        self.0.remove(&(at, key));
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.iter().map(|(_, key)| key)
    }

    /// Returns the key with the earliest time.
    pub(super) fn first(&self) -> Option<&K> {
        self.keys().next()
    }

    /// Removes and returns the keys whose time has come.
    pub(super) fn take_due(&mut self, now: DateTime<Utc>) -> Vec<K> {
        let mut due = Vec::new();
        while self.wake().is_some_and(|at| at <= now) {
            due.extend(self.0.pop_first().map(|(_, key)| key));
        }
        due
    }

    /// Makes all keys due.
    pub(super) fn expire(&mut self) {
        self.0 = std::mem::take(&mut self.0).into_iter().map(|(_, key)| (DateTime::UNIX_EPOCH, key)).collect();
    }

    /// Returns the earliest time.
    pub(super) fn wake(&self) -> Option<DateTime<Utc>> {
        self.0.first().map(|(at, _)| *at)
    }
}
