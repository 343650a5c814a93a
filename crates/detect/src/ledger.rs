//! The [`Ledger`] and its queries. Its modules have the rules for findings, updates, acknowledgements and restarts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_event::internal::{self, Kind, Owner, Part, ResourceLabels, stated};
use tidegate_event::{ClusterViews, EpisodeId, IssueEvent, IssueKey, IssueState, Origin, Resource, Sample, Stability};

use crate::compose::{Composer, Phase};
use crate::ledger::acknowledgements::Update;
use crate::ledger::closed::Closed;
use crate::ledger::entry::{Due, Entry};
use crate::ledger::onsets::Onsets;
use crate::ledger::updates::Trigger;
use crate::unstable::{NOT_RECURRED, RETURNS_WITHIN};

pub(crate) mod acknowledgements;
mod closed;
mod clusters;
mod content;
mod entry;
mod findings;
mod onsets;
#[cfg(test)]
mod properties;
mod restore;
mod retired;
#[cfg(test)]
mod tests;
pub(crate) mod timers;
mod updates;
mod upgrade;

/// The minimum time between updates of an episode that only change the measured values.
const UPDATE_INTERVAL: Duration = Duration::from_mins(5);

/// Turns findings into issue events: it opens an episode, updates it and closes it.
///
/// Its state follows from its own events. After a restart, [`restore`](Ledger::restore) it from a snapshot and
/// [`fold`](Ledger::fold) the later events of the journal in order. Events from before the snapshot have no effect.
///
/// - The first [`Met`](crate::Condition::Met) opens an episode. Another one updates it: at once if the severity or the extra
///   labels change or the issue was stale, otherwise at most every [`update_interval`](Ledger::with_update_interval). [`tick`](Ledger::tick)
///   returns the delayed updates, only the latest for each issue.
/// - A lower severity takes effect after 10 minutes, or at once if the issue has labels.
/// - [`Cleared`](crate::Condition::Cleared) closes the episode. If the issue was closed less than an hour before it opened, it
///   closes only after 15 minutes without the problem.
/// - [`Unknown`](crate::Condition::Unknown) marks the issue as stale, at once. It stays open.
/// - The issue of a node that is down contains the cause that the node has logged. The remedies that start nodes show one plan for
///   their cluster.
/// - An issue of a node that merges its index or scavenges mentions that, if the ledger [observes](Ledger::observe) the samples.
/// - While a cluster is unavailable, no `cluster-consensus` issue of it or its nodes opens or returns. The detector repeats its finding
///   in each round, so a fault that outlasts the outage opens its issue then.
/// - For the kinds of issue that tidegate detects itself, a closed event names the former problem, such as `Problem with node
///   n1`, instead of the summary that was true while it was open. A summary that changes in more than its numbers is sent
///   after at most 30 s.
/// - The events of an episode carry its [acknowledgement](Ledger::acknowledge), until the severity rises or its time is over.
///   It does not expire while the issue [has recovered](IssueEvent::is_recovered).
/// - Findings on a [retired](Ledger::retire) resource are ignored.
///
/// Times are truncated to milliseconds, and never decrease within an episode. Equal findings and seeds give equal
/// events.
#[derive(Debug, Clone)]
pub struct Ledger {
    random: Random,
    update_interval: TimeDelta,
    is_steady: bool,
    open: BTreeMap<IssueKey, Entry>,
    /// The issues that may have a delayed update or close, so that a tick need not read all.
    waiting: BTreeSet<IssueKey>,
    retired: BTreeMap<Resource, String>,
    closed: Closed,
    /// When issues closed in the last hour.
    closed_at: BTreeMap<IssueKey, DateTime<Utc>>,
    onsets: Onsets,
    composer: Composer,
    labels: ResourceLabels,
    /// The sum of the steps of the machine's clock; `None` before the first.
    clock_offset: Option<TimeDelta>,
}

impl Ledger {
    /// The annotation of an own issue that replaces its summary when the problem has ended, such as `Check website`.
    pub const TITLE: &str = internal::TITLE;
    /// The annotation of an own issue that reports an absent series. Any value counts.
    pub const ABSENT: &str = "tidegate_absent";

    /// Returns whether a person can close an issue: it is stale, or reports an absent series or lost events.
    pub fn can_close(issue: &IssueEvent) -> bool {
        let is_unmeasured = issue.stale || issue.key.annotations().value(Self::ABSENT).is_some();
        (is_unmeasured || internal::is_permanent(&issue.key))
            && issue.key.origin() == Origin::Own
            && !issue.is_closed()
            && !issue.is_recovered()
    }

