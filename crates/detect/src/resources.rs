//! The [`Tracker`] of the standard detectors, which have one issue for each resource.

use std::cell::LazyCell;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{METRICS_PART, set_within_limit};
use tidegate_event::{IssueEvent, IssueKey, Name, Resource, Signal};

use crate::cadence::Cadence;
use crate::clock::{NEXT_TICK, Order, Pause, step_back, to_ms};
use crate::list::Entries;
use crate::tracker::{Gap, Subject, Tracker};
use crate::{BlindSpot, Condition, Finding};

mod left_out;
mod progress;
mod unlisted;

pub(crate) use left_out::LeftOut;
pub(crate) use progress::{join_progress, split_progress};

/// How long a silent resource without an issue is kept, in milliseconds.
const FORGET_AFTER: i64 = 3_600_000;

/// The detector-specific state of a resource.
pub(crate) trait State: Default {
    /// Whether it counts in the same way with and without an open issue.
    const IS_INDEPENDENT_OF_ISSUE: bool = false;

    /// Starts counting again after missing data.
    fn reset(&mut self);

    /// Restores an issue that was open before a restart.
    fn resume(&mut self, issue: &IssueEvent) {
        let _ = issue;
    }

    /// Leaves a time in which the router was down out of the durations that open and close the issue.
    fn skip(&mut self, pause: i64) {
        let _ = pause;
    }

    /// Adds a negative step of the clock to all its times.
    fn rewind(&mut self, step: i64) {
        self.skip(step);
    }

    /// Returns whether the state is worth saving.
    fn has_progress(&self) -> bool {
        true
    }

    /// Continues a saved state.
    fn restore(&mut self, saved: Self) {
        *self = saved;
    }
}

/// The resources of a detector. At the limit, silent ones make room; without those, a new one is left out.
#[derive(Debug)]
pub(crate) struct Resources<T: State> {
    kind: Name,
    tracker: Tracker<Tracked<T>>,
    /// Whether the last search for room failed. Avoids a search for each measurement.
    is_full: bool,
    left_out: LeftOut,
    stale_after: i64,
    /// The entries of the list that is being received.
    entries: Entries,
}

/// The state of a resource. Times are in milliseconds.
#[derive(Debug, Default)]
pub(crate) struct Tracked<T> {
    pub(crate) state: T,
    /// The time of the last measurement.
    last: Option<i64>,
    pause: Pause,
    pub(crate) cadence: Cadence,
    /// Whether a list has had it, and no other source has measured it after its removal from that list.
    was_listed: bool,
    /// When the last measurement was received, by the clock of the ticks.
    received_at: i64,
    /// Boxed, because there are many resources and few have a problem.
    problem: Option<Box<Problem>>,
}

/// The open issue and the missing data of a resource.
#[derive(Debug, Default)]
struct Problem {
    /// When the problem of the open issue began.
    began_at: Option<i64>,
    /// The reported reason why the state is unknown.
    unknown: Option<Box<str>>,
    /// The cause to close the issue with, if the source has listed its subjects without this one.
    unlisted: Option<Name>,
}

static NO_PROBLEM: Problem = Problem { began_at: None, unknown: None, unlisted: None };

/// The times of a measurement, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Times {
    pub(crate) at: i64,
    pub(crate) stale_after: i64,
    received_at: i64,
    /// The time of the last tick. Without one, `received_at` is uncertain.
    now: Option<i64>,
}

impl<T: State> Resources<T> {
    pub(crate) fn new(kind: impl Into<Name>, stale_after: Duration, max: usize) -> Self {
        let kind = kind.into();
        let tracker = Tracker::new(kind.clone(), max);
        let stale_after = to_ms(stale_after);
        Self { kind, tracker, is_full: false, left_out: LeftOut::default(), stale_after, entries: Entries::default() }
    }

    pub(crate) fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the time of the last tick.
    pub(crate) fn now(&self) -> Option<i64> {
        self.tracker.now()
    }

    pub(crate) fn len(&self) -> usize {
        self.tracker.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tracker.is_empty()
    }

    pub(crate) fn states(&self) -> impl Iterator<Item = (&Resource, &T)> {
        self.tracker.iter().map(|(resource, tracked)| (resource, &tracked.state))
    }

    /// Returns the resources with the same cluster as `resource`, sorted.
    pub(crate) fn of_cluster(&self, resource: &Resource) -> Vec<&Resource> {
        self.tracker.of_cluster(resource)
    }

    /// Returns the resources in a cluster that have current data and no open issue, with their states.
    pub(crate) fn without_issue(&self, cluster: &Resource) -> impl Iterator<Item = (&Resource, &T)> {
        self.of_cluster(cluster).into_iter().filter_map(|resource| {
            let tracked = self.get(resource).filter(|tracked| tracked.is_active() && !tracked.is_open())?;
            Some((resource, &tracked.state))
        })
    }

