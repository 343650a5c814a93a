//! The durable contents of the log, as appenders and readers see them.

use std::collections::VecDeque;

use super::compaction::Examination;
use super::segment::SegmentHeader;
use crate::marks::Marks;
use crate::recent::RecentEvents;
use crate::{BatchChunk, EventBatch, Position};

/// The minimum distance in bytes between two indexed frames of a segment.
const INDEX_INTERVAL: u64 = 64 * 1024;

/// The offset of a frame in its segment and the number of its first event.
#[derive(Debug, Clone, Copy)]
pub(super) struct FrameStart {
    pub(super) offset: u64,
    pub(super) event: u64,
}

#[derive(Debug, Clone)]
pub(super) struct Segment {
    pub(super) number: u64,
    /// The number of its first event.
    pub(super) first: u64,
    /// The end of its durable frames.
    pub(super) end: u64,
    /// Some of its frames, in order, so that an event is found without reading the whole segment.
    index: Vec<FrameStart>,
    /// The lowest segment number whose events it has.
    pub(super) replaces: u64,
    /// Changes with each compaction.
    pub(super) version: u64,
    pub(super) examination: Option<Examination>,
}

impl Segment {
    /// `records` is the offset of the first frame with events.
    pub(super) fn new(header: SegmentHeader, records: u64, end: u64) -> Self {
        let (number, first, replaces) = (header.segment, header.first, header.covers_from());
        let index = vec![FrameStart { offset: records, event: first }];
        Self { number, first, end, index, replaces, version: 0, examination: None }
    }

    /// Returns the frame after the carried marks.
    pub(super) fn start(&self) -> FrameStart {
        self.index[0]
    }

    /// Whether the segment holds nothing but its header and carried marks.
    pub(super) fn is_empty(&self) -> bool {
        self.index.first().is_some_and(|frame| frame.offset == self.end)
    }

    pub(super) fn index(&mut self, frame: FrameStart) {
        add_to_index(&mut self.index, frame);
    }

    /// Returns the last indexed frame that starts at or before event `number`.
    fn frame_before(&self, number: u64) -> FrameStart {
        let after = self.index.partition_point(|frame| frame.event <= number);
        self.index[after.saturating_sub(1)]
    }
}

/// Adds a frame to an index if it is far enough from the last one.
pub(super) fn add_to_index(index: &mut Vec<FrameStart>, frame: FrameStart) {
    if index.last().is_none_or(|last| frame.offset >= last.offset + INDEX_INTERVAL) {
        index.push(frame);
    }
}

/// The result of a read.
#[derive(Debug)]
pub(super) enum Lookup {
    Chunk(BatchChunk),
    /// The events from `number` on have to be read from the disk. `lost` events before them are gone.
    OnDisk {
        number: u64,
        lost: u64,
    },
    /// The reader is at the end of the log.
    End,
}

/// The location of an event on disk.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReadPlan {
    pub(super) segment: u64,
    pub(super) version: u64,
    /// The first frame of the segment.
    pub(super) start: FrameStart,
    /// The frame to start from.
    pub(super) frame: FrameStart,
    /// The number after the last event of the segment.
    pub(super) limit: u64,
}

#[derive(Debug)]
pub(super) struct View {
    pub(super) segments: VecDeque<Segment>,
    pub(super) recent: RecentEvents,
    pub(super) marks: Marks,
    /// The number of the first event that has not been released.
    released: u64,
    /// How many bytes of the last segment are released. Known only when all of it is.
    released_of_last: u64,
    /// The size of all segments without what is released of them.
    unreleased_bytes: u64,
}

impl View {
    pub(super) fn new(segments: VecDeque<Segment>, next: u64, cache_bytes: usize) -> Self {
        let mut view = Self {
            segments,
            recent: RecentEvents::new(next, cache_bytes),
            marks: Marks::default(),
            released: 0,
            released_of_last: 0,
            unreleased_bytes: 0,
        };
        view.release(view.first());
        view
    }

    /// The number of the next event.
    pub(super) fn next(&self) -> u64 {
        self.recent.next()
    }

    /// The number of the oldest event, or of the next one if the log is empty.
    pub(super) fn first(&self) -> u64 {
        self.segments.front().map_or(self.next(), |segment| segment.first)
    }

    /// The size of the segments that readers still need.
    pub(super) fn unreleased_bytes(&self) -> u64 {
        self.unreleased_bytes
    }

