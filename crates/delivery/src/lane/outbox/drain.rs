//! Sends the notifications that wait, and nothing else, before an integration is removed.

use std::collections::BTreeSet;

use super::Outbox;
use super::entry::Entry;

impl Outbox {
    /// Sends only the notifications that wait now, until [`end_drain`](Self::end_drain).
    pub(in crate::lane) fn begin_drain(&mut self) {
        self.draining =
            Some(self.entries.iter().filter(|(_, entry)| has_notification(entry)).map(|(id, _)| id).collect());
    }

    pub(in crate::lane) fn end_drain(&mut self) {
        self.draining = None;
    }

    /// Returns whether the notifications of the drain were delivered.
    pub(in crate::lane) fn is_drained(&self) -> bool {
        !self.draining.iter().flatten().filter_map(|id| self.entries.get(*id)).any(has_notification)
    }

    /// Returns the number of notifications that wait or are being sent.
    pub(in crate::lane) fn waiting_notifications(&self) -> usize {
        self.entries.iter().filter(|(_, entry)| has_notification(entry)).count()
    }
}

/// Returns whether the entry `id` may be sent. An issue can get the number of a notification that was forgotten.
pub(super) fn allows(draining: Option<&BTreeSet<usize>>, id: usize, entry: &Entry) -> bool {
    draining.is_none_or(|draining| draining.contains(&id) && entry.issue().is_none())
}

fn has_notification(entry: &Entry) -> bool {
    entry.issue().is_none() && !entry.is_idle()
}
