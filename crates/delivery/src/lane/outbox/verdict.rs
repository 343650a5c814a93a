//! Applies the verdict on a rejected event: it is sent as plain text, waits, or becomes a dead letter.

use std::time::Duration;

use tidegate_sink::{Keeps, Reason};
use tidegate_store::Change;

use super::overtaking::Overtaking;
use super::rejections::AfterRejection;
use super::settle::Ended;
use super::{Outbox, Purpose, agent};
use crate::lane::{DeadLetter, Gate, later};

/// The next step for an event whose full and plain text were both rejected.
enum Verdict {
    Wait(Duration),
    /// It is a close that delays the next episode. That gets the next attempt if it is due; otherwise the close waits.
    Yield(Duration),
    GiveUp,
}

impl Outbox {
    /// Returns the dead letter, if the rejection is final. `accepted_before`: the events that were accepted or under way before this one.
    pub(super) fn record_rejection(
        &mut self,
        ended: Ended,
        reason: Reason,
        accepted_before: u64,
        gate: &mut Gate,
    ) -> Option<Change> {
        let wait = match self.rejections.add(ended.id, accepted_before, gate.accepted()) {
            AfterRejection::SendPlain => {
                if !gate.is_rejecting() {
                    tracing::warn!(integration = %self.integration, %reason,
                        "the service has rejected an event; sending it as plain text");
                }
                self.entries[ended.id].put_back(ended.waiting);
                return None;
            }
            AfterRejection::Wait(wait) => Some(wait),
            AfterRejection::DeadLetter => None,
        };
        self.entries[ended.id].stop_overtaking();
        let verdict = wait.map_or(Verdict::GiveUp, |wait| self.judge(&ended, wait));
        let entry = &mut self.entries[ended.id];
        if !ended.is_response() {
            entry.episode_or_new(ended.waiting.stamp().episode).rejected_at = Some(ended.at);
        }
        let wait = match verdict {
            Verdict::GiveUp => return Some(self.give_up(ended, reason)),
            Verdict::Wait(wait) => wait,
            Verdict::Yield(wait) => {
                if entry.overtake(ended.at) {
                    Duration::ZERO
                } else {
                    wait
                }
            }
        };
        gate.record_rejections(&reason, ended.at);
        entry.retry_at(ended.waiting, later(ended.at, wait));
        None
    }

    /// Returns the verdict on an event that would `wait` by the count of its rejections.
    fn judge(&self, ended: &Ended, wait: Duration) -> Verdict {
        let entry = &self.entries[ended.id];
        let is_letter = self.again.has(ended.delivery.id) || self.rejections.letter(ended.id).is_some();
        // Without the close, a pager would add the next episode to its acknowledged incident.
        let is_acknowledged = entry.episodes.first().is_some_and(|episode| episode.delivered.acknowledgement.is_some());
        let needs_close = is_acknowledged && self.profile.keeps() == Keeps::Alerts;
        match entry.episodes.len() {
            _ if matches!(entry.overtaking, Overtaking::Passed(_)) => Verdict::GiveUp,
            1 if is_letter => Verdict::GiveUp,
            2.. if ended.waiting.stamp().closes && !needs_close => Verdict::Yield(wait),
            _ => Verdict::Wait(wait),
        }
    }

    /// Returns the dead letter of a rejected event. An event that notifies people is still retried.
    fn give_up(&mut self, ended: Ended, reason: Reason) -> Change {
        let retried = self.rejections.letter(ended.id);
        self.rejected += u64::from(retried.is_none());
        let before = self.again.settled(ended.delivery.id).or(retried);
        let letter =
            DeadLetter::new(&ended.delivery, before, self.profile.destination(), reason, ended.at + self.clock_offset);
        // An incident that stays open would swallow the next page.
        let closes_incident = ended.waiting.stamp().closes
            && self.profile.keeps() == Keeps::Alerts
            && self.entries[ended.id].episodes.len() == 1;
        match ended.purpose() {
            Some(Purpose::ShowResponse) => self.record_response(ended, None),
            Some(purpose) if purpose.notifies() || closes_incident => {
                let wait = self.rejections.retry_letter(ended.id, letter.id);
                self.entries[ended.id].retry_at(ended.waiting, later(ended.at, wait));
            }
            Some(Purpose::Close) => {
                self.finish(&ended);
                self.follow_lost_close(ended.id);
            }
            _ => self.finish(&ended),
        }
        letter.change(&self.integration)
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
            self.record_acceptance(&passed.ended, passed.receipt);
        }
    }
}
