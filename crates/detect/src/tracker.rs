//! The subjects of a detector: the resources, series or logs that it watches.
//!
//! A *series* is the samples of one metric with the same resource and labels. A *gap* is a failed measurement.
//!
//! The standard detectors and the rules (the detectors that users define with `[[rule]]`) keep their subjects in a `Tracker`.
//! The tracker continues open issues after a restart, closes those that the configuration no longer covers, passes gaps to the
//! affected subjects, removes retired subjects, and detects silence. Each `Subject` implements these operations for its own
//! data.
//!
//! A check (a source with its own detector, which probes an endpoint or waits for a job's reports) has only one subject, and
//! needs no tracker.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::hash::{BuildHasher, Hash};

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use tidegate_event::{Event, IssueEvent, Name, Resource, Signal};

use crate::Finding;
use crate::clock::TickClock;
use crate::uncovered::Uncovered;

/// Something that can have an issue: a resource, a series of a metric, or the log of a node.
pub trait Subject: Sized {
    /// Its identity.
    type Key: Debug + Clone + Ord + Hash;
    /// The settings of its detector.
    type Settings;

    /// Returns the resource on which it is measured.
    fn origin<'a>(&'a self, key: &'a Self::Key) -> &'a Resource;

    /// Creates the subject of an issue that was open before a restart or a reload.
    ///
    /// # Errors
    /// The cause to close the issue with, if the settings no longer cover it.
    fn of_issue(issue: &IssueEvent, settings: &Self::Settings) -> Result<(Self::Key, Self), &'static str>;

    /// Continues that issue. `now`: the time of the last tick.
    fn resume(&mut self, issue: &IssueEvent, settings: &Self::Settings, now: Option<i64>);

    /// Processes a failed measurement.
    fn gap(&mut self, key: &Self::Key, gap: Gap<'_>, settings: &Self::Settings, findings: &mut Vec<Finding>);

    /// Returns the resource whose subjects lack measurements because of a gap; `None` if it concerns other data.
    fn affected_by(gap: &Resource) -> Option<Resource> {
        Some(gap.clone())
    }

    /// Returns whether it ends when `retired` does.
    fn belongs_to(&self, key: &Self::Key, retired: &Resource) -> bool {
        retired.covers(self.origin(key))
    }

    /// Called when its retired resource is restored. Returns whether it stays; otherwise it starts anew.
    fn restore(&mut self) -> bool {
        false
    }

    /// Returns how much it counts towards the limit.
    fn weight(&self) -> usize {
        1
    }
}

/// A failed measurement.
#[derive(Debug, Clone, Copy)]
pub struct Gap<'a> {
    /// The resource that could not be measured.
    pub resource: &'a Resource,
    /// The reason, as text for people.
    pub why: &'a str,
    /// The time of the last tick, in milliseconds.
    pub now: Option<i64>,
}

/// The time of a check.
#[derive(Debug, Clone, Copy)]
pub struct Tick {
    /// The time.
    pub at: DateTime<Utc>,
    /// Whether this is the first tick, or the clock was set back.
    pub is_new_clock: bool,
}

/// The subjects of a detector. Times are in milliseconds. Findings are sorted by issue, so that a test run can be repeated.
#[derive(Debug)]
pub struct Tracker<S: Subject> {
    kind: Name,
    /// In the order of their first measurement, so that the subjects of a response are neighbours in memory.
    subjects: IndexMap<S::Key, S, FixedState>,
    /// An index by the hash of the node, because measurements usually fail for a whole node, and for many nodes at once.
    by_node: Index,
    /// An index by the hash of the cluster, so that the work for one cluster does not grow with the number of clusters.
    by_cluster: Index,
    /// The sum of the weights, and its limit.
    used: usize,
    max: usize,
    clock: TickClock,
    next_check: i64,
    uncovered: Uncovered,
}

/// The hashes of names, each with a position in the list of subjects.
type Index = BTreeSet<(u64, usize)>;

impl<S: Subject> Tracker<S> {
    /// Creates a tracker for the issues of `kind`, with room for `max` subjects.
    pub fn new(kind: Name, max: usize) -> Self {
        Self {
            kind,
            subjects: IndexMap::default(),
            by_node: BTreeSet::new(),
            by_cluster: BTreeSet::new(),
            used: 0,
            max,
            clock: TickClock::default(),
            next_check: i64::MIN,
            uncovered: Uncovered::default(),
        }
    }

    /// Returns the time of the last tick.
    pub fn now(&self) -> Option<i64> {
        self.clock.now()
    }

    pub(crate) fn clock(&self) -> TickClock {
        self.clock
    }

