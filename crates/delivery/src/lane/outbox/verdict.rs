//! Applies the verdict on a rejected event: it is sent as plain text, waits, or becomes a dead letter.

use std::time::Duration;

use tidegate_sink::{Keeps, Reason};
use tidegate_store::Change;

use super::overtaking::Overtaking;
use super::rejections::AfterRejection;
use super::settle::Ended;
use super::{Outbox, Purpose, agent};
use crate::lane::{DeadLetter, Gate, later};

impl Outbox {
    /// Returns the dead letter, if the rejection is final. `earlier`: the events that were accepted or under way before this one.
    pub(super) fn record_rejection(
        &mut self,
        ended: Ended,
        reason: Reason,
        earlier: u64,
        gate: &mut Gate,
    ) -> Option<Change> {
        let episode = ended.waiting.stamp().episode;
        let verdict = self.judge(&ended, earlier, gate);
        let entry = &mut self.entries[ended.id];
        if verdict != AfterRejection::SendPlain && !ended.is_response() {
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
            Some(Purpose::ShowResponse) => self.record_response(ended, None),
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