    pub(crate) fn get(&self, resource: &Resource) -> Option<&Tracked<T>> {
        self.tracker.get(resource)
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
        let update = match self.tracker.try_update(resource, |tracked| update(tracked, times)) {
            Ok(result) => return result,
            Err(update) => update,
        };
        if !self.tracker.has_room() && !self.make_room() {
            self.left_out.add(resource, self.tracker.now().unwrap_or(at));
            return None;
        }
        self.tracker.insert(resource.clone(), Tracked { received_at: times.received_at, ..Tracked::default() });
        self.tracker.update(resource, update)?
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
        self.tracker.update(resource, |tracked| update(tracked, times))?
    }

    #[inline]
    fn times(&mut self, at: i64) -> Times {
        let received_at = self.tracker.clock().received_at(at, self.stale_after);
        self.tracker.check_at(received_at + self.stale_after + 1);
        Times { at, stale_after: self.stale_after, received_at, now: self.tracker.now() }
    }

    /// Returns a blind spot for an hour after a resource was left out.
    pub(crate) fn blind_spot(&self) -> Option<BlindSpot> {
        self.left_out.blind_spot()
    }

    /// Removes the longest silent resources without an issue, up to 1/16 of all. Returns whether there is room.
    fn make_room(&mut self) -> bool {
        if self.is_full {
            return false;
        }
        let silent = self.tracker.iter().filter(|(_, tracked)| !tracked.is_open() && !tracked.is_active());
        let mut silent: Vec<(i64, Resource)> =
            silent.map(|(resource, tracked)| (tracked.received_at, resource.clone())).collect();
        silent.sort_unstable();
        silent.truncate(self.len() / 16 + 1);
        for (_, resource) in &silent {
            self.remove(resource);
        }
        self.is_full = silent.is_empty();
        !self.is_full
    }

    pub(crate) fn remove(&mut self, resource: &Resource) {
        self.tracker.remove(resource);
        self.is_full = false;
    }

    /// Returns the resources with an open issue that `resource` covers and that have had no data for `silence`, sorted.
    pub(crate) fn open_and_silent(&self, resource: &Resource, now: i64, silence: i64) -> Vec<Resource> {
        let is_silent =
            |tracked: &Tracked<T>| tracked.is_open() && tracked.received_at < now - tracked.cadence.timeout(silence);
        self.tracker.select(resource, |other, tracked| resource.covers(other) && is_silent(tracked))
    }

    pub(crate) fn finding(&self, resource: &Resource, condition: Condition, at: DateTime<Utc>) -> Finding {
        finding(&self.kind, resource, condition, at).since(self.get(resource).and_then(Tracked::began_at))
    }

    /// Creates a finding about a value. `is_within_limit`: the issue only waits to close.
    pub(crate) fn measured(
        &self,
        resource: &Resource,
        condition: Condition,
        is_within_limit: bool,
        at: DateTime<Utc>,
    ) -> Finding {
        let mut finding = self.finding(resource, condition, at);
        set_within_limit(&mut finding.key, is_within_limit);
        finding
    }

    /// Processes the signals that have the same meaning for all detectors.
    pub(crate) fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        self.tracker.observe(signal, &self.kind, findings);
        if let Signal::Gap { resource, why } = signal
            && let Some(part) = resource.part.as_deref()
        {
            let part = resource.part.clone().filter(|_| part != METRICS_PART);
            self.keep_unlisted(&Resource { part, ..resource.clone() }, why, findings);
        }
    }

    /// Sets the time, and reports silent resources as unknown with the reason `why`, or closes them if they are unlisted.
    pub(crate) fn tick(&mut self, at: DateTime<Utc>, why: impl FnOnce() -> String, findings: &mut Vec<Finding>) {
        let now = at.timestamp_millis();
        self.left_out.expire(now);
        let why = LazyCell::new(why);
        let last_tick = self.tracker.now();
        self.tracker.tick(at, findings, |resource, tracked, _, findings| {
            self.is_full = false;
            // After a step forward, measurements with the new time arrive before the first tick with it.
            if last_tick == Some(tracked.received_at)
                && let Some(last) = tracked.last.filter(|last| *last <= now)
            {
                tracked.received_at = tracked.received_at.max(last);
            }
            // The clock may have been set back: silence then counts from now.
            tracked.received_at = tracked.received_at.min(now);
            let stale_at = tracked.received_at + tracked.cadence.timeout(self.stale_after) + 1;
            let forgotten_at = if tracked.is_open() { i64::MAX } else { tracked.received_at + FORGET_AFTER + 1 };
            if now >= forgotten_at {
                return None;
            }
            if !tracked.is_active() && tracked.problem().unlisted.is_none() {
                return Some(forgotten_at);
            }
            if now < stale_at {
                return Some(stale_at);
            }
            if let Some(cause) = tracked.problem().unlisted.as_deref() {
                findings.push(finding(&self.kind, resource, Condition::cleared(cause), at).last_seen(tracked.last));
                return None;
            }
            findings.extend(tracked.mark_unknown(&self.kind, resource, &why, Some(now)));
            Some(forgotten_at)
        });
    }
}

