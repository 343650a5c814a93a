//! Turns the signals of sources into issues, notifications, logs and metrics.

use std::collections::VecDeque;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{forget_issue, issue_changed, save_issue};
use tidegate_detect::{Condition, Ledger};
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Labels, Name, Notification, Resource, Sample, Signal};
use tidegate_source::{Ack, Intake};
use tidegate_store::{Mark, Position};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::Engine;
use super::alerts::Effects;
use super::pace::Paced;
use super::writer::Batch;
use crate::intake_queue::Input;

/// How long the last events of closed episodes are kept, and how many.
const KEEP_CLOSED: TimeDelta = TimeDelta::days(7);
const MAX_CLOSED: usize = 10_000;

/// Closed episodes whose last event is in the state, oldest first.
pub(super) type Closed = VecDeque<(DateTime<Utc>, EpisodeId, IssueKey)>;

/// Returns the entry of a closed episode. The annotations of an alert can be large, and are not part of its identity.
pub(super) fn closed_entry(event: &IssueEvent) -> (DateTime<Utc>, EpisodeId, IssueKey) {
    let mut key = event.key.clone();
    if !key.annotations().is_empty() {
        key = key.with_annotations(Labels::new());
    }
    (event.at, event.episode, key)
}

/// Logs and metrics for the bulk log, and everything that is complete once they are durable.
#[derive(Default)]
pub(super) struct Lines {
    pub(super) events: Vec<Arc<Event>>,
    /// The positions of the sources.
    pub(super) marks: Vec<Mark>,
    bytes: usize,
    acks: Vec<Ack>,
    /// Acknowledgements that also wait until an integration has read the lines.
    paced: Vec<Paced>,
    permits: Vec<OwnedSemaphorePermit>,
}

impl Batch for Lines {
    fn absorb(&mut self, later: Self) {
        self.events.extend(later.events);
        self.marks.retain(|mark| later.marks.iter().all(|later| later.name != mark.name));
        self.marks.extend(later.marks);
        self.bytes += later.bytes;
        self.acks.extend(later.acks);
        self.paced.extend(later.paced);
        self.permits.extend(later.permits);
    }

    fn due(&self) -> Option<Instant> {
        (!self.events.is_empty() || !self.marks.is_empty()).then(Instant::now)
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}

impl Engine {
    /// Processes an input. Its effects are saved together.
    pub(super) fn take(&mut self, input: Input) {
        let mut lines = Lines::default();
        match input {
            Input::Intake { source, intake, room } => {
                lines.permits.push(room);
                self.take_intake(source, intake, &mut lines);
            }
            Input::Issue { key, condition, ack } => {
                self.take_issue(key, condition);
                lines.acks.push(ack);
            }
            Input::Alerts { alerts, refused, ack, room: _room } => {
                let (effects, refusal) = self.alerts.take(&alerts, &mut self.ledger, self.stores.clock.now());
                self.apply_effects(effects);
                if let Some(refusal) = refusal {
                    self.open_refusal_issue(refusal.limit);
                }
                // The caller may not wait any more.
                let _ = refused.send(refusal);
                lines.acks.push(ack);
            }
            Input::Closed { source, error, resume } => {
                if let Some(error) = error {
                    self.source_failed(source, &error);
                }
                // After its last intake, even if that is not durable yet. The source task may have ended.
                let _ = resume.send(self.sources.get(source).and_then(|source| source.cursor.clone()));
            }
            Input::Up { source } => {
                let now = self.now();
                if let Some(source) = self.sources.get_mut(source) {
                    source.opened_at = Some(now);
                }
            }
            Input::Ended { source } => {
                if let Some(source) = self.sources.get_mut(source) {
                    source.has_ended = true;
                    tracing::info!(source = %source.name, "the source has ended");
                }
                self.source_recovered(source, "has ended");
            }
        }
        if lines.events.is_empty() {
            // The rest takes no memory.
            lines.permits.clear();
        }
        // The changes of this input and all earlier ones must be durable first.
        match self.state.last() {
            Some(changes) => changes.lines.absorb(lines),
            None => self.write_lines(lines),
        }
    }

    /// Passes lines on to the bulk log. Without any, completes the acknowledgements.
    pub(super) fn write_lines(&mut self, lines: Lines) {
        if lines.due().is_some() {
            self.bulk.next().absorb(lines);
        } else {
            self.complete(lines, Position::START);
        }
    }

