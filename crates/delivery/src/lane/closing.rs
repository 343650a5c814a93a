//! The lane that closes the alerts of an integration before its removal, or in its former destination.

use chrono::{DateTime, Utc};
use tidegate_event::IssueEvent;
use tidegate_sink::{Outcome, SinkError};

use super::outcomes::count_accepted;
use super::{AlertLane, Gate, Next, Outbox, Ticket, Unsaved};
use crate::Subscription;

/// Sends a close for each alert of an [`AlertLane`], with the same retries and rate limit. It is not saved.
#[derive(Debug)]
pub struct ClosingLane {
    outbox: Outbox,
    scope: Subscription,
    open_alerts: usize,
}

impl ClosingLane {
    /// Creates the closes for a lane without running calls. `open` has the last event of each open issue and group.
    pub fn new<'a>(lane: &AlertLane, open: impl Iterator<Item = &'a IssueEvent>, now: DateTime<Utc>) -> Self {
        let outbox = lane.outbox.closing(open, now);
        Self { open_alerts: outbox.pending().count(), outbox, scope: lane.subscription.clone() }
    }

    /// Sends the remaining closes now, even if the integration is paused. Its key may be valid again.
    pub fn retry(&mut self, gate: &mut Gate, now: DateTime<Utc>) {
        gate.end_pause();
        self.outbox.end_backoff(now);
    }

    /// Returns the next step.
    pub fn next(&mut self, gate: &mut Gate, now: DateTime<Utc>) -> Next {
        // The outbox sends an event only after a save.
        self.outbox.take_changes(0, &mut Vec::new());
        self.outbox.take_progressed();
        self.outbox.next(gate, &self.scope, 0, Unsaved::Wait, now)
    }

    /// Records the result of a delivery.
    pub fn settle(
        &mut self,
        ticket: Ticket,
        result: Result<Vec<Outcome>, SinkError>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) {
        self.open_alerts = self.open_alerts.saturating_sub(result.as_deref().map_or(0, count_accepted));
        self.outbox.settle(ticket, result, gate, now);
    }

    /// Returns the number of closes that the service has not accepted.
    pub fn open_alerts(&self) -> usize {
        self.open_alerts
    }

    /// Returns whether a close is being sent.
    pub fn is_sending(&self) -> bool {
        self.outbox.is_sending_issues()
    }

    /// Returns whether each close was accepted, or rejected so far.
    pub fn has_tried_all(&self) -> bool {
        self.outbox.has_only_rejected()
    }

    /// Returns whether each close was accepted, or rejected for good.
    pub fn is_finished(&self) -> bool {
        self.outbox.waiting() == 0
    }
}
