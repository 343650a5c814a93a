//! Records the outcome of each delivery.

use chrono::{DateTime, Utc};
use tidegate_event::Event;
use tidegate_sink::{Delivery, Keeps, Outcome, Receipt, SinkError};
use tidegate_store::Change;

use super::entry::{Entry, Episode};
use super::overtaking::{Overtaking, Passed};
use super::proof::SendOrder;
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
        let mut accepted_before = gate.accepted() + self.in_flight() as u64 - outcomes.accepted as u64;
        for (index, ((id, delivery), outcome)) in deliveries.into_iter().zip(outcomes.all).enumerate() {
            accepted_before += u64::from(matches!(outcome, Outcome::Accepted(_)));
            let Some(waiting) = self.entries.get_mut(id).and_then(|entry| entry.in_flight.take()) else { continue };
            if let Some(Episode { delivered, .. }) = self.entries[id].episode_mut(waiting.stamp().episode) {
                self.proof.record(&delivery.event, (recipient, SendOrder(ticket, index)), &outcome, delivered);
            }
            let ended = Ended { id, waiting, delivery, at: now };
            changes.extend(self.attempt_record(&ended, &outcome, postponement.as_deref()));
            match ended.purpose() {
                Some(Purpose::Move) => self.settle_move(ended, outcome, gate),
                _ => changes.extend(self.settle_delivery(ended, outcome, accepted_before, gate)),
            }
            self.report_progress(id);
            self.changed(id, now);
        }
        if outcomes.is_recovery {
            self.end_backoff(now);
        }
        changes
    }

    /// Returns the changes of the dead letters.
    fn settle_delivery(
        &mut self,
        ended: Ended,
        outcome: Outcome,
        accepted_before: u64,
        gate: &mut Gate,
    ) -> Vec<Change> {
        match outcome {
            Outcome::Accepted(receipt) if self.entries[ended.id].overtaken() > 0 => {
                self.record_overtaking(ended, receipt);
            }
            Outcome::Accepted(receipt) if ended.is_response() => self.record_response(ended, receipt),
            Outcome::Accepted(receipt) => return Vec::from_iter(self.record_acceptance(&ended, receipt)),
            Outcome::Rejected(reason) => return self.record_rejection(ended, reason, accepted_before, gate),
            Outcome::Failed(error) => self.record_failure(ended, &error, gate),
            Outcome::Untouched => self.postpone(ended, gate),
        }
        Vec::new()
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
        let is_moved = matches!(&*ended.delivery.event, Event::Issue(issue) if issue.is_moved());
        attempt.words = match outcome {
            Outcome::Untouched => postponement.map(str::to_owned),
            Outcome::Accepted(_) if is_moved => Some("moved to other recipients".to_owned()),
            Outcome::Accepted(_) if self.rejections.is_next_plain(ended.id) => {
                Some("sent as plain text, after the rejection of the full text".to_owned())
            }
            _ => attempt.words,
        };
        let Delivered { accepted, earlier_attempts, .. } = episode.delivered;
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
        delivered.accept(ended, receipt);
        // An accepted close may resolve an episode that has overtaken it.
        self.entries[ended.id].overtaking = Overtaking::No;
        let letter = self.again.settled(ended.delivery.id).or(self.rejections.letter(ended.id));
        self.finish(ended);
        letter.map(|letter| DeadLetter::deletion(&self.integration, letter))
    }

    /// Records that an episode has overtaken a close. Its event stays, to follow that close.
    fn record_overtaking(&mut self, ended: Ended, receipt: Option<Receipt>) {
        let has_own_message = self.profile.keeps() == Keeps::Messages && !self.profile.has_separate_updates();
        self.reset_attempts(ended.id);
        let entry = &mut self.entries[ended.id];
        let delivered = &mut entry.episode_or_new(ended.waiting.stamp().episode).delivered;
        delivered.is_seen = true;
        delivered.receipt = if has_own_message { receipt.clone() } else { None };
        entry.put_back(ended.waiting.clone());
        entry.overtaking = Overtaking::Passed(Box::new(Passed { ended, receipt }));
    }

    /// Records that a held alert shows a response. Its event waits for the end of the hold, with all other changes.
    pub(super) fn record_response(&mut self, ended: Ended, receipt: Option<Receipt>) {
        self.finish(&ended);
        let entry = &mut self.entries[ended.id];
        let delivered = &mut entry.episode_or_new(ended.waiting.stamp().episode).delivered;
        // The end of an acknowledgement must still notify people after the hold.
        delivered.acknowledgement = ended.waiting.acknowledgement().map(Fingerprint::of).or(delivered.acknowledgement);
        delivered.mute = ended.waiting.mute;
        delivered.receipt = receipt.or(delivered.receipt.take());
        entry.put_back(ended.waiting).plan = None;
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
        entry.episode_or_new(ended.waiting.stamp().episode).delivered.fail(&ended, error, self.profile.keeps());
        entry.put_back(ended.waiting);
    }

    /// Postpones an event that the sink has not attempted.
    fn postpone(&mut self, ended: Ended, gate: &mut Gate) {
        self.entries[ended.id].retry_at(ended.waiting, later(ended.at, gate.wait(1)));
    }

    /// Lets the next attempt of an entry start at once, and count as its first.
    fn reset_attempts(&mut self, id: usize) {
        self.rejections.reset(id);
        (self.entries[id].failures, self.entries[id].not_before) = (0, None);
    }

    /// Ends the attempts for an event that was accepted or given up, also as a dead letter. A close ends its episode too.
    pub(super) fn finish(&mut self, ended: &Ended) {
        self.reset_attempts(ended.id);
        self.rejections.remove_letter(ended.id);
        let stamp = ended.waiting.stamp();
        if stamp.closes {
            // After a crash, a repeated close would close the alert of the next episode.
            self.entries[ended.id].saved_with = None;
            self.remove_episode(ended.id, stamp.episode);
        }
    }
}
