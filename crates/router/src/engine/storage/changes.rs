use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use tidegate_delivery::size;
use tidegate_source::Ack;
use tidegate_store::Change;
use tokio::time::Instant;

use super::Lines;
use super::writer::Batch;

/// How long outcomes wait to be saved together. A crash in this time repeats the deliveries.
const OUTCOME_DELAY: Duration = Duration::from_millis(100);

/// Changes of the state that are saved together.
#[derive(Default)]
pub(super) struct Changes {
    /// Shared with the running save.
    list: Arc<Vec<Change>>,
    bytes: usize,
    /// The length of the list after the last merge.
    merged: usize,
    due: Option<Instant>,
    /// Logs and metrics for the bulk log after this save, and the acknowledgements that wait for it.
    pub(super) lines: Lines,
    /// The same of the sources whose [acknowledgements](Ack::for_logs) do not wait during an outage.
    pub(super) log_lines: Lines,
    /// The acknowledgements that need only this save.
    pub(super) acks: Vec<Ack>,
}

impl Changes {
    /// Requests a save. The deliveries and source positions are added when it starts.
    pub(super) fn request(&mut self) {
        self.request_at(Instant::now());
    }

    fn request_at(&mut self, at: Instant) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    /// Adds changes that a source or a delivery waits for, and requests a save if there are any.
    pub(super) fn add(&mut self, changes: impl IntoIterator<Item = Change>) {
        self.add_until(Instant::now(), changes);
    }

    /// Adds changes that can wait for others, such as outcomes.
    pub(super) fn add_later(&mut self, changes: impl IntoIterator<Item = Change>) {
        self.add_until(Instant::now() + OUTCOME_DELAY, changes);
    }

    fn add_until(&mut self, due: Instant, changes: impl IntoIterator<Item = Change>) {
        for change in changes {
            self.bytes += size(&change);
            self.list().push(change);
            self.request_at(due);
        }
    }

    /// Returns the list of changes, to add to it.
    pub(super) fn list(&mut self) -> &mut Vec<Change> {
        Arc::make_mut(&mut self.list)
    }

    /// Keeps only the last change of each record.
    pub(super) fn merge(&mut self) {
        self.acks.retain(Ack::is_awaited);
        if self.list.len() == self.merged {
            return;
        }
        let mut later = HashSet::new();
        let mut is_last: Vec<bool> =
            self.list.iter().rev().map(|change| later.insert((change.space, &change.key))).collect();
        self.list().retain(|_| is_last.pop().unwrap_or(true));
        self.bytes = self.list.iter().map(size).sum();
        self.merged = self.list.len();
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Change> {
        self.list.iter()
    }

    pub(super) fn all_lines(&self) -> [&Lines; 2] {
        [&self.lines, &self.log_lines]
    }

    pub(super) fn share(&self) -> Arc<Vec<Change>> {
        Arc::clone(&self.list)
    }
}

impl Batch for Changes {
    fn absorb(&mut self, later: Self) {
        self.list().extend(Arc::unwrap_or_clone(later.list));
        self.bytes += later.bytes;
        self.due = self.due.into_iter().chain(later.due).min();
        self.lines.absorb(later.lines);
        self.log_lines.absorb(later.log_lines);
        self.acks.extend(later.acks);
    }

    fn due(&self) -> Option<Instant> {
        self.due
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}
