//! Events that the router, a log and its readers share as a whole.

use std::ops::Range;
use std::sync::Arc;

use tidegate_event::Event;

use crate::{Chunk, Position};

/// A batch ends at this size, because each of its parts keeps all of it in memory.
const BATCH_BYTES: usize = 256 * 1024;

/// Consecutive events with their sizes. Cloning, splitting and measuring take constant time.
#[derive(Debug, Clone)]
pub struct EventBatch {
    entries: Arc<[Entry]>,
    range: Range<usize>,
}

#[derive(Debug, Clone)]
struct Entry {
    event: Arc<Event>,
    /// The total size of the entries before and after adding this one.
    bytes: Range<usize>,
    /// Whether it is a sample with the name and resource of the previous event.
    continues_metric: bool,
}

impl EventBatch {
    /// Divides events into batches. No batch is empty.
    pub fn divide(events: impl IntoIterator<Item = Arc<Event>>) -> Vec<Self> {
        let mut batches = Vec::new();
        let mut events = events.into_iter().peekable();
        let mut entries: Vec<Entry> = Vec::with_capacity(events.size_hint().0);
        while let Some(event) = events.next() {
            let start = entries.last().map_or(0, |last| last.bytes.end);
            let end = start + event.size_bytes();
            let continues_metric = entries.last().is_some_and(|last| is_same_metric(&last.event, &event));
            entries.push(Entry { event, bytes: start..end, continues_metric });
            if end >= BATCH_BYTES || events.peek().is_none() {
                batches.push(Self { range: 0..entries.len(), entries: entries.drain(..).collect() });
            }
        }
        batches
    }

    #[inline]
    fn entries(&self) -> &[Entry] {
        &self.entries[self.range.clone()]
    }

    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.range.len()
    }

    /// Returns whether it has no events.
    pub fn is_empty(&self) -> bool {
        self.range.is_empty()
    }

    /// Returns the sum of [`Event::size_bytes`].
    pub fn bytes(&self) -> usize {
        size_of_entries(self.entries())
    }

    /// Returns the events in order.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<Event>> {
        self.entries().iter().map(|entry| &entry.event)
    }

    /// Returns how many of the first events fit into `max_bytes`.
    pub fn count_fitting(&self, max_bytes: usize) -> usize {
        let start = self.entries().first().map_or(0, |first| first.bytes.start);
        self.entries().partition_point(|entry| entry.bytes.end - start <= max_bytes)
    }

    /// Removes and returns the first `count` events, or all if there are fewer.
    pub fn take_front(&mut self, count: usize) -> Self {
        let start = self.range.start;
        self.range.start += count.min(self.len());
        Self { entries: Arc::clone(&self.entries), range: start..self.range.start }
    }

    /// Releases the events that were split off, if they take more memory than its own.
    pub fn detach(&mut self) {
        if 2 * self.bytes() < size_of_entries(&self.entries) {
            *self = self.copied();
        }
    }

    /// Returns the same events without those that were split off.
    pub(crate) fn copied(&self) -> Self {
        Self { entries: self.entries().into(), range: 0..self.len() }
    }

    /// Returns the parts with selected events, each with the index of its first event.
    ///
    /// Of consecutive samples with the same name and resource, `is_selected` receives only the first.
    pub fn select(&self, is_selected: impl Fn(&Event) -> bool) -> Vec<(usize, Self)> {
        let mut ranges: Vec<Range<usize>> = Vec::new();
        let mut start = 0;
        for alike in self.entries().chunk_by(|_, next| next.continues_metric) {
            let end = start + alike.len();
            if is_selected(&alike[0].event) {
                let previous = ranges.pop_if(|previous| previous.end == start);
                ranges.push(previous.map_or(start, |previous| previous.start)..end);
            }
            start = end;
        }
        let part = |range: Range<usize>| {
            let offset = self.range.start;
            let mut part = Self { entries: Arc::clone(&self.entries), range: offset + range.start..offset + range.end };
            part.detach();
            (range.start, part)
        };
        ranges.into_iter().map(part).collect()
    }
}

fn size_of_entries(entries: &[Entry]) -> usize {
    entries.first().zip(entries.last()).map_or(0, |(first, last)| last.bytes.end - first.bytes.start)
}

fn is_same_metric(one: &Event, other: &Event) -> bool {
    matches!((one, other), (Event::Metric(one), Event::Metric(other)) if one.has_same_metric(other))
}

/// A [`Chunk`] whose events are in batches.
#[derive(Debug, Clone)]
pub struct BatchChunk {
    /// The batches in order, each with the position of its first event. Its other events have the following numbers.
    pub batches: Vec<(Position, EventBatch)>,
    /// The position to continue from.
    pub next: Position,
    /// The number of events that the reader missed before these. An upper bound.
    pub lost: u64,
}

impl From<Chunk> for BatchChunk {
    fn from(Chunk { events, next, lost }: Chunk) -> Self {
        let mut batches = Vec::new();
        let mut events = events.into_iter();
        while let Some(&(mut position, _)) = events.as_slice().first() {
            let consecutive = events.as_slice().chunk_by(|one, next| one.0.after(1) == next.0).next();
            let count = consecutive.map_or(1, <[_]>::len);
            for batch in EventBatch::divide(events.by_ref().take(count).map(|(_, event)| event)) {
                let first = position;
                position = position.after(batch.len());
                batches.push((first, batch));
            }
        }
        Self { batches, next, lost }
    }
}

impl From<BatchChunk> for Chunk {
    fn from(BatchChunk { batches, next, lost }: BatchChunk) -> Self {
        let mut events = Vec::new();
        for (first, batch) in batches {
            events.extend(batch.iter().enumerate().map(|(index, event)| (first.after(index), Arc::clone(event))));
        }
        Self { events, next, lost }
    }
}

#[cfg(test)]
mod tests;
