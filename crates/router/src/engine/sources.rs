//! The state of the sources, and the issue for a source that is unavailable.

mod failures;

use std::collections::BTreeSet;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_delivery::{SavedEvents, SourcePosition};
use tidegate_detect::{Condition, IssueDetails, Ledger};
use tidegate_event::{Cursor, Event, IssueKey, Name, Resource, Severity, Signal};
use tidegate_source::{Source, SourceError};
use tidegate_store::{Change, Mark, StoreError};
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::failures::Failures;
use super::effects::Effects;
use super::error_text::source_error_text;
use super::storage::Lines;
use crate::SOURCE_UNAVAILABLE;
use crate::intake_queue::IntakeQueue;
use crate::source_task::SourceTask;
use crate::status::SourceStatus;

/// How long a source must work after a failure until its issue closes.
const STEADY: TimeDelta = TimeDelta::minutes(1);

pub(super) struct Sources {
    all: Vec<SourceState>,
    /// The submitted alerts, if they are listed as a source.
    alerts: Option<SourceStatus>,
    /// Whether the state is shared with other machines.
    is_shared: bool,
    queue: IntakeQueue,
    random: Random,
    tasks: JoinSet<()>,
}

/// A source with its configured resources.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct SourceState {
    source: Arc<dyn Source>,
    pub(crate) name: Name,
    resources: Vec<Resource>,
    /// Whether it is closed while all of them are retired.
    is_polled: bool,
    /// Since when it is unavailable, and why.
    unavailable: Option<(DateTime<Utc>, String)>,
    failures: Failures,
    /// When it was opened; `None` after a failure.
    opened_at: Option<DateTime<Utc>>,
    /// When it last submitted data.
    last_data_at: Option<DateTime<Utc>>,
    /// Whether there is an issue for it.
    has_issue: bool,
    has_ended: bool,
    /// Whether it is closed because all its resources are retired.
    resting: watch::Sender<bool>,
    /// The number of its last position.
    number: u64,
    cursor: Option<Cursor>,
    /// Whether it has submitted lines that its position may cover. Samples without a cursor or a confirmation can be
    /// dropped, so they do not count.
    has_covered_lines: bool,
    /// A position that the state does not have yet.
    unsaved: Option<Change>,
    /// The number of the last position that was passed to the state.
    saved_number: u64,
}

impl SourceState {
    pub(crate) fn new(source: Arc<dyn Source>, resources: Vec<Resource>, is_polled: bool) -> Self {
        Self {
            name: source.name().into(),
            source,
            resources,
            is_polled,
            unavailable: None,
            failures: Failures::default(),
            opened_at: None,
            last_data_at: None,
            has_issue: false,
            has_ended: false,
            resting: watch::Sender::new(false),
            number: 0,
            cursor: None,
            has_covered_lines: false,
            unsaved: None,
            saved_number: 0,
        }
    }

    /// Adds a position to the next save, unless the state has a later one.
    fn save_position(&mut self, number: u64, cursor: Cursor) {
        if number > self.saved_number {
            self.saved_number = number;
            self.unsaved = Some(SourcePosition::change(&self.name, number, cursor));
        }
    }

    /// Returns the key of its issue, without the shard. The issue belongs to a cluster if all resources do.
    fn issue_key(&self) -> IssueKey {
        let mut clusters = self.resources.iter().map(|resource| resource.cluster.clone());
        let first = clusters.next().flatten();
        let cluster = first.filter(|first| clusters.all(|cluster| cluster.as_ref() == Some(first)));
        IssueKey::new(SOURCE_UNAVAILABLE, Resource { cluster, node: None, part: Some(self.name.clone()) })
    }

    /// Restores a position, unless a later one is known.
    fn restore_position(&mut self, number: u64, cursor: Cursor) {
        if number > self.number {
            self.number = number;
            self.cursor = Some(cursor);
        }
    }

    /// Returns the condition that closes its issue, if it has one.
    fn recover(&mut self, how: &str) -> Option<(IssueKey, Condition)> {
        self.unavailable = None;
        let cleared = || (self.issue_key(), Condition::cleared(format!("Source {} {how}.", self.name)));
        let report = self.has_issue.then(cleared);
        self.has_issue = false;
        report
    }
}

impl Sources {
    pub(super) fn new(all: Vec<SourceState>, is_shared: bool, queue: IntakeQueue, random: Random) -> Self {
        Self { all, alerts: None, is_shared, queue, random, tasks: JoinSet::new() }
    }

