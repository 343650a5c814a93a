//! Applies a [`Handover`] to the deliveries of a lane.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent};
use tidegate_store::Change;

use super::AlertLane;
use crate::Integration;
use crate::handover::{Handover, Inheritance};
use crate::lane::{Progress, alerts_key};
use crate::saved::record::Record;

impl AlertLane {
    /// Returns whether a changed integration continues this lane. Otherwise it has another destination or owner.
    #[doc(hidden)]
    pub fn continues_as(&self, integration: &Integration) -> bool {
        self.saved.as_ref().is_some_and(|saved| Handover { saved, integration }.continues())
    }

    /// Returns whether a changed integration is known to have another secret address, such as a routing key.
    #[doc(hidden)]
    pub fn has_other_key(&self, integration: &Integration) -> bool {
        self.saved.as_ref().is_some_and(|saved| Handover { saved, integration }.has_new_key())
    }

    /// Passes the deliveries to an integration that continues the lane, and returns the change of its record. `events` must
    /// include the last event of each open issue and group.
    #[doc(hidden)]
    pub fn hand_over(
        &mut self,
        integration: &Integration,
        events: impl Iterator<Item = Arc<Event>>,
        now: DateTime<Utc>,
    ) -> Option<Change> {
        let saved = self.saved.take()?;
        let handover = Handover { saved: &saved, integration };
        self.is_edited = handover.is_edited();
        if handover.has_new_key() {
            tracing::info!(integration = %integration.name(), "the key or URL has changed; sending the open issues again");
        }
        if handover.has_effect() {
            let is_open = |event: &Arc<Event>| matches!(&**event, Event::Issue(issue) if !issue.is_closed());
            let open = events.filter(|event| is_open(event) && self.has(event));
            for event in open.chain(self.outbox.final_events().cloned()).collect::<Vec<_>>() {
                match handover.inheritance(&event) {
                    Inheritance::Keep => {}
                    Inheritance::Resend => self.resend(&event, now),
                    Inheritance::Drop if self.becomes_letter(&event, handover) => {}
                    Inheritance::Drop => self.outbox.abandon(&event, now),
                }
            }
            self.outbox.mark_inherited(handover);
        }
        self.exclude_notifications(now);
        let record = self.saved.insert(handover.record());
        (*record != saved).then(|| record.put(alerts_key(integration.name())))
    }

    /// Adds the notifications and closes that wait in the lane of a former destination. The pipeline adds the open issues.
    #[doc(hidden)]
    pub fn take_waiting(&mut self, former: &Self, integration: &Integration, now: DateTime<Utc>) {
        if former.saved.as_ref().is_some_and(|saved| saved.destination == *self.destination()) {
            self.outbox.avoid_ids(former.outbox.last_episodes().filter_map(Progress::pager_id));
        }
        let is_moved = |event: &Event| matches!(event, Event::Issue(issue) if issue.is_moved());
        let handover = former.saved.as_ref().map(|saved| Handover { saved, integration });
        for event in former.outbox.final_events().filter(|event| !is_moved(event)) {
            if self.subscription.may_read(event) || handover.is_some_and(|it| self.becomes_letter(event, it)) {
                self.outbox.put_again(&integration.view_event(event), 0, now);
            }
        }
        self.exclude_notifications(now);
    }

    /// Returns whether an event outside the scope stays as a dead letter. Another tenant must not be able to read it.
    fn becomes_letter(&self, event: &Event, handover: Handover<'_>) -> bool {
        matches!(event, Event::Notification(_)) && !handover.has_new_tenant() && self.outbox.can_exclude(event)
    }

    fn exclude_notifications(&mut self, now: DateTime<Utc>) {
        let name = self.outbox.integration().clone();
        self.outbox.exclude(|notification| self.subscription.explain(&name, notification), now);
    }

    /// Returns whether an event is in its scope, or belongs to an alert that its present owner has received.
    #[doc(hidden)]
    pub fn may_receive(&self, event: &Event) -> bool {
        self.outbox.delivered(event).is_some_and(|delivered| !delivered.is_inherited) || self.subscription.covers(event)
    }

    /// Returns a stream of a stopped service with the key and episode of its alert, if that began with another stream.
    #[doc(hidden)]
    pub fn continued_alert(&self, stream: &IssueEvent) -> Option<IssueEvent> {
        self.outbox.first_stream(stream).map(|(key, episode)| IssueEvent { key, episode, ..stream.clone() })
    }

    /// Sends an open alert that the destination may have again, like a replay.
    fn resend(&mut self, event: &Arc<Event>, now: DateTime<Utc>) {
        let Event::Issue(issue) = &**event else { return };
        if issue.is_closed() {
            return;
        }
        // A first message that still waits goes to the new address as it is.
        let is_first = |progress: Progress<'_>| progress.pending().is_some() && progress.delivered().accepted.is_none();
        let is_sent =
            |progress: Progress<'_>| !progress.is_unseen() && !progress.delivered().in_digest && !is_first(progress);
        if self.outbox.progress(issue).is_some_and(is_sent) {
            self.outbox.put_again(event, now.timestamp_millis().unsigned_abs() | 1, now);
        }
        if !self.subscription.may_read(event) {
            // The pipeline first removes the members that are outside the scope.
            self.outbox.set_held(&issue.key, true, now);
        }
    }
}
