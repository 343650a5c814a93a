//! The updates that follow from another issue or from the state of a cluster, and not from a new finding.

use chrono::{DateTime, Utc};
use tidegate_event::internal::{BeforeRemark, Kind};
use tidegate_event::{IssueEvent, IssueKey};

use super::Ledger;
use super::content::Content;
use crate::lenders::can_lend;

impl Ledger {
    /// Like [`update`](Self::update), if neither a finding nor the safeguard has changed the issue. A pager needs no such edit.
    pub(super) fn add_remark(&mut self, key: &IssueKey, at: DateTime<Utc>) -> Option<IssueEvent> {
        self.offer(key, self.with_remarks(key)?, false, at)
    }

    /// Prepares the updates of the issues that have gained or lost a lender. The next tick returns them.
    pub(super) fn update_borrowers(&mut self, changed: &IssueKey) {
        if !can_lend(changed) {
            return;
        }
        let can_borrow =
            |key: &&IssueKey| Kind::of(key).is_some_and(|kind| kind.explained_by.contains(&&**changed.kind()));
        let keys = self.open_in_cluster(changed.resource()).map(|issue| &issue.key);
        for key in keys.filter(can_borrow).cloned().collect::<Vec<_>>() {
            let Some((content, entry)) = self.with_remarks(&key).zip(self.open.get_mut(&key)) else { continue };
            let sent = entry.last.facts.composed();
            let known = entry.pending.as_ref().map_or(sent, |pending| &pending.composed);
            if content.composed.circumstances.lenders != known.circumstances.lenders {
                entry.pending = (!content.equals(&entry.last)).then_some(content);
                self.waiting.insert(key);
            }
        }
    }

    /// Composes an open issue again, and marks the result if only a remark has changed.
    fn with_remarks(&self, key: &IssueKey) -> Option<Content> {
        let entry = self.open.get(key)?;
        let mut content = self.compose(&entry.subject, entry.last.episode, &entry.report);
        let has_news = entry.must_repeat
            || entry.pending.as_ref().is_some_and(|pending| pending.before_remark.is_none())
            || entry.has_urgent_news(&content);
        if !has_news && !content.equals(&entry.last) {
            content.before_remark = Some(BeforeRemark::after(&entry.last));
        }
        Some(content)
    }
}
