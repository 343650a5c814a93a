//! Builds the frames of a compacted segment from the events that stay. They keep their numbers.

use super::File;
use super::batch::{FRAME_BYTES, LENGTH, begin_frame, encoded_events, end_frame};
use super::decode::{Names, decode, peek};
use super::frame::{FrameHeader, FrameKind, HEADER, Location};
use super::spans::{Span, Spans, undecodable};
use super::view::{FrameStart, Segment};
use crate::eviction::Pass;
use crate::{BulkKind, StoreError};

pub(super) struct Rewrite<'a> {
    pub(super) pass: Pass<'a>,
    bytes: Vec<u8>,
    /// The frames, by their offset in `bytes`. Their headers depend on the final location.
    frames: Vec<(usize, FrameHeader)>,
    /// The offset and the number of events of the unfinished frame.
    open: Option<(usize, u16)>,
    /// The number after the last event that the frames cover.
    next: u64,
    names: Names,
}

impl<'a> Rewrite<'a> {
    /// Begins at the event number `first`.
    pub(super) fn new(pass: Pass<'a>, first: u64) -> Self {
        Self { pass, bytes: Vec::new(), frames: Vec::new(), open: None, next: first, names: Names::default() }
    }

    /// Adds the events of a segment that stay. `limit` is the number after its last event.
    pub(super) fn add(&mut self, file: (&dyn File, &str), segment: &Segment, limit: u64) -> Result<(), StoreError> {
        let mut spans = Spans::new(file, segment.number, segment.start(), limit)?;
        let kinds = [BulkKind::Lines, BulkKind::Samples].map(|kind| self.pass.readers.select(kind).then_some(kind));
        loop {
            let first = spans.next.event;
            match spans.advance()? {
                None => return Ok(()),
                Some(Span::Removed(_)) => {}
                Some(Span::Lost(end)) => self.lose(first, end)?,
                Some(Span::Stored(offset, header)) => {
                    let invalid = || undecodable(file.1, offset);
                    let (_, events) =
                        encoded_events(spans.contents(offset, &header)?, header.count).ok_or_else(invalid)?;
                    for (encoded, number) in events.zip(first..) {
                        let encoded = encoded.ok_or_else(invalid)?;
                        if peek(encoded).is_none_or(|(kind, _)| kinds.contains(&Some(kind))) {
                            let event = decode(encoded, &mut self.names).ok_or_else(invalid)?;
                            if self.pass.keeps(number, &event, (LENGTH + encoded.len()) as u64) {
                                self.push(number, encoded)?;
                            }
                        }
                    }
                }
            }
        }
    }

    /// Records the events from `first`, or from its present end, to `end` as lost. Readers count them.
    pub(super) fn lose(&mut self, first: u64, end: u64) -> Result<(), StoreError> {
        self.remove_until(first)?;
        self.push_empty(FrameKind::Gap, self.next);
        self.remove_until(end)
    }

    fn push(&mut self, number: u64, encoded: &[u8]) -> Result<(), StoreError> {
        let is_full = |(start, count): (usize, u16)| count == u16::MAX || self.bytes.len() - start >= FRAME_BYTES;
        if number != self.next || self.open.is_some_and(is_full) {
            self.remove_until(number)?;
        }
        let (_, count) = self.open.get_or_insert_with(|| (begin_frame(&mut self.bytes, &[]), 0));
        *count += 1;
        // The event comes from a frame, whose length has 32 bits.
        self.bytes.extend_from_slice(&u32::try_from(encoded.len()).unwrap_or(u32::MAX).to_le_bytes());
        self.bytes.extend_from_slice(encoded);
        self.next = number + 1;
        Ok(())
    }

    /// Ends the unfinished frame, and skips the numbers before `end`.
    pub(super) fn remove_until(&mut self, end: u64) -> Result<(), StoreError> {
        if let Some((start, count)) = self.open.take() {
            let (_, header) = end_frame(&mut self.bytes, start, count)?;
            let first = self.next - u64::from(count);
            self.frames.push((start, FrameHeader { begins: true, ends: true, first, ..header }));
        }
        if end > self.next {
            self.push_empty(FrameKind::Removed, end);
            self.next = end;
        }
        Ok(())
    }

    fn push_empty(&mut self, kind: FrameKind, first: u64) {
        self.frames.push((self.bytes.len(), FrameHeader::empty(kind, first)));
        self.bytes.resize(self.bytes.len() + HEADER, 0);
    }

    /// Returns the size of the frames.
    pub(super) fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Completes the frames for their location in `segment`, and adds them to its index.
    pub(super) fn place(&mut self, segment: &mut Segment) -> &[u8] {
        let start = segment.start().offset;
        for (at, header) in &self.frames {
            let offset = start + *at as u64;
            self.bytes[*at..*at + HEADER]
                .copy_from_slice(&header.to_bytes(Location { segment: segment.number, offset }));
            if header.kind == FrameKind::Records {
                segment.index(FrameStart { offset, event: header.first });
            }
        }
        &self.bytes
    }
}