    fn take_intake(&mut self, source: Option<usize>, intake: Intake, lines: &mut Lines) {
        let subscribers = self.pace_setters(&intake);
        for signal in intake.signals {
            self.take_signal(signal, lines);
        }
        if intake.cursor.is_none() && !intake.ack.is_awaited() && !lines.events.is_empty() && self.must_drop_lines() {
            lines.events.clear();
        }
        lines.bytes = lines.events.iter().map(|event| event.size_bytes()).sum();
        let is_behind = !self.bulk.is_done() || self.state.unsaved().any(|changes| changes.lines.due().is_some());
        let now = self.now();
        if let Some(source) = source.and_then(|source| self.sources.get_mut(source)) {
            source.unavailable = None;
            source.last_data_at = Some(now);
            let is_tracked = intake.cursor.is_some() || intake.ack.is_awaited();
            source.has_covered_lines |= lines.events.iter().any(|line| is_tracked || matches!(**line, Event::Log(_)));
            if let Some(cursor) = intake.cursor {
                source.number += 1;
                source.cursor = Some(cursor.clone());
                // A position must not be durable before the lines that it covers.
                if lines.events.is_empty() && !(is_behind && source.has_covered_lines) {
                    source.save_position(source.number, cursor);
                    self.state.next().request();
                } else {
                    lines.marks.push(Mark { name: source.name.clone(), number: source.number, cursor });
                }
            }
        }
        match source.filter(|_| !subscribers.is_empty()) {
            Some(source) => lines.paced.push(Paced { source, ack: intake.ack, subscribers }),
            None => lines.acks.extend(Some(intake.ack).filter(Ack::is_awaited)),
        }
    }

    /// Copies the positions of durable lines to a shared state, because the next router has another bulk log.
    pub(super) fn share_positions(&mut self, marks: &[Mark]) {
        for mark in marks.iter().filter(|_| self.shard.is_shared()) {
            if let Some(source) = self.sources.iter_mut().find(|source| source.name == mark.name) {
                source.save_position(mark.number, mark.cursor.clone());
                self.state.next().request();
            }
        }
    }

    /// Returns whether lines that no source waits for are dropped, because a store fails and the reserve is full.
    /// Otherwise the sources would stop, and new issues would not be detected.
    fn must_drop_lines(&mut self) -> bool {
        let held = self.state.unsaved().map(|changes| changes.lines.bytes).sum::<usize>();
        // A line keeps the room of its whole intake, which can be much larger.
        let is_full = self.bulk.bytes() + held >= self.reserve || self.handle.intake_queue.is_filling();
        let must_drop = is_full && self.failure(self.now()).is_some();
        if must_drop && !self.drops_lines {
            tracing::warn!("logs and metrics are dropped until the store works again");
        }
        self.drops_lines = must_drop;
        must_drop
    }

    /// Opens, updates or closes an issue of the program itself.
    fn take_issue(&mut self, key: IssueKey, condition: Condition) {
        if self.ledger.is_retired(key.resource()) {
            tracing::warn!(issue = key.id(), "the program has raised an issue on a retired resource, which opens none");
        } else if matches!(condition, Condition::Met(_)) && self.catalog.raised.insert(key.kind().clone()) {
            self.save_catalog();
        }
        self.report(key, condition);
    }

    fn take_signal(&mut self, signal: Signal, lines: &mut Lines) {
        if let Signal::Restored { resource } = &signal {
            self.restore_resource(resource, &signal, lines);
            return;
        }
        self.observe(&signal, lines);
        match signal {
            Signal::Event(Event::Issue(issue)) => {
                self.refused += 1;
                let issue = issue.key.id();
                tracing::warn!(issue, "a source has submitted an issue; only detectors can open issues");
            }
            Signal::Event(Event::Notification(notification)) => self.take_notification(notification),
            Signal::Event(event @ (Event::Log(_) | Event::Metric(_))) => self.take_line(event, lines),
            Signal::Retired { resource, why } => self.retire_resource(&resource, &why),
            Signal::Views(views) => {
                let changes = self.stories.clusters.observe(&views);
                if !changes.is_empty() {
                    self.state.next().add(changes);
                }
            }
            Signal::Restored { .. } | Signal::Gap { .. } => {}
        }
    }

    fn take_notification(&mut self, notification: Box<Notification>) {
        if !self.notifications.is_new(&notification) {
            return;
        }
        let (changes, forgotten) = self.notifications.add(&notification);
        self.state.next().add(changes);
        if let Some(digest) = forgotten {
            let now = self.now();
            let letters = self.integrations.values_mut().filter_map(|one| one.alerts.forget(digest, now));
            self.state.next().add_later(letters);
        }
        self.offer(&Arc::new(Event::Notification(notification)));
    }

    /// Shows a signal to the detectors.
    fn observe(&mut self, signal: &Signal, lines: &mut Lines) {
        if matches!(signal, Signal::Event(Event::Issue(_))) {
            return;
        }
        self.readings.observe(signal);
        self.call_detectors(Some(signal), |detector, findings| detector.observe(signal, findings));
        let mut ratios: Vec<Sample> = Vec::new();
        self.ratios.observe(signal, &mut ratios);
        for ratio in ratios {
            self.readings.add(&ratio);
            let signal = Signal::from(ratio.clone());
            self.call_detectors(Some(&signal), |detector, findings| {
                // Only for a detector that names the ratio: one that reads all samples expects those of the sources.
                if detector.inputs().metrics().is_some() {
                    detector.observe(&signal, findings);
                }
            });
            self.take_line(Event::Metric(ratio), lines);
        }
    }