    /// Returns the number of subjects.
    pub fn len(&self) -> usize {
        self.subjects.len()
    }

    /// Returns whether there are no subjects, also in the indexes.
    pub fn is_empty(&self) -> bool {
        self.subjects.is_empty() && self.by_node.is_empty() && self.by_cluster.is_empty()
    }

    /// Returns whether the subjects are below the limit. What happens beyond it is up to the detector.
    pub fn has_room(&self) -> bool {
        self.used < self.max
    }

    /// Returns a subject.
    pub fn get(&self, key: &S::Key) -> Option<&S> {
        self.subjects.get(key)
    }

    /// Returns all subjects, in any order.
    pub fn iter(&self) -> impl Iterator<Item = (&S::Key, &S)> {
        self.subjects.iter()
    }

    /// Changes a subject, if there is one.
    #[inline]
    pub fn update<R>(&mut self, key: &S::Key, update: impl FnOnce(&mut S) -> R) -> Option<R> {
        self.try_update(key, update).ok()
    }

    /// Changes a subject with one lookup. Returns `update` unused if there is none.
    #[inline]
    pub(crate) fn try_update<R, F: FnOnce(&mut S) -> R>(&mut self, key: &S::Key, update: F) -> Result<R, F> {
        let Some(subject) = self.subjects.get_mut(key) else { return Err(update) };
        let weight = subject.weight();
        let result = update(subject);
        self.used = (self.used + subject.weight()).saturating_sub(weight);
        Ok(result)
    }

    /// Adds a subject unless its key is known, even if there is no room.
    pub fn insert(&mut self, key: S::Key, subject: S) {
        if self.subjects.contains_key(&key) {
            return;
        }
        self.used += subject.weight();
        self.subjects.insert(key, subject);
        self.add_to_indexes(self.len() - 1);
    }

    /// Removes a subject.
    pub fn remove(&mut self, key: &S::Key) {
        let Some(position) = self.subjects.get_index_of(key) else { return };
        // The last subject takes its position.
        self.remove_from_indexes(position);
        self.remove_from_indexes(self.len() - 1);
        let weight = self.subjects.swap_remove_index(position).map_or(0, |(_, subject)| subject.weight());
        self.add_to_indexes(position);
        self.used = self.used.saturating_sub(weight);
    }

    fn add_to_indexes(&mut self, position: usize) {
        let Some((key, subject)) = self.subjects.get_index(position) else { return };
        let origin = subject.origin(key);
        if origin.node.is_some() {
            self.by_node.insert((hash(origin.node.as_ref()), position));
        }
        self.by_cluster.insert((hash(origin.cluster.as_ref()), position));
    }

    fn remove_from_indexes(&mut self, position: usize) {
        let Some((key, subject)) = self.subjects.get_index(position) else { return };
        let origin = subject.origin(key);
        self.by_node.remove(&(hash(origin.node.as_ref()), position));
        self.by_cluster.remove(&(hash(origin.cluster.as_ref()), position));
    }

    /// Checks the subjects no later than at the first tick from `at` on.
    #[inline]
    pub fn check_at(&mut self, at: i64) {
        self.next_check = self.next_check.min(at);
    }

