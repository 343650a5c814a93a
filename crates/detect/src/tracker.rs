//! The state that a detector keeps for each resource. It handles missing data, restarts and retired resources.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use tidegate_event::{Event, IssueEvent, IssueKey, Name, Resource, Signal};

use crate::clock::{NEXT_TICK, Order, TickClock, to_ms};
use crate::list::Entries;
use crate::{Condition, Finding};

mod unlisted;

/// How long a silent resource without an issue is kept, in milliseconds.
const FORGET_AFTER: i64 = 3_600_000;

/// The detector-specific state of a resource.
pub(crate) trait State: Default {
    /// Starts counting again after missing data.
    fn reset(&mut self);

    /// Restores an issue that was open before a restart.
    fn resume(&mut self, issue: &IssueEvent) {
        let _ = issue;
    }
}

/// The resources of a detector. Findings on several resources are sorted, so that a test run can be repeated.
#[derive(Debug)]
pub(crate) struct Tracker<T> {
    kind: Name,
    resources: HashMap<Resource, Tracked<T>, FixedState>,
    /// An index by node, because measurements usually fail for a whole node, and for many nodes at once.
    by_node: BTreeSet<(Name, Resource)>,
    /// An index by cluster, node and part, so that the work for one cluster does not grow with the number of clusters.
    sorted: BTreeSet<Resource>,
    max: usize,
    /// Whether the last search for room failed. Avoids a search for each measurement.
    full: bool,
    clock: TickClock,
    stale_after: i64,
    /// The time of the next check for silent resources.
    next_check: i64,
    /// The entries of the list that is being received.
    entries: Entries,
}

/// The state of a resource. Times are in milliseconds.
#[derive(Debug, Default)]
pub(crate) struct Tracked<T> {
    pub(crate) state: T,
    /// The time of the last measurement.
    last: Option<i64>,
    /// When the last measurement was received, by the clock of the ticks.
    received_at: i64,
    /// When the issue opened.
    open: Option<i64>,
    /// The reported reason why the state is unknown.
    unknown: Option<Box<str>>,
    /// The cause to close the issue with, if the source has listed its subjects without this one.
    unlisted: Option<&'static str>,
}

/// The times of a measurement, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Times {
    pub(crate) at: i64,
    pub(crate) stale_after: i64,
    received_at: i64,
    /// Whether there was a tick, so that `received_at` is certain.
    is_ticking: bool,
}

impl<T: State> Tracker<T> {
    pub(crate) fn new(kind: impl Into<Name>, stale_after: Duration, max: usize) -> Self {
        Self {
            kind: kind.into(),
            resources: HashMap::default(),
            by_node: BTreeSet::new(),
            sorted: BTreeSet::new(),
            max,
            full: false,
            clock: TickClock::default(),
            stale_after: to_ms(stale_after),
            next_check: i64::MIN,
            entries: Entries::default(),
        }
    }

    pub(crate) fn kind(&self) -> &str {
        &self.kind
    }

    pub(crate) fn len(&self) -> usize {
        self.resources.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.resources.is_empty() && self.by_node.is_empty() && self.sorted.is_empty()
    }

    /// Returns the resources with the same cluster as `resource`, sorted.
    pub(crate) fn of_cluster(&self, resource: &Resource) -> impl Iterator<Item = &Resource> {
        let first = Resource { cluster: resource.cluster.clone(), ..Resource::new() };
        self.sorted.range(first..).take_while(|other| other.cluster == resource.cluster)
    }

    pub(crate) fn get(&self, resource: &Resource) -> Option<&Tracked<T>> {
        self.resources.get(resource)
    }

    /// Updates the state of `resource`, which is added if there is room. `at` is the time of the measurement.
    #[inline]
    pub(crate) fn update<R>(
        &mut self,
        resource: &Resource,
        at: i64,
        update: impl FnOnce(&mut Tracked<T>, Times) -> Option<R>,
    ) -> Option<R> {
        let times = self.times(at);
        let tracked = match self.resources.get_mut(resource) {
            Some(tracked) => tracked,
            None => self.add(resource, times.received_at)?,
        };
        update(tracked, times)
    }

    /// Updates the state of `resource` if it has one.
    #[inline]
    pub(crate) fn update_existing<R>(
        &mut self,
        resource: &Resource,
        at: i64,
        update: impl FnOnce(&mut Tracked<T>, Times) -> Option<R>,
    ) -> Option<R> {
        let times = self.times(at);
        update(self.resources.get_mut(resource)?, times)
    }

