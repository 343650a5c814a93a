//! Compares the projections or subscriptions in the leader's metrics with its list of them.
//!
//! A server before 26.0.3 repeats the last values of a deleted consumer until it restarts. Later ones drop its series,
//! which looks like missing data. Only the list shows the deletion.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;

use foldhash::quality::FixedState;
use tidegate_event::Sample;
use tidegate_event::internal::{Shortage, Supply};

use crate::list::{Key, List, Names, Origin};

/// The most scrapes between two attempts to read a list: a minute at the default interval. It must be
/// well below the time after which lost coverage opens an issue.
const LONGEST_BACKOFF: u32 = 3;
/// The scrapes after which a list is read again, to find consumers without metrics: 10 minutes at the default interval.
const RECHECK: u32 = 40;

/// The consumers of one kind, while a node is the leader.
pub(crate) struct Consumers {
    list: List,
    /// The reason in the coverage for an empty list.
    why_empty: &'static str,
    /// A hash of the values of each consumer in the last scrape.
    values: BTreeMap<Key, u64>,
    /// Whether they differ from those in the scrape before.
    has_changed: bool,
    /// The consumers that have series, but were missing in the list.
    deleted: BTreeSet<Key>,
    /// The number of scrapes until the list is due.
    due_in: u32,
    /// The number of scrapes to skip after the next failed request.
    backoff: u32,
    /// The result of the last request for the list.
    pub(crate) supply: Supply,
}

impl Consumers {
    /// Creates the state of a new leader. Its list is due, because consumers may have been deleted before.
    pub(crate) fn new(names: &'static Names, why_empty: &'static str) -> Self {
        Self {
            list: List::new(names),
            why_empty,
            values: BTreeMap::new(),
            has_changed: false,
            deleted: BTreeSet::new(),
            due_in: 0,
            backoff: 0,
            supply: Supply::Available,
        }
    }

    /// Records a scrape. Returns whether the list is due.
    pub(crate) fn observe(&mut self, samples: &[Sample]) -> bool {
        let mut values: BTreeMap<Key, u64> = BTreeMap::new();
        for sample in samples {
            if let Some(key) = self.list.names.key(sample) {
                let hash = values.entry(key).or_default();
                *hash = FixedState::default().hash_one((*hash, sample.value().to_bits()));
            }
        }
        let has_disappeared = self.values.keys().any(|key| !values.contains_key(key));
        // Changed values may be those of a new consumer with the same name.
        let has_returned = self.deleted.extract_if(.., |key| values.get(key) != self.values.get(key)).count() > 0;
        if has_disappeared || has_returned {
            self.list.resend();
            self.due_in = 0;
        }
        let has_first = self.supply.shortage() == Some(Shortage::NotApplicable) && values.len() > self.values.len();
        if has_first {
            self.due_in = 0;
        }
        self.has_changed = !self.values.is_empty() && !values.is_empty() && self.values != values;
        self.values = values;
        let is_due = self.due_in == 0;
        self.due_in = self.due_in.saturating_sub(1);
        is_due
    }

    pub(crate) fn has_series(&self) -> bool {
        !self.values.is_empty()
    }

    /// Returns whether the server has updated a consumer between the last two scrapes.
    pub(crate) fn has_changed(&self) -> bool {
        self.has_changed
    }

    pub(crate) fn is_deleted(&self, key: &Key) -> bool {
        self.deleted.contains(key)
    }

    /// Records the leader's list. Returns the samples that report it, if it has changed. `labels` are those of the count.
    pub(crate) fn set_list(&mut self, keys: BTreeSet<Key>, labels: &[(&str, &str)], origin: Origin<'_>) -> Vec<Sample> {
        let deleted: BTreeSet<Key> = self.values.keys().filter(|key| !keys.contains(*key)).cloned().collect();
        if deleted != self.deleted {
            self.list.resend();
        }
        self.deleted = deleted;
        self.due_in = RECHECK;
        self.supply =
            if keys.is_empty() { Shortage::NotApplicable.because(self.why_empty, "") } else { Supply::Available };
        self.backoff = 0;
        self.list.update(keys, labels, origin)
    }

    /// Records that the list could not be read.
    pub(crate) fn retry_later(&mut self, supply: Supply) {
        self.due_in = self.backoff;
        self.supply = supply;
        self.backoff = (self.backoff * 2 + 1).min(LONGEST_BACKOFF);
    }

    /// Removes the samples of deleted consumers.
    pub(crate) fn remove_deleted(&self, samples: &mut Vec<Sample>) {
        if !self.deleted.is_empty() {
            samples.retain(|sample| self.list.names.key(sample).is_none_or(|key| !self.is_deleted(&key)));
        }
    }
}