    fn take_line(&self, event: Event, lines: &mut Lines) {
        if self.subscribers(&event).next().is_some() {
            lines.events.push(Arc::new(event));
        }
    }

    /// Saves and emits the results of alerts.
    pub(super) fn apply_effects(&mut self, effects: Effects) {
        self.state.next().add(effects.changes);
        self.emit(effects.events);
    }

    /// Turns the findings of detectors into issue events.
    pub(super) fn apply_findings(&mut self) {
        let mut findings = std::mem::take(&mut self.findings);
        // A cause must be known before its symptoms.
        findings.sort_by_key(|finding| Ledger::is_symptom(finding.key.kind()));
        for finding in findings {
            let event = self.ledger.apply(finding);
            self.emit(event);
        }
    }

    /// Saves issue events and passes them to the pipeline.
    pub(super) fn emit(&mut self, events: impl IntoIterator<Item = IssueEvent>) {
        for event in events {
            self.save_event(&event);
            self.pipeline.observe(event);
        }
    }

    /// Saves an event of an issue or a group.
    pub(super) fn save_event(&mut self, event: &IssueEvent) {
        issue_changed(event);
        self.state.next().add([save_issue(event)]);
        self.state.next().add(self.stories.observe(event, self.stores.clock.now()));
        if event.is_closed() {
            self.closed.push_back(closed_entry(event));
            self.mutes.observe_close();
        }
    }

    fn offer(&mut self, event: &Arc<Event>) {
        let now = self.now();
        self.integrations.values_mut().for_each(|integration| integration.alerts.offer(event, now));
    }

    /// Deletes the last events of old closed episodes that no integration needs.
    pub(super) fn forget_closed(&mut self, now: DateTime<Utc>) {
        let mut excess = self.closed.len().saturating_sub(MAX_CLOSED);
        let mut needed = Vec::new();
        while let Some((at, episode, key)) = self.closed.pop_front_if(|(at, ..)| excess > 0 || now - *at > KEEP_CLOSED)
        {
            let is_open = self.integrations.values().any(|integration| integration.alerts.has_issue(&key, episode));
            if is_open || self.removed_integrations.needs(episode) {
                needed.push((at, episode, key));
                continue;
            }
            excess = excess.saturating_sub(1);
            self.state.next().add_later([forget_issue(episode)]);
        }
        needed.into_iter().rev().for_each(|closed| self.closed.push_front(closed));
    }

    fn restore_resource(&mut self, resource: &Resource, signal: &Signal, lines: &mut Lines) {
        if self.refuses_empty(resource) {
            return;
        }
        let before = self.ledger.retired().count();
        self.ledger.reinstate(resource);
        if self.ledger.retired().count() == before {
            return;
        }
        self.save_catalog();
        self.update_resting();
        self.observe(signal, lines);
        self.show_open_issues(|issue| resource.covers(issue.key.resource()));
    }

    fn retire_resource(&mut self, resource: &Resource, why: &str) {
        if self.refuses_empty(resource) {
            return;
        }
        let events = self.ledger.retire(resource, why, self.stores.clock.now());
        self.emit(events);
        self.save_catalog();
        self.update_resting();
    }

    fn refuses_empty(&mut self, resource: &Resource) -> bool {
        if resource.is_empty() {
            self.refused += 1;
            tracing::warn!("a resource without a cluster, node or part cannot be retired or restored");
        }
        resource.is_empty()
    }

    /// Returns the integrations that select a log record or sample.
    pub(super) fn subscribers(&self, event: &Event) -> impl Iterator<Item = &Name> {
        let batches =
            self.integrations.iter().filter_map(|(name, integration)| Some((name, integration.batch.as_ref()?)));
        batches.filter(|(_, batch)| batch.takes(event)).map(|(name, _)| name)
    }

    /// Returns the integrations that must read the intake before it is acknowledged: those that select its first line, if
    /// the source can repeat it.
    fn pace_setters(&self, intake: &Intake) -> Vec<Name> {
        if intake.cursor.is_none() || !intake.ack.is_awaited() {
            return Vec::new();
        }
        let subscribers = |signal: &Signal| match signal {
            Signal::Event(event @ (Event::Log(_) | Event::Metric(_))) => self.subscribers(event).cloned().collect(),
            _ => Vec::new(),
        };
        intake.signals.iter().map(subscribers).find(|subscribers| !subscribers.is_empty()).unwrap_or_default()
    }

    /// Completes the acknowledgements of durable lines. `end`: the end of the bulk log after them.
    pub(super) fn complete(&mut self, lines: Lines, end: Position) {
        lines.acks.into_iter().for_each(Ack::complete);
        if !lines.paced.is_empty() {
            self.pace.hold(lines.paced, end, self.stores.clock.now());
            self.complete_paced();
        }
    }

    /// Completes the acknowledgements that need not wait for the integrations any more.
    pub(super) fn complete_paced(&mut self) {
        let now = self.now();
        let integrations = &self.integrations;
        self.pace.complete(self.stores.bulk.is_filling(), now, |name| integrations.get(name)?.read_to(now));
    }
}
