//! The methods for programs that apply mutes and form groups themselves, without a [`Pipeline`](crate::Pipeline).

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, IssueKey};

use super::AlertLane;
use crate::lane::subject::{Step, Subject};
use crate::route::group_key;
use crate::{Inhibitions, MuteMatcher};

/// The holds that were set on the lane.
#[derive(Debug, Default)]
pub(super) struct OwnHolds {
    mutes: Vec<MuteMatcher>,
    inhibitions: Option<Inhibitions>,
}

impl OwnHolds {
    pub(super) fn covers(&self, issue: &IssueKey, integration: &str) -> bool {
        self.mutes.iter().any(|mute| mute.matches(issue, integration))
            || self.inhibitions.as_ref().is_some_and(|inhibitions| inhibitions.source_of(issue).is_some())
    }
}

impl AlertLane {
    /// Sets the mutes in effect.
    #[deprecated(note = "use `Pipeline::set_mutes`")]
    pub fn set_mutes(&mut self, mutes: Vec<MuteMatcher>, now: DateTime<Utc>) {
        self.own_holds.mutes = mutes;
        self.check_holds(now);
    }

    /// Sets the alerts that mute others.
    #[deprecated(note = "a `Pipeline` applies inhibitions")]
    pub fn set_inhibitions(&mut self, inhibitions: Inhibitions, now: DateTime<Utc>) {
        self.own_holds.inhibitions = Some(inhibitions);
        self.check_holds(now);
    }

    fn check_holds(&mut self, now: DateTime<Utc>) {
        let ids: Vec<usize> = self.entries.iter().map(|(id, _)| id).collect();
        for id in ids {
            self.check_hold(id, now);
        }
    }

    /// Returns whether a mute or an inhibition that was set on the lane applies to an issue.
    #[deprecated(note = "use `Holds::reason`")]
    pub fn mutes_issue(&self, issue: &IssueKey) -> bool {
        self.own_holds.covers(issue, &self.integration)
    }

    /// Adds the `open` issues that it does not have yet. `may_know`: the destination may have received them from a router
    /// that could not save.
    #[deprecated(note = "use `Pipeline::mark_all`")]
    pub fn reconcile<'a>(&mut self, open: impl Iterator<Item = &'a IssueEvent>, may_know: bool, now: DateTime<Utc>) {
        for issue in open {
            if self.has_issue(&issue.key, issue.episode) {
                continue;
            }
            let event = Event::from(issue.clone()).into();
            if may_know {
                self.offer_again(&event, 0, now);
            } else {
                self.offer(&event, now);
            }
        }
    }

    /// Returns the group that an alert joins; `None` if there is none, or the alert is muted or was offered on its own.
    #[deprecated(note = "use `Integration::group_key`")]
    pub fn group_of(&self, event: &Event) -> Option<IssueKey> {
        let labels = self.subscription.group_labels(event)?;
        let subject = Subject::of(event)?;
        let joins = !self.holds_back(&subject) && !self.has(&subject, Step::of(event).episode);
        joins.then(|| group_key(&self.integration, &labels))
    }

    /// Returns whether an open issue waits for its first message.
    #[deprecated(note = "a `Pipeline` queues a group only when it is due")]
    pub fn is_unsent(&self, issue: &IssueKey) -> bool {
        self.unsent(issue).is_some()
    }

    /// Drops an issue that waits for its first message, so that its close is not sent either.
    #[deprecated(note = "a `Pipeline` queues a group only when it is due")]
    pub fn withdraw(&mut self, issue: &IssueKey, now: DateTime<Utc>) {
        self.drop_unsent(issue, now);
    }
}
