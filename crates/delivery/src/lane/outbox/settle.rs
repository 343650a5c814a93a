//! Records the outcome of each delivery.

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, Notice, time};
use tidegate_sink::{Delivery, Keeps, Outcome, Receipt, SinkError};
use tidegate_store::Change;

use super::entry::{Entry, Episode};
use super::overtaking::{Overtaking, Passed};
use super::proof::Position;
use super::send::Call;
use super::{Delivered, Fingerprint, Outbox, Purpose, Waiting};
use crate::StoryKind;
use crate::history::Attempt;
use crate::issue_log;
use crate::lane::gate::Payload;
use crate::lane::outcomes::Outcomes;
use crate::lane::{DeadLetter, Gate, Ticket, later};

/// The attempts to close a moved alert, if the service reports an error about that alert alone.
const MOVE_ATTEMPTS: u32 = 3;

/// A delivery that has ended.
#[derive(Debug)]
pub(super) struct Ended {
    /// Its entry.
    pub(super) id: usize,
    /// The queued event, without the notice that `delivery` may have.
    pub(super) waiting: Waiting,
    pub(super) delivery: Delivery,
    pub(super) at: DateTime<Utc>,
}

impl Ended {
    pub(super) fn is_response(&self) -> bool {
        self.purpose() == Some(Purpose::ShowResponse)
    }

    pub(super) fn purpose(&self) -> Option<Purpose> {
        self.waiting.issue().and(self.waiting.plan).map(|plan| plan.purpose)
    }
}

impl Outbox {
    /// Records the result of a call. Returns the changes of history and dead letters.
    pub(in crate::lane) fn settle(
        &mut self,
        ticket: Ticket,
        result: Result<Vec<Outcome>, SinkError>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let mut changes = Vec::new();
        let Some(Call { began, recipient, deliveries, .. }) = self.calls.remove(&ticket) else { return changes };
        let requests = u32::try_from(deliveries.len()).unwrap_or(u32::MAX);
        self.request_time = (now - began).to_std().ok().and_then(|time| time.checked_div(requests)).unwrap_or_default();
        let outcomes = Outcomes::new(result, deliveries.len(), Payload::Alerts, false, gate, now);
        let postponement = Attempt::postponement(&outcomes.all);
        // The events that were accepted before this call, or may still be. They do not count as having passed a rejected one.
        let mut earlier = gate.accepted() + self.in_flight() as u64 - outcomes.accepted as u64;
        for (index, ((id, delivery), outcome)) in deliveries.into_iter().zip(outcomes.all).enumerate() {
            earlier += u64::from(matches!(outcome, Outcome::Accepted(_)));
            let Some(waiting) = self.entries.get_mut(id).and_then(|entry| entry.in_flight.take()) else { continue };
            if let Some(Episode { delivered, .. }) = self.entries[id].episode_mut(waiting.stamp().episode) {
                self.proof.record(&delivery.event, (recipient, Position(ticket, index)), &outcome, delivered);
            }
            let ended = Ended { id, waiting, delivery, at: now };
            changes.extend(self.attempt_record(&ended, &outcome, postponement.as_deref()));
            match ended.purpose() {
                Some(Purpose::Move) => self.settle_move(ended, outcome, gate),
                _ => changes.extend(self.settle_delivery(ended, outcome, earlier, gate)),
            }
            self.report_progress(id);
            self.changed(id, now);
        }
        if outcomes.is_recovery {
            self.end_backoff(now);
        }
        changes
    }

    /// Returns the change of its dead letter, if there is one.
    fn settle_delivery(&mut self, ended: Ended, outcome: Outcome, earlier: u64, gate: &mut Gate) -> Option<Change> {
        match outcome {
            Outcome::Accepted(receipt) if self.entries[ended.id].overtaken() > 0 => {
                self.record_overtaking(ended, receipt);
            }
            Outcome::Accepted(receipt) if ended.is_response() => self.record_response(ended, receipt),
            Outcome::Accepted(receipt) => return self.record_acceptance(&ended, receipt),
            Outcome::Rejected(reason) => return self.record_rejection(ended, reason, earlier, gate),
            Outcome::Failed(error) => self.record_failure(ended, &error, gate),
            Outcome::Untouched => self.postpone(ended, gate),
        }
        None
    }

