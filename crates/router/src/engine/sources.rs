//! The state of the sources, and the issue for a source that is unavailable.

mod late_polls;
mod position;
mod timers;
mod unnamed;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_delivery::SavedEvents;
use tidegate_detect::internal::{CoverageTracker, MissingData};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{Cursor, Event, IssueKey, Name, Resource, Severity, Signal};
use tidegate_source::{Source, SourceError};
use tidegate_store::{Change, EventBatch, Mark, StoreError};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use self::late_polls::{Delays, LatePolls, Load, Polls};
#[cfg(feature = "disk")]
pub(crate) use self::position::saved_cursors;
use self::position::{Position, ahead_name};
pub(super) use self::timers::{PollTimers, SourceTimers};
use super::effects::Effects;
use super::error_text::source_error_text;
use super::issues::Issues;
use super::storage::Lines;
use crate::SOURCE_UNAVAILABLE;
use crate::demand::Demand;
use crate::intake_queue::IntakeQueue;
use crate::source_task::{Resume, SourceTask};
use crate::status::SourceStatus;

/// How long a source must work after a failure until its issue closes.
const STEADY: TimeDelta = TimeDelta::minutes(1);
/// How long the engine waits for the task of a source to end. Only one that blocks its thread takes any time.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Sources {
    /// By a number that is never used again.
    all: BTreeMap<usize, SourceState>,
    numbers: BTreeMap<Name, usize>,
    next_number: usize,
    positions: BTreeMap<Name, Position>,
    /// The submitted alerts, if they are listed as a source.
    alerts: Option<SourceStatus>,
    /// Whether the state is shared with other machines.
    is_shared: bool,
    queue: IntakeQueue,
    random: Random,
    tasks: JoinSet<()>,
    load: Load,
    late_polls: LatePolls,
}

/// A source with its configured resources.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct SourceState {
    source: Arc<dyn Source>,
    pub(crate) name: Name,
    pub(super) resources: Vec<Resource>,
    /// Whether it is closed while all of them are retired.
    is_polled: bool,
    /// Since when it is unavailable, and why.
    unavailable: Option<(DateTime<Utc>, String)>,
    /// When it was opened; `None` after a failure.
    opened_at: Option<DateTime<Utc>>,
    /// When it last submitted data.
    last_data_at: Option<DateTime<Utc>>,
    /// Whether there is an issue for it.
    has_issue: bool,
    has_ended: bool,
    /// Whether it is closed because all its resources are retired.
    resting: watch::Sender<bool>,
    /// Whether it has submitted lines that its position may cover. Samples without a cursor or a confirmation can be
    /// dropped, so they do not count.
    has_covered_lines: bool,
    task: Option<AbortHandle>,
    /// `None` while it is closed.
    polls: Option<Polls>,
}

impl fmt::Debug for SourceState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl SourceState {
    pub(crate) fn new(source: Arc<dyn Source>, resources: Vec<Resource>, is_polled: bool) -> Self {
        Self {
            name: source.name().into(),
            source,
            resources,
            is_polled,
            unavailable: None,
            opened_at: None,
            last_data_at: None,
            has_issue: false,
            has_ended: false,
            resting: watch::Sender::new(false),
            has_covered_lines: false,
            task: None,
            polls: None,
        }
    }

    /// Returns the key of its issue, without the shard. The issue belongs to a cluster if all resources do.
    pub(super) fn issue_key(&self) -> IssueKey {
        let mut clusters = self.resources.iter().map(|resource| resource.cluster.clone());
        let first = clusters.next().flatten();
        let cluster = first.filter(|first| clusters.all(|cluster| cluster.as_ref() == Some(first)));
        IssueKey::new(SOURCE_UNAVAILABLE, Resource { cluster, node: None, part: Some(self.name.clone()) })
    }

    /// Returns the condition that closes its issue, if it begins to rest.
    fn update_resting(&mut self, issues: &Issues) -> Option<(IssueKey, Condition)> {
        let rests = self.is_polled
            && !self.resources.is_empty()
            && self.resources.iter().all(|resource| issues.pauses(&self.name, resource));
        let has_changed = self.resting.send_if_modified(|resting| std::mem::replace(resting, rests) != rests);
        if !has_changed || !rests {
            return None;
        }
        tracing::info!(source = %self.name, "the source is closed, because all its resources are retired");
        self.recover("is closed, because all its resources are retired")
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
        let next_number = all.len();
        let numbers = all.iter().enumerate().map(|(number, source)| (source.name.clone(), number)).collect();
        let all = all.into_iter().enumerate().collect();
        Self {
            all,
            numbers,
            next_number,
            positions: BTreeMap::new(),
            alerts: None,
            is_shared,
            queue,
            random,
            tasks: JoinSet::new(),
            load: Load::default(),
            late_polls: LatePolls::default(),
        }
    }

