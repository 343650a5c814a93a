//! The unit of bookkeeping in a batch lane.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::Event;
use tidegate_sink::{Delivery, DeliveryId, DeliveryNamespace};
use tidegate_store::{EventBatch, Position};

use super::ids::Fingerprints;
use super::rejections::Rejection;

/// Consecutive events of a lane that share their delivery state. A run is never empty.
///
/// One batch of the log becomes one run. It is split where a call ends, and where the outcomes of a call differ.
#[derive(Debug)]
pub(super) struct Run {
    first: Position,
    events: EventBatch,
    pub(super) state: RunState,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct RunState {
    pub(super) origin: Origin,
    pub(super) offered_at: DateTime<Utc>,
    /// Set after a failure.
    pub(super) retry_at: Option<DateTime<Utc>>,
    pub(super) maybe_applied: bool,
    pub(super) failures: u32,
    /// Set after a rejection. Such a run has one event.
    pub(super) rejection: Option<Rejection>,
}

/// The reason for a delivery, which determines its ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Log,
    Replay {
        salt: u64,
    },
    DeadLetter(DeliveryId),
    /// A report about lost lines, for the central agent.
    LossReport(DeliveryId),
}

impl RunState {
    pub(super) fn new(origin: Origin, maybe_applied: bool, offered_at: DateTime<Utc>) -> Self {
        Self { origin, offered_at, retry_at: None, maybe_applied, failures: 0, rejection: None }
    }

    /// Returns whether a run may be in one batch with `other`.
    pub(super) fn can_join(&self, other: &Self) -> bool {
        let half = |state: &Self| state.rejection.map_or(0, |rejection| rejection.half);
        half(self) == half(other)
    }
}

impl Run {
    pub(super) fn new(first: Position, events: EventBatch, state: RunState) -> Self {
        Self { first, events, state }
    }

    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.events.bytes()
    }

    pub(super) fn first(&self) -> Position {
        self.first
    }

    pub(super) fn last(&self) -> Position {
        self.first.after(self.len().saturating_sub(1))
    }

    pub(super) fn events(&self) -> &EventBatch {
        &self.events
    }

    /// Returns the first `count` events, but at least one, and the rest.
    pub(super) fn split(mut self, count: usize) -> (Self, Option<Self>) {
        let front = Self::new(self.first, self.events.take_front(count.max(1)), self.state);
        self.first = self.first.after(front.len());
        (front, (!self.events.is_empty()).then_some(self))
    }

    /// Returns the parts with selected events.
    pub(super) fn select(&self, is_selected: impl Fn(&Event) -> bool) -> Vec<Self> {
        let part = |(index, events)| Self::new(self.first.after(index), events, self.state);
        self.events.select(is_selected).into_iter().map(part).collect()
    }

    /// Releases the rest of its original batch, before it waits for a retry.
    pub(super) fn detached(mut self) -> Self {
        self.events.detach();
        self
    }

    pub(super) fn deliveries(&self, ids: DeliveryNamespace) -> impl Iterator<Item = Delivery> {
        let mut fingerprints = Fingerprints::default();
        self.events.iter().enumerate().map(move |(index, event)| {
            let position = self.first.after(index);
            let id = match self.state.origin {
                Origin::Log => ids.numbered(position.number(), fingerprints.of(event)),
                Origin::Replay { salt } => ids.of(format!("replay/{position}/{salt}")),
                Origin::DeadLetter(id) | Origin::LossReport(id) => id,
            };
            Delivery { id, event: Arc::clone(event), prior: None, maybe_applied: self.state.maybe_applied }
        })
    }
}
