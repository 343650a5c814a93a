//! The methods of a lane for programs that apply mutes and form groups themselves.

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, IssueKey};

use crate::pipeline::{drop_unsent, find_unsent};
use crate::route::group_key;
use crate::{AlertLane, Inhibitions, MuteMatcher};

impl AlertLane {
    /// Sets the mutes in effect.
    #[deprecated(since = "0.1.0", note = "use `Pipeline::set_mutes`")]
    pub fn set_mutes(&mut self, mutes: Vec<MuteMatcher>, now: DateTime<Utc>) {
        let standalone = self.standalone.get_or_insert_default();
        standalone.mutes = mutes;
        standalone.check_holds(&mut self.outbox, now);
    }

    /// Sets the alerts that mute others.
    #[deprecated(since = "0.1.0", note = "use `RouterBuilder::with_inhibit_rules`")]
    pub fn set_inhibitions(&mut self, inhibitions: Inhibitions, now: DateTime<Utc>) {
        let standalone = self.standalone.get_or_insert_default();
        standalone.inhibitions = Some(inhibitions);
        standalone.check_holds(&mut self.outbox, now);
    }

    /// Returns whether a mute or an inhibition that was set on the lane applies to an issue.
    #[deprecated(since = "0.1.0", note = "use `Holds::reason`")]
    pub fn mutes_issue(&self, issue: &IssueKey) -> bool {
        self.has_own_hold(issue)
    }

    /// Adds the `open` issues that it does not have yet. `may_know`: the destination may have received them from a router
    /// that could not save.
    #[deprecated(since = "0.1.0", note = "use `Pipeline::mark_all`")]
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
    #[deprecated(since = "0.1.0", note = "use `Integration::group_key`")]
    pub fn group_of(&self, event: &Event) -> Option<IssueKey> {
        let labels = self.subscription.group_labels(event)?;
        let Event::Issue(issue) = event else { return None };
        let joins = !self.has_own_hold(&issue.key) && !self.has(event);
        joins.then(|| group_key(self.outbox.integration(), &labels))
    }

    /// Returns whether an open issue waits for its first message.
    #[deprecated(since = "0.1.0", note = "use a `Pipeline`, which queues a group only when it is due")]
    pub fn is_unsent(&self, issue: &IssueKey) -> bool {
        find_unsent(issue, &self.outbox).is_some()
    }

    /// Drops an issue that waits for its first message, so that its close is not sent either.
    #[deprecated(since = "0.1.0", note = "use a `Pipeline`, which queues a group only when it is due")]
    pub fn withdraw(&mut self, issue: &IssueKey, now: DateTime<Utc>) {
        drop_unsent(issue, &mut self.outbox, now);
        self.run_standalone(now);
    }
}