    /// Records the outcome of the close for the former recipients. The new ones must not wait for an alert that cannot be closed.
    fn settle_move(&mut self, ended: Ended, outcome: Outcome, gate: &mut Gate) {
        let is_last_attempt = self.entries[ended.id].failures >= MOVE_ATTEMPTS - 1;
        match outcome {
            Outcome::Accepted(_) => self.finish_move(ended.id, ended.waiting, true),
            Outcome::Rejected(_) => self.finish_move(ended.id, ended.waiting, false),
            Outcome::Failed(error) if error.is_of_item() && is_last_attempt => {
                self.finish_move(ended.id, ended.waiting, false);
            }
            Outcome::Failed(error) => self.record_failure(ended, &error, gate),
            Outcome::Untouched => self.postpone(ended, gate),
        }
    }

    /// Sends everything now that waits because of a failure.
    pub(in crate::lane) fn end_backoff(&mut self, now: DateTime<Utc>) {
        let backs_off = |(id, entry): (usize, &mut Entry)| entry.not_before.take().map(|_| id);
        let ids: Vec<usize> = self.entries.iter_mut().filter_map(backs_off).collect();
        for id in ids {
            self.schedule(id, now);
        }
    }

    /// Returns the change that adds an attempt to the history.
    fn attempt_record(&self, ended: &Ended, outcome: &Outcome, postponement: Option<&str>) -> Option<Change> {
        let entry = &self.entries[ended.id];
        let episode = entry.episode(ended.waiting.stamp().episode)?;
        let mut attempt = Attempt::new(&ended.delivery.event, outcome, ended.at + self.clock_offset)?;
        attempt.purpose = ended.purpose().and_then(StoryKind::of_delivery);
        if matches!(outcome, Outcome::Untouched) {
            attempt.words = postponement.map(str::to_owned);
        }
        if matches!(outcome, Outcome::Accepted(_)) && self.rejections.is_next_plain(ended.id) {
            attempt.words = Some("sent as plain text, after the rejection of the full text".to_owned());
        }
        let Delivered { accepted, earlier_attempts, .. } = episode.delivered;
        if matches!(outcome, Outcome::Accepted(_))
            && matches!(&*ended.delivery.event, Event::Issue(issue) if issue.is_moved())
        {
            attempt.words = Some("moved to other recipients".to_owned());
        }
        let is_first = matches!(outcome, Outcome::Accepted(_)) && accepted.is_none() && earlier_attempts.is_none();
        let number = episode.delivered.all_attempts();
        let save = if is_first { Attempt::first_delivery } else { Attempt::change };
        Some(save(&attempt, &self.integration, &entry.subject.record(episode.id), number))
    }

    /// Returns the deletion of the dead letter, if the event was one.
    pub(super) fn record_acceptance(&mut self, ended: &Ended, receipt: Option<Receipt>) -> Option<Change> {
        let stamp = ended.waiting.stamp();
        let episode = self.entries[ended.id].episode_or_new(stamp.episode);
        episode.rejected_at = None;
        let delivered = &mut episode.delivered;
        if let Event::Issue(issue) = &*ended.delivery.event
            && (stamp.closes || delivered.severity() < Some(stamp.severity))
        {
            issue_log::delivered(
                &self.integration,
                issue,
                (ended.at + self.clock_offset - issue.at).to_std().unwrap_or_default(),
            );
        }
        delivered.record_acceptance(ended, receipt);
        // An accepted close may resolve an episode that has overtaken it.
        self.entries[ended.id].overtaking = Overtaking::No;
        let letter = self.again.settled(ended.delivery.id).or(self.rejections.letter(ended.id));
        self.finish(ended);
        letter.map(|letter| DeadLetter::deletion(&self.integration, letter))
    }

    /// Records that an episode has overtaken a close. Its event stays, to follow that close.
    fn record_overtaking(&mut self, ended: Ended, receipt: Option<Receipt>) {
        let has_own_message = self.profile.keeps() == Keeps::Messages && !self.profile.has_separate_updates();
        self.finish(&ended);
        let entry = &mut self.entries[ended.id];
        let Episode { delivered, pending, .. } = entry.episode_or_new(ended.waiting.stamp().episode);
        delivered.is_seen = true;
        delivered.receipt = if has_own_message { receipt.clone() } else { None };
        pending.get_or_insert_with(|| ended.waiting.clone());
        entry.overtaking = Overtaking::Passed(Box::new(Passed { ended, receipt }));
    }

    /// Records that a held alert shows a response. Its event waits for the end of the hold, with all other changes.
    pub(super) fn record_response(&mut self, ended: Ended, receipt: Option<Receipt>) {
        self.finish(&ended);
        let Episode { delivered, pending, .. } = self.entries[ended.id].episode_or_new(ended.waiting.stamp().episode);
        // The end of an acknowledgement must still notify people after the hold.
        delivered.acknowledgement = ended.waiting.acknowledgement().map(Fingerprint::of).or(delivered.acknowledgement);
        delivered.mute = ended.waiting.mute;
        delivered.receipt = receipt.or(delivered.receipt.take());
        pending.get_or_insert(ended.waiting).plan = None;
    }

