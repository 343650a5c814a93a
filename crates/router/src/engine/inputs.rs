//! Processes the inputs of the sources and the handle.

use std::borrow::Borrow;
use std::sync::Arc;
use std::vec;

use tidegate_event::internal::{LossReport, is_only_for_detectors};
use tidegate_event::{ControlPlaneEvent, Event, Name, Notification, Sample, Signal};
use tidegate_source::{Ack, Intake, LineUse};
use tidegate_store::EventBatch;
use tokio::sync::mpsc;

use super::Engine;
use super::effects::Effects;
use super::storage::{Lines, Paced};
use crate::intake_queue::Input;

impl Engine {
    /// Processes an input. Its effects are saved together.
    pub(super) fn accept_input(&mut self, input: Input) {
        self.follow_clock();
        let mut lines = Lines::default();
        match input {
            Input::Intake { source, intake, room } => {
                let permits = if intake.ack.is_durable() { &mut lines.durable_permits } else { &mut lines.permits };
                permits.push(room);
                self.take_intake(source, intake, &mut lines);
            }
            Input::Issue { key, condition, ack } => {
                self.step(|engine| engine.issues.take_raised(key, condition));
                self.storage.confirm_after_save(ack);
            }
            Input::Alerts { alerts, refused, ack, room: _room } => {
                let (effects, refusal) = self.issues.take_alerts(&alerts);
                self.sources.note_alerts(self.clocks.machine.now());
                self.apply(effects);
                // The caller may not wait any more.
                let _ = refused.send(refusal);
                self.storage.confirm_after_save(ack);
            }
            Input::Closed { source, error, resume } => {
                self.sources.closed(source);
                if let Some(error) = error {
                    self.issues.coverage_tracker().set_unavailable(&self.sources.name(Some(source)));
                    self.step(|engine| engine.sources.failed(source, &error, engine.clocks.machine.now()));
                }
                // The source task may have ended.
                let _ = resume.send(self.sources.positions_of(source));
            }
            Input::Up { source } => self.sources.opened(source, self.clocks.machine.now()),
            Input::Ended { source } => self.step(|engine| engine.sources.ended(source)),
        }
        self.storage.add_lines(lines);
    }

    /// Processes the inputs that are in the queue now.
    pub(super) fn take_queued(&mut self, inbox: &mut mpsc::Receiver<Input>) {
        for _ in 0..inbox.len() {
            let Ok(input) = inbox.try_recv() else { break };
            self.accept_input(input);
        }
    }

    /// Processes a signal of the engine itself, which retires or restores a resource.
    pub(super) fn take_own(&mut self, signal: Signal) {
        self.take_intake(None, Intake::new(vec![signal]), &mut Lines::default());
    }

    fn take_intake(&mut self, source: Option<usize>, mut intake: Intake, lines: &mut Lines) {
        let line_use = intake.ack.line_use();
        if line_use == LineUse::Detect {
            // Nothing is stored, so nothing waits.
            std::mem::replace(&mut intake.ack, Ack::noop()).complete();
            if let Some(source) = source {
                self.step(|engine| engine.sources.advance_detectors(source, intake.cursor.take()));
            }
        }
        let subscribers = self.integrations.pace_setters(&intake);
        let name = self.sources.name(source);
        if let Some(source) = source {
            self.sources.note_poll(source, &intake.signals);
        }
        lines.batches = EventBatch::divide(self.take_signals(intake.signals, &name, line_use));
        let is_tracked = intake.cursor.is_some() || intake.ack.is_awaited();
        if !is_tracked && !lines.batches.is_empty() && self.storage.must_drop_lines(self.integrations.read_faults()) {
            lines.batches.clear();
        }
        if let Some(source) = source {
            self.sources.note_intake(source, lines, is_tracked, self.clocks.machine.now());
        }
        if let Some((source, cursor)) = source.zip(intake.cursor) {
            self.step(|engine| engine.sources.advance(source, cursor, lines, engine.storage.has_unwritten_lines()));
        }
        match source {
            Some(source) if !subscribers.is_empty() => lines.paced.push(Paced { source, ack: intake.ack, subscribers }),
            // An acknowledgement of logs also selects their queue, so that they stay in order.
            _ if intake.ack.is_awaited() || intake.ack.is_for_logs() => lines.acks.push(intake.ack),
            _ => {}
        }
    }

    /// Processes the signals of an intake. Returns the logs and metrics for the bulk log.
    fn take_signals(&mut self, signals: Vec<Signal>, source: &Name, line_use: LineUse) -> Vec<Arc<Event>> {
        let now = self.clocks.machine.now();
        let mut lines = Vec::with_capacity(signals.len());
        let mut signals = signals.into_iter();
        loop {
            // A retirement may belong to a repeated notification. So the coverage receives it only after that check.
            let rest = signals.as_slice();
            let count = (1..rest.len()).find(|index| matches!(rest[*index], Signal::Retired { .. }));
            let (next, later) = rest.split_at(count.unwrap_or(rest.len()));
            self.issues.update_coverage(source, next, now);
            let later = later.len();
            while signals.len() > later {
                self.take_next(&mut signals, source, line_use, &mut lines);
            }
            if signals.as_slice().is_empty() {
                return lines;
            }
        }
    }

