//! Takes the next events from the queue.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{AtDestination, to_moved, to_plain, without_text};
use tidegate_event::{Event, IssueEvent, Notice, Severity};
use tidegate_sink::Delivery;

use super::entry::Entry;
use super::proof::Recipient;
use super::queue::rank;
use super::{Delivered, Fingerprint, Outbox, Plan, Purpose, Unsaved, Waiting, drain};
use crate::Subscription;
use crate::lane::{Admission, Gate, Stamp, Ticket};

/// How long a call with several requests should take at most. A more severe event waits for its end.
const LONGEST_CALL: Duration = Duration::from_millis(100);

/// One in this many concurrent calls is reserved for critical alerts, because a call can wait long for its confirmation.
const RESERVED_SHARE: usize = 4;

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
    pub(super) recipient: Recipient,
    is_critical: bool,
    /// With their entries.
    pub(super) deliveries: Vec<(usize, Delivery)>,
}

impl Outbox {
    /// Returns the next step. Events are sent once the save with their number is durable.
    pub(in crate::lane) fn next(
        &mut self,
        gate: &mut Gate,
        scope: &Subscription,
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
        let (lowest, mut is_critical) = (self.lowest_severity(), false);
        let mut deliveries = Vec::new();
        while deliveries.len() < most
            && let Some(turn) = self.queue.pop(now, lowest, |id| {
                let entry = &self.entries[id];
                self.saving.allows(entry, durable, unsaved) && drain::allows(self.draining.as_ref(), id, entry)
            })
        {
            is_critical |= turn.rank == rank(Severity::Critical);
            let entry = &self.entries[turn.entry];
            if !entry.is_saved(durable) {
                self.saving.sent_unsaved.extend(entry.issue().cloned());
            }
            deliveries.extend(self.prepare(turn.entry, now).map(|delivery| (turn.entry, delivery)));
        }
        if deliveries.is_empty() {
            return Next::Wait(self.queue.next_due(now));
        }
        gate.started(now);
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        let batch = deliveries.iter().map(|(id, delivery)| self.for_sink(*id, delivery, scope)).collect();
        self.calls
            .insert(ticket, Call { began: now, recipient: Recipient::of(&self.profile), is_critical, deliveries });
        Next::Deliver(ticket, batch)
    }

    /// Returns the lowest severity for which a call is free.
    fn lowest_severity(&self) -> Severity {
        let all = self.profile.concurrency();
        let unreserved = all - all / RESERVED_SHARE;
        let is_full = self.calls.values().filter(|call| !call.is_critical).count() >= unreserved;
        if is_full { Severity::Critical } else { Severity::Info }
    }

    /// Returns a delivery as the sink gets it.
    fn for_sink(&self, id: usize, delivery: &Delivery, scope: &Subscription) -> Delivery {
        let episode = self.entries[id].episode(Stamp::of(&delivery.event).episode);
        let is_private = episode.is_some_and(|it| it.delivered.is_inherited) && !scope.may_read(&delivery.event);
        let mut delivery = with_alert_identity(&self.entries[id], delivery);
        if is_private && let Event::Issue(closed) = &*delivery.event {
            delivery.event = Arc::new(without_text(closed).into());
        } else if self.rejections.is_next_plain(id) {
            delivery.event = Arc::new(to_plain(&delivery.event, self.profile.has_whole_groups()));
        }
        delivery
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
        let ids = self.ids_of(&self.entries[id].subject);
        let entry = &mut self.entries[id];
        let purpose = entry.plan()?.purpose;
        let (note, address) = (entry.mute.clone(), entry.address);
        let episode = entry.head_mut()?;
        let mut waiting = episode.pending.take()?;
        waiting.plan = Some(Plan::at_once(purpose));
        waiting.mute = note.as_deref().map(Fingerprint::of_text);
        let delivered = &mut episode.delivered;
        delivered.order = delivered.order.max(waiting.stamp().order);
        delivered.attempts = delivered.attempts.wrapping_add(1);
        delivered.is_inherited &= waiting.stamp().closes || purpose == Purpose::Move;
        if purpose.notifies() && delivered.severity() < Some(waiting.stamp().severity) {
            delivered.address = address.or(delivered.address);
        }
        let changed = waiting.issue().and_then(|issue| for_purpose(issue, purpose, note.as_deref(), delivered));
        // A sink without edits repeats its request if in doubt, which rings.
        let is_certain = self.profile.has_separate_updates() && delivered.receipt.is_some() && !delivered.is_in_doubt;
        let delivery = Delivery {
            id: ids.of(identity(&waiting, purpose, delivered)),
            event: changed.map_or_else(|| Arc::clone(&waiting.event), |issue| Arc::new(issue.into())),
            prior: delivered.receipt.clone(),
            maybe_applied: delivered.is_seen && !is_certain,
        };
        entry.in_flight = Some(waiting);
        entry.was_held = false;
        Some(delivery)
    }
}

