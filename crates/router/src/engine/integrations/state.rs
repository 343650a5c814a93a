//! One integration at work: its lanes, its gate and its health.

mod reading;
mod tasks;

use std::mem::{Discriminant, discriminant};

use chrono::{DateTime, Utc};
use tidegate_delivery::{
    AlertLane, BatchLane, Gate, Health, Integration, Recipient, RecipientState, Retention, SeriesCount,
};
use tidegate_event::Name;
use tidegate_sink::Delivery;
use tidegate_store::Position;
use tokio::task::AbortHandle;

pub(super) use self::tasks::{Done, TaskResult};
use super::closing::Closing;
use super::results::Results;
use super::sink_issue::SinkIssue;
use crate::engine::storage::{MAX_WAIT, StoreFault};
use crate::lease::LeaseWatch;

/// When something is due.
pub(super) type Wake = Option<DateTime<Utc>>;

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

impl Drop for IntegrationState {
    fn drop(&mut self) {
        self.stop_reading();
    }
}