    /// Processes the next signal, and those that belong to it.
    fn take_next(
        &mut self,
        signals: &mut vec::IntoIter<Signal>,
        source: &Name,
        line_use: LineUse,
        lines: &mut Vec<Arc<Event>>,
    ) {
        let mut signal = match (signals.next(), line_use) {
            (None, _) => return,
            (Some(Signal::Event(line @ Event::Log(_))), LineUse::Store) => return self.take_line(line, lines),
            (Some(line @ Signal::Event(Event::Log(_))), LineUse::Detect) => {
                return self.take_signal(line, source, &mut Vec::new());
            }
            (Some(signal), _) => signal,
        };
        if let Signal::Event(Event::Metric(sample)) = &signal
            && let Some(report) = LossReport::of(sample)
        {
            self.step(|engine| engine.log_losses.take(report, sample, engine.clocks.steady.now()));
            // The node agent forgets its report when it is confirmed.
            return self.storage.add(self.saved_drops.update(self.log_losses.drop_counts(), &self.issues));
        }
        if let Signal::Event(Event::Notification(notification)) = &mut signal {
            let known = self.issues.latest().notifications;
            known.distinguish(notification);
            if !known.is_new(notification) {
                // The detectors have seen it, but an integration may subscribe to it by now.
                if known.lacks_recipient(notification) {
                    self.deliver_notification(notification.clone());
                }
                return self.skip_effect(notification, signals);
            }
        }
        // Most scraped metrics are only forwarded, so their further series bypass the detectors.
        let first = forwarded_sample(&signal).filter(|first| !self.issues.reads(&first.name));
        let further = first.map_or(0, |first| count_same_metric(first, signals.as_slice()));
        self.take_signal(signal, source, lines);
        if further > 0 {
            self.take_series(signals.take(further), lines);
        }
    }

    /// Skips the signal that belongs to a repeated event of the control plane, so that it cannot undo a newer event.
    fn skip_effect(&self, repeated: &Notification, signals: &mut vec::IntoIter<Signal>) {
        let Some(effect) = ControlPlaneEvent::effect_of(repeated) else { return };
        if signals.as_slice().first() != Some(&effect) {
            return;
        }
        signals.next();
        if let Signal::Restored { resource } = effect
            && self.issues.ledger().is_retired(&resource)
        {
            tracing::warn!(id = repeated.id, %resource,
                "the notification is a repetition, so the cluster stays unmonitored; give each event its own ID");
        }
    }

    /// Forwards samples that have the same name and resource.
    fn take_series(&mut self, signals: impl Iterator<Item = Signal>, lines: &mut Vec<Arc<Event>>) {
        let start = lines.len();
        for signal in signals {
            if let Signal::Event(event) = signal {
                lines.push(Arc::new(event));
            }
        }
        if !self.integrations.admit(&lines[start..]) && !self.additions.needs_lines() {
            lines.truncate(start);
        }
    }

    fn take_signal(&mut self, signal: Signal, source: &Name, lines: &mut Vec<Arc<Event>>) {
        if let Some(round) = self.rounds.observe(&signal) {
            let mut effects = self.issues.take_round(&round);
            effects.changes.extend(self.history.add_round(&round));
            self.apply(effects);
        }
        let mut ratios = Vec::new();
        let effects = self.issues.take(&signal, &mut ratios);
        if let Signal::Event(event @ Event::Log(_)) = signal {
            return self.take_log_line(Arc::new(event), source, effects, lines);
        }
        self.apply(effects);
        for ratio in ratios {
            self.take_sample(ratio, lines);
        }
        match signal {
            Signal::Event(Event::Metric(sample)) => self.take_sample(sample, lines),
            Signal::Views(round) if self.integrations.selects_essentials() => {
                for sample in self.issue_counts.samples(&round, self.issues.ledger(), self.integrations.holds()) {
                    self.take_line(Event::Metric(sample), lines);
                }
            }
            Signal::Event(Event::Notification(notification)) => self.deliver_notification(notification),
            Signal::Retired { resource, why } => {
                self.storage.add(self.issues.record_reporter(&resource, &why, source));
                self.step(|engine| engine.sources.update_resting(&engine.issues));
            }
            Signal::Restored { .. } => self.step(|engine| engine.sources.update_resting(&engine.issues)),
            Signal::Event(Event::Issue(_) | Event::Log(_)) | Signal::Views(_) | Signal::Gap { .. } => {}
        }
    }

    /// Keeps a line before its `effects` are applied, so that it is in the evidence of an issue that it opens.
    fn take_log_line(&mut self, event: Arc<Event>, source: &Name, mut effects: Effects, lines: &mut Vec<Arc<Event>>) {
        if let Event::Log(line) = &*event {
            self.history.add_line(&event, &self.issues.locate(line), source);
        }
        if !effects.is_empty() {
            self.storage.keep_log_issues(&effects.events);
            effects.log_source = Some(source.clone());
            self.apply(effects);
        }
        self.take_line(event, lines);
    }

    fn take_sample(&mut self, sample: Sample, lines: &mut Vec<Arc<Event>>) {
        for essential in self.integrations.essentials(&sample) {
            self.take_line(Event::Metric(essential), lines);
        }
        if !is_only_for_detectors(&sample) {
            self.take_line(Event::Metric(sample), lines);
        }
    }

    fn take_line(&mut self, event: impl Borrow<Event> + Into<Arc<Event>>, lines: &mut Vec<Arc<Event>>) {
        if self.integrations.admit(&[event.borrow()]) || self.additions.needs_lines() {
            lines.push(event.into());
        }
    }
}

/// Returns the sample of a signal, if integrations can receive it.
fn forwarded_sample(signal: &Signal) -> Option<&Sample> {
    match signal {
        Signal::Event(Event::Metric(sample)) if !is_only_for_detectors(sample) => Some(sample),
        _ => None,
    }
}

/// Counts the forwarded samples at the start of `signals` that share the name and resource of `first`.
fn count_same_metric(first: &Sample, signals: &[Signal]) -> usize {
    signals.iter().map_while(forwarded_sample).take_while(|sample| sample.has_same_metric(first)).count()
}