    /// Restores the positions. The state and the bulk log have one each. `was_shared`: the state was shared at the last start.
    pub(super) fn restore(
        &mut self,
        saved: &SavedEvents,
        marks: Vec<Mark>,
        was_shared: bool,
    ) -> Result<(), StoreError> {
        for (name, position) in saved.positions()? {
            if let Some(source) = self.named(name) {
                source.restore_position(position.number, position.cursor);
            }
        }
        for Mark { name, number, cursor } in marks {
            match self.named(&name) {
                // Another machine may have continued since, with lower numbers.
                Some(source) if was_shared && source.cursor.is_some() => source.number = source.number.max(number),
                Some(source) => source.restore_position(number, cursor),
                None => {}
            }
        }
        if was_shared != self.is_shared {
            self.save_positions();
        }
        Ok(())
    }

    /// Saves the positions after an import or export, because the next start chooses between state and log by the other rule.
    fn save_positions(&mut self) {
        for source in &mut self.all {
            if let Some(cursor) = source.cursor.clone() {
                source.number += 1;
                source.save_position(source.number, cursor);
            }
        }
    }

    /// Records which sources had an issue before the start.
    pub(super) fn restore_issues(&mut self, is_open: impl Fn(IssueKey) -> bool) {
        for source in &mut self.all {
            source.has_issue = is_open(source.issue_key());
        }
    }

    pub(super) fn start(&mut self) {
        for (number, state) in self.all.iter().enumerate() {
            let source = Arc::clone(&state.source);
            let resting = state.resting.subscribe();
            let name = state.name.clone();
            let task =
                SourceTask { number, name, source, queue: self.queue.clone(), random: self.random.fork(), resting };
            self.tasks.spawn(task.run(state.cursor.clone()));
        }
    }

    pub(super) async fn shut_down(&mut self) {
        self.tasks.shutdown().await;
    }

    /// Records the failures that a source reports in its signals.
    pub(super) fn note_failures(&mut self, source: usize, signals: &[Signal], now: DateTime<Utc>) {
        if let Some(source) = self.all.get_mut(source) {
            source.failures.observe(signals, now);
        }
    }

    /// Records that a source has submitted `lines`. `is_tracked`: the intake has a cursor, or the source waits for it.
    pub(super) fn note_intake(&mut self, source: usize, lines: &Lines, is_tracked: bool, now: DateTime<Utc>) {
        let Some(source) = self.all.get_mut(source) else { return };
        source.unavailable = None;
        source.last_data_at = Some(now);
        source.has_covered_lines |= lines.events.iter().any(|line| is_tracked || matches!(**line, Event::Log(_)));
    }

    /// Passes the position after `lines` to the state, or to the bulk log. `is_behind`: earlier lines are not durable yet.
    pub(super) fn advance(&mut self, source: usize, cursor: Cursor, lines: &mut Lines, is_behind: bool) -> Effects {
        let Some(source) = self.all.get_mut(source) else { return Effects::default() };
        source.number += 1;
        source.cursor = Some(cursor.clone());
        // A position must not be durable before the lines that it covers.
        let needs_save = lines.events.is_empty() && !(is_behind && source.has_covered_lines);
        if needs_save {
            source.save_position(source.number, cursor);
        } else {
            lines.marks.push(Mark { name: source.name.clone(), number: source.number, cursor });
        }
        Effects { needs_save, ..Effects::default() }
    }

    /// Copies the positions of durable lines to a shared state, because the next router has another bulk log.
    pub(super) fn share_positions(&mut self, marks: Vec<Mark>) -> Effects {
        let mut effects = Effects::default();
        let is_shared = self.is_shared;
        for mark in marks.into_iter().filter(|_| is_shared) {
            if let Some(source) = self.named(&mark.name) {
                source.save_position(mark.number, mark.cursor);
                effects.needs_save = true;
            }
        }
        effects
    }

    /// Returns the positions that the state does not have yet.
    pub(super) fn take_positions(&mut self) -> impl Iterator<Item = Change> {
        self.all.iter_mut().filter_map(|source| source.unsaved.take())
    }

    /// Returns the position after the last intake of a source, even if that is not durable yet.
    pub(super) fn cursor(&self, source: usize) -> Option<Cursor> {
        self.all.get(source)?.cursor.clone()
    }

    pub(super) fn cursor_by_name(&self, name: &Name) -> Option<Cursor> {
        self.cursor(self.all.iter().position(|source| source.name == *name)?)
    }

    pub(super) fn opened(&mut self, source: usize, now: DateTime<Utc>) {
        if let Some(source) = self.all.get_mut(source) {
            source.opened_at = Some(now);
        }
    }

    pub(super) fn ended(&mut self, source: usize) -> Effects {
        let Some(source) = self.all.get_mut(source) else { return Effects::default() };
        source.has_ended = true;
        tracing::info!(source = %source.name, "the source has ended");
        Effects::of_reports(source.recover("has ended"))
    }

