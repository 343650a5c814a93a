//! Takes the next events from the queue.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, Notice};
use tidegate_sink::Delivery;

use super::entry::Entry;
use super::{Outbox, Plan, Purpose, Unsaved};
use crate::lane::{Admission, Gate, Ticket};

/// How long a call with several requests should take at most. A more severe event waits for its end.
const LONGEST_CALL: Duration = Duration::from_millis(100);

/// The next step of a lane.
#[derive(Debug)]
pub enum Next {
    /// Pass these to the sink, then call `settle` with the ticket.
    Deliver(Ticket, Vec<Delivery>),
    /// Nothing until this time, or until an event or outcome arrives.
    Wait(Option<DateTime<Utc>>),
}

/// A running call of the sink.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) began: DateTime<Utc>,
    /// With their entries.
    pub(super) deliveries: Vec<(usize, Delivery)>,
}

impl Outbox {
    /// Returns the next step. Events are sent once the save with their number is durable.
    pub(in crate::lane) fn next(
        &mut self,
        gate: &mut Gate,
        durable: u64,
        unsaved: Unsaved,
        now: DateTime<Utc>,
    ) -> Next {
        self.forget_saved(durable, unsaved);
        let first = self.queue.first_due();
        if first.is_none_or(|at| at > now) {
            return Next::Wait(first);
        }
        let most = match gate.admission(now) {
            Admission::Open => self.batch_size(now),
            Admission::HalfOpen => 1,
            Admission::Until(at) => return Next::Wait(Some(at)),
            Admission::Closed => return Next::Wait(None),
        };
        self.limit_new(now);
        let mut deliveries = Vec::new();
        while deliveries.len() < most
            && let Some(turn) = self.queue.pop(now, |id| self.saving.allows(&self.entries[id], durable, unsaved))
        {
            let entry = &self.entries[turn.entry];
            self.saving.sent_unsaved.extend(entry.issue().filter(|_| !entry.is_saved(durable)).cloned());
            deliveries.extend(self.prepare(turn.entry, now).map(|delivery| (turn.entry, delivery)));
        }
        if deliveries.is_empty() {
            return Next::Wait(self.queue.next_due(now));
        }
        gate.started(now);
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        let batch = deliveries.iter().map(|(id, delivery)| for_sink(&self.entries[*id], delivery)).collect();
        self.calls.insert(ticket, Call { began: now, deliveries });
        Next::Deliver(ticket, batch)
    }

    /// Returns the most events for the next call.
    fn batch_size(&self, now: DateTime<Utc>) -> usize {
        let batch = self.profile.batch();
        let calls = self.profile.concurrency();
        match (self.profile.has_separate_requests(), self.profile.rate()) {
            (false, _) => batch,
            (true, Some(_)) => 1,
            (true, None) => {
                let in_time = LONGEST_CALL.as_micros().checked_div(self.request_time.as_micros());
                let batch =
                    in_time.and_then(|count| usize::try_from(count).ok()).map_or(batch, |count| count.clamp(1, batch));
                self.queue.due(now).take(batch.saturating_mul(calls)).count().div_ceil(calls)
            }
        }
    }

    /// Makes the next event of an entry the one in flight.
    fn prepare(&mut self, id: usize, now: DateTime<Utc>) -> Option<Delivery> {
        self.count_new(id, now);
        let entry = &mut self.entries[id];
        let purpose = entry.plan()?.purpose;
        let episode = entry.head_mut()?;
        let mut waiting = episode.pending.take()?;
        waiting.plan = Some(Plan::at_once(purpose));
        let delivered = &mut episode.delivered;
        delivered.order = delivered.order.max(waiting.stamp().order);
        delivered.attempts = delivered.attempts.wrapping_add(1);
        let mut event = Arc::clone(&waiting.event);
        if let Some(issue) = waiting.issue() {
            let has_ended = delivered.may_be_acknowledged && issue.acknowledgement().is_none() && !issue.is_closed();
            let notice = if has_ended { Some(Notice::AcknowledgementEnded) } else { purpose.notice() };
            if let Some(notice) = notice {
                event = Arc::new(issue.clone().with_notice(notice).into());
            }
        }
        let mut identity = waiting.identity();
        // A reminder repeats an event. The time of the last notification is the same after a crash.
        if let Some(received) = delivered.received().filter(|_| purpose == Purpose::Remind) {
            identity = format!("{identity}/reminder/{}", received.notified_at.timestamp_millis());
        }
        let delivery = Delivery {
            id: self.ids.of(identity),
            event,
            prior: delivered.receipt.clone(),
            maybe_applied: delivered.is_seen,
        };
        entry.in_flight = Some(waiting);
        entry.was_held = false;
        Some(delivery)
    }
}

/// Returns a delivery as the sink gets it. For the sink, an alert that continues is still in its first episode.
fn for_sink(entry: &Entry, delivery: &Delivery) -> Delivery {
    let Event::Issue(issue) = &*delivery.event else { return delivery.clone() };
    let Some(first) = entry.episode(issue.episode).and_then(|episode| episode.delivered.continues.as_ref()) else {
        return delivery.clone();
    };
    let mut issue = IssueEvent::clone(issue);
    issue.episode = first.episode;
    issue.opened_at = first.opened_at;
    issue.sequence = issue.sequence.saturating_add(first.sequence);
    Delivery { event: Arc::new(issue.into()), ..delivery.clone() }
}
