//! The newest events of a log, up to a size limit: all that a log in memory holds, and the cache of a log on disk.

use std::collections::VecDeque;

use tidegate_event::Event;

use crate::{BatchChunk, EventBatch, Position};

/// Number of entries below which the queue keeps its capacity.
const CAPACITY_TO_KEEP: usize = 1024;

/// A queue of numbered events. Events that leave it are returned, so that the caller can drop them after it has
/// released its lock.
#[derive(Debug)]
pub(crate) struct RecentEvents {
    /// Each batch with the number of its first event.
    batches: VecDeque<(u64, EventBatch)>,
    next: u64,
    bytes: usize,
    pub(crate) max_bytes: usize,
}

impl RecentEvents {
    pub(crate) fn new(next: u64, max_bytes: usize) -> Self {
        Self { batches: VecDeque::new(), next, bytes: 0, max_bytes }
    }

    /// The number of the first event in the queue, or of the next one if the queue is empty.
    pub(crate) fn first(&self) -> u64 {
        self.batches.front().map_or(self.next, |(first, _)| *first)
    }

    /// The number of the next event to be appended.
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    /// The end of the log. It is [`Position::START`] for a log that never held an event, so that reading from the start
    /// to the end of an empty log does not wait.
    pub(crate) fn end(&self) -> Position {
        if self.next() == 1 { Position::START } else { Position::new(self.next()) }
    }

    pub(crate) fn len(&self) -> usize {
        self.batches.iter().map(|(_, batch)| batch.len()).sum()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Appends events and returns the oldest ones that no longer fit.
    pub(crate) fn push(&mut self, batches: Vec<EventBatch>) -> Vec<EventBatch> {
        for batch in batches.into_iter().filter(|batch| !batch.is_empty()) {
            let first = self.next;
            self.next += batch.len() as u64;
            self.bytes += batch.bytes();
            self.batches.push_back((first, batch));
        }
        let mut removed = Vec::new();
        while self.bytes > self.max_bytes
            && let Some((first, oldest)) = self.batches.front()
        {
            // The fewest events that cover the excess.
            let count = oldest.count_fitting(self.bytes - self.max_bytes - 1) + 1;
            removed.extend(self.release(first + count.min(oldest.len()) as u64));
        }
        removed
    }

    /// Removes and returns the events before number `before`.
    pub(crate) fn release(&mut self, before: u64) -> Vec<EventBatch> {
        let mut removed = Vec::new();
        while let Some((first, mut batch)) = self.batches.pop_front_if(|(first, _)| *first < before) {
            let released = batch.take_front(distance(first, before));
            self.bytes -= released.bytes();
            removed.push(released);
            if !batch.is_empty() {
                self.batches.push_front((before, batch));
            }
        }
        let capacity = self.batches.capacity();
        if capacity > CAPACITY_TO_KEEP && self.batches.len() < capacity / 4 {
            self.batches.shrink_to(self.batches.len() * 2);
        }
        removed
    }

    /// Keeps only the events that `keeps` accepts by their number. Returns the batches that it has changed.
    pub(crate) fn retain(&mut self, mut keeps: impl FnMut(u64, &Event) -> bool) -> Vec<EventBatch> {
        let mut changed = Vec::new();
        for (mut first, mut batch) in std::mem::take(&mut self.batches) {
            let kept: Vec<bool> = batch.iter().zip(first..).map(|(event, number)| keeps(number, event)).collect();
            if !kept.contains(&false) {
                self.batches.push_back((first, batch));
                continue;
            }
            for alike in kept.chunk_by(PartialEq::eq) {
                let part = batch.take_front(alike.len());
                if alike[0] {
                    self.batches.push_back((first, part.copied()));
                } else {
                    self.bytes -= part.bytes();
                }
                first += alike.len() as u64;
            }
            changed.push(batch);
        }
        changed
    }

    /// Reads from `from`, or from number `oldest` if the log starts later. `None` at the end of the log.
    pub(crate) fn read(&self, from: Position, oldest: u64, max_bytes: usize) -> Option<BatchChunk> {
        let from = from.number().max(1);
        let start = from.max(oldest);
        let lost = start - from;
        if start >= self.next() && lost == 0 {
            return None;
        }
        let mut chunk = BatchChunk { batches: Vec::new(), next: Position::new(start), lost };
        let mut room = max_bytes;
        let earlier = self.batches.partition_point(|(first, batch)| first + batch.len() as u64 <= start);
        for (first, mut batch) in self.batches.range(earlier..).cloned() {
            batch.take_front(distance(first, start));
            // The first event may exceed the limit.
            let count = batch.count_fitting(room).max(usize::from(chunk.batches.is_empty()));
            if count > 0 {
                let fitting = batch.take_front(count);
                room = room.saturating_sub(fitting.bytes());
                let position = Position::new(first.max(start));
                chunk.batches.push((position, fitting));
                chunk.next = position.after(count);
            }
            if !batch.is_empty() {
                return Some(chunk);
            }
        }
        Some(BatchChunk { next: Position::new(self.next.max(start)), ..chunk })
    }
}

/// Returns the number of events from `first` to just before `end`.
fn distance(first: u64, end: u64) -> usize {
    usize::try_from(end.saturating_sub(first)).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chrono::DateTime;
    use tidegate_event::{Resource, Sample};

    use super::*;

    #[test]
    fn releasing_events_frees_their_memory() {
        let event = Arc::new(Sample::new("load", Resource::new(), 1.0, "1", DateTime::UNIX_EPOCH).unwrap().into());
        let mut recent = RecentEvents::new(1, usize::MAX);
        recent.push((0..100_000).flat_map(|_| EventBatch::divide([Arc::clone(&event)])).collect());
        assert_eq!(recent.release(99_000).len(), 98_999);
        assert!(recent.batches.capacity() <= 4_000, "capacity {}", recent.batches.capacity());
        assert_eq!((recent.first(), recent.next(), recent.len()), (99_000, 100_001, 1_001));
    }
}
