//! Carries out the decisions about a group: queues its next event, or lets it wait.

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::IssueEvent;

use super::Group;
use crate::Timing;
use crate::lane::{Outbox, Progress, Purpose};
use crate::pipeline::decide::{Decision, Situation};
use crate::pipeline::thread::{Sending, Thread};
use crate::pipeline::{Due, Effects};

/// A group with the random source and the effects that its events need.
pub(super) struct GroupThread<'a> {
    pub(super) group: &'a mut Group,
    pub(super) random: &'a mut Random,
    pub(super) effects: &'a mut Effects,
}

impl Thread for GroupThread<'_> {
    fn last(&self) -> Option<&IssueEvent> {
        self.group.last.as_ref()
    }

    fn timing(&self) -> Timing {
        self.group.timing
    }

    fn situation(&mut self, outbox: &Outbox, now: DateTime<Utc>) -> Situation {
        self.group.situation(outbox, now)
    }

    fn send(&mut self, decision: Decision, outbox: &mut Outbox, now: DateTime<Utc>) -> Sending {
        let Self { group, random, effects } = self;
        group.due = None;
        if decision.purpose == Purpose::Close {
            group.close(outbox, random, now, effects);
            return Sending::Planned;
        }
        if decision.purpose == Purpose::ShowResponse {
            group.show_response(outbox, now, effects);
            return Sending::Planned;
        }
        let has_news = group.has_unlisted_news();
        let is_delivered = group.is_delivered(outbox);
        let follows_rejection = group.is_rejected(outbox) && !group.is_pending(outbox);
        let accepted = group.progress(outbox).map_or(0, Progress::accepted_sequence);
        // The announcement needs another delivery ID than the edit that has listed its members.
        let announces_listed = decision.purpose.notifies() && is_delivered && group.announced(outbox).is_some();
        if decision.purpose == Purpose::Edit && has_news {
            group.postpone_announcement(outbox);
        }
        let is_new = group.write_event(random, accepted, has_news || announces_listed, now, effects);
        if has_news && let Some(last) = &group.last {
            outbox.retry_soon(last, now);
        }
        if decision.purpose == Purpose::Edit && !is_new && is_delivered {
            // The changes have cancelled each other out, but a reminder may follow.
            return Sending::DecideAgain;
        }
        group.queue(decision.purpose, outbox, now);
        // The destination lacks the news of the rejected event, so this one must notify people of them.
        if follows_rejection { Sending::DecideAgain } else { Sending::Planned }
    }

    /// Holds an event that waits for a retry. The group creates its next event only when that is due.
    fn wait(&mut self, next: Option<Decision>, outbox: &mut Outbox, now: DateTime<Utc>) {
        let due = if self.group.last.is_some() { Due::Next } else { Due::First };
        self.group.due = next.map(|next| due(next.at));
        // A replay is due as soon as a member fires.
        if self.group.progress(outbox).is_some_and(Progress::is_replay) && self.group.members.firing_count() > 0 {
            let purpose = next.map_or(Purpose::Edit, |next| next.purpose);
            self.send(Decision { purpose, at: now }, outbox, now);
            return;
        }
        outbox.set_held(&self.group.key, self.group.is_pending(outbox), now);
        if let Some(last) = &self.group.last {
            outbox.plan(last, None, now);
        }
    }
}
