//! The search for the oldest event that waits for a consumer.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Name, text};

use super::Consumer;
use super::failure::Failure;
use crate::grpc::{Position, Record};

/// The searched range after a checkpoint. In a stream other than `$all`, positions are revisions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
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
    /// Whether a checkpoint was valid once. An invalid one is then due to the database, not to the settings.
    pub(super) was_valid: bool,
    /// Whether `checkpoint` is only the end of the stream at the first reading, because the consumer's metric is 0.
    pub(super) is_assumed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Waiting {
    pub(super) position: u64,
    /// `NUMBER@STREAM`.
    pub(super) address: Name,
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
        let Self { checkpoint, was_valid, is_assumed, .. } = *self;
        *self = Self { checkpoint, scanned: checkpoint.map(Position::at), was_valid, is_assumed, ..Self::default() };
    }

    /// Returns the part that must survive a restart. The positions of a busy consumer would cost a save in each round.
    pub(super) fn to_saved(&self, consumer: &Consumer) -> Self {
        if (consumer.reads_all() && self.has_advanced()) || consumer.checkpoint.is_metric() {
            self.clone()
        } else {
            Self { was_valid: self.was_valid, ..Self::default() }
        }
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
        if !self.needs(position) {
            return;
        }
        self.scanned = Some(position);
        self.events += 1;
        self.positions.push(position.commit);
        // The consumer may have handled the earlier events without saving a checkpoint.
        self.found = (self.events >= consumer.checkpoint_every).then(|| Waiting {
            position: position.commit,
            address: text::line(&format!("{}@{}", event.revision, event.stream), 200).into(),
            created: event.created,
            appended: link.unwrap_or(event).created,
        });
    }
}