    /// The size of all segments.
    pub(super) fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.end).sum()
    }

    /// Adds a new segment. It replaces an empty one with the same number.
    pub(super) fn add_segment(&mut self, segment: Segment) {
        if self.segments.back().is_some_and(|last| last.number == segment.number) {
            self.segments.pop_back();
        }
        self.segments.push_back(segment);
        self.released_of_last = 0;
        self.release(self.released);
    }

    /// Adds events that are durable now. `end` is the new end of the last segment. Returns the events that leave the
    /// cache.
    pub(super) fn publish(&mut self, events: Vec<EventBatch>, end: u64) -> Vec<EventBatch> {
        if let Some(last) = self.segments.back_mut() {
            self.unreleased_bytes += end.saturating_sub(last.end);
            last.end = end;
        }
        self.recent.push(events)
    }

    /// Records that no reader needs the events before number `before`.
    pub(super) fn release(&mut self, before: u64) {
        self.released = self.released.max(before.min(self.next()));
        if self.released == self.next() {
            self.released_of_last = self.segments.back().map_or(0, |last| last.end);
        }
        self.update_unreleased_bytes();
    }

    /// Removes the oldest segment if it is released, or if all segments take more than `max_bytes`. Never removes the
    /// last one. Returns the number of the segment and the events that leave the cache.
    pub(super) fn remove_oldest(&mut self, max_bytes: u64) -> Option<(u64, Vec<EventBatch>)> {
        if self.segments.len() < 2 || !(self.has_released_segment() || self.bytes() > max_bytes) {
            return None;
        }
        let oldest = self.segments.pop_front()?;
        self.update_unreleased_bytes();
        let first = self.first();
        Some((oldest.number, self.recent.release(first)))
    }

    pub(super) fn has_released_segment(&self) -> bool {
        self.segments.get(1).is_some_and(|second| second.first <= self.released)
    }

    pub(super) fn read(&self, from: Position, max_bytes: usize) -> Lookup {
        let oldest = self.first();
        let number = from.number().max(1);
        let start = number.max(oldest);
        if start < self.recent.first() {
            return Lookup::OnDisk { number: start, lost: start - number };
        }
        self.recent.read(from, oldest, max_bytes).map_or(Lookup::End, Lookup::Chunk)
    }

    /// Finds an event on the disk; `None` if it has been removed.
    pub(super) fn plan(&self, number: u64) -> Option<ReadPlan> {
        if number >= self.next() {
            return None;
        }
        // Of several segments that start with the same event, all but the last are empty.
        let index = self.segments.partition_point(|segment| segment.first <= number).checked_sub(1)?;
        let segment = &self.segments[index];
        let limit = self.segments.get(index + 1).map_or(self.next(), |following| following.first);
        let (start, frame) = (segment.start(), segment.frame_before(number));
        Some(ReadPlan { segment: segment.number, version: segment.version, start, frame, limit })
    }

    /// Returns the segment of a plan, unless it has been removed or compacted since.
    pub(super) fn planned_segment(&mut self, plan: ReadPlan) -> Option<&mut Segment> {
        self.segment_mut(plan.segment).filter(|segment| segment.version == plan.version)
    }

    /// Adds a compacted segment whose events end before number `limit`. Returns the numbers of the segments that it
    /// replaces, and the events that leave the cache.
    pub(super) fn replace(&mut self, segment: Segment, limit: u64) -> (Vec<u64>, Vec<EventBatch>) {
        let first = self.segments.partition_point(|old| old.number < segment.replaces);
        let end = self.segments.partition_point(|old| old.number <= segment.number);
        let replaced = self.segments.drain(first..end).map(|old| old.number).collect();
        self.segments.insert(first, segment);
        self.update_unreleased_bytes();
        (replaced, self.recent.release(limit))
    }

    /// Returns the segment with this number, unless it has been removed.
    pub(super) fn segment_mut(&mut self, number: u64) -> Option<&mut Segment> {
        let index = self.segments.binary_search_by_key(&number, |segment| segment.number).ok()?;
        self.segments.get_mut(index)
    }

    fn update_unreleased_bytes(&mut self) {
        let Some(last) = self.segments.back() else { return self.unreleased_bytes = 0 };
        let ends = self.segments.iter().skip(1).map(|segment| segment.first);
        let closed = self.segments.iter().zip(ends).filter(|(_, after)| *after > self.released);
        self.unreleased_bytes =
            closed.map(|(segment, _)| segment.end).sum::<u64>() + last.end - self.released_of_last.min(last.end);
    }
}