    /// Processes the signals that have the same meaning for all detectors.
    pub fn observe(&mut self, signal: &Signal, settings: &S::Settings, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Issue(issue)) if *issue.key.kind() == self.kind && !issue.is_closed() => {
                self.resume(issue, settings);
            }
            Signal::Gap { resource, why } => self.gap(Gap { resource, why, now: self.now() }, settings, findings),
            Signal::Retired { resource, .. } => self.retain_of(resource, |_| false),
            Signal::Restored { resource } => self.retain_of(resource, S::restore),
            Signal::Event(_) | Signal::Views(_) => {}
        }
    }

    /// Closes the issues from before a start that the settings no longer cover. Each tick does this first.
    pub fn close_uncovered(&mut self, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.uncovered.close(at, findings);
    }

    /// Sets the time, and checks all subjects if one is due or the clock is new.
    ///
    /// `check` reports a subject that is silent. It returns the time of its next check, or `None` to remove it.
    pub fn tick(
        &mut self,
        at: DateTime<Utc>,
        findings: &mut Vec<Finding>,
        mut check: impl FnMut(&S::Key, &mut S, Tick, &mut Vec<Finding>) -> Option<i64>,
    ) {
        let now = at.timestamp_millis();
        let is_new_clock = self.clock.set(now);
        self.close_uncovered(at, findings);
        if now < self.next_check && !is_new_clock {
            return;
        }
        let first = findings.len();
        let mut ended = Vec::new();
        self.next_check = i64::MAX;
        for (key, subject) in &mut self.subjects {
            match check(key, subject, Tick { at, is_new_clock }, findings) {
                Some(next) => self.next_check = self.next_check.min(next),
                None => ended.push(key.clone()),
            }
        }
        self.used = self.subjects.values().map(S::weight).sum();
        for key in &ended {
            self.remove(key);
        }
        sort(&mut findings[first..]);
    }

    /// Returns the subjects with the same cluster as `resource`, sorted.
    pub(crate) fn of_cluster(&self, resource: &Resource) -> Vec<&S::Key> {
        let is_of_cluster = |key: &S::Key, subject: &S| subject.origin(key).cluster == resource.cluster;
        self.sorted_keys(positions(&self.by_cluster, resource.cluster.as_ref()), is_of_cluster)
    }

    /// Returns the subjects on the node of `resource`, or else in its cluster, that pass `filter`. They are sorted.
    pub(crate) fn select(&self, resource: &Resource, filter: impl Fn(&S::Key, &S) -> bool) -> Vec<S::Key> {
        let keys = match (&resource.node, &resource.cluster) {
            (Some(node), _) => self.sorted_keys(positions(&self.by_node, Some(node)), filter),
            (None, Some(cluster)) => self.sorted_keys(positions(&self.by_cluster, Some(cluster)), filter),
            (None, None) => self.sorted_keys(0..self.len(), filter),
        };
        keys.into_iter().cloned().collect()
    }

    fn sorted_keys(
        &self,
        positions: impl Iterator<Item = usize>,
        filter: impl Fn(&S::Key, &S) -> bool,
    ) -> Vec<&S::Key> {
        let subjects = positions.filter_map(|position| self.subjects.get_index(position));
        let mut keys: Vec<_> = subjects.filter(|(key, subject)| filter(key, subject)).map(|(key, _)| key).collect();
        keys.sort_unstable();
        keys
    }

    fn resume(&mut self, issue: &IssueEvent, settings: &S::Settings) {
        match S::of_issue(issue, settings) {
            Ok((key, subject)) => {
                let now = self.now();
                self.insert(key.clone(), subject);
                self.update(&key, |subject| subject.resume(issue, settings, now));
                self.check_at(i64::MIN);
            }
            Err(cause) => self.uncovered.add(issue.key.clone(), cause),
        }
    }

    fn gap(&mut self, gap: Gap<'_>, settings: &S::Settings, findings: &mut Vec<Finding>) {
        let Some(affected) = S::affected_by(gap.resource) else { return };
        let first = findings.len();
        for key in self.select(&affected, |key, subject| affected.covers(subject.origin(key))) {
            self.update(&key, |subject| subject.gap(&key, gap, settings, findings));
        }
        sort(&mut findings[first..]);
    }

    /// Removes the subjects of a resource, except those that `stays` keeps.
    fn retain_of(&mut self, resource: &Resource, stays: impl Fn(&mut S) -> bool) {
        for key in self.select(resource, |key, subject| subject.belongs_to(key, resource)) {
            if self.update(&key, &stays) == Some(false) {
                self.remove(&key);
            }
        }
    }
}

fn hash(name: Option<&Name>) -> u64 {
    FixedState::default().hash_one(name)
}

/// Returns the positions in an index that have the hash of `name`.
fn positions<'a>(index: &'a Index, name: Option<&Name>) -> impl Iterator<Item = usize> + use<'a> {
    let hash = hash(name);
    index.range((hash, 0)..=(hash, usize::MAX)).map(|(_, position)| *position)
}

fn sort(findings: &mut [Finding]) {
    findings.sort_by(|one, other| one.key.cmp(&other.key));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resources::{State, Tracked};
    use crate::test_util::{cluster, node};

    impl State for () {
        fn reset(&mut self) {}
    }

    #[test]
    fn indexes_follow_the_subject_that_replaces_a_removed_one() {
        let mut tracker = Tracker::<Tracked<()>>::new("kind".into(), 10);
        for name in ["a", "d", "b", "c"] {
            tracker.insert(node(name), Tracked::default());
        }
        tracker.remove(&node("a"));
        assert_eq!(tracker.select(&cluster(), |_, _| true), ["b", "c", "d"].map(node));
        assert_eq!(tracker.select(&node("c"), |_, _| true), [node("c")]);
        assert_eq!(tracker.select(&node("a"), |_, _| true), []);
        for name in ["b", "c", "d"] {
            tracker.remove(&node(name));
        }
        assert!(tracker.is_empty());
    }
}
