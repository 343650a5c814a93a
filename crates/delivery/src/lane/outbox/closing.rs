//! Closes the alerts of an integration whose issues stay open for others.

use std::collections::HashMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, IssueState};

use super::{Delivered, Outbox, Waiting};
use crate::lane::Subject;

impl Outbox {
    /// Returns an outbox with a close for each alert that the destination may have.
    pub(in crate::lane) fn closing<'a>(&self, open: impl Iterator<Item = &'a IssueEvent>, now: DateTime<Utc>) -> Self {
        let open: HashMap<_, _> = open.map(|issue| (issue.episode, issue)).collect();
        let mut closes = Self::new(self.integration.clone(), &self.profile, &self.policy);
        closes.issue_ids = self.issue_ids;
        for alert in self.all_episodes().filter(|alert| alert.key().is_some() && !alert.is_unseen()) {
            let Some(last) = alert.outgoing().or(open.get(&alert.episode()).copied()) else { continue };
            // An alert that has opened again since an earlier close needs another delivery ID.
            let salt = u64::MAX - u64::from(alert.delivered().all_attempts());
            let close = Waiting::new(Arc::new(closed_by_hand(last, now + self.clock_offset).into()), salt);
            let delivered = Delivered { is_moving: false, ..alert.delivered().clone() };
            closes.restore_episode(Subject::Issue(last.key.clone()), last.episode, delivered, Some(close), now);
        }
        closes
    }

    pub(in crate::lane) fn is_sending_issues(&self) -> bool {
        let mut running = self.calls.values().flat_map(|call| &call.deliveries);
        running.any(|(_, delivery)| matches!(*delivery.event, Event::Issue(_)))
    }

    /// Returns whether the service has rejected each event that is left, also as plain text.
    pub(in crate::lane) fn has_only_rejected(&self) -> bool {
        self.calls.is_empty() && self.queue.iter().all(|turn| self.rejections.is_waiting(turn.entry))
    }
}

/// Returns the event that closes an alert after the event `last`, although its problem may persist.
pub(crate) fn closed_by_hand(last: &IssueEvent, now: DateTime<Utc>) -> IssueEvent {
    let mut close = IssueEvent { state: IssueState::Closed, stale: false, ..last.clone() };
    if !last.is_closed() {
        "Closed by hand: tidegate no longer reports this issue here. It may persist.".clone_into(&mut close.cause);
        close.sequence = last.sequence.saturating_add(1);
        close.at = now.max(last.at);
    }
    close.truncated()
}