    /// Creates an empty ledger. `random` generates the ids of the episodes.
    pub fn new(random: Random) -> Self {
        Self {
            random,
            update_interval: to_delta(UPDATE_INTERVAL),
            is_steady: true,
            open: BTreeMap::new(),
            waiting: BTreeSet::new(),
            retired: BTreeMap::new(),
            closed: Closed::default(),
            closed_at: BTreeMap::new(),
            onsets: Onsets::default(),
            composer: Composer::default(),
            labels: ResourceLabels::default(),
            clock_offset: None,
        }
    }

    /// Sets the minimum time between updates that only change the measured values. Default: 5 minutes, the limit of the
    /// slowest integration (Slack).
    pub fn with_update_interval(mut self, interval: Duration) -> Self {
        self.update_interval = to_delta(interval);
        self
    }

    /// Sets whether unstable issues stay open and a lower severity takes effect later. Default: true. Otherwise every change
    /// is an event at once.
    pub fn set_steady_issues(&mut self, is_steady: bool) {
        self.is_steady = is_steady;
    }

    /// Records a start with an empty or outdated state. A problem of the first measurement continues its alert in a pager.
    #[doc(hidden)]
    pub fn set_started_at(&mut self, now: DateTime<Utc>) {
        self.onsets.start(now);
    }

    /// Lets a lower severity apply at once to the open issues of the kinds whose settings have changed.
    #[doc(hidden)]
    pub fn follow_new_settings(&mut self, has_changed: impl Fn(&str) -> bool, now: DateTime<Utc>) {
        for (_, entry) in self.open.iter_mut().filter(|(key, _)| has_changed(key.kind())) {
            entry.reconfigured_at = Some(now);
        }
    }

    /// Moves the times of the open issues with a step of the machine's clock, so that their durations stay right.
    pub fn step_clock(&mut self, step: TimeDelta) {
        *self.clock_offset.get_or_insert_default() += step;
        self.open.values_mut().for_each(|entry| entry.shift(step));
        self.closed_at.values_mut().for_each(|at| *at += step);
        self.onsets.shift(step);
    }

    /// Returns whether issues of this kind can be symptoms of another one. Apply their findings last, so that the cause is
    /// known.
    pub fn is_symptom(kind: &str) -> bool {
        Kind::named(kind).is_some_and(|kind| kind.symptom_of.is_some())
    }

    /// Returns whether an unstable issue stays open only in case its problem returns.
    ///
    /// To decide whether to notify people, use [`IssueEvent::waits_to_close`], which also covers values that are normal again.
    pub fn is_recovering(issue: &IssueEvent) -> bool {
        issue.stability() == Stability::Recovering
    }

    /// Records the index merges, scavenges and platforms that a sample reports. Ignores other samples.
    #[inline]
    pub fn observe(&mut self, sample: &Sample) {
        self.composer.notes.observe(sample);
        self.composer.platforms.observe(sample);
        self.onsets.observe(sample);
    }

    /// Records the versions of a cluster, which select the name of its service in remedies.
    pub fn observe_gossip(&mut self, views: &ClusterViews) {
        self.composer.platforms.observe_gossip(views);
        self.onsets.record_measurement(&views.resource, views.at);
    }

    /// Returns the labels that it adds to findings.
    #[doc(hidden)]
    pub fn labels_mut(&mut self) -> &mut ResourceLabels {
        &mut self.labels
    }

    /// Updates the selected open issues whose resource has other labels now.
    #[doc(hidden)]
    pub fn relabel(&mut self, is_selected: impl Fn(&IssueKey) -> bool, at: DateTime<Utc>) -> Vec<IssueEvent> {
        // The failure of an integration belongs to the tenant that it had at that time.
        let is_of_integration = |key: &IssueKey| Kind::of(key).is_some_and(|kind| kind.part == Part::Integration);
        let mut changed = Vec::new();
        for (key, entry) in self.open.iter_mut().filter(|(key, _)| is_selected(key) && !is_of_integration(key)) {
            let labels = stated(&self.labels.apply(entry.last.key.clone())).source_labels.clone();
            if labels != stated(&entry.last.key).source_labels {
                entry.report.stated.source_labels = labels;
                // Labels select the overrides of a detector.
                entry.reconfigured_at = Some(at);
                changed.push(key.clone());
            }
        }
        changed.iter().filter_map(|key| self.update(key, Trigger::Urgent, at)).collect()
    }

    /// Returns the update of an open issue that waits for its time, as an event at `at`.
    #[doc(hidden)]
    pub fn delayed(&self, key: &IssueKey, at: DateTime<Utc>) -> Option<IssueEvent> {
        let entry = self.open.get(key)?;
        Some(entry.pending.clone()?.into_event(key.clone(), entry.last.episode, at))
    }