    /// Restores the positions. `was_shared`: the state was shared at the last start.
    pub(super) fn restore(
        &mut self,
        saved: &SavedEvents,
        marks: Vec<Mark>,
        was_shared: bool,
    ) -> Result<(), StoreError> {
        self.positions = position::restore(saved, marks, was_shared)?;
        // After an import or export, the next start chooses between state and log by the other rule.
        if was_shared != self.is_shared {
            self.positions.iter_mut().for_each(|(name, position)| position.save_again(name));
        }
        self.move_positions();
        Ok(())
    }

    /// Records which sources had an issue before the start.
    pub(super) fn restore_issues(&mut self, is_open: impl Fn(IssueKey) -> bool) {
        for source in self.all.values_mut() {
            source.has_issue = is_open(source.issue_key());
        }
        if is_open(late_polls::key()) {
            self.late_polls = LatePolls::OPEN;
        }
    }

    /// Starts the sources that do not run yet.
    pub(super) fn start(&mut self, demand: &Demand) {
        for number in
            self.all.iter().filter(|(_, one)| one.task.is_none()).map(|(number, _)| *number).collect::<Vec<_>>()
        {
            self.start_one(number, demand);
        }
    }

    pub(super) fn start_one(&mut self, number: usize, demand: &Demand) {
        while self.tasks.try_join_next().is_some() {}
        let from = self.positions_of(number);
        let Some(state @ SourceState { task: None, .. }) = self.all.get_mut(&number) else { return };
        let task = SourceTask {
            number,
            name: state.name.clone(),
            source: Arc::clone(&state.source),
            queue: self.queue.clone(),
            demand: demand.for_source(),
            random: self.random.fork(),
            resting: state.resting.subscribe(),
        };
        state.task = Some(self.tasks.spawn(task.run(from)));
    }

    /// Adds a source, or the successor of a `former` one. Returns its number.
    pub(super) fn add(&mut self, source: SourceState, former: Option<&SourceState>, has_issue: bool) -> usize {
        let (number, has_covered_lines) = (self.next_number, former.is_some_and(|former| former.has_covered_lines));
        self.next_number += 1;
        self.numbers.insert(source.name.clone(), number);
        self.all.insert(number, SourceState { has_issue, has_covered_lines, ..source });
        number
    }

    pub(super) fn find(&self, name: &str) -> Option<usize> {
        self.numbers.get(name).copied()
    }

    /// Returns the sources that name only resources of this cluster.
    pub(super) fn within(&self, cluster: &Resource) -> Vec<Name> {
        let sources = self.all.values().filter(|source| cluster.covers(source.issue_key().resource()));
        sources.map(|source| source.name.clone()).collect()
    }

    /// Ends the task of a source. Its last inputs can still be in the queue.
    pub(super) async fn stop(&mut self, source: usize) {
        let Some(source) = self.all.get_mut(&source) else { return };
        source.task.iter().for_each(AbortHandle::abort);
        let _ = tokio::time::timeout(STOP_TIMEOUT, source.resting.closed()).await;
    }

    pub(super) fn take(&mut self, source: usize) -> Option<SourceState> {
        self.all.remove(&source).inspect(|source| _ = self.numbers.remove(&source.name))
    }

    pub(super) fn remove_position(&mut self, name: &Name) {
        for name in [name, &ahead_name(name)] {
            self.positions.get_mut(name).into_iter().for_each(|position| position.remove(name));
        }
    }

    pub(super) async fn shut_down(&mut self) {
        self.tasks.shutdown().await;
    }

    /// Records that a source has submitted `lines`. `is_tracked`: the intake has a cursor, or the source waits for it.
    pub(super) fn note_intake(&mut self, source: usize, lines: &Lines, is_tracked: bool, now: DateTime<Utc>) {
        let Some(source) = self.all.get_mut(&source) else { return };
        source.unavailable = None;
        source.last_data_at = Some(now);
        let mut events = lines.batches.iter().flat_map(EventBatch::iter);
        source.has_covered_lines |= events.any(|line| is_tracked || matches!(**line, Event::Log(_)));
    }

