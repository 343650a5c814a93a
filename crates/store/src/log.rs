use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use tidegate_event::{Cursor, Event, Name};

use crate::{BatchChunk, EventBatch, LogReader, Loss, Selection, StoreError};

/// A position in an [`EventLog`].
///
/// Positions increase, with gaps. What the number means is up to the log: an event count, a byte offset or a broker's
/// sequence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Position(u64);

impl Position {
    /// The position before the first event.
    pub const START: Self = Self(0);

    /// Creates a position from the log's own number.
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Returns the log's own number.
    pub const fn number(self) -> u64 {
        self.0
    }

    /// Returns the position whose number is higher by `count`.
    pub const fn after(self, count: usize) -> Self {
        Self(self.0.saturating_add(count as u64))
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The cursor of a source, stored together with the events that it covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The name of the source.
    pub name: Name,
    /// Increases with each mark of the source, across all logs. The mark with the highest number is the current one.
    pub number: u64,
    /// The position in the source, in the source's own format.
    pub cursor: Cursor,
}

/// Events and marks that are stored together: all of them or none.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Append {
    /// The events, in order.
    pub events: Vec<Arc<Event>>,
    /// The marks. Each replaces an earlier mark of the same source with a lower number.
    pub marks: Vec<Mark>,
}

impl Append {
    /// Creates an empty append. It writes nothing: use it to get the end of the log.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an append with the events of `batches`.
    pub fn of_batches(batches: &[EventBatch], marks: Vec<Mark>) -> Self {
        Self { events: batches.iter().flat_map(EventBatch::iter).cloned().collect(), marks }
    }

    /// Sets the events.
    pub fn with_events(mut self, events: Vec<Arc<Event>>) -> Self {
        self.events = events;
        self
    }

    /// Sets the marks.
    pub fn with_marks(mut self, marks: Vec<Mark>) -> Self {
        self.marks = marks;
        self
    }

    /// Returns whether there are neither events nor marks.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty() && self.marks.is_empty()
    }
}

/// The result of a read.
#[derive(Debug, Clone, PartialEq)]
pub struct Chunk {
    /// The events with their positions, in order.
    pub events: Vec<(Position, Arc<Event>)>,
    /// The position to continue from.
    pub next: Position,
    /// The number of events that the reader missed before these, because they had been released or dropped. An upper
    /// bound.
    pub lost: u64,
}

/// An append-only log of events with any number of independent readers.
#[async_trait]
pub trait EventLog: Send + Sync {
    /// Stores everything in `append`, or nothing, and returns the position after the last event once it is durable. An
    /// empty append writes nothing and returns the end of the log.
    ///
    /// # Errors
    /// When the append may not be durable. It can be retried; the log may then hold its events twice, and readers have
    /// to ignore the repetition.
    async fn append(&self, append: Append) -> Result<Position, StoreError>;

    /// Reads events from `from` on: up to `max_bytes`, measured by
    /// [`Event::size_bytes`](tidegate_event::Event::size_bytes), but at least one. Waits at the end of the log for the
    /// next append. Cancel-safe.
    ///
    /// If events at `from` have been released or dropped, reading continues at the oldest event left, and
    /// [`Chunk::lost`] counts the missing ones. The result has no events, but a later `next`, if nothing else than
    /// marks or dropped events follow. So a reader always reaches the end that an empty append returns.
    ///
    /// # Errors
    /// When stored events cannot be read.
    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError>;

    /// Appends batches. The default calls [`append`](Self::append).
    ///
    /// A log that keeps events in memory can implement this method and [`read_batches`](Self::read_batches) to share whole
    /// batches with the router.
    ///
    /// # Errors
    /// Those of `append`.
    async fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError> {
        self.append(Append::of_batches(&batches, marks)).await
    }

    /// Reads batches. The default calls [`read`](Self::read).
    ///
    /// # Errors
    /// Those of `read`.
    async fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError> {
        self.read(from, max_bytes).await.map(BatchChunk::from)
    }

    /// Allows the log to delete everything before `before`.
    ///
    /// # Errors
    /// When deleting failed. No later event is affected.
    async fn release(&self, before: Position) -> Result<(), StoreError>;

    /// Returns the current mark of each source, in any order. Marks outlive the events that they were stored with.
    ///
    /// # Errors
    /// When the marks cannot be read.
    async fn marks(&self) -> Result<Vec<Mark>, StoreError>;

    /// Returns whether unreleased events take more than an eighth of the size limit. The router then reads sources that can
    /// repeat their events no faster than the integrations. Default: `true`.
    fn is_filling(&self) -> bool {
        true
    }

    /// Returns the position of the oldest stored event, or the end of an empty log; `None` if it is unknown, which is the
    /// default. The router then notices dropped events only at its next read. Implement it only if positions count events.
    fn oldest(&self) -> Option<Position> {
        None
    }

    /// Returns the size of the stored events in bytes; `None` if it is unknown, which is the default.
    fn size_bytes(&self) -> Option<u64> {
        None
    }

    /// Like [`read_batches`](Self::read_batches), but may skip events outside the selection.
    #[doc(hidden)]
    async fn read_selected(
        &self,
        from: Position,
        max_bytes: usize,
        _: Arc<Selection>,
    ) -> Result<BatchChunk, StoreError> {
        self.read_batches(from, max_bytes).await
    }

    /// Sets all readers. At its size limit, the log may then remove the events that none of them waits for, instead of the
    /// oldest ones. Reads skip removed events, and only [`losses`](Self::losses) reports the waiting ones among them.
    #[doc(hidden)]
    fn set_readers(&self, _: Vec<LogReader>) {}

    /// Returns the losses of a reader. They are known before a read skips their events.
    #[doc(hidden)]
    fn losses(&self, _reader: &str) -> Vec<Loss> {
        Vec::new()
    }
}

macro_rules! forward {
    ($($pointer:ident),+) => {$(
        #[async_trait]
        #[deny(clippy::missing_trait_methods)]
        impl<T: EventLog + ?Sized> EventLog for $pointer<T> {
            async fn append(&self, append: Append) -> Result<Position, StoreError> {
                (**self).append(append).await
            }

            async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
                (**self).read(from, max_bytes).await
            }

            async fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError> {
                (**self).append_batches(batches, marks).await
            }

            async fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError> {
                (**self).read_batches(from, max_bytes).await
            }

            async fn release(&self, before: Position) -> Result<(), StoreError> {
                (**self).release(before).await
            }

            async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
                (**self).marks().await
            }

            fn is_filling(&self) -> bool {
                (**self).is_filling()
            }

            fn oldest(&self) -> Option<Position> {
                (**self).oldest()
            }

            fn size_bytes(&self) -> Option<u64> {
                (**self).size_bytes()
            }

            async fn read_selected(
                &self,
                from: Position,
                max_bytes: usize,
                selection: Arc<Selection>,
            ) -> Result<BatchChunk, StoreError> {
                (**self).read_selected(from, max_bytes, selection).await
            }

            fn set_readers(&self, readers: Vec<LogReader>) {
                (**self).set_readers(readers);
            }

            fn losses(&self, reader: &str) -> Vec<Loss> {
                (**self).losses(reader)
            }
        }
    )+};
}

forward!(Arc, Box);
