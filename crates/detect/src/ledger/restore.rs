//! Restores the ledger from its own events, after a restart.

use tidegate_event::{IssueEvent, Origin};

use super::Ledger;
use super::entry::Entry;
use super::updates::update_time;

impl Ledger {
    /// Restores the issues that were [open](Ledger::open) in a snapshot.
    pub fn restore(&mut self, open: impl IntoIterator<Item = IssueEvent>) {
        for event in open {
            self.fold(&event);
        }
    }

    /// Records that an issue has closed before a restart, so that it is unstable if it opens again within an hour.
    pub fn restore_close(&mut self, closed: &IssueEvent) {
        let at = self.closed_at.entry(closed.key.clone()).or_insert(closed.at);
        *at = closed.at.max(*at);
        self.onsets.record_close(&closed.key, *at);
    }

    /// Lets the next finding of each own issue be an event. After a restore, its destinations may have closed it.
    ///
    /// For an issue from a log, the first gossip round of its cluster counts as a finding.
    pub fn repeat_open(&mut self) {
        self.open.values_mut().for_each(|entry| entry.must_repeat = entry.last.key.origin() == Origin::Own);
    }

    /// Returns whether an issue has had no finding since [`repeat_open`](Self::repeat_open).
    #[doc(hidden)]
    pub fn has_repeats(&self) -> bool {
        self.open.values().any(|entry| entry.must_repeat)
    }

    /// Applies an event of the journal. Events must be applied in order; older ones than the current state are ignored.
    ///
    /// The journal has the close of an episode before the next one of the same issue opens. So while an episode is
    /// open, an event of another episode is older.
    pub fn fold(&mut self, event: &IssueEvent) {
        if self.closed.contains(event.episode) {
            return;
        }
        let is_older = |entry: &Entry| {
            // `skip_lost` may have raised the known sequence above that of later events.
            let is_later = event.at > entry.last.at || event.is_closed();
            entry.last.episode != event.episode || (entry.last.sequence >= event.sequence && !is_later)
        };
        if self.open.get(&event.key).is_some_and(is_older) {
            return;
        }
        self.open.remove(&event.key);
        self.record(event.clone().truncated(), update_time(event));
        if let Some(entry) = self.open.get_mut(&event.key) {
            entry.has_former_words = event.facts.memo().trouble.is_none();
        }
    }

    /// Skips the sequence numbers of events that were lost from the journal.
    ///
    /// The next event of each open issue then has a higher sequence than any lost one, so receivers do not ignore it as
    /// old. If an issue closed in a lost event, it is open here. Receivers of that event ignore the rest of the
    /// episode, until the issue opens again.
    pub fn skip_lost(&mut self, lost: u64) {
        let lost = u32::try_from(lost).unwrap_or(u32::MAX);
        for entry in self.open.values_mut() {
            entry.last.sequence = entry.last.sequence.saturating_add(lost);
        }
    }
}