/// Returns an event as it is sent for a purpose; `None` if it is sent as it is. `mute`: the note about its mute.
fn for_purpose(issue: &IssueEvent, purpose: Purpose, mute: Option<&str>, delivered: &Delivered) -> Option<IssueEvent> {
    if purpose == Purpose::Move {
        return Some(to_moved(issue));
    }
    if purpose == Purpose::ShowResponse {
        let mut shown = issue.clone();
        // A higher severity would notify people during the hold.
        shown.severity = delivered.accepted.map_or(issue.severity, |(severity, _)| severity);
        if let Some(note) = mute {
            shown.cause = format!("{note}\n{}", issue.cause);
        }
        AtDestination::Alert { severity: shown.severity, is_acknowledged: false, may_be_missing: false }
            .attach(&mut shown);
        return Some(shown);
    }
    let has_ended = delivered.may_be_acknowledged && issue.acknowledgement().is_none() && !issue.is_closed();
    let notice = if has_ended { Some(Notice::AcknowledgementEnded) } else { purpose.notice() };
    let state = delivered.at_destination();
    // First messages and closes are the bulk of a storm, and need no copy.
    let is_first = state == AtDestination::Nothing && delivered.receipt.is_none();
    if notice.is_none() && (is_first || issue.is_closed()) {
        return None;
    }
    let mut issue = notice.into_iter().fold(issue.clone(), IssueEvent::with_notice);
    state.attach(&mut issue);
    Some(issue)
}

/// Returns the text from which the ID of a delivery is derived. An event that is sent several times has several IDs.
fn identity(waiting: &Waiting, purpose: Purpose, delivered: &Delivered) -> String {
    let event = match delivered.earlier_attempts {
        Some(attempts) if !waiting.is_replay() => format!("{}/after/{attempts}", waiting.identity()),
        _ => waiting.identity(),
    };
    let (shown, next) = (Fingerprint::name(delivered.mute), Fingerprint::name(waiting.mute));
    match (purpose, delivered.received()) {
        // The time of the last page is the same after a crash.
        (Purpose::Remind, Some(received)) => format!("{event}/reminder/{}", received.notified_at.timestamp_millis()),
        (Purpose::Move, _) => format!("{event}/moved"),
        (Purpose::ShowResponse, _) => format!("{event}/held/{shown}/{next}"),
        (Purpose::Edit, _) if delivered.mute.is_some() => format!("{event}/released/{shown}"),
        _ => event,
    }
}

/// Returns a delivery with the identity that its alert has at the destination. An alert that continues is in its first episode.
fn with_alert_identity(entry: &Entry, delivery: &Delivery) -> Delivery {
    let Event::Issue(issue) = &*delivery.event else { return delivery.clone() };
    let delivered = entry.episode(issue.episode).map(|episode| &episode.delivered);
    let Some(delivered) = delivered.filter(|it| it.continues.is_some() || it.agent.is_some()) else {
        return delivery.clone();
    };
    let mut issue = IssueEvent::clone(issue);
    issue.key = delivered.alert_key(&issue.key);
    if let Some(first) = delivered.first_key() {
        issue.cause = format!("{} This alert began with {}.", issue.cause, first.resource());
    }
    if let Some(first) = &delivered.continues {
        issue.episode = first.episode;
        issue.opened_at = first.opened_at;
        if let Some(began_at) = first.began_at {
            issue.key = issue.key.with_began_at(began_at);
        }
        issue.sequence = issue.sequence.saturating_add(first.sequence);
    }
    Delivery { event: Arc::new(issue.into()), ..delivery.clone() }
}
