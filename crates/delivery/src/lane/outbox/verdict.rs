//! Applies the verdict on a rejected event: it is sent as plain text, waits, or becomes a dead letter.

use std::time::Duration;

use tidegate_sink::{Keeps, Reason};
use tidegate_store::Change;

use super::overtaking::Overtaking;
use super::rejections::AfterRejection;
use super::settle::Ended;
use super::{Outbox, Purpose, agent};
use crate::lane::{DeadLetter, Gate, later};

/// The next step for a rejected event.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    SendPlain,
    Wait(Duration),
    /// It is a close that delays the next episode. That gets the next attempt if it is due; otherwise the close waits.
    Yield(Duration),
    DeadLetter,
}

impl Outbox {
    /// Returns the changes of the dead letters. `accepted_before`: the events that were accepted or under way before this one.
    pub(super) fn record_rejection(
        &mut self,
        ended: Ended,
        reason: Reason,
        accepted_before: u64,
        gate: &mut Gate,
    ) -> Vec<Change> {
        let by_count = self.rejections.add(ended.id, accepted_before, gate.accepted());
        let verdict = self.judge(&ended, by_count);
        let entry = &mut self.entries[ended.id];
        if verdict != Verdict::SendPlain {
            entry.stop_overtaking();
            if !ended.is_response() {
                entry.episode_or_new(ended.waiting.stamp().episode).rejected_at = Some(ended.at);
            }
        }
        match verdict {
            Verdict::SendPlain => {
                if !gate.is_rejecting() {
                    tracing::warn!(integration = %self.integration, %reason,
                        "the service has rejected an event; sending it as plain text");
                }
                entry.put_back(ended.waiting);
            }
            Verdict::Wait(wait) | Verdict::Yield(wait) => {
                let is_overtaken = matches!(verdict, Verdict::Yield(_)) && entry.overtake(ended.at);
                gate.record_rejections(&reason, ended.at);
                entry.retry_at(ended.waiting, if is_overtaken { ended.at } else { later(ended.at, wait) });
            }
            Verdict::DeadLetter => return self.make_letter(ended, reason),
        }
        Vec::new()
    }

    /// Combines the consequence `by_count` of the rejections with the state of the entry.
    fn judge(&self, ended: &Ended, by_count: AfterRejection) -> Verdict {
        let entry = &self.entries[ended.id];
        let is_letter = self.again.has(ended.delivery.id) || self.rejections.letter(ended.id).is_some();
        // Without the close, a pager would add the next episode to its acknowledged incident.
        let is_acknowledged = entry.episodes.first().is_some_and(|episode| episode.delivered.acknowledgement.is_some());
        let may_yield = ended.waiting.stamp().closes && !(is_acknowledged && self.profile.keeps() == Keeps::Alerts);
        match (by_count, entry.episodes.len()) {
            (AfterRejection::SendPlain, _) => Verdict::SendPlain,
            (AfterRejection::DeadLetter, _) => Verdict::DeadLetter,
            (AfterRejection::Wait(_), _) if matches!(entry.overtaking, Overtaking::Passed(_)) => Verdict::DeadLetter,
            (AfterRejection::Wait(_), 1) if is_letter => Verdict::DeadLetter,
            (AfterRejection::Wait(wait), 2..) if may_yield => Verdict::Yield(wait),
            (AfterRejection::Wait(wait), _) => Verdict::Wait(wait),
        }
    }

    /// Turns a rejected event into a dead letter. An event that notifies people is still retried.
    fn make_letter(&mut self, ended: Ended, reason: Reason) -> Vec<Change> {
        let retried = self.rejections.letter(ended.id);
        self.rejected += u64::from(retried.is_none());
        let before = self.again.settled(ended.delivery.id).or(retried);
        let letter =
            DeadLetter::new(&ended.delivery, before, self.profile.destination(), reason, ended.at + self.clock_offset);
        // An incident that stays open would swallow the next page.
        let closes_incident = ended.waiting.stamp().closes
            && self.profile.keeps() == Keeps::Alerts
            && self.entries[ended.id].episodes.len() == 1;
        let mut changes = vec![letter.change(&self.integration)];
        match ended.purpose() {
            Some(Purpose::ShowResponse) => self.record_response(ended, None),
            Some(purpose) if purpose.notifies() || closes_incident => {
                let wait = self.rejections.retry_letter(ended.id, letter.id);
                self.entries[ended.id].retry_at(ended.waiting, later(ended.at, wait));
            }
            Some(Purpose::Close) => {
                self.finish(&ended);
                changes.extend(self.follow_lost_close(ended.id));
            }
            _ => self.finish(&ended),
        }
        changes
    }

    /// Completes the next episode, once the closes before it were given up. Returns the deletion of its dead letter.
    fn follow_lost_close(&mut self, id: usize) -> Option<Change> {
        let entry = &mut self.entries[id];
        let has_passed = entry.has_passed();
        let [episode] = entry.episodes.as_mut_slice() else { return None };
        if self.profile.keeps() == Keeps::Alerts {
            // The former incident stays open, so only another ID pages.
            entry.agent = Some(agent::short_hash(&episode.id.to_string()));
            episode.delivered.agent = entry.agent;
        } else if let Overtaking::Passed(passed) = std::mem::take(&mut entry.overtaking)
            && has_passed
        {
            episode.pending = None;
            return self.record_acceptance(&passed.ended, passed.receipt);
        }
        None
    }
}
