//! The events that are sent while the state fails.

use chrono::{DateTime, Utc};
use tidegate_event::IssueKey;

use super::{AlertLane, Unsaved};
use crate::lane::entry::{Entry, Waiting};
use crate::pipeline::{Action, Limits};

impl AlertLane {
    /// Sets whether every event of an issue that notifies people is sent without its save, not only the first one.
    #[doc(hidden)]
    pub fn send_pages_unsaved(&mut self, is_sent: bool) {
        self.sends_pages_unsaved = is_sent;
    }

    /// Returns the issues that were sent and are not saved yet.
    #[doc(hidden)]
    pub fn sent_unsaved(&self) -> impl Iterator<Item = &IssueKey> {
        self.sent_unsaved.iter()
    }

    /// Forgets the issues that were sent unsaved, once they are saved.
    pub(super) fn forget_saved(&mut self, durable: u64, unsaved: Unsaved) {
        if unsaved == Unsaved::Wait && !self.sent_unsaved.is_empty() {
            let mut issues = std::mem::take(&mut self.sent_unsaved);
            issues.retain(|issue| self.find(issue).is_some_and(|entry| !entry.is_saved(durable)));
            self.sent_unsaved = issues;
        }
    }
}

impl Entry {
    /// Returns whether its latest event is in the save `durable`, or an earlier one.
    pub(super) fn is_saved(&self, durable: u64) -> bool {
        self.saved_with.is_some_and(|number| number <= durable)
    }

    /// Returns whether the next event closes an alert that was never saved, so that no other router would close it.
    ///
    /// An earlier episode counts too: if it is saved as open, the next router would not page again.
    pub(super) fn closes_unsaved_alert(&self, durable: u64) -> bool {
        let closes = self.head().is_some_and(|(_, waiting)| waiting.step().closes);
        closes && self.issue().is_some() && self.first_saved_with.is_none_or(|number| number > durable)
    }

    /// Returns whether the next event of an issue notifies people, or is a close that a new episode waits for.
    pub(super) fn has_page(&self, limits: Limits, now: DateTime<Utc>) -> bool {
        let (Some((episode, waiting)), Some(decision)) = (self.head(), self.decision(limits, now)) else {
            return false;
        };
        let is_page = match decision.action {
            Action::Open | Action::RaiseSeverity | Action::AnnounceMember | Action::Remind => true,
            // A pager is silent until it receives the end of the acknowledgement.
            Action::Edit => episode.delivered.acknowledgement.is_some() && waiting.acknowledgement().is_none(),
            Action::Close => {
                let last = self.episodes.last().and_then(|last| last.pending.as_ref());
                !self.is_muted && last.map(Waiting::step).is_some_and(|step| !step.closes)
            }
        };
        is_page && self.issue().is_some()
    }
}