impl<T: State> Tracked<T> {
    /// Records a measurement. Returns whether it is newer than the last one.
    #[inline]
    pub(crate) fn advance(&mut self, times: Times) -> bool {
        if let Some((last, now)) = self.last.zip(times.now)
            && let Some(step) = step_back(last, times.at, now)
        {
            self.last = Some(last + step);
            if let Some(at) = self.began_at() {
                self.problem_mut().began_at = Some(at + step);
            }
            self.state.rewind(step);
        }
        if let Some(last) = self.last.as_mut().filter(|last| **last < times.at)
            && let pause @ 1.. = self.pause.take(*last, times.at)
        {
            *last += pause;
            self.state.skip(pause);
        }
        let step = self.last.map(|last| times.at - last).filter(|step| *step > 0);
        match Order::between(self.last, times.at, times.stale_after) {
            Order::Old => return false,
            Order::Next => {}
            Order::Reset if step.is_some_and(|step| step <= self.cadence.timeout(times.stale_after)) => {}
            Order::Reset => self.state.reset(),
        }
        if let Some(step) = step {
            self.cadence.add(step);
        }
        self.last = Some(times.at);
        self.received_at = times.received_at;
        self.was_listed &= self.problem().unlisted.is_none();
        self.clear_unlisted();
        true
    }

    fn problem(&self) -> &Problem {
        self.problem.as_deref().unwrap_or(&NO_PROBLEM)
    }

    fn problem_mut(&mut self) -> &mut Problem {
        self.problem.get_or_insert_default()
    }

    fn clear_unlisted(&mut self) {
        self.problem.iter_mut().for_each(|problem| problem.unlisted = None);
    }

    /// Records a log line. Lines may arrive in any order, and before the first tick also old ones, since the source
    /// continues where it stopped.
    pub(crate) fn advance_unordered(&mut self, times: Times) {
        let received_at = if times.now.is_some() { times.received_at } else { NEXT_TICK };
        self.last = self.last.max(Some(times.at));
        self.received_at = received_at;
    }

    pub(crate) fn is_open(&self) -> bool {
        self.began_at().is_some()
    }

    pub(crate) fn began_at(&self) -> Option<i64> {
        self.problem().began_at
    }

    /// Opens the issue for a problem that began at this time, unless it is open.
    pub(crate) fn open(&mut self, began_at: i64) {
        self.problem_mut().began_at.get_or_insert(began_at);
    }

    pub(crate) fn close(&mut self) {
        self.problem.iter_mut().for_each(|problem| problem.began_at = None);
    }

    /// Returns whether there was a measurement or an issue, and no data is missing since.
    pub(crate) fn is_active(&self) -> bool {
        self.has_data() && self.problem().unknown.is_none()
    }

    fn has_data(&self) -> bool {
        self.last.is_some() || self.is_open()
    }

    /// Notes that there is data again. Returns whether the state was unknown.
    pub(crate) fn clear_unknown(&mut self) -> bool {
        self.problem.as_mut().is_some_and(|problem| problem.unknown.take().is_some())
    }

    /// Notes that the state is unknown. Returns the finding if the reason is new.
    fn mark_unknown(&mut self, kind: &Name, resource: &Resource, why: &str, now: Option<i64>) -> Option<Finding> {
        self.state.reset();
        if !self.has_data() || self.problem().unknown.as_deref() == Some(why) {
            return None;
        }
        self.problem_mut().unknown = Some(why.into());
        let at = now.or(self.last).or(self.began_at()).and_then(DateTime::from_timestamp_millis).unwrap_or_default();
        Some(finding(kind, resource, Condition::Unknown { why: why.to_owned() }, at).last_seen(self.last))
    }
}

impl<T: State> Subject for Tracked<T> {
    type Key = Resource;
    /// The kind of issue.
    type Settings = Name;

    fn origin<'a>(&'a self, resource: &'a Resource) -> &'a Resource {
        resource
    }

    fn of_issue(issue: &IssueEvent, _: &Name) -> Result<(Resource, Self), &'static str> {
        Ok((issue.key.resource().clone(), Self::default()))
    }

    fn resume(&mut self, issue: &IssueEvent, _: &Name, now: Option<i64>) {
        *self = Self::default();
        self.state.resume(issue);
        self.received_at = now.unwrap_or(NEXT_TICK);
        self.open(issue.began_at().timestamp_millis());
        // The next measurement then replaces the text about missing data.
        self.problem_mut().unknown = issue.stale.then(|| issue.cause.as_str().into());
    }

    fn gap(&mut self, resource: &Resource, gap: Gap<'_>, kind: &Name, findings: &mut Vec<Finding>) {
        // A source that fails to measure this very resource still has it.
        if resource == gap.resource {
            self.clear_unlisted();
        }
        findings.extend(self.mark_unknown(kind, resource, gap.why, gap.now));
    }
}

fn finding(kind: &Name, resource: &Resource, condition: Condition, at: DateTime<Utc>) -> Finding {
    Finding::new(IssueKey::new(kind.clone(), resource.clone()), condition, at)
}