    /// Records the result of a poll.
    pub(super) fn note_poll(&mut self, source: usize, signals: &[Signal]) {
        if let Some(polls) = self.all.get_mut(&source).and_then(|source| source.polls.as_mut()) {
            polls.add_intake(signals);
        }
    }

    /// Records that a source was closed, because of an error or a retirement.
    pub(super) fn closed(&mut self, source: usize) {
        if let Some(source) = self.all.get_mut(&source) {
            (source.opened_at, source.polls) = (None, None);
        }
    }

    /// Passes the position after `lines` to the state, or to the bulk log. `is_behind`: earlier lines are not durable yet.
    pub(super) fn advance(&mut self, source: usize, cursor: Cursor, lines: &mut Lines, is_behind: bool) -> Effects {
        let Some(source) = self.all.get_mut(&source) else { return Effects::default() };
        let position = self.positions.entry(source.name.clone()).or_default();
        position.advance(cursor.clone());
        // A position must not be durable before the lines that it covers.
        let needs_save = lines.batches.is_empty() && !(is_behind && source.has_covered_lines);
        if needs_save {
            position.save(&source.name, position.number, cursor);
        } else {
            lines.marks.push(Mark { name: source.name.clone(), number: position.number, cursor });
        }
        Effects { needs_save, ..Effects::default() }
    }

    /// Passes the position of the detectors to the next save; `None` if they are no longer ahead.
    pub(super) fn advance_detectors(&mut self, source: usize, cursor: Option<Cursor>) -> Effects {
        let Some(name) = self.all.get(&source).map(|source| ahead_name(&source.name)) else {
            return Effects::default();
        };
        let position = self.positions.entry(name.clone()).or_default();
        // The positions in between are saved with the next change, such as that of an issue.
        let needs_save = cursor.is_some() != position.resume_at().is_some();
        match cursor {
            Some(cursor) => {
                position.advance(cursor.clone());
                position.save(&name, position.number, cursor);
            }
            None => position.remove(&name),
        }
        Effects { needs_save, ..Effects::default() }
    }

    /// Copies the positions of durable lines to a shared state, because the next router has another bulk log.
    pub(super) fn share_positions(&mut self, marks: Vec<Mark>) -> Effects {
        let mut effects = Effects::default();
        if !self.is_shared {
            return effects;
        }
        for mark in marks {
            if let Some(position) = self.positions.get_mut(&mark.name) {
                position.save(&mark.name, mark.number, mark.cursor);
                effects.needs_save = true;
            }
        }
        effects
    }

    /// Returns the positions that the state does not have yet.
    pub(super) fn take_positions(&mut self) -> impl Iterator<Item = Change> {
        self.positions.values_mut().filter_map(|position| position.unsaved.take())
    }

    /// Returns the positions after the last intake of a source, even if that is not durable yet.
    pub(super) fn positions_of(&self, source: usize) -> Resume {
        let Some(SourceState { name, .. }) = self.all.get(&source) else { return Resume::default() };
        let [cursor, ahead] = [name, &ahead_name(name)].map(|name| self.positions.get(name)?.resume_at());
        Resume { cursor, ahead }
    }

    pub(super) fn cursor_by_name(&self, name: &Name) -> Option<Cursor> {
        self.positions_of(self.find(name)?).cursor
    }

    pub(super) fn cursors(&self) -> Vec<(Name, Cursor)> {
        position::cursors(&self.positions)
    }

    pub(super) fn opened(&mut self, source: usize, now: DateTime<Utc>) {
        if let Some(source) = self.all.get_mut(&source) {
            // Both are only set already if the source was open before a reload.
            source.opened_at.get_or_insert(now);
            source.polls = Some(Polls::new(source.source.regular_polls(), source.polls));
        }
    }

    pub(super) fn ended(&mut self, source: usize) -> Effects {
        let Some(source) = self.all.get_mut(&source) else { return Effects::default() };
        source.has_ended = true;
        source.polls = None;
        tracing::info!(source = %source.name, "the source has ended");
        Effects::of_reports(source.recover("has ended"))
    }

