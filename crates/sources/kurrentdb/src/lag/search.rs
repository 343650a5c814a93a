//! The search for the oldest event that waits for a consumer.

use std::cmp::Ordering;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Name, text};

use super::Consumer;
use super::checkpoint::Store;
use super::failure::Failure;
use super::links::Linking;
use super::types::Types;
use crate::grpc::{Position, Record};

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
    /// The oldest waiting event, if its type seems to be ignored. The search then continues for other types.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) skipped: Option<Waiting>,
    #[serde(skip_serializing_if = "Types::is_empty")]
    pub(super) types: Types,
    /// Whether the store has ever returned a position.
    pub(super) has_saved: bool,
    /// Whether any event has matched the consumer's prefixes.
    pub(super) has_matched: bool,
    /// The seconds for which the store has been unavailable, up to `max_lag`.
    pub(super) unavailable_for: u64,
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
    /// Sets the checkpoint, and keeps the searched range if that is still valid.
    pub(super) fn move_to(&mut self, checkpoint: Option<u64>) {
        if checkpoint == self.checkpoint {
            return;
        }
        for event in
            self.found.iter().chain(&self.skipped).filter(|event| !self.is_assumed && !event.event_type.is_empty())
        {
            match checkpoint.cmp(&Some(event.position)) {
                Ordering::Equal => self.types.add_stop(&event.event_type),
                Ordering::Greater => self.types.add_pass(&event.event_type),
                Ordering::Less => {}
            }
        }
        let is_in_range = checkpoint > self.checkpoint && checkpoint < self.scanned.map(|scanned| scanned.commit);
        self.checkpoint = checkpoint;
        if !is_in_range || self.skipped.is_some() || self.positions.len() != self.events as usize {
            return self.restart();
        }
        for _ in self.positions.extract_if(.., |position| Some(*position) <= checkpoint) {
            self.events -= 1;
            self.found = None;
        }
    }

    pub(super) fn restart(&mut self) {
        self.scanned = self.checkpoint.map(Position::at);
        self.skipped = None;
        self.clear_events();
    }

    fn clear_events(&mut self) {
        self.events = 0;
        self.positions.clear();
        self.found = None;
    }

    pub(super) fn forget_checkpoint(&mut self) {
        self.checkpoint = None;
        self.is_assumed = false;
        self.restart();
    }

    /// Continues after the waiting event, if its type seems to be ignored.
    pub(super) fn skip_ignored(&mut self) {
        if let Some(event) = self.found.take_if(|event| self.types.is_ignored(&event.event_type)) {
            self.skipped.get_or_insert(event);
            self.clear_events();
        }
    }

    /// Returns the part that must survive a restart. A checkpoint in a stream can be read again, which saves a write in each round.
    pub(super) fn to_saved(&self, consumer: &Consumer, store: &Store) -> Self {
        let mut saved = self.clone();
        let has_result = (consumer.reads_all() && self.has_advanced()) || self.is_assumed || self.skipped.is_some();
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
        if self.skipped.is_some() && self.types.is_ignored(&event.event_type) {
            return;
        }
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
