use chrono::{DateTime, Utc};
use tidegate_event::{Event, Notice, Severity, time};
use tidegate_sink::{Delivery, Keeps, Outcome, SinkError};
use tidegate_store::Change;

use super::{AlertLane, Call};
use crate::history::Attempt;
use crate::issue_log;
use crate::lane::entry::Entry;
use crate::lane::gate::Payload;
use crate::lane::outcomes::Outcomes;
use crate::lane::{DeadLetter, Gate, Ticket, later};
use crate::pipeline::{Action, Fingerprint, is_group};

impl AlertLane {
    /// Records the result of a delivery. Returns the changes of history and dead letters.
    pub fn settle(
        &mut self,
        ticket: Ticket,
        result: Result<Vec<Outcome>, SinkError>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let mut changes = Vec::new();
        let Some(Call { began, deliveries: batch }) = self.tickets.remove(&ticket) else { return changes };
        let requests = u32::try_from(batch.len()).unwrap_or(u32::MAX);
        self.request_time = (now - began).to_std().ok().and_then(|time| time.checked_div(requests)).unwrap_or_default();
        let outcomes = Outcomes::new(result, batch.len(), Payload::Alerts, gate, now);
        let postponement = Attempt::postponement(&outcomes.all);
        for ((id, delivery), outcome) in batch.into_iter().zip(outcomes.all) {
            changes.extend(self.settle_one(id, &delivery, outcome, postponement.as_deref(), gate, now));
        }
        if outcomes.is_recovery {
            self.end_backoff(now);
        }
        changes
    }

    fn settle_one(
        &mut self,
        id: usize,
        delivery: &Delivery,
        outcome: Outcome,
        postponement: Option<&str>,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let mut changes = Vec::new();
        let Some(entry) = self.entries.get_mut(id) else { return changes };
        let Some(waiting) = entry.in_flight.take() else { return changes };
        let step = waiting.step();
        let record = entry.subject.record(step.episode);
        let Some(index) = entry.episodes.iter().position(|episode| episode.id == step.episode) else {
            return changes;
        };
        self.settled_groups.extend(entry.issue().filter(|issue| is_group(issue) && !step.closes).cloned());
        let episode = &mut entry.episodes[index];
        if let Some(mut attempt) = Attempt::new(&delivery.event, &outcome, now) {
            let action = episode.action.filter(|_| matches!(*delivery.event, Event::Issue(_)));
            attempt.purpose = action.and_then(|action| action.purpose(&entry.timing));
            if matches!(outcome, Outcome::Untouched) {
                attempt.words = postponement.map(str::to_owned);
            }
            let is_first = matches!(outcome, Outcome::Accepted(_)) && episode.delivered.accepted.is_none();
            let save = if is_first { Attempt::first_delivery } else { Attempt::change };
            changes.push(save(&attempt, &self.integration, &record, episode.delivered.attempts));
        }
        let is_done = matches!(outcome, Outcome::Accepted(_) | Outcome::Rejected(_));
        match outcome {
            Outcome::Accepted(receipt) => {
                let delivered = &mut episode.delivered;
                let is_alert = step.closes || delivered.accepted.is_none_or(|(severity, _)| severity < step.severity);
                if let Event::Issue(issue) = &*delivery.event
                    && is_alert
                {
                    issue_log::delivered(&self.integration, issue, (now - issue.at).to_std().unwrap_or_default());
                }
                delivered.is_seen = true;
                let is_edit = episode.action == Some(Action::Edit);
                delivered.notified_at = delivered.received().filter(|_| is_edit).map(|received| received.notified_at);
                delivered.accepted = Some((step.severity, time::truncate(now)));
                delivered.accepted_order = step.order;
                if let Event::Issue(issue) = &*delivery.event {
                    delivered.acknowledgement = issue.acknowledgement().map(Fingerprint::of);
                }
                delivered.may_be_acknowledged = false;
                episode.rejected_at = None;
                delivered.receipt = receipt.or(delivered.receipt.take());
                let letter = self.again.settled(delivery.id);
                changes.extend(letter.map(|letter| DeadLetter::deletion(&self.integration, letter)));
            }
            Outcome::Rejected(reason) => {
                episode.rejected_at = Some(now);
                let before = self.again.settled(delivery.id);
                let letter = DeadLetter::new(delivery, before, self.profile.destination(), reason, now);
                changes.push(letter.change(&self.integration));
            }
            Outcome::Failed(error) => {
                if error.kind().backs_off() {
                    entry.failures = entry.failures.saturating_add(1);
                    let wait = gate.event_wait(entry.failures, &error, Payload::Alerts, now);
                    entry.not_before = Some(later(now, wait));
                }
                episode.delivered.is_seen |= error.kind().may_have_applied();
                if let Some(receipt) = error.receipt() {
                    episode.delivered.receipt = Some(receipt.clone());
                    // The receipt has the progress of the new page, which the retry must not repeat.
                    if let Event::Issue(issue) = &*delivery.event
                        && issue.notice() == Some(Notice::AcknowledgementEnded)
                    {
                        episode.delivered.may_be_acknowledged = false;
                    }
                }
                // A pager may have closed its alert without opening the new one. The next event must not wait for the update
                // interval, even if the severity has fallen again.
                let is_replacing =
                    self.profile.keeps() == Keeps::Alerts && episode.action == Some(Action::RaiseSeverity);
                if is_replacing
                    && (error.kind().may_have_applied() || error.receipt().is_some())
                    && let Some((severity, _)) = &mut episode.delivered.accepted
                {
                    *severity = Severity::Info;
                }
                // A pager may be acknowledged now, so it needs an event even if the acknowledgement ends before the retry.
                if let Event::Issue(issue) = &*delivery.event
                    && self.profile.keeps() == Keeps::Alerts
                    && (error.kind().may_have_applied() || error.receipt().is_some())
                    && episode.delivered.acknowledgement != issue.acknowledgement().map(Fingerprint::of)
                {
                    episode.delivered.acknowledgement = Some(Fingerprint::UNKNOWN);
                }
                episode.pending.get_or_insert(waiting);
            }
            Outcome::Untouched => {
                entry.not_before = Some(later(now, gate.wait(1)));
                episode.pending.get_or_insert(waiting);
            }
        }
        if is_done {
            entry.failures = 0;
            entry.not_before = None;
            if step.closes {
                // After a crash, a repeated close would close the alert of the next episode.
                entry.saved_with = None;
                entry.episodes.remove(index);
                self.deleted.push(record);
            }
        }
        self.update(id, now);
        changes
    }

    /// Sends everything now that waits because of a failure.
    pub fn end_backoff(&mut self, now: DateTime<Utc>) {
        let backs_off = |(id, entry): (usize, &mut Entry)| entry.not_before.take().map(|_| id);
        let ids: Vec<usize> = self.entries.iter_mut().filter_map(backs_off).collect();
        for id in ids {
            self.schedule(id, now);
        }
    }
}
