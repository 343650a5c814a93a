//! One integration at work: its lanes, and the calls of its sink.

use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::{
    Action, AlertLane, BatchLane, CallResult, Gate, Health, Integration, Next, READ_BYTES, Recipient, RecipientState,
    Replayed, Retention, SeriesCount, Ticket, Unsaved,
};
use tidegate_event::Name;
use tidegate_sink::{Delivery, Probe, SinkError};
use tidegate_store::{BatchChunk, Change, EventLog, Position, StoreError};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::call_sequence::{CallSequence, Sent};
use super::closing::Closing;
use super::links::Links;
use super::results::Results;
use super::sink_issue::SinkIssue;
use super::tenant_text::remove_commands;
use crate::engine::effects::Effects;
use crate::engine::storage::{MAX_WAIT, Saves, Store, StoreFault};
use crate::lease::LeaseWatch;
use crate::sink_calls::SinkCaller;

type Tasks = JoinSet<Done>;
/// When something is due.
pub(super) type Wake = Option<DateTime<Utc>>;

/// The end of a task that the engine has started for an integration.
pub(crate) struct Done {
    pub(super) integration: Name,
    /// The number of the settings at its start.
    pub(super) settings: u64,
    pub(super) output: TaskResult,
}

pub(super) enum TaskResult {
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
    pub(super) fn is_delivery(&self) -> bool {
        matches!(self, Self::Alerts(..) | Self::Closes(..) | Self::Lines(_))
    }
}

pub(super) struct IntegrationState {
    pub(super) integration: Integration,
    /// The number of its settings, which increases with each change.
    settings: u64,
    /// The first settings with its destination. Tasks with earlier ones belong to a removed integration or to its former
    /// destination.
    first_settings: u64,
    /// The number of the save with its destination.
    pub(super) saved_with: u64,
    pub(super) gate: Gate,
    lease: LeaseWatch,
    pub(super) alerts: AlertLane,
    pub(super) pipeline: RecipientState,
    pub(super) batch: Option<BatchLane>,
    pub(super) retention: Retention,
    reading: Option<AbortHandle>,
    /// The end of the last write with a line for it; `None` if it is not isolated, and reads all lines.
    pub(super) read_until: Option<Position>,
    /// When it has more to send.
    pub(super) wake: Wake,
    /// The error of the last read.
    pub(super) read_fault: Option<StoreFault>,
    is_probing: bool,
    /// Set while it opens no alerts, because it is about to be removed or is a former destination.
    pub(super) closing: Option<Closing>,
    /// The rejections in the lanes that it had before.
    pub(super) earlier_rejections: u64,
    /// The number of the last save of the batch lane, while it is not durable.
    batch_saved_with: Option<u64>,
    /// The most batches in the next call sequence.
    sequence_length: usize,
    /// The batches of ended calls. They are freed after the next call has started, so that the sink does not wait for that.
    pub(super) sent_batches: Vec<Vec<Delivery>>,
    /// Whether its service has accepted an event with the present settings, and has not begun to reject all events since.
    pub(super) has_accepted: bool,
    pub(super) results: Results,
    pub(super) series: SeriesCount,
    last_health: Discriminant<Health>,
    pub(super) issue: SinkIssue,
}

impl IntegrationState {
    pub(super) fn new(
        integration: Integration,
        (settings, saved_with): (u64, u64),
        (gate, lease): (Gate, LeaseWatch),
        alerts: AlertLane,
        pipeline: RecipientState,
        batch: Option<BatchLane>,
        retention: Retention,
    ) -> Self {
        Self {
            integration,
            settings,
            first_settings: settings,
            saved_with,
            gate,
            lease,
            alerts,
            pipeline,
            batch,
            retention,
            reading: None,
            read_until: None,
            wake: None,
            read_fault: None,
            is_probing: false,
            closing: None,
            earlier_rejections: 0,
            batch_saved_with: None,
            sequence_length: 1,
            sent_batches: Vec::new(),
            has_accepted: false,
            results: Results::default(),
            series: SeriesCount::default(),
            last_health: discriminant(&Health::Working),
            issue: SinkIssue::default(),
        }
    }