    pub(super) fn failed(&mut self, source: usize, error: &SourceError, now: DateTime<Utc>) -> Effects {
        let Some(source) = self.all.get_mut(source).filter(|source| !*source.resting.borrow()) else {
            return Effects::default();
        };
        let why = source_error_text(error);
        tracing::warn!(source = %source.name, why, "the source is unavailable; trying again with backoff");
        source.opened_at = None;
        source.has_issue = true;
        let since = source.unavailable.as_ref().map_or(now, |(since, _)| *since);
        source.unavailable = Some((since, why.clone()));
        let details = IssueDetails {
            severity: Severity::Error,
            summary: format!("Source {} is unavailable", source.name),
            cause: format!("Source {} cannot be read: {why}.", source.name),
            remedy: format!(
                "Check that the system or the files of source {} exist, and that tidegate has access to them. It tries \
                 again by itself.",
                source.name
            )
            .into(),
            evidence: Vec::new(),
        };
        Effects::of_reports([(source.issue_key(), Condition::Met(details))])
    }

    /// Opens and closes polled sources when their resources are restored or retired.
    pub(super) fn update_resting(&mut self, ledger: &Ledger) -> Effects {
        let mut effects = Effects::default();
        for source in &mut self.all {
            let rests = source.is_polled
                && !source.resources.is_empty()
                && source.resources.iter().all(|resource| ledger.is_retired(resource));
            let has_changed = source.resting.send_if_modified(|resting| std::mem::replace(resting, rests) != rests);
            if has_changed && rests {
                tracing::info!(source = %source.name, "the source is closed, because all its resources are retired");
                effects.reports.extend(source.recover("is closed, because all its resources are retired"));
            }
        }
        effects
    }

    /// Closes the issues of sources that have worked for a minute, even without an event.
    pub(super) fn check(&mut self, now: DateTime<Utc>) -> Effects {
        let is_steady = |source: &SourceState| source.opened_at.is_some_and(|at| (now - at).abs() >= STEADY);
        let recovered = self.all.iter_mut().filter(|source| source.has_issue && is_steady(source));
        Effects::of_reports(recovered.filter_map(|source| source.recover("works again")))
    }

    /// Returns the keys that their issues would have, without the shard.
    pub(super) fn issue_keys(&self) -> impl Iterator<Item = IssueKey> {
        self.all.iter().map(SourceState::issue_key)
    }

    /// Returns the configured resources.
    pub(super) fn resources(&self) -> BTreeSet<Resource> {
        self.all.iter().flat_map(|source| source.resources.iter().cloned()).collect()
    }

    /// Returns the name of a source. It is empty for signals that are submitted through the handle.
    pub(super) fn name(&self, source: Option<usize>) -> Name {
        source.and_then(|source| self.all.get(source)).map(|source| source.name.clone()).unwrap_or_default()
    }

    pub(super) fn names(&self) -> BTreeSet<Name> {
        self.all.iter().map(|source| source.name.clone()).chain([self.name(None)]).collect()
    }

    pub(super) fn status(&self) -> Vec<SourceStatus> {
        let status = |source: &SourceState| SourceStatus {
            name: source.name.clone(),
            away: source.unavailable.clone(),
            failing: source.failures.oldest().filter(|_| !source.has_ended && !*source.resting.borrow()),
            last_data_at: source.last_data_at,
            resting: *source.resting.borrow(),
            ended: source.has_ended,
        };
        self.all.iter().map(status).chain(self.alerts.clone()).collect()
    }

    /// Sets the name under which the submitted alerts are listed.
    pub(super) fn with_alerts(self, name: Option<Name>) -> Self {
        let status =
            |name| SourceStatus { name, away: None, failing: None, last_data_at: None, resting: false, ended: false };
        Self { alerts: name.map(status), ..self }
    }

    pub(super) fn note_alerts(&mut self, now: DateTime<Utc>) {
        if let Some(alerts) = &mut self.alerts {
            alerts.last_data_at = Some(now);
        }
    }

    /// Moves the times of the last data with the machine's clock, so that the step does not count as missing data.
    pub(super) fn step_clock(&mut self, step: TimeDelta) {
        let of_alerts = self.alerts.iter_mut().map(|alerts| &mut alerts.last_data_at);
        for at in self.all.iter_mut().map(|source| &mut source.last_data_at).chain(of_alerts).flatten() {
            *at += step;
        }
    }

    fn named(&mut self, name: &str) -> Option<&mut SourceState> {
        self.all.iter_mut().find(|source| *source.name == *name)
    }
}
