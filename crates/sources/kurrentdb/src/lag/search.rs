//! The search for the oldest event that waits for a consumer.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Name, text};

use super::Consumer;
use super::checkpoint::Store;
use super::failure::Failure;
use crate::grpc::{Position, Record};
use crate::projections::links::Linking;

/// The searched range after a checkpoint. In a stream other than `$all`, positions are revisions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct Search {
    pub(super) checkpoint: Option<u64>,
    /// The end of the range; `None` at the start of the stream.
    pub(super) scanned: Option<Position>,
    /// The number of relevant events in it.
    pub(super) events: u32,
    /// Their positions, if they were found since the start. They are too many to save.
    #[serde(skip)]
    positions: Vec<u64>,
    pub(super) found: Option<Waiting>,
    /// An event that an earlier version has searched past. Its saved range is invalid.
    #[serde(skip_serializing)]
    skipped: Option<Waiting>,
    /// The [identity](Consumer::identity) of the consumer.
    owner: u64,
    /// In the saved form, the search since the first failed read of the checkpoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) since_failure: Option<Box<Search>>,
    /// Whether the store has ever returned a position.
    pub(super) has_saved: bool,
    /// Whether any event has matched the consumer's prefixes.
    pub(super) has_matched: bool,
    pub(super) linking: Linking,
    /// Whether a checkpoint was valid once. An invalid one is then due to the database, not to the settings.
    pub(super) was_valid: bool,
    /// Whether `checkpoint` is only the end of the stream at the first reading, because the store has returned none.
    pub(super) is_assumed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Waiting {
    pub(super) position: u64,
    /// `NUMBER@STREAM`.
    pub(super) address: Name,
    /// Empty in the cursor of an earlier version.
    #[serde(default)]
    pub(super) event_type: Name,
    pub(super) created: DateTime<Utc>,
    /// When it appeared in the consumer's stream. For a link, that is after its creation.
    pub(super) appended: DateTime<Utc>,
}

/// The end of a stream at the time of a search.
#[derive(Debug, Clone, Copy)]
pub(super) struct End {
    /// `None` if it was not read.
    pub(super) position: Option<u64>,
    /// The node's clock.
    pub(super) date: Option<DateTime<Utc>>,
    /// Whether the leader has confirmed that the checkpoint is beyond it.
    pub(super) is_exceeded: bool,
}

/// The work on a consumer in one round.
pub(super) struct Job<'a> {
    pub(super) consumer: &'a Consumer,
    pub(super) search: &'a mut Search,
    /// The number of its last scan of an old part. The lowest one goes first.
    pub(super) turn: &'a mut u64,
    pub(super) result: &'a mut Result<End, Failure>,
}

impl Search {
    /// Takes the search of a consumer from the `saved` ones. After a change of its settings, only the checkpoint is valid.
    pub(super) fn restore(consumer: &Consumer, saved: &mut BTreeMap<u64, Self>) -> Self {
        let owner = consumer.identity();
        let same = saved.remove(&consumer.fingerprint());
        let is_edited = same.is_none();
        let mut search = same.or_else(|| saved.values().find(|one| one.owner == owner).cloned()).unwrap_or_default();
        if search.skipped.take().is_some() || is_edited {
            search.restart();
        }
        if is_edited {
            search.has_matched = false;
            search.since_failure.iter_mut().for_each(|search| search.restart());
        }
        Self { owner, ..search }
    }

    /// Sets the checkpoint, and keeps the searched range if that is still valid.
    pub(super) fn move_to(&mut self, checkpoint: Option<u64>) {
        if checkpoint == self.checkpoint {
            return;
        }
        let is_in_range = checkpoint > self.checkpoint && checkpoint < self.scanned.map(|scanned| scanned.commit);
        self.checkpoint = checkpoint;
        if !is_in_range || self.positions.len() != self.events as usize {
            return self.restart();
        }
        for _ in self.positions.extract_if(.., |position| Some(*position) <= checkpoint) {
            self.events -= 1;
            self.found = None;
        }
    }

    pub(super) fn restart(&mut self) {
        self.scanned = self.checkpoint.map(Position::at);
        self.events = 0;
        self.positions.clear();
        self.found = None;
    }

    pub(super) fn forget_checkpoint(&mut self) {
        self.checkpoint = None;
        self.is_assumed = false;
        self.restart();
    }

    /// Returns the part that must survive a restart. A checkpoint in a stream can be read again, which saves a write in each round.
    pub(super) fn to_saved(&self, consumer: &Consumer, store: &Store) -> Self {
        let mut saved = self.clone();
        let has_result = (consumer.reads_all() && self.has_advanced()) || self.is_assumed;
        if matches!(store, Store::Stream(_)) && !has_result {
            saved.forget_checkpoint();
        }
        saved
    }

    /// Steps back in a stream, so that the waiting event is read again.
    pub(super) fn forget_found(&mut self) {
        if let Some(found) = self.found.take() {
            self.scanned = found.position.checked_sub(1).map(Position::at);
            self.events -= 1;
            self.positions.pop();
        }
    }

    pub(super) fn has_advanced(&self) -> bool {
        self.scanned > self.checkpoint.map(Position::at)
    }

    /// Returns whether it has not yet covered a position.
    pub(super) fn needs(&self, position: Position) -> bool {
        self.found.is_none() && self.scanned < Some(position)
    }

    /// Records that no further relevant event precedes a position.
    pub(super) fn pass(&mut self, position: Position) {
        if self.needs(position) {
            self.scanned = Some(position);
        }
    }

    /// Records a relevant event.
    pub(super) fn add(&mut self, consumer: &Consumer, position: Position, event: &Record, link: Option<&Record>) {
        self.has_matched = true;
        if !self.needs(position) {
            return;
        }
        self.scanned = Some(position);
        self.events += 1;
        self.positions.push(position.commit);
        // The consumer may have handled the earlier events without saving a checkpoint.
        self.found = (self.events >= consumer.checkpoint_every).then(|| Waiting {
            position: position.commit,
            address: address(event).into(),
            event_type: text::line(&event.event_type, 400).into(),
            created: event.created,
            appended: link.unwrap_or(event).created,
        });
    }
}

/// Returns `NUMBER@STREAM`.
pub(super) fn address(event: &Record) -> String {
    text::line(&format!("{}@{}", event.revision, event.stream), 200)
}