    #[inline]
    fn times(&mut self, at: i64) -> Times {
        let received_at = self.clock.received_at(at, self.stale_after);
        self.next_check = self.next_check.min(received_at + self.stale_after);
        Times { at, stale_after: self.stale_after, received_at, is_ticking: self.clock.now().is_some() }
    }

    fn add(&mut self, resource: &Resource, received_at: i64) -> Option<&mut Tracked<T>> {
        if self.resources.len() >= self.max && !self.make_room() {
            return None;
        }
        let tracked = self.add_always(resource);
        tracked.received_at = received_at;
        Some(tracked)
    }

    /// Adds a resource even if there is no room, as for an issue that was open before a restart.
    fn add_always(&mut self, resource: &Resource) -> &mut Tracked<T> {
        self.resources.entry(resource.clone()).or_insert_with(|| {
            if let Some(node) = &resource.node {
                self.by_node.insert((node.clone(), resource.clone()));
            }
            self.sorted.insert(resource.clone());
            Tracked::default()
        })
    }

    /// Removes the longest silent resources without an issue, up to 1/16 of all. Returns whether there is room.
    fn make_room(&mut self) -> bool {
        if self.full {
            return false;
        }
        let silent = self.resources.iter().filter(|(_, tracked)| !tracked.is_open() && !tracked.is_active());
        let mut silent: Vec<(i64, Resource)> =
            silent.map(|(resource, tracked)| (tracked.received_at, resource.clone())).collect();
        silent.sort_unstable();
        silent.truncate(self.max / 16 + 1);
        for (_, resource) in &silent {
            self.remove(resource);
        }
        self.full = silent.is_empty();
        !self.full
    }

    pub(crate) fn remove(&mut self, resource: &Resource) {
        self.resources.remove(resource);
        self.sorted.remove(resource);
        self.full = false;
        if let Some(node) = &resource.node {
            self.by_node.remove(&(node.clone(), resource.clone()));
        }
    }

    /// Returns the resources that `resource` covers, sorted.
    fn covered(&self, resource: &Resource) -> Vec<Resource> {
        let covers = |other: &&Resource| resource.covers(other);
        match &resource.node {
            Some(node) => {
                let from = (node.clone(), Resource::new());
                let of_node = self.by_node.range(from..).take_while(|(name, _)| name == node);
                of_node.map(|(_, other)| other).filter(covers).cloned().collect()
            }
            None if resource.cluster.is_some() => self.of_cluster(resource).filter(covers).cloned().collect(),
            None => self.sorted.iter().filter(covers).cloned().collect(),
        }
    }

    /// Returns the resources with an open issue that `resource` covers and that were not measured since `time`, sorted.
    pub(crate) fn open_and_silent(&self, resource: &Resource, time: i64) -> Vec<Resource> {
        let is_silent = |tracked: &Tracked<T>| tracked.is_open() && tracked.received_at < time;
        self.covered(resource).into_iter().filter(|other| self.resources.get(other).is_some_and(is_silent)).collect()
    }

    pub(crate) fn finding(&self, resource: &Resource, condition: Condition, at: DateTime<Utc>) -> Finding {
        Finding { key: IssueKey::new(self.kind.clone(), resource.clone()), condition, at }
    }

