//! A call sequence: batches that the driver sends one after the other, without a step of the lane between them.
//!
//! With a fast service and small batches, the way to the lane and back takes longer than a call. A sequence counts as one
//! running call of the gate, and ends at the first batch that is not accepted completely.

use chrono::{DateTime, Utc};
use tidegate_sink::{Delivery, Outcome, SinkError};

use super::{BatchLane, MAX_REPEATS};
use crate::lane::{Gate, Ticket};

/// A sequence gets no more batches at this size.
const SEQUENCE_BYTES: usize = 512 * 1024;

impl BatchLane {
    /// Returns another batch for the sequence that the last [`Action::Deliver`](crate::Action::Deliver) has started.
    #[doc(hidden)]
    pub fn extend_series(&mut self, gate: &Gate, now: DateTime<Utc>) -> Option<(Ticket, Vec<Delivery>)> {
        let is_allowed = self.profile.batch_concurrency() == 1 && gate.is_unrestricted();
        let has_room = self.bytes - self.queue.bytes() < SEQUENCE_BYTES && self.repeats() <= MAX_REPEATS;
        let is_ready = self.has_full_batch() && self.queue.front()?.state.retry_at.is_none();
        (is_allowed && has_room && is_ready).then(|| self.take_batch(now))
    }

    /// Returns whether enough events wait for the next calls, so that reading more would only take memory.
    #[doc(hidden)]
    pub fn has_read_ahead(&self) -> bool {
        let calls = self.growth.size(&self.profile).bytes.saturating_mul(self.profile.batch_concurrency());
        // Events that wait for a retry must not keep later ones out.
        self.queue.bytes() >= calls.max(SEQUENCE_BYTES)
            && self.queue.front().is_some_and(|run| run.state.retry_at.is_none())
    }

    /// Records the results of a sequence. The batches of `unsent` wait again, without a failed attempt.
    #[doc(hidden)]
    pub fn settle_series(
        &mut self,
        results: impl IntoIterator<Item = (Ticket, Result<Vec<Outcome>, SinkError>)>,
        unsent: &[Ticket],
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) {
        for ticket in unsent.iter().rev() {
            let batch = self.tickets.remove(ticket).unwrap_or_default();
            self.queue.put_back(batch.into_runs());
        }
        for (index, (ticket, result)) in results.into_iter().enumerate() {
            if index > 0 {
                gate.started(now);
            }
            self.settle(ticket, result, gate, now);
        }
    }
}