    pub(super) fn failed(&mut self, source: usize, error: &SourceError, now: DateTime<Utc>) -> Effects {
        let Some(source) = self.all.get_mut(&source).filter(|source| !*source.resting.borrow()) else {
            return Effects::default();
        };
        let why = source_error_text(error);
        tracing::warn!(source = %source.name, why, "the source is unavailable; trying again with backoff");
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
    pub(super) fn update_resting(&mut self, issues: &Issues) -> Effects {
        Effects::of_reports(self.all.values_mut().filter_map(|source| source.update_resting(issues)))
    }

    /// Like [`update_resting`](Self::update_resting), for one source.
    pub(super) fn update_resting_of(&mut self, source: usize, issues: &Issues) -> Effects {
        Effects::of_reports(self.all.get_mut(&source).and_then(|source| source.update_resting(issues)))
    }

    /// Closes the issues of sources that have worked for a minute, even without an event.
    pub(super) fn check(&mut self, now: DateTime<Utc>) -> Effects {
        let is_steady = |source: &SourceState| source.opened_at.is_some_and(|at| (now - at).abs() >= STEADY);
        let recovered = self.all.values_mut().filter(|source| source.has_issue && is_steady(source));
        Effects::of_reports(recovered.filter_map(|source| source.recover("works again")))
    }

    /// Reports the polls that this machine delays. Their sources then get no issues for their silence.
    pub(super) fn check_polls(&mut self, coverage: &mut CoverageTracker) -> Effects {
        let now = Instant::now();
        let Some((step, shortage)) = self.load.check(now) else { return Effects::default() };
        let delays = self.all.values().filter_map(|source| Some(source.polls?.delays(&source.name, now)));
        let condition = self.late_polls.update(step, shortage, delays.clone());
        if self.late_polls.is_open() {
            let late: BTreeSet<&Name> = delays.filter(Delays::is_late).map(|delays| delays.source).collect();
            coverage.excuse_silence(|source| late.contains(source));
        }
        Effects::of_reports(condition.map(|condition| (late_polls::key(), condition)))
    }

    /// Returns the keys that their issues would have, without the shard.
    pub(super) fn issue_keys(&self) -> impl Iterator<Item = IssueKey> {
        self.all.values().map(SourceState::issue_key).chain([late_polls::key()])
    }

    /// Returns the configured resources.
    pub(super) fn resources(&self) -> BTreeSet<Resource> {
        self.all.values().flat_map(|source| source.resources.iter().cloned()).collect()
    }

    /// Returns the name of a source. It is empty for signals that are submitted through the handle.
    pub(super) fn name(&self, source: Option<usize>) -> Name {
        source.and_then(|source| self.all.get(&source)).map(|source| source.name.clone()).unwrap_or_default()
    }

    pub(super) fn names(&self) -> BTreeSet<Name> {
        self.all.values().map(|source| source.name.clone()).chain([self.name(None)]).collect()
    }

    /// Returns the status of each source. `missing` is sorted by source.
    pub(super) fn status(&self, missing: &[MissingData]) -> Vec<SourceStatus> {
        let status = |source: &SourceState| SourceStatus {
            name: source.name.clone(),
            away: source.unavailable.clone(),
            failing: if source.has_ended || *source.resting.borrow() {
                None
            } else {
                oldest_failure(missing, &source.name)
            },
            last_data_at: source.last_data_at,
            resting: *source.resting.borrow(),
            ended: source.has_ended,
        };
        self.all.values().map(status).chain(self.alerts.clone()).collect()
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
        for at in self.all.values_mut().map(|source| &mut source.last_data_at).chain(of_alerts).flatten() {
            *at += step;
        }
    }
}

/// Returns the start and the text of a source's oldest failure, with the number of its failures.
fn oldest_failure(missing: &[MissingData], source: &Name) -> Option<(DateTime<Utc>, String)> {
    let rows = missing.iter().skip(missing.partition_point(|row| row.source < *source));
    let failures = rows.take_while(|row| row.source == *source).filter(|row| row.is_failing);
    let count = failures.clone().count();
    let MissingData { resource, since, reason, .. } = failures.min_by_key(|row| row.since)?;
    let node = resource.node.as_ref().map(|node| format!("{node}: ")).unwrap_or_default();
    let others = if count > 1 { format!(" (1 of {count} failures)") } else { String::new() };
    Some((*since, format!("{node}{reason}{others}")))
}