    /// Returns the delayed updates and closes that are due, sorted by key, then the ends of acknowledgements.
    pub fn tick(&mut self, now: DateTime<Utc>) -> Vec<IssueEvent> {
        self.take_due(now).into_iter().map(|update| update.event).collect()
    }

    /// Like [`tick`](Self::tick), with the owner of each event.
    #[doc(hidden)]
    pub fn take_due(&mut self, now: DateTime<Utc>) -> Vec<Update> {
        let interval = self.update_interval;
        self.closed_at.retain(|_, closed| now - *closed < RETURNS_WITHIN);
        self.composer.notes.expire(now);
        self.onsets.expire(now);
        self.waiting.retain(|key| self.open.get(key).is_some_and(Entry::is_waiting));
        let is_due = |key: &&IssueKey| self.open.get(key).is_some_and(|entry| entry.due(now, interval).is_some());
        let keys: Vec<IssueKey> = self.waiting.iter().filter(is_due).cloned().collect();
        let events = keys.iter().filter_map(|key| self.emit_due(key, now));
        let mut updates: Vec<Update> = events.map(|event| Update { event, owner: Owner::Operator }).collect();
        updates.extend(self.expire_acknowledgements(now));
        updates
    }

    fn emit_due(&mut self, key: &IssueKey, now: DateTime<Utc>) -> Option<IssueEvent> {
        let entry = self.open.get_mut(key)?;
        match entry.due(now, self.update_interval)? {
            Due::Close => {
                let cause = entry.gone.take()?.cause + NOT_RECURRED;
                self.closed_at.insert(key.clone(), now);
                self.close(key, &cause, now)
            }
            Due::LowerSeverity(severity) => {
                entry.report.details.severity = severity;
                self.update(key, Trigger::Urgent, now)
            }
            Due::OtherPlan => self.update(key, Trigger::Ordinary, now),
            Due::Update => self.emit_pending(key, now),
        }
    }

    /// Closes an issue without a finding, for example because its detector was removed from the configuration.
    pub fn close(&mut self, key: &IssueKey, cause: &str, at: DateTime<Utc>) -> Option<IssueEvent> {
        self.open.get_mut(key)?.report.enter(Phase::Closed(cause.to_owned()));
        let entry = self.open.get(key)?;
        let event = self.compose(&entry.subject, entry.last.episode, &entry.report).into_next(&entry.last, at);
        Some(self.emit(IssueEvent { state: IssueState::Closed, ..event }, at))
    }

    /// Closes the [recovering](Self::is_recovering) issues now, each with the cause of its recovery.
    pub fn close_recovering(&mut self, at: DateTime<Utc>) -> Vec<IssueEvent> {
        self.close_recovering_if(|_| true, at)
    }

    /// Like [`close_recovering`](Self::close_recovering), for the selected issues.
    pub fn close_recovering_if(
        &mut self,
        is_selected: impl Fn(&IssueKey) -> bool,
        at: DateTime<Utc>,
    ) -> Vec<IssueEvent> {
        let entries = self.open.values().filter(|entry| is_selected(&entry.last.key));
        let selected: Vec<_> =
            entries.filter_map(|entry| Some((entry.last.key.clone(), entry.gone.as_ref()?.cause.clone()))).collect();
        selected.iter().filter_map(|(key, cause)| self.close(key, cause, at)).collect()
    }

    /// Returns the last event of each open issue, sorted by key.
    pub fn open(&self) -> impl Iterator<Item = &IssueEvent> {
        self.open.values().map(|entry| &entry.last)
    }

    /// Like [`open`](Self::open), but with the texts and values of the last findings, whose updates may be delayed.
    pub fn current(&self) -> impl Iterator<Item = IssueEvent> {
        self.open.values().map(Entry::current)
    }

    /// Returns whether the issue closes soon, because its problem is gone. Its detector no longer considers it open.
    pub fn is_closing(&self, key: &IssueKey) -> bool {
        self.open.get(key).is_some_and(|entry| entry.gone.is_some())
    }

    /// Returns the last event of an open issue.
    pub fn find(&self, key: &IssueKey) -> Option<&IssueEvent> {
        self.open.get(key).map(|entry| &entry.last)
    }

    /// Returns whether an event is of an open episode that has no later one.
    #[doc(hidden)]
    pub fn is_last(&self, event: &IssueEvent) -> bool {
        self.find_episode(&event.key, event.episode).is_some_and(|last| last.sequence == event.sequence)
    }

    /// Like [`find`](Self::find), but only while `episode` is the open one.
    #[doc(hidden)]
    pub fn find_episode(&self, key: &IssueKey, episode: EpisodeId) -> Option<&IssueEvent> {
        self.find(key).filter(|open| open.episode == episode)
    }
}

fn to_delta(duration: Duration) -> TimeDelta {
    TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX)
}
