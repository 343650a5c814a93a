//! Keeps an upgrade from a version without plans silent for pagers, in which an edit can reopen a resolved incident.
//!
//! New words alone are a remark. The precautions that an issue has at that time are *inherited*, and are no news while they last.

use tidegate_event::IssueKey;
use tidegate_event::internal::{Circumstances, stated};

use super::Ledger;
use super::content::Content;
use super::entry::Entry;
use crate::compose::troubles::Neighbour;

impl Ledger {
    /// Updates the inherited precautions of an issue, before it is composed.
    pub(super) fn inherit(&mut self, key: &IssueKey) -> Option<()> {
        let entry = self.open.get(key).filter(|entry| entry.has_former_words || !entry.inherited.is_empty())?;
        // A cause that a node has logged since the upgrade is news.
        let counts = |other: &Neighbour<'_>| {
            !entry.has_former_words || self.open.get(other.key).is_some_and(|other| other.has_former_words)
        };
        let mut present =
            self.composer.precautions(&entry.subject, &entry.report, &self.neighbours(key).filter(counts));
        let is_cluster_known = self.composer.cluster(key).is_some();
        let entry = self.open.get_mut(key)?;
        if entry.has_former_words {
            entry.inherited.append(&mut present);
        } else if is_cluster_known {
            entry.inherited.retain(|precaution| present.contains(precaution));
        }
        Some(())
    }
}

impl Entry {
    /// Returns whether only the upgrade has changed the words of its cause and its remedy.
    pub(super) fn is_reworded_by_upgrade(&self, content: &Content) -> bool {
        let last = &self.last;
        // Those versions stated no troubles, and wrote no lists.
        let has_new_form = content.trouble.is_some() || (content.remedy.contains('\n') && !last.remedy.contains('\n'));
        let facts =
            |all: &Circumstances| (all.is_outage, all.forbids_start, all.last_copies > 0, all.precautions.len());
        self.has_former_words
            && has_new_form
            && facts(&content.composed.circumstances) == facts(last.facts.circumstances())
            && (content.severity, content.stale, &content.evidence) == (last.severity, last.stale, &last.evidence)
            && content.pager_summary() == last.for_pager().summary
            && content.stated == *stated(&last.key)
    }
}
