//! The rules for acknowledgements. They are the same for the operator and for each isolated tenant.
//!
//! An acknowledgement is part of the events of its episode, so it needs no record of its own. It ends with the episode, at a higher
//! severity, or when its time is over.

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Given, GivenFor, Owner};
use tidegate_event::{Acknowledgement, IssueEvent, IssueKey, Severity, time};

use super::Ledger;
use super::entry::Entry;
use super::updates::keep_update_time;

/// An event of the ledger, with its recipients.
#[derive(Debug)]
pub struct Update {
    /// It is the last event of its episode now.
    pub event: IssueEvent,
    /// For a tenant, only its own responses have changed. Everyone receives the events of the operator.
    pub owner: Owner,
}

impl Ledger {
    /// Sets or removes the acknowledgement of an open issue. Returns the update if that is a change.
    pub fn acknowledge(
        &mut self,
        key: &IssueKey,
        acknowledgement: Option<Acknowledgement>,
        at: DateTime<Utc>,
    ) -> Option<IssueEvent> {
        let given = acknowledgement.map(|acknowledgement| Given { acknowledgement, given_for: GivenFor::Issue });
        Some(self.acknowledge_as(&Owner::Operator, key, given, at)?.event)
    }

    /// Like [`acknowledge`](Self::acknowledge), for any owner.
    #[doc(hidden)]
    pub fn acknowledge_as(
        &mut self,
        owner: &Owner,
        key: &IssueKey,
        given: Option<Given>,
        at: DateTime<Utc>,
    ) -> Option<Update> {
        let new = given.as_ref().map(|given| &given.acknowledgement);
        let entry = self.open.get_mut(key).filter(|entry| entry.last.acknowledgement_of(owner) != new)?;
        entry.last = entry.last.clone().with_given(owner, given).after_response(owner, at);
        keep_update_time(&mut entry.last, entry.emitted_at);
        entry.clock_steps.remove(owner);
        let event = entry.last.clone();
        self.watch(key);
        Some(Update { event, owner: owner.clone() })
    }

    /// Gives an owner its acknowledgement from the event `before` again, because a change could not be saved.
    #[doc(hidden)]
    pub fn restore_acknowledgement(&mut self, owner: &Owner, before: &IssueEvent, at: DateTime<Utc>) -> Option<Update> {
        let before = with_severity(before.clone(), self.find_episode(&before.key, before.episode)?.severity);
        self.acknowledge_as(owner, &before.key, before.given_by(owner), at)
    }

    /// Ends the acknowledgements whose time is over. That waits while the problem is gone, because a pager would open a new incident.
    pub(super) fn expire_acknowledgements(&mut self, now: DateTime<Utc>) -> Vec<Update> {
        let mut expired = Vec::new();
        for issue in self.waiting.iter().filter_map(|key| self.find(key)).filter(|issue| !issue.waits_to_close()) {
            let ended = issue.acknowledgements().filter(|(_, given)| given.until.is_some_and(|until| until <= now));
            expired.extend(ended.map(|(owner, _)| (owner, issue.key.clone())));
        }
        expired.iter().filter_map(|(owner, key)| self.acknowledge_as(owner, key, None, now)).collect()
    }
}

impl Entry {
    pub(super) fn has_expiring_acknowledgement(&self) -> bool {
        self.last.acknowledgements().any(|(_, given)| given.until.is_some())
    }

    /// Moves the times of the acknowledgements in a close with the machine's clock. The escalation needs the acknowledged time.
    ///
    /// In an update, the corrected date would look like a new acknowledgement.
    pub(super) fn correct_acknowledgements(&self, mut close: IssueEvent) -> IssueEvent {
        for (owner, step) in &self.clock_steps {
            if let Some(mut given) = close.given_by(owner) {
                given.acknowledgement.at = time::truncate(given.acknowledgement.at + *step);
                close = close.with_given(owner, Some(given));
            }
        }
        close
    }
}

/// Returns an event with another severity. A higher one ends all acknowledgements.
pub(super) fn with_severity(mut issue: IssueEvent, severity: Severity) -> IssueEvent {
    if std::mem::replace(&mut issue.severity, severity) < severity {
        let owners: Vec<Owner> = issue.acknowledgements().map(|(owner, _)| owner).collect();
        issue = owners.iter().fold(issue, |issue, owner| issue.with_given(owner, None));
    }
    issue
}
