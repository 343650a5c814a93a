//! Holds back the opens and updates of an entry.

use chrono::{DateTime, Utc};
use tidegate_detect::Ledger;
use tidegate_event::IssueKey;

use super::AlertLane;
use crate::lane::subject::Subject;

impl AlertLane {
    /// Sets whether the pipeline holds an issue or a group. The latest event of one that is released can be sent after the
    /// next save.
    pub(crate) fn set_held(&mut self, issue: &IssueKey, is_held: bool, now: DateTime<Utc>) {
        if let Some(id) = self.index.get(&Subject::Issue(issue.clone())).copied() {
            self.entries[id].has_hold = is_held;
            self.check_hold(id, now);
        }
    }

    /// Returns whether the pipeline holds an issue that the destination has not seen.
    pub(crate) fn is_held_unsent(&self, issue: &IssueKey) -> bool {
        self.unsent(issue).is_some_and(|id| self.entries[id].has_hold)
    }

    /// Drops an issue that waits for its first message, so that its close is not sent either.
    pub(crate) fn drop_unsent(&mut self, issue: &IssueKey, now: DateTime<Utc>) {
        let Some(id) = self.unsent(issue) else { return };
        let entry = &mut self.entries[id];
        self.deleted.extend(entry.episodes.pop().map(|episode| entry.subject.record(episode.id)));
        self.changed(id, now);
    }

    pub(super) fn unsent(&self, issue: &IssueKey) -> Option<usize> {
        let id = *self.index.get(&Subject::Issue(issue.clone()))?;
        self.entries[id].unsent_issue().map(|_| id)
    }

    /// Holds back or releases an entry.
    pub(super) fn check_hold(&mut self, id: usize, now: DateTime<Utc>) {
        self.check_duplicate(id, now);
        let entry = &self.entries[id];
        // Nobody needs a page for a problem that has ended while it was held.
        let stays_held = (entry.is_muted || entry.was_muted) && entry.unsent_issue().is_some_and(Ledger::is_recovering);
        let is_muted = entry.has_hold || stays_held || self.holds_back(&entry.subject);
        if is_muted == entry.is_muted {
            return;
        }
        let entry = &mut self.entries[id];
        entry.is_muted = is_muted;
        if entry.head().is_some() {
            entry.saved_with = None;
            entry.was_muted = !is_muted;
            self.must_save = true;
            self.changed(id, now);
        } else {
            self.schedule(id, now);
        }
    }

    /// Returns whether the lane itself holds back an issue.
    pub(super) fn holds_back(&self, subject: &Subject) -> bool {
        let Subject::Issue(issue) = subject else { return false };
        self.duplicates.contains_key(issue) || self.own_holds.covers(issue, &self.integration)
    }
}
