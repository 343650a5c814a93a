//! Holds back the opens and updates of muted issues.

use chrono::{DateTime, Utc};
use tidegate_detect::Ledger;
use tidegate_event::IssueKey;

use super::AlertLane;
use crate::lane::later;
use crate::lane::subject::Subject;
use crate::{Inhibitions, MuteMatcher};

impl AlertLane {
    /// Sets the mutes in effect. The latest event of an issue that is no longer muted can be sent after the next save.
    pub fn set_mutes(&mut self, mutes: Vec<MuteMatcher>, now: DateTime<Utc>) {
        self.mutes = mutes;
        self.apply_mutes(now);
    }

    /// Sets the alerts that mute others.
    pub fn set_inhibitions(&mut self, inhibitions: Inhibitions, now: DateTime<Utc>) {
        self.inhibitions = inhibitions;
        self.apply_mutes(now);
    }

    fn apply_mutes(&mut self, now: DateTime<Utc>) {
        let ids: Vec<usize> = self.entries.iter().map(|(id, _)| id).collect();
        for id in ids {
            self.check_hold(id, now);
        }
    }

    /// Holds back or releases an entry.
    pub(super) fn check_hold(&mut self, id: usize, now: DateTime<Utc>) {
        self.check_duplicate(id, now);
        let entry = &self.entries[id];
        // Nobody needs a page for a problem that has ended while it was held.
        let stays_held = (entry.is_muted || entry.was_muted) && entry.unsent_issue().is_some_and(Ledger::is_recovering);
        let is_muted = stays_held || self.is_muted(&entry.subject);
        if is_muted == entry.is_muted {
            return;
        }
        let entry = &mut self.entries[id];
        entry.is_muted = is_muted;
        if entry.head().is_none() {
            return;
        }
        entry.saved_with = None;
        entry.was_muted = !is_muted;
        if entry.has_labels() && entry.has_new_issue() && !is_muted {
            // An inhibited alert often ends shortly after its source.
            entry.not_before = entry.not_before.max(Some(later(now, self.policy.group_wait)));
        }
        self.changed(id, now);
    }

    pub(super) fn is_muted(&self, subject: &Subject) -> bool {
        matches!(subject, Subject::Issue(issue) if self.mutes_issue(issue) || self.duplicates.contains_key(issue))
    }

    /// Returns whether a mute or an inhibition applies to an issue.
    pub fn mutes_issue(&self, issue: &IssueKey) -> bool {
        self.mutes.iter().any(|mute| mute.matches(issue, &self.integration))
            || self.inhibitions.source_of(issue).is_some()
    }
}
