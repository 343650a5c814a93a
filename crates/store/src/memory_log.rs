use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use tokio::sync::Notify;

use crate::eviction::{Eviction, Losses, Pass, Waiting};
use crate::marks::Marks;
use crate::recent::RecentEvents;
use crate::{
    Append, BatchChunk, Chunk, EventBatch, EventLog, LogReader, Loss, Mark, Position, StoreError, StoreErrorKind,
};

/// An [`EventLog`] in memory.
///
/// As a journal ([`new`](Self::new), [`refusing`](Self::refusing)) it keeps every event until it is released. As a bulk
/// log ([`bounded`](Self::bounded)) it drops its oldest events at a size limit. Events are shared, not copied. The
/// first event has position 1, each later one the next number; marks have no position.
pub struct MemoryLog {
    contents: Mutex<Contents>,
    appended: Notify,
    /// The size above which appends are refused.
    max_unreleased: usize,
}

#[derive(Debug)]
struct Contents {
    events: RecentEvents,
    marks: Marks,
    /// The size above which events are dropped.
    max_bytes: usize,
    /// The events before this number count as lost to a reader.
    oldest: u64,
    readers: Option<Vec<LogReader>>,
    losses: Losses,
}

impl Contents {
    /// Appends events. Returns the batches that have lost events.
    fn push(&mut self, batches: Vec<EventBatch>) -> Vec<EventBatch> {
        let mut dropped = self.events.push(batches);
        if self.readers.is_none() {
            self.oldest = self.events.first();
        } else if self.events.bytes() > self.max_bytes {
            // Each pass visits all events, so it makes room for many appends.
            let target = self.max_bytes - self.max_bytes / 16;
            let mut waiting = self.remove(None, &mut dropped);
            while let excess @ 1.. = self.events.bytes().saturating_sub(target)
                && let Some(eviction) = waiting.eviction(excess as u64, self.max_bytes as u64)
            {
                waiting = self.remove(Some(eviction), &mut dropped);
            }
        }
        dropped
    }

    /// Removes the events that no reader waits for, and those of an eviction. Returns the size of the others.
    fn remove(&mut self, eviction: Option<Eviction>, dropped: &mut Vec<EventBatch>) -> Waiting {
        let readers = self.readers.as_deref().unwrap_or_default();
        let mut pass = Pass::new(readers, self.events.next(), eviction, &self.losses);
        dropped.extend(self.events.retain(|number, event| pass.keeps(number, event, event.size_bytes() as u64)));
        self.losses = pass.losses;
        pass.kept
    }
}

impl MemoryLog {
    /// Creates a journal without a size limit.
    pub fn new() -> Self {
        Self::bounded(usize::MAX)
    }

    /// Creates a journal of at most `max_bytes`, measured by
    /// [`Event::size_bytes`](tidegate_event::Event::size_bytes). An append beyond the limit fails with
    /// [`StoreErrorKind::Full`] until readers have released events. An empty log accepts an append of any size.
    pub fn refusing(max_bytes: usize) -> Self {
        Self { max_unreleased: max_bytes, ..Self::new() }
    }

    /// Creates a bulk log of at most `max_bytes`, measured by [`Event::size_bytes`](tidegate_event::Event::size_bytes).
    /// Beyond the limit it drops the oldest events, even those of the same append, and reports them as
    /// [lost](Chunk::lost) to readers that had not read them.
    pub fn bounded(max_bytes: usize) -> Self {
        let (events, marks) = (RecentEvents::new(1, max_bytes), Marks::default());
        let contents = Contents { events, marks, max_bytes, oldest: 1, readers: None, losses: Losses::default() };
        Self { contents: Mutex::new(contents), appended: Notify::new(), max_unreleased: usize::MAX }
    }

    /// Returns the size of all events, measured by [`Event::size_bytes`](tidegate_event::Event::size_bytes).
    pub fn bytes(&self) -> usize {
        self.lock().events.bytes()
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.lock().events.len()
    }

    /// Returns whether the log holds no events.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn lock(&self) -> MutexGuard<'_, Contents> {
        // No panic can leave the contents half changed.
        self.contents.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for MemoryLog {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for MemoryLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Contents { events, .. } = &*self.lock();
        f.debug_struct("MemoryLog")
            .field("len", &events.len())
            .field("bytes", &events.bytes())
            .field("end", &events.end())
            .finish_non_exhaustive()
    }
}

#[async_trait]
impl EventLog for MemoryLog {
    async fn append(&self, append: Append) -> Result<Position, StoreError> {
        self.append_batches(EventBatch::divide(append.events), append.marks).await
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        self.read_batches(from, max_bytes).await.map(Chunk::from)
    }

    async fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError> {
        let bytes: usize = batches.iter().map(EventBatch::bytes).sum();
        let has_events = batches.iter().any(|batch| !batch.is_empty());
        // Dropping events takes time, so it happens outside the lock.
        let (end, dropped) = {
            let mut contents = self.lock();
            let held = contents.events.bytes();
            if has_events && held > 0 && held.saturating_add(bytes) > self.max_unreleased {
                let limit = self.max_unreleased;
                let context = format!("the log in memory has {held} bytes that readers still need (limit {limit})");
                return Err(StoreError::new(StoreErrorKind::Full, context));
            }
            contents.marks.merge(marks);
            let dropped = contents.push(batches);
            (contents.events.end(), dropped)
        };
        if has_events {
            self.appended.notify_waiters();
        }
        drop(dropped);
        Ok(end)
    }

    async fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError> {
        loop {
            // Created before the log is read, so that an append in between is not missed.
            let appended = self.appended.notified();
            let chunk = {
                let Contents { events, oldest, .. } = &*self.lock();
                events.read(from, *oldest, max_bytes)
            };
            match chunk {
                Some(chunk) => return Ok(chunk),
                None => appended.await,
            }
        }
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        let released = {
            let mut contents = self.lock();
            contents.oldest = contents.oldest.max(before.number().min(contents.events.next()));
            contents.events.release(before.number())
        };
        drop(released);
        Ok(())
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
        Ok(self.lock().marks.to_vec())
    }

    fn oldest(&self) -> Option<Position> {
        Some(Position::new(self.lock().oldest))
    }

    fn is_filling(&self) -> bool {
        let contents = self.lock();
        contents.events.bytes() > contents.max_bytes.min(self.max_unreleased) / 8
    }

    fn size_bytes(&self) -> Option<u64> {
        Some(self.bytes() as u64)
    }

    fn set_readers(&self, readers: Vec<LogReader>) {
        let mut contents = self.lock();
        contents.events.max_bytes = usize::MAX;
        contents.readers = Some(readers);
    }

    fn losses(&self, reader: &str) -> Vec<Loss> {
        self.lock().losses.of(reader)
    }
}
