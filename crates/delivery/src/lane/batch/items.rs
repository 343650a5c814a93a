//! The waiting items of a batch lane: when they are sent, and what happens to them afterwards.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::Event;
use tidegate_sink::{Delivery, DeliveryId, DeliveryNamespace, Outcome, Reason, SinkError};
use tidegate_store::Position;

use super::BatchLane;
use super::rejections::Rejection;
use crate::lane::gate::Payload;
use crate::lane::outcomes::Outcomes;
use crate::lane::{Action, DeadLetter, Gate, Ticket, later, sooner};

#[derive(Debug)]
pub(super) struct Item {
    pub(super) position: Position,
    pub(super) event: Arc<Event>,
    bytes: usize,
    pub(super) offered_at: DateTime<Utc>,
    /// Set after a failure.
    pub(super) retry_at: Option<DateTime<Utc>>,
    maybe_applied: bool,
    failures: u32,
    /// The id, if the item is delivered again.
    pub(super) again: Option<DeliveryId>,
    pub(super) rejection: Option<Rejection>,
}

impl Item {
    pub(super) fn new(
        position: Position,
        event: Arc<Event>,
        again: Option<DeliveryId>,
        maybe_applied: bool,
        offered_at: DateTime<Utc>,
    ) -> Self {
        let bytes = event.size_bytes();
        Self { position, event, bytes, offered_at, retry_at: None, maybe_applied, failures: 0, again, rejection: None }
    }

    /// Returns whether it may be in one batch with `first`.
    fn follows(&self, first: &Self) -> bool {
        let half = |item: &Self| item.rejection.map_or(0, |rejection| rejection.half);
        half(self) == half(first)
    }

    fn delivery(&self, ids: DeliveryNamespace) -> Delivery {
        let id = self.again.unwrap_or_else(|| ids.numbered(self.position.number(), fingerprint(&self.event)));
        Delivery { id, event: Arc::clone(&self.event), prior: None, maybe_applied: self.maybe_applied }
    }
}

/// Returns the identity of the log that a delivery of a batch lane comes from, and its position there; `None` for a replay
/// or a dead letter. The identity differs between integrations.
#[doc(hidden)]
pub fn log_position(delivery: &Delivery) -> Option<(u64, u64)> {
    // The inverse of `DeliveryNamespace::numbered`. The two highest bits of the number hold the UUID's variant.
    let uuid = delivery.id.as_uuid();
    let (log, number) = uuid.as_u64_pair();
    (uuid.get_version_num() == 8).then(|| (log ^ fingerprint(&delivery.event) << 16, number & u64::MAX >> 2))
}

/// Distinguishes events that got the same position in copies of a log.
fn fingerprint(event: &Event) -> u64 {
    let sum = match event {
        Event::Log(record) => crc32c::crc32c(record.message.as_bytes()),
        Event::Metric(sample) => {
            crc32c::crc32c_append(crc32c::crc32c(sample.name.as_bytes()), &sample.value().to_be_bytes())
        }
        Event::Issue(_) | Event::Notification(_) => 0,
    };
    event.at().timestamp_millis().unsigned_abs() ^ u64::from(sum) << 16
}

impl BatchLane {
    pub(super) fn enqueue(&mut self, item: Item) {
        self.bytes += item.bytes;
        self.free_bytes += item.bytes;
        self.items.push_back(item);
    }

    /// Drops items that are too old. Returns when the next one is.
    pub(super) fn expire(&mut self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let max_age = TimeDelta::from_std(self.policy.max_age).unwrap_or(TimeDelta::MAX);
        while let Some(item) = self.items.pop_front_if(|item| now - item.offered_at > max_age) {
            // A dead letter stays, and a replayed event was delivered before.
            self.lost += u64::from(item.again.is_none());
            self.bytes -= item.bytes;
            self.free_bytes -= item.bytes;
        }
        let oldest = self.items.front()?.offered_at;
        oldest.checked_add_signed(max_age)?.checked_add_signed(TimeDelta::milliseconds(1))
    }

    /// Returns when a batch is full, or its oldest item has waited long enough; `None` if nothing waits.
    pub(super) fn ready_at(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let held = self.held_until.filter(|held| *held > now && !self.items.is_empty());
        if held.is_some() {
            return held;
        }
        // If the buffer cannot hold a whole batch, waiting is useless.
        let fills_buffer = self.room() == 0 && self.free_bytes == self.bytes;
        let is_due = self.has_full_batch() || fills_buffer || self.flushing;
        let linger = self.policy.linger.unwrap_or(self.profile.linger());
        let mut ready = None;
        for item in &self.items {
            let at = item.retry_at.unwrap_or_else(|| if is_due { now } else { later(item.offered_at, linger) });
            ready = sooner(ready, Some(at));
            // Later items have waited for less time.
            if at <= now || item.retry_at.is_none() {
                break;
            }
        }
        ready
    }

    pub(super) fn has_full_batch(&self) -> bool {
        self.items.len() >= self.profile.batch() || self.free_bytes >= self.profile.batch_bytes()
    }

