//! Decides when a batch lane sends its waiting events.

use chrono::{DateTime, Utc};
use tidegate_sink::{BulkNote, Delivery};

use super::BatchLane;
use crate::lane::{Action, Gate, Ticket, later, sooner};

impl BatchLane {
    /// Returns when a batch is full, or its oldest event has waited long enough; `None` if nothing waits.
    pub(super) fn ready_at(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let held = self.held_until.filter(|held| *held > now && self.queue.len() > 0);
        if held.is_some() {
            return held;
        }
        // If the buffer cannot hold a whole batch, waiting is useless.
        let fills_buffer = self.room() == 0 && self.queue.bytes() == self.bytes;
        let is_due = self.has_full_batch() || fills_buffer || self.flushing;
        let linger = self.policy.linger.unwrap_or(self.profile.linger());
        let mut ready = None;
        for state in self.queue.runs().map(|run| &run.state) {
            let at = state.retry_at.unwrap_or_else(|| if is_due { now } else { later(state.offered_at, linger) });
            ready = sooner(ready, Some(at));
            // Later runs have waited for less time.
            if at <= now || state.retry_at.is_none() {
                break;
            }
        }
        ready
    }

    pub(super) fn has_full_batch(&self) -> bool {
        self.queue.len() >= self.profile.early_batch() || self.queue.bytes() >= self.profile.batch_bytes()
    }

    /// Sends a batch of the events that are ready.
    pub(super) fn send(&mut self, gate: &mut Gate, now: DateTime<Utc>) -> Action {
        gate.started(now);
        let (ticket, deliveries) = self.take_batch(now);
        Action::Deliver(ticket, deliveries)
    }

    /// Moves a batch of the events that are ready to a new ticket.
    pub(super) fn take_batch(&mut self, now: DateTime<Utc>) -> (Ticket, Vec<Delivery>) {
        let size = self.growth.size(&self.profile);
        let batch = self.queue.take_batch(size, now);
        self.growth.record_start(self.has_full_batch(), now);
        let mut deliveries = Vec::with_capacity(batch.len());
        batch.runs().for_each(|run| deliveries.extend(run.deliveries(self.ids)));
        let is_grown = self.growth.of_batch(&batch, &self.profile) > 0;
        let note = self.unsaved.map(|_| BulkNote::Ahead).or(is_grown.then_some(BulkNote::Grown { bytes: size.bytes }));
        if let Some((first, note)) = deliveries.first_mut().zip(note) {
            first.prior = note.to_receipt();
        }
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        self.tickets.insert(ticket, batch);
        (ticket, deliveries)
    }
}