    /// Applies a changed configuration with the same destination. Running deliveries continue.
    pub(super) fn configure(&mut self, integration: Integration, settings: u64, gate: Gate, now: DateTime<Utc>) {
        self.settings = settings;
        self.revoke_removal(now);
        self.series = SeriesCount::default();
        self.has_accepted = false;
        self.alerts.configure(&integration);
        self.alerts.end_backoff(now);
        self.batch.iter_mut().for_each(|batch| batch.configure(&integration));
        self.gate = gate.replacing(&self.gate);
        self.integration = integration;
    }

    pub(super) fn recipient(&mut self, now: DateTime<Utc>) -> Recipient<'_> {
        Recipient::new(&self.integration, &mut self.alerts, &mut self.pipeline).with_gate(&self.gate, now)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.alerts.waiting() == 0
            && self.batch.as_ref().is_none_or(|batch| batch.is_flushed() && !batch.has_unread_backlog())
    }

    /// Returns whether it waits neither for a save nor for the steps of a removal.
    pub(super) fn can_rest(&self, durable: u64) -> bool {
        self.closing.is_none()
            && self.saved_with <= durable
            && self.batch_saved_with.is_none()
            && !self.alerts.has_changes()
    }

    /// Returns whether time alone can change it: a failure counts only after a while.
    pub(super) fn needs_ticks(&self) -> bool {
        self.alerts.has_changes() || !self.is_idle() || self.gate.health() != Health::Working
    }

    /// Returns whether it has started a task. All integrations share the numbers of their settings.
    pub(super) fn has_started(&self, integration: &Name, settings: u64) -> bool {
        self.integration.name() == integration && (self.first_settings..=self.settings).contains(&settings)
    }

    /// Returns whether it has running calls, or closes to send.
    pub(super) fn is_busy(&self) -> bool {
        self.gate.in_flight() > 0 || self.closing.is_some()
    }

    /// Returns whether its calls can overtake those of `former`, or be overtaken by them.
    pub(super) fn must_follow(&self, former: &Self) -> bool {
        former.integration.name() == self.integration.name() && former.alerts.destination() == self.alerts.destination()
    }

    /// Returns the position up to which the bulk log was read; `None` if the integration is unavailable.
    pub(super) fn read_to(&self, now: DateTime<Utc>) -> Option<Position> {
        let is_available = match self.gate.health() {
            _ if self.closing.is_some() => false,
            Health::Working => true,
            Health::Failing { since, .. } => (now - since).abs() < MAX_WAIT,
            Health::Paused { .. } | Health::Stopped { .. } => false,
        };
        is_available.then(|| self.batch.as_ref().map_or(Position::START, BatchLane::position))
    }

    pub(super) fn stop_reading(&mut self) {
        if let Some(reading) = self.reading.take() {
            reading.abort();
        }
    }

    /// Returns whether it has delivered everything up to `end` of the bulk log, or leaves the rest to the next router.
    pub(super) fn is_flushed(&self, end: Option<Position>, now: DateTime<Utc>) -> bool {
        if self.gate.has_left() {
            return true;
        }
        match &self.closing {
            Some(closing) => !closing.is_active(),
            None => self.alerts.is_flushed(now) && !self.has_undelivered_lines(end),
        }
    }

    /// Returns whether logs or metrics before `end` of the bulk log are unread or undelivered.
    pub(super) fn has_undelivered_lines(&self, end: Option<Position>) -> bool {
        self.batch.as_ref().is_some_and(|batch| end.is_none_or(|end| batch.position() < end) || !batch.is_flushed())
    }

    /// Starts a task.
    pub(super) fn spawn(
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
    pub(super) fn deliver_alerts(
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
    pub(super) fn take_alerts(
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
    pub(super) fn send_closes(&mut self, tasks: &mut Tasks, links: &Links, now: DateTime<Utc>) -> Wake {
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
    pub(super) fn send_lines(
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

    /// Reads logs and metrics if there is room.
    pub(super) fn read_lines(&mut self, tasks: &mut Tasks, bulk: &Arc<dyn EventLog>) {
        let Some(batch) = &self.batch else { return };
        if self.reading.is_some() || batch.room() == 0 || batch.has_read_ahead() || self.has_read_all() {
            return;
        }
        let bulk = Arc::clone(bulk);
        let (from, selection) = (batch.position(), Arc::clone(batch.selection()));
        let max_bytes = batch.room().min(READ_BYTES);
        self.reading = Some(self.spawn(tasks, async move {
            let chunk = bulk.read_selected(from, max_bytes, selection).await;
            if chunk.is_err() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            TaskResult::Read(from, chunk)
        }));
    }

    /// Counts its waiting events that the bulk log has dropped since the last call.
    pub(super) fn count_losses(&mut self, bulk: &dyn EventLog, now: DateTime<Utc>) {
        let name = self.integration.name();
        log_loss(name, self.batch.as_mut().map_or(0, |batch| batch.count_losses(bulk.losses(name), now)));
    }

    /// Skips the events before the `oldest` one in the bulk log. A lane with a full buffer does not read, and would not notice
    /// that they are lost.
    pub(super) fn skip_dropped(&mut self, oldest: Position, written_to: Position) {
        self.skip_to(oldest.min(written_to));
        if self.has_read_all() {
            return;
        }
        let (Some(batch), None) = (&mut self.batch, &self.reading) else { return };
        let lost = batch.unread_before(oldest);
        batch.advance(oldest, lost);
        log_loss(self.integration.name(), lost);
    }

    /// Asks an integration that was unavailable and has nothing to send whether it works again. Returns when to do so.
    pub(super) fn probe(&mut self, tasks: &mut Tasks, now: DateTime<Utc>) -> Wake {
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
    pub(super) fn finish(&mut self, output: TaskResult, settings: u64, now: DateTime<Utc>) -> Vec<Change> {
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

    fn finish_read(&mut self, from: Position, chunk: Result<BatchChunk, StoreError>, now: DateTime<Utc>) {
        self.reading = None;
        let name = self.integration.name();
        // A replay may have moved the lane meanwhile.
        let Some(batch) = self.batch.as_mut().filter(|batch| batch.position() == from) else { return };
        match chunk {
            Ok(chunk) => {
                for (first, events) in chunk.batches {
                    batch.offer_batch(first, events, now);
                }
                batch.advance(chunk.next, chunk.lost);
                log_loss(name, chunk.lost);
                self.read_fault = None;
            }
            Err(error) => {
                let since = self.read_fault.as_ref().map_or(now, |fault| fault.since);
                if self.read_fault.replace(StoreFault::new(Store::Bulk, &error, since)).is_none() {
                    tracing::warn!(integration = %name, error = &error as &dyn std::error::Error,
                        "cannot read the log of logs and metrics; trying again");
                }
            }
        }
    }

    pub(super) fn log_health(&mut self) {
        let health = self.gate.health();
        let integration = self.integration.name();
        if std::mem::replace(&mut self.last_health, discriminant(&health)) == discriminant(&health) {
            return;
        }
        match &health {
            // The same level as the message that it takes back.
            Health::Working => tracing::warn!(%integration, "the integration works again"),
            Health::Failing { why, .. } => tracing::warn!(%integration, why, "a delivery failed; trying again"),
            Health::Paused { why, .. } => {
                tracing::error!(%integration, why, "the integration is paused; trying again once a minute");
            }
            Health::Stopped { why, .. } => {
                tracing::error!(%integration, why, "the receiver no longer accepts events; change the configuration");
            }
        }
    }
}

fn log_loss(integration: &Name, lost: u64) {
    if lost > 0 {
        tracing::error!(%integration, lost, "log records or samples were lost before they were delivered");
    }
}

impl Drop for IntegrationState {
    fn drop(&mut self) {
        self.stop_reading();
    }
}