    /// Sends a batch of the items that are ready.
    pub(super) fn send(&mut self, gate: &mut Gate, now: DateTime<Utc>) -> Action {
        gate.started(now);
        let (ticket, deliveries) = self.take_batch(now);
        Action::Deliver(ticket, deliveries)
    }

    /// Moves a batch of the items that are ready to a new ticket.
    pub(super) fn take_batch(&mut self, now: DateTime<Utc>) -> (Ticket, Vec<Delivery>) {
        let mut batch = Vec::with_capacity(self.items.len().min(self.profile.batch()));
        let mut bytes = 0;
        let mut others = Vec::new();
        while batch.len() < self.profile.batch()
            && let Some(item) = self.items.pop_front()
        {
            if item.retry_at.is_some_and(|at| at > now) {
                others.push(item);
            } else if batch
                .first()
                .is_some_and(|first| bytes + item.bytes > self.profile.batch_bytes() || !item.follows(first))
            {
                others.push(item);
                break;
            } else {
                bytes += item.bytes;
                batch.push(item);
            }
        }
        others.into_iter().rev().for_each(|item| self.items.push_front(item));
        self.free_bytes -= bytes;
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        let deliveries = batch.iter().map(|item| item.delivery(self.ids)).collect();
        self.tickets.insert(ticket, batch);
        (ticket, deliveries)
    }

    /// Records the result of a delivery.
    pub fn settle(
        &mut self,
        ticket: Ticket,
        result: Result<Vec<Outcome>, SinkError>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) {
        let cursor = self.cursor();
        let Some(batch) = self.tickets.remove(&ticket) else { return };
        let is_rejection_final = !gate.checks_rejections() || self.profile.has_exact_rejections();
        let outcomes = Outcomes::new(result, batch.len(), Payload::Bulk, is_rejection_final, gate, now);
        let rejection = batch.first().map(|first| self.search.first_rejection(first.position));
        let mut last_accepted = None;
        let mut rejected = Vec::new();
        // Items that fail together are retried together.
        let mut together = None;
        let mut failed = Vec::new();
        for (mut item, outcome) in batch.into_iter().zip(outcomes.all) {
            let at = match outcome {
                Outcome::Accepted(_) => {
                    last_accepted = Some(item.position);
                    self.finish(&item, None, now);
                    continue;
                }
                Outcome::Rejected(reason) if is_rejection_final => {
                    self.finish(&item, Some(reason), now);
                    continue;
                }
                Outcome::Rejected(reason) => {
                    item.rejection = item.rejection.or(rejection);
                    rejected.push((item, reason));
                    continue;
                }
                Outcome::Failed(error) => {
                    item.maybe_applied |= error.kind().may_have_applied();
                    item.failures = item.failures.saturating_add(u32::from(error.kind().backs_off()));
                    // For wrong credentials, only the gate waits.
                    if error.kind().backs_off() {
                        let retry_at = || later(now, gate.event_wait(item.failures, &error, Payload::Bulk, now));
                        *together.get_or_insert_with(retry_at)
                    } else {
                        now
                    }
                }
                // If the sink accepted a part of the batch, the rest follows at once. Otherwise it has to wait, or the
                // sink would be called without end.
                Outcome::Untouched => {
                    if outcomes.is_answered {
                        now
                    } else {
                        *together.get_or_insert_with(|| later(now, gate.wait(1)))
                    }
                }
            };
            item.retry_at = Some(at);
            failed.push(item);
        }
        if let Some(last) = last_accepted {
            self.note_accepted(last, now);
        }
        if !outcomes.is_answered {
            self.held_until = self.held_until.max(together);
        }
        self.put_back(failed);
        let again = self.judge(rejected, gate, now);
        self.put_back(again);
        if self.cursor() != cursor {
            self.passed = 0;
        }
    }

    /// Returns items to the queue, in the order of the log. Inserting them one by one would take quadratic time.
    pub(super) fn put_back(&mut self, mut items: Vec<Item>) {
        let Some(last) = items.last() else { return };
        let earlier = self.items.partition_point(|known| known.position < last.position);
        self.free_bytes += items.iter().map(|item| item.bytes).sum::<usize>();
        items.extend(self.items.drain(..earlier));
        items.sort_by_key(|item| item.position);
        items.into_iter().rev().for_each(|item| self.items.push_front(item));
    }

    pub(super) fn finish(&mut self, item: &Item, rejected: Option<Reason>, now: DateTime<Utc>) {
        self.bytes -= item.bytes;
        self.passed += 1;
        let letter = item.again.and_then(|id| self.again.settled(id));
        if let Some(reason) = rejected {
            self.rejected += 1;
            let delivery = item.delivery(self.ids);
            let letter = DeadLetter::new(&delivery, letter, self.profile.destination(), reason, now);
            self.letters.push(letter.change(&self.integration));
        } else if let Some(letter) = letter {
            self.letters.push(DeadLetter::deletion(&self.integration, letter));
        }
    }
}
