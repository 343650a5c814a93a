//! Starts the calls of an integration's sink, and records their results.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::{Action, CallResult, Next, Replayed, Ticket, Unsaved};
use tidegate_event::Name;
use tidegate_sink::{Delivery, Probe, SinkError};
use tidegate_store::{BatchChunk, Change, Position, StoreError};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::{IntegrationState, Wake};
use crate::engine::effects::Effects;
use crate::engine::integrations::call_sequence::{CallSequence, Sent};
use crate::engine::integrations::links::Links;
use crate::engine::integrations::tenant_text::remove_commands;
use crate::engine::storage::Saves;
use crate::sink_calls::SinkCaller;

pub(super) type Tasks = JoinSet<Done>;

/// The end of a task that the engine has started for an integration.
pub(crate) struct Done {
    pub(in crate::engine::integrations) integration: Name,
    /// The number of the settings at its start.
    pub(in crate::engine::integrations) settings: u64,
    pub(in crate::engine::integrations) output: TaskResult,
}

pub(in crate::engine::integrations) enum TaskResult {
    /// A call with issues and notifications, and its duration.
    Alerts(Ticket, CallResult, Duration),
    /// A call from the closing lane, and its duration.
    Closes(Ticket, CallResult, Duration),
    /// Calls with logs and metrics.
    Lines(CallSequence),
    /// With the position from which the chunk was read.
    Read(Position, Result<BatchChunk, StoreError>),
    Probed(Result<Probe, SinkError>),
    Replay(Result<Replayed, StoreError>),
}

impl TaskResult {
    pub(in crate::engine::integrations) fn is_delivery(&self) -> bool {
        matches!(self, Self::Alerts(..) | Self::Closes(..) | Self::Lines(_))
    }
}

impl IntegrationState {
    /// Starts a task.
    pub(in crate::engine::integrations) fn spawn(
        &self,
        tasks: &mut Tasks,
        work: impl Future<Output = TaskResult> + Send + 'static,
    ) -> AbortHandle {
        let integration = self.integration.name().clone();
        let settings = self.settings;
        tasks.spawn(async move { Done { integration, settings, output: work.await } })
    }

    /// Starts a task that calls the sink. It runs only while the lease is valid.
    fn spawn_call(&self, tasks: &mut Tasks, work: impl Future<Output = TaskResult> + Send + 'static) {
        if self.lease.is_required() {
            self.spawn(tasks, self.lease.clone().guard(work));
        } else {
            self.spawn(tasks, work);
        }
    }

    /// Starts a call with issues or notifications. `output` names their lane.
    pub(in crate::engine::integrations) fn deliver_alerts(
        &self,
        tasks: &mut Tasks,
        output: fn(Ticket, CallResult, Duration) -> TaskResult,
        ticket: Ticket,
        mut batch: Vec<Delivery>,
    ) {
        if self.integration.subscription().tenant().is_some() {
            batch.iter_mut().for_each(remove_commands);
        }
        let sink = SinkCaller::new(&self.integration);
        self.spawn_call(tasks, async move {
            let began = Instant::now();
            let result = CallResult::new(sink.deliver(&batch).await, batch.len());
            output(ticket, result, began.elapsed())
        });
    }

    /// Starts a call sequence with this batch.
    fn deliver_lines(&mut self, tasks: &mut Tasks, ticket: Ticket, batch: Vec<Delivery>, now: DateTime<Utc>) {
        let mut batches = vec![(ticket, batch)];
        while batches.len() < self.sequence_length
            && let Some(next) = self.batch.as_mut().and_then(|lane| lane.extend_series(&self.gate, now))
        {
            batches.push(next);
        }
        let sink = SinkCaller::new(&self.integration);
        self.spawn_call(tasks, async move { TaskResult::Lines(CallSequence::send(&sink, batches).await) });
    }

    /// Passes the issues and notifications that are due to `send`. Returns when more is due.
    pub(in crate::engine::integrations) fn take_alerts(
        &mut self,
        saves: Saves,
        now: DateTime<Utc>,
        mut send: impl FnMut(&Name, Ticket, Vec<Delivery>),
    ) -> Wake {
        let unsaved = if self.saved_with > saves.durable { Unsaved::Wait } else { saves.unsaved };
        self.alerts.send_pages_unsaved(unsaved != Unsaved::Wait && self.integration.is_in_shard());
        self.alerts.set_maybe_durable(saves.maybe_durable);
        loop {
            match self.alerts.next(&mut self.gate, saves.durable, unsaved, now) {
                Next::Deliver(ticket, batch) => send(self.integration.name(), ticket, batch),
                Next::Wait(wake) => return wake,
            }
        }
    }

