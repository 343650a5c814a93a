//! Decides which waiting events a full bulk log drops, and records these losses.
//!
//! A log first removes the events that no reader waits for. If it is still too large, it drops the oldest samples until the
//! remaining ones use an eighth of the limit, and then the oldest lines.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::{Event, Name, Resource};

use crate::readers::ReadersBehind;
use crate::{BulkKind, LogReader, Position};

/// The bytes of the events that readers wait for.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Waiting {
    pub(crate) lines: u64,
    pub(crate) samples: u64,
}

impl Waiting {
    pub(crate) fn of(&mut self, kind: BulkKind) -> &mut u64 {
        match kind {
            BulkKind::Lines => &mut self.lines,
            BulkKind::Samples => &mut self.samples,
        }
    }

    /// Returns the next step that frees up to `bytes` in a log with this `limit`; `None` if nothing waits.
    pub(crate) fn eviction(self, bytes: u64, limit: u64) -> Option<Eviction> {
        let (kind, bytes) = match (self.samples.saturating_sub(limit / 8), self.lines, self.samples) {
            (_, 0, 0) => return None,
            (_, 0, _) => (BulkKind::Samples, bytes),
            (0, ..) => (BulkKind::Lines, bytes),
            (above_share, ..) => (BulkKind::Samples, bytes.min(above_share)),
        };
        Some(Eviction { kind, bytes })
    }
}

/// The drop of the oldest waiting events of one kind.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Eviction {
    pub(crate) kind: BulkKind,
    pub(crate) bytes: u64,
}

/// Waiting events of one reader that the log has dropped. A loss grows while it keeps its `first` position.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub kind: BulkKind,
    pub first: Position,
    /// The position after the last dropped event.
    pub end: Position,
    pub count: u64,
    /// The resource of the first dropped event.
    pub resource: Resource,
}

/// The losses of each reader, oldest first.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Losses(BTreeMap<Name, Vec<Loss>>);

impl Losses {
    pub(crate) fn of(&self, reader: &str) -> Vec<Loss> {
        self.0.get(reader).cloned().unwrap_or_default()
    }

    /// Returns the losses that a reader has not passed yet, or would find again after a restart.
    pub(crate) fn ahead_of(&self, readers: &[LogReader]) -> Self {
        let ahead = |reader: &LogReader| {
            let mut losses = self.0.get(&reader.name)?.clone();
            losses.retain(|loss| loss.end > reader.saved);
            (!losses.is_empty()).then(|| (reader.name.clone(), losses))
        };
        Self(readers.iter().filter_map(ahead).collect())
    }

    /// Events that the reader has in memory are lost only if it restarts, so they share no loss with unread ones.
    fn add(&mut self, reader: &LogReader, position: Position, event: &Event) {
        let (kind, end) = (BulkKind::of(event), position.after(1));
        let losses = self.0.entry(reader.name.clone()).or_default();
        let last = losses.iter_mut().rfind(|loss| loss.kind == kind && loss.end > reader.delivered);
        match last.filter(|last| last.end <= position && (last.first >= reader.read || position < reader.read)) {
            Some(last) => (last.end, last.count) = (end, last.count + 1),
            None => losses.push(Loss { kind, first: position, end, count: 1, resource: event.resource().clone() }),
        }
    }
}

/// One pass over events, oldest first, that decides which of them stay.
pub(crate) struct Pass<'a> {
    pub(crate) readers: ReadersBehind<'a>,
    /// The remaining eviction.
    eviction: Option<Eviction>,
    pub(crate) losses: Losses,
    pub(crate) kept: Waiting,
}

impl<'a> Pass<'a> {
    /// Begins a pass over events before the number `end`.
    pub(crate) fn new(readers: &'a [LogReader], end: u64, eviction: Option<Eviction>, losses: &Losses) -> Self {
        let (losses, readers) = (losses.ahead_of(readers), ReadersBehind::new(readers, end));
        Self { readers, eviction, losses, kept: Waiting::default() }
    }

    /// Returns whether an event of `bytes` stays in the log.
    pub(crate) fn keeps(&mut self, number: u64, event: &Event, bytes: u64) -> bool {
        let kind = BulkKind::of(event);
        let mut waiting = self.readers.waiting_for(number, event).peekable();
        match (waiting.peek(), self.eviction.as_mut().filter(|eviction| eviction.kind == kind && eviction.bytes > 0)) {
            (None, _) => {
                self.eviction.iter_mut().for_each(|eviction| eviction.bytes = eviction.bytes.saturating_sub(bytes));
                false
            }
            (Some(_), None) => {
                *self.kept.of(kind) += bytes;
                true
            }
            (Some(_), Some(eviction)) => {
                eviction.bytes = eviction.bytes.saturating_sub(bytes);
                waiting.for_each(|reader| self.losses.add(reader, Position::new(number), event));
                false
            }
        }
    }
}