    /// Processes the signals that have the same meaning for all detectors.
    pub(crate) fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Issue(issue)) => self.resume(issue),
            Signal::Gap { resource, why } => {
                // A source that fails to measure this very resource still has it.
                if let Some(tracked) = self.resources.get_mut(resource) {
                    tracked.unlisted = None;
                }
                for covered in self.covered(resource) {
                    self.mark_unknown(&covered, why, findings);
                }
            }
            Signal::Retired { resource, .. } | Signal::Restored { resource } => {
                for covered in self.covered(resource) {
                    self.remove(&covered);
                }
            }
            Signal::Event(_) | Signal::Views(_) => {}
        }
    }

    fn resume(&mut self, issue: &IssueEvent) {
        if *issue.key.kind() != self.kind || issue.is_closed() {
            return;
        }
        let received_at = self.clock.now().unwrap_or(NEXT_TICK);
        let open = Some(issue.opened_at.timestamp_millis());
        let mut state = T::default();
        state.resume(issue);
        // The next measurement then replaces the text about missing data.
        let unknown = issue.stale.then(|| issue.cause.as_str().into());
        *self.add_always(issue.key.resource()) = Tracked { state, received_at, open, unknown, ..Tracked::default() };
        self.next_check = i64::MIN;
    }

    fn mark_unknown(&mut self, resource: &Resource, why: &str, findings: &mut Vec<Finding>) {
        let now = self.clock.now();
        let Some(tracked) = self.resources.get_mut(resource) else { return };
        if !tracked.mark_unknown(why) {
            return;
        }
        let at = now.or(tracked.last).or(tracked.open).unwrap_or(0);
        let at = DateTime::from_timestamp_millis(at).unwrap_or(DateTime::UNIX_EPOCH);
        findings.push(self.finding(resource, Condition::Unknown { why: why.to_owned() }, at));
    }

    /// Sets the time, and reports silent resources as unknown with the reason `why`, or closes them if they are unlisted.
    pub(crate) fn tick(&mut self, at: DateTime<Utc>, why: impl FnOnce() -> String, findings: &mut Vec<Finding>) {
        let now = at.timestamp_millis();
        let set_back = self.clock.set(now);
        if now <= self.next_check && !set_back {
            return;
        }
        let silent = self.expire(now);
        if !silent.is_empty() {
            let why = why();
            for resource in &silent {
                match self.unlisted(resource) {
                    Some(cause) => findings.push(self.close_gone(resource, cause, at)),
                    None => self.mark_unknown(resource, &why, findings),
                }
            }
        }
    }

    /// Removes resources that have been silent for long. Returns the newly silent ones, sorted.
    fn expire(&mut self, now: i64) -> Vec<Resource> {
        let mut silent = Vec::new();
        let mut expired = Vec::new();
        self.next_check = i64::MAX;
        self.full = false;
        for (resource, tracked) in &mut self.resources {
            // The clock may have been set back: silence then counts from now.
            tracked.received_at = tracked.received_at.min(now);
            let silence = now - tracked.received_at;
            let is_active = tracked.is_active() || tracked.unlisted.is_some();
            if is_active && silence > self.stale_after {
                silent.push(resource.clone());
            }
            if !tracked.is_open() && silence > FORGET_AFTER {
                expired.push(resource.clone());
            } else if is_active || !tracked.is_open() {
                let limit = if is_active { self.stale_after } else { FORGET_AFTER };
                self.next_check = self.next_check.min(tracked.received_at + limit);
            }
        }
        for resource in &expired {
            self.remove(resource);
        }
        silent.sort_unstable();
        silent
    }
}

impl<T: State> Tracked<T> {
    /// Records a measurement. Returns whether it is newer than the last one.
    #[inline]
    pub(crate) fn advance(&mut self, times: Times) -> bool {
        match Order::between(self.last, times.at, times.stale_after) {
            Order::Old => return false,
            Order::Next => {}
            Order::Reset => self.state.reset(),
        }
        self.last = Some(times.at);
        self.received_at = times.received_at;
        self.unlisted = None;
        true
    }

    /// Records a log line. Lines may arrive in any order, and before the first tick also old ones, since the source
    /// continues where it stopped.
    pub(crate) fn advance_unordered(&mut self, times: Times) {
        let received_at = if times.is_ticking { times.received_at } else { NEXT_TICK };
        self.last = self.last.max(Some(times.at));
        self.received_at = received_at;
    }

    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    pub(crate) fn opened_at(&self) -> Option<i64> {
        self.open
    }

    pub(crate) fn open(&mut self, at: i64) {
        self.open = Some(at);
    }

    pub(crate) fn close(&mut self) {
        self.open = None;
    }

    /// Returns whether there was a measurement or an issue, and no data is missing since.
    fn is_active(&self) -> bool {
        self.has_data() && self.unknown.is_none()
    }

    fn has_data(&self) -> bool {
        self.last.is_some() || self.open.is_some()
    }

    /// Notes that there is data again. Returns whether the state was unknown.
    pub(crate) fn clear_unknown(&mut self) -> bool {
        self.unknown.take().is_some()
    }

    /// Notes that the state is unknown. Returns whether the reason is new.
    fn mark_unknown(&mut self, why: &str) -> bool {
        self.state.reset();
        if !self.has_data() || self.unknown.as_deref() == Some(why) {
            return false;
        }
        self.unknown = Some(why.into());
        true
    }
}