    /// Lets the event wait for its retry.
    fn record_failure(&mut self, ended: Ended, error: &SinkError, gate: &mut Gate) {
        let entry = &mut self.entries[ended.id];
        if error.kind().backs_off() {
            entry.failures = entry.failures.saturating_add(1);
            let wait = gate.event_wait(entry.failures, error, Payload::Alerts, ended.at);
            entry.not_before = Some(later(ended.at, wait));
        }
        entry.stop_overtaking();
        // A chat can refuse the edit of an old message, and accept a new one.
        if ended.waiting.stamp().closes && error.is_of_item() && self.profile.keeps() == Keeps::Messages {
            entry.overtake(ended.at);
        }
        let episode = entry.episode_or_new(ended.waiting.stamp().episode);
        episode.delivered.record_failure(&ended, error, self.profile.keeps());
        episode.pending.get_or_insert(ended.waiting);
    }

    /// Postpones an event that the sink has not attempted.
    fn postpone(&mut self, ended: Ended, gate: &mut Gate) {
        let entry = &mut self.entries[ended.id];
        entry.not_before = Some(later(ended.at, gate.wait(1)));
        entry.episode_or_new(ended.waiting.stamp().episode).pending.get_or_insert(ended.waiting);
    }

    /// Ends the attempts for an event that was accepted or rejected. A close ends its episode too.
    pub(super) fn finish(&mut self, ended: &Ended) {
        let entry = &mut self.entries[ended.id];
        self.rejections.remove(ended.id);
        entry.failures = 0;
        entry.not_before = None;
        let stamp = ended.waiting.stamp();
        if stamp.closes {
            // After a crash, a repeated close would close the alert of the next episode.
            entry.saved_with = None;
            self.remove_episode(ended.id, stamp.episode);
        }
    }
}

impl Delivered {
    /// Records that the destination has the event of a delivery.
    fn record_acceptance(&mut self, ended: &Ended, receipt: Option<Receipt>) {
        let (stamp, purpose, at) = (ended.waiting.stamp(), ended.purpose(), time::truncate(ended.at));
        // An edit keeps the time of the last page, so this must come before the new state.
        let last_page = self.received().map(|received| received.notified_at);
        self.notified_at = if purpose == Some(Purpose::Edit) { last_page } else { None };
        if matches!(purpose, Some(Purpose::RaiseSeverity | Purpose::RaiseMember)) {
            self.raised_at = Some(at);
        }
        if purpose.is_some_and(Purpose::notifies) {
            self.announced = None;
        }

        let issue = ended.waiting.issue();
        (self.accepted, self.accepted_order) = (Some((stamp.severity, at)), stamp.order);
        self.is_recovered = issue.is_some_and(IssueEvent::is_recovered);
        self.circumstances = issue.map(|issue| issue.facts.circumstances()).unwrap_or_default();
        self.acknowledgement = ended.waiting.acknowledgement().map(Fingerprint::of);
        self.mute = None;
        self.receipt = receipt.or(self.receipt.take());

        self.is_seen = true;
        (self.is_in_doubt, self.may_be_acknowledged, self.may_be_closed) = (false, false, false);
    }

    /// Records the changes that a failed delivery may have made at the destination.
    fn record_failure(&mut self, ended: &Ended, error: &SinkError, keeps: Keeps) {
        self.is_seen |= error.kind().may_have_applied();
        self.is_in_doubt |= error.kind().may_have_applied();
        if let Some(receipt) = error.receipt() {
            self.receipt = Some(receipt.clone());
            // The receipt has the progress of the new page, which the retry must not repeat.
            if let Event::Issue(issue) = &*ended.delivery.event
                && issue.notice() == Some(Notice::AcknowledgementEnded)
            {
                self.may_be_acknowledged = false;
            }
        }
        let may_have_changed = error.kind().may_have_applied() || error.receipt().is_some();
        if may_have_changed && keeps == Keeps::Alerts {
            // The next event must not wait for the update interval, even if the severity has fallen again.
            self.may_be_closed |= ended.purpose() == Some(Purpose::RaiseSeverity);
            // The pager may be acknowledged now, so it needs an event even if the acknowledgement ends before the retry.
            if self.acknowledgement != ended.waiting.acknowledgement().map(Fingerprint::of) {
                self.acknowledgement = Some(Fingerprint::UNKNOWN);
            }
        }
    }
}
