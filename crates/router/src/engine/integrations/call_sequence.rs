//! Calls a sink with several batches of logs and metrics in a row, so that it does not wait for the engine after each.

use std::time::Duration;

use tidegate_delivery::{CallResult, Ticket};
use tidegate_sink::Delivery;
use tokio::time::Instant;

use crate::sink_calls::SinkCaller;

/// No call of a sequence starts after this time, because an alert or a changed configuration may wait for its end.
const SEQUENCE_TIME: Duration = Duration::from_millis(10);

/// A call that has ended.
pub(super) struct Sent {
    pub(super) ticket: Ticket,
    pub(super) result: CallResult,
    pub(super) duration: Duration,
}

/// A sequence that has ended.
pub(super) struct CallSequence {
    pub(super) sent: Vec<Sent>,
    pub(super) unsent: Vec<Ticket>,
    pub(super) batches: Vec<Vec<Delivery>>,
}

impl CallSequence {
    /// Sends the batches in order, until one is not accepted completely or the time has passed.
    pub(super) async fn send(sink: &SinkCaller, batches: Vec<(Ticket, Vec<Delivery>)>) -> Self {
        let start = Instant::now();
        let mut sent = Vec::with_capacity(batches.len());
        let (mut tickets, batches): (Vec<_>, Vec<_>) = batches.into_iter().unzip();
        for (&ticket, batch) in tickets.iter().zip(&batches) {
            let began = Instant::now();
            let result = CallResult::new(sink.deliver(batch).await, batch.len());
            let is_accepted = result.is_accepted();
            sent.push(Sent { ticket, result, duration: began.elapsed() });
            if !is_accepted || start.elapsed() >= SEQUENCE_TIME {
                break;
            }
        }
        Self { unsent: tickets.split_off(sent.len()), sent, batches }
    }

    /// Returns how many calls fit into the next sequence, at the speed of this one.
    pub(super) fn next_length(&self) -> usize {
        let took: Duration = self.sent.iter().map(|sent| sent.duration).sum();
        let calls = SEQUENCE_TIME.as_micros() * self.sent.len() as u128 / took.as_micros().max(1);
        usize::try_from(calls).unwrap_or(usize::MAX)
    }
}
