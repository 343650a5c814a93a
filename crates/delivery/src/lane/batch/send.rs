//! Decides when a batch lane sends its waiting events.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_sink::Delivery;

use super::BatchLane;
use super::run::Origin;
use crate::lane::{Action, Gate, Ticket, later, sooner};

impl BatchLane {
    /// Drops events that are too old. Returns when the next one expires.
    pub(super) fn expire(&mut self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let max_age = TimeDelta::from_std(self.policy.max_age).unwrap_or(TimeDelta::MAX);
        while let Some(run) = self.queue.pop_front_if(|run| now - run.state.offered_at > max_age) {
            // A dead letter stays, and a replayed event was delivered before.
            if run.state.origin == Origin::Log {
                self.lost += run.len() as u64;
            }
            self.bytes -= run.bytes();
        }
        let oldest = self.queue.front()?.state.offered_at;
        oldest.checked_add_signed(max_age)?.checked_add_signed(TimeDelta::milliseconds(1))
    }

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
        let batch = self.queue.take_batch(&self.profile, now);
        let mut deliveries = Vec::with_capacity(batch.len());
        batch.runs().for_each(|run| deliveries.extend(run.deliveries(self.ids)));
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        self.tickets.insert(ticket, batch);
        (ticket, deliveries)
    }
}