    /// Sends the closes. Returns when more is due.
    pub(in crate::engine::integrations) fn send_closes(
        &mut self,
        tasks: &mut Tasks,
        links: &Links,
        now: DateTime<Utc>,
    ) -> Wake {
        loop {
            match self.closing.as_mut()?.closes.as_mut()?.next(&mut self.gate, now) {
                Next::Deliver(ticket, batch) => {
                    let batch = links.add_to(batch, &self.integration, |_| None);
                    self.deliver_alerts(tasks, TaskResult::Closes, ticket, batch);
                }
                Next::Wait(wake) => return wake,
            }
        }
    }

    /// Sends logs and metrics. Returns when more is due.
    pub(in crate::engine::integrations) fn send_lines(
        &mut self,
        tasks: &mut Tasks,
        saves: Saves,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) -> Wake {
        // While the state fails, repeated lines are better than none.
        self.batch.iter_mut().for_each(|batch| batch.limit_repeats(saves.unsaved == Unsaved::Wait));
        if self.batch_saved_with.is_some_and(|number| number <= saves.durable) {
            self.batch_saved_with = None;
            self.batch.as_mut()?.saved();
        }
        loop {
            match self.batch.as_mut()?.next(&mut self.gate, now) {
                Action::Save(mut changes) => {
                    self.retention.follow(&mut changes, now);
                    effects.later_changes.extend(changes);
                    effects.needs_save |= self.batch.as_ref()?.is_save_urgent();
                    self.batch_saved_with = Some(saves.next);
                }
                Action::Deliver(ticket, batch) => self.deliver_lines(tasks, ticket, batch, now),
                Action::SleepUntil(at) => return Some(at),
                Action::Idle => return None,
            }
        }
    }

    /// Asks an integration that was unavailable and has nothing to send whether it works again. Returns when to do so.
    pub(in crate::engine::integrations) fn probe(&mut self, tasks: &mut Tasks, now: DateTime<Utc>) -> Wake {
        if self.is_probing || !self.is_idle() {
            return None;
        }
        let awaits_probe = || self.alerts.awaits_probe() && self.gate.is_reachable() && !self.gate.has_left();
        let at = self.gate.probe_at().or_else(|| awaits_probe().then_some(now))?;
        if at > now {
            return Some(at);
        }
        self.gate.probed(now);
        self.is_probing = true;
        let sink = SinkCaller::new(&self.integration);
        self.spawn_call(tasks, async move { TaskResult::Probed(sink.probe().await) });
        None
    }

    /// Records the result of a delivery or probe, which started with these settings.
    pub(in crate::engine::integrations) fn finish(
        &mut self,
        output: TaskResult,
        settings: u64,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        // A result with former settings says nothing about the new ones.
        let is_former = settings != self.settings;
        let mut former = is_former.then(|| self.gate.clone());
        let gate = former.as_mut().unwrap_or(&mut self.gate);
        let is_delivery = output.is_delivery();
        let mut changes = Vec::new();
        match output {
            TaskResult::Alerts(ticket, result, duration) => {
                self.has_accepted |= self.results.add(&result, duration, now) && !is_former;
                changes = self.alerts.settle(ticket, result.into_result(), gate, now);
                self.retention.follow(&mut changes, now);
            }
            TaskResult::Closes(ticket, result, duration) => {
                self.results.add(&result, duration, now);
                match self.closing.as_mut().and_then(|closing| closing.closes.as_mut()) {
                    Some(closes) => closes.settle(ticket, result.into_result(), gate, now),
                    // Another close has failed meanwhile.
                    None => gate.ended(),
                }
            }
            TaskResult::Lines(sequence) => {
                self.sequence_length = sequence.next_length();
                self.sent_batches = sequence.batches;
                for Sent { result, duration, .. } in &sequence.sent {
                    self.has_accepted |= self.results.add(result, *duration, now) && !is_former;
                }
                if let Some(batch) = &mut self.batch {
                    let results = sequence.sent.into_iter().map(|sent| (sent.ticket, sent.result.into_result()));
                    let position = batch.position();
                    batch.settle_series(results, &sequence.unsent, gate, now);
                    // A read at the end of the log would wait for new events.
                    if batch.position() < position {
                        self.stop_reading();
                    }
                }
            }
            TaskResult::Probed(result) => {
                self.is_probing = false;
                match result {
                    Ok(probe) => {
                        gate.probed_well(&probe);
                        if !is_former {
                            self.alerts.probed();
                        }
                    }
                    Err(error) => gate.failed(&error, now),
                }
            }
            TaskResult::Read(from, chunk) => self.finish_read(from, chunk, now),
            // A replay needs the open issues.
            TaskResult::Replay(_) => {}
        }
        self.has_accepted &= !self.gate.is_rejecting();
        if is_former && is_delivery {
            self.gate.ended();
        }
        changes
    }
}
