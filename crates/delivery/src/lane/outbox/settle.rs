//! Records the outcome of each delivery.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, Notice, time};
use tidegate_sink::{Delivery, Keeps, Outcome, Reason, Receipt, SinkError};
use tidegate_store::Change;

use super::entry::{Entry, Episode};
use super::overtaking::Overtaking;
use super::proof::Position;
use super::rejections::AfterRejection;
use super::send::Call;
use super::{Delivered, Fingerprint, Outbox, Purpose, Waiting, agent};
use crate::StoryKind;
use crate::history::Attempt;
use crate::issue_log;
use crate::lane::gate::Payload;
use crate::lane::outcomes::Outcomes;
use crate::lane::{DeadLetter, Gate, Ticket, later};

/// A delivery that has ended.
#[derive(Debug)]
pub(super) struct Ended {
    /// Its entry.
    id: usize,
    /// The queued event, without the notice that `delivery` may have.
    pub(super) waiting: Waiting,
    delivery: Delivery,
    at: DateTime<Utc>,
}

impl Ended {
    fn purpose(&self) -> Option<Purpose> {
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
        let mut earlier = gate.accepted() + self.in_flight() as u64 - outcomes.accepted as u64;
        for (index, ((id, delivery), outcome)) in deliveries.into_iter().zip(outcomes.all).enumerate() {
            earlier += u64::from(matches!(outcome, Outcome::Accepted(_)));
            let Some(waiting) = self.entries.get_mut(id).and_then(|entry| entry.in_flight.take()) else { continue };
            if let Some(episode) = self.entries[id].episode_mut(waiting.stamp().episode) {
                self.proof.record(
                    &delivery.event,
                    (recipient, Position(ticket, index)),
                    &outcome,
                    &mut episode.delivered,
                );
            }
            let ended = Ended { id, waiting, delivery, at: now };
            changes.extend(self.attempt_record(&ended, &outcome, postponement.as_deref()));
            let is_response = ended.purpose() == Some(Purpose::ShowResponse);
            let is_move = ended.purpose() == Some(Purpose::Move);
            match outcome {
                Outcome::Accepted(_) if is_move => self.finish_move(id, ended.waiting, true),
                // The new recipients must not wait for an alert that cannot be closed.
                Outcome::Rejected(_) if is_move => self.finish_move(id, ended.waiting, false),
                Outcome::Failed(error) if is_move && error.is_of_item() && self.entries[id].failures > 1 => {
                    self.finish_move(id, ended.waiting, false);
                }
                Outcome::Accepted(receipt) if self.entries[id].overtaken() > 0 => self.passed(ended, receipt),
                Outcome::Accepted(receipt) if is_response => self.responded(ended, receipt),
                Outcome::Accepted(receipt) => changes.extend(self.accepted(&ended, receipt)),
                Outcome::Rejected(reason) => changes.extend(self.rejected(ended, reason, earlier, gate)),
                Outcome::Failed(error) => self.failed(ended, &error, gate),
                Outcome::Untouched => self.untouched(ended, gate),
            }
            self.report_progress(id);
            self.changed(id, now);
        }
        if outcomes.is_recovery {
            self.end_backoff(now);
        }
        changes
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
    fn accepted(&mut self, ended: &Ended, receipt: Option<Receipt>) -> Option<Change> {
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
        let is_edit = ended.purpose() == Some(Purpose::Edit);
        delivered.notified_at = if is_edit { delivered.received().map(|received| received.notified_at) } else { None };
        if matches!(ended.purpose(), Some(Purpose::RaiseSeverity | Purpose::RaiseMember)) {
            delivered.raised_at = Some(time::truncate(ended.at));
        }
        if ended.purpose().is_some_and(Purpose::notifies) {
            delivered.announced = None;
        }
        delivered.mute = None;
        delivered.is_seen = true;
        delivered.is_in_doubt = false;
        delivered.is_recovered = ended.waiting.issue().is_some_and(IssueEvent::is_recovered);
        delivered.circumstances = ended.waiting.issue().map(|issue| issue.facts.circumstances()).unwrap_or_default();
        delivered.accepted = Some((stamp.severity, time::truncate(ended.at)));
        delivered.accepted_order = stamp.order;
        delivered.acknowledgement = ended.waiting.acknowledgement().map(Fingerprint::of);
        delivered.may_be_acknowledged = false;
        delivered.may_be_closed = false;
        delivered.receipt = receipt.or(delivered.receipt.take());
        // An accepted close may resolve an episode that has overtaken it.
        self.entries[ended.id].overtaking = Overtaking::No;
        let letter = self.again.settled(ended.delivery.id).or(self.rejections.letter(ended.id));
        self.finish(ended);
        letter.map(|letter| DeadLetter::deletion(&self.integration, letter))
    }

    /// Records that an episode has overtaken a close. Its event stays, to follow that close.
    fn passed(&mut self, ended: Ended, receipt: Option<Receipt>) {
        let has_own_message = self.profile.keeps() == Keeps::Messages && !self.profile.has_separate_updates();
        self.finish(&ended);
        let entry = &mut self.entries[ended.id];
        let Episode { delivered, pending, .. } = entry.episode_or_new(ended.waiting.stamp().episode);
        delivered.is_seen = true;
        delivered.receipt = if has_own_message { receipt.clone() } else { None };
        pending.get_or_insert_with(|| ended.waiting.clone());
        entry.overtaking = Overtaking::Passed(Box::new((ended, receipt)));
    }

    /// Completes the next episode, once the closes before it were given up.
    fn follow_lost_close(&mut self, id: usize) {
        let entry = &mut self.entries[id];
        let has_passed = entry.has_passed();
        let [episode] = entry.episodes.as_mut_slice() else { return };
        if self.profile.keeps() == Keeps::Alerts {
            // The former incident stays open, so only another ID pages.
            entry.agent = Some(agent::short_hash(&episode.id.to_string()));
            episode.delivered.agent = entry.agent;
        } else if let Overtaking::Passed(passed) = std::mem::take(&mut entry.overtaking)
            && has_passed
        {
            episode.pending = None;
            self.accepted(&passed.0, passed.1);
        }
    }

    /// Records that a held alert shows a response. Its event waits for the end of the hold, with all other changes.
    fn responded(&mut self, ended: Ended, receipt: Option<Receipt>) {
        self.finish(&ended);
        let Episode { delivered, pending, .. } = self.entries[ended.id].episode_or_new(ended.waiting.stamp().episode);
        // The end of an acknowledgement must still notify people after the hold.
        delivered.acknowledgement = ended.waiting.acknowledgement().map(Fingerprint::of).or(delivered.acknowledgement);
        delivered.mute = ended.waiting.mute;
        delivered.receipt = receipt.or(delivered.receipt.take());
        pending.get_or_insert(ended.waiting).plan = None;
    }

    /// Returns the dead letter, if the rejection is final. `earlier`: the events that were accepted or under way before this one.
    fn rejected(&mut self, ended: Ended, reason: Reason, earlier: u64, gate: &mut Gate) -> Option<Change> {
        let is_response = ended.purpose() == Some(Purpose::ShowResponse);
        let episode = ended.waiting.stamp().episode;
        let verdict = self.judge(&ended, earlier, gate);
        let entry = &mut self.entries[ended.id];
        if verdict != AfterRejection::SendPlain && !is_response {
            entry.episode_or_new(episode).rejected_at = Some(ended.at);
        }
        match verdict {
            AfterRejection::DeadLetter => return Some(self.give_up(ended, reason)),
            AfterRejection::Wait(wait) => {
                entry.not_before = Some(later(ended.at, wait));
                gate.record_rejections(&reason, ended.at);
            }
            AfterRejection::SendPlain if !gate.is_rejecting() => {
                tracing::warn!(integration = %self.integration, %reason,
                "the service has rejected an event; sending it as plain text");
            }
            AfterRejection::SendPlain => {}
        }
        entry.episode_or_new(episode).pending.get_or_insert(ended.waiting);
        None
    }

    /// Returns the consequence of a rejection, and selects the episode for the next attempt.
    fn judge(&mut self, ended: &Ended, earlier: u64, gate: &Gate) -> AfterRejection {
        let verdict = self.rejections.add(ended.id, earlier, gate.accepted());
        let entry = &mut self.entries[ended.id];
        let is_letter = self.again.has(ended.delivery.id) || self.rejections.letter(ended.id).is_some();
        let delays_next_episode = ended.waiting.stamp().closes && entry.episodes.len() > 1;
        // Without the close, a pager would add the next episode to its acknowledged incident.
        let is_acknowledged = entry.episodes.first().is_some_and(|episode| episode.delivered.acknowledgement.is_some());
        let needs_close = is_acknowledged && self.profile.keeps() == Keeps::Alerts;
        if verdict != AfterRejection::SendPlain {
            entry.stop_overtaking();
        }
        match verdict {
            AfterRejection::Wait(_) if matches!(entry.overtaking, Overtaking::Passed(_)) => AfterRejection::DeadLetter,
            AfterRejection::Wait(_) if delays_next_episode && !needs_close && entry.overtake(ended.at) => {
                AfterRejection::Wait(Duration::ZERO)
            }
            AfterRejection::Wait(_) if is_letter && entry.episodes.len() == 1 => AfterRejection::DeadLetter,
            other => other,
        }
    }

    /// Returns the dead letter of a rejected event. An event that notifies people is still retried.
    fn give_up(&mut self, ended: Ended, reason: Reason) -> Change {
        let earlier = self.rejections.letter(ended.id);
        self.rejected += u64::from(earlier.is_none());
        let before = self.again.settled(ended.delivery.id).or(earlier);
        let letter =
            DeadLetter::new(&ended.delivery, before, self.profile.destination(), reason, ended.at + self.clock_offset);
        // An incident that stays open would swallow the next page.
        let closes_incident = ended.waiting.stamp().closes
            && self.profile.keeps() == Keeps::Alerts
            && self.entries[ended.id].episodes.len() == 1;
        match ended.purpose() {
            Some(Purpose::ShowResponse) => self.responded(ended, None),
            Some(purpose) if purpose.notifies() || closes_incident => {
                let wait = self.rejections.keep_page(ended.id, letter.id);
                let entry = &mut self.entries[ended.id];
                entry.not_before = Some(later(ended.at, wait));
                entry.episode_or_new(ended.waiting.stamp().episode).pending.get_or_insert(ended.waiting);
            }
            Some(Purpose::Close) => {
                self.finish(&ended);
                self.follow_lost_close(ended.id);
            }
            _ => self.finish(&ended),
        }
        letter.change(&self.integration)
    }

    fn failed(&mut self, ended: Ended, error: &SinkError, gate: &mut Gate) {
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
        let delivered = &mut episode.delivered;
        delivered.is_seen |= error.kind().may_have_applied();
        delivered.is_in_doubt |= error.kind().may_have_applied();
        if let Some(receipt) = error.receipt() {
            delivered.receipt = Some(receipt.clone());
            // The receipt has the progress of the new page, which the retry must not repeat.
            if let Event::Issue(issue) = &*ended.delivery.event
                && issue.notice() == Some(Notice::AcknowledgementEnded)
            {
                delivered.may_be_acknowledged = false;
            }
        }
        let may_have_changed = error.kind().may_have_applied() || error.receipt().is_some();
        if may_have_changed && self.profile.keeps() == Keeps::Alerts {
            // The next event must not wait for the update interval, even if the severity has fallen again.
            delivered.may_be_closed |= ended.purpose() == Some(Purpose::RaiseSeverity);
            // The pager may be acknowledged now, so it needs an event even if the acknowledgement ends before the retry.
            if delivered.acknowledgement != ended.waiting.acknowledgement().map(Fingerprint::of) {
                delivered.acknowledgement = Some(Fingerprint::UNKNOWN);
            }
        }
        episode.pending.get_or_insert(ended.waiting);
    }

    /// Postpones an event that the sink has not attempted.
    fn untouched(&mut self, ended: Ended, gate: &mut Gate) {
        let entry = &mut self.entries[ended.id];
        entry.not_before = Some(later(ended.at, gate.wait(1)));
        entry.episode_or_new(ended.waiting.stamp().episode).pending.get_or_insert(ended.waiting);
    }

    /// Ends the attempts for an event that was accepted or rejected. A close ends its episode too.
    fn finish(&mut self, ended: &Ended) {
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
