//! Reads a segment as a series of stored, removed and lost events.

use std::io;

use super::File;
use super::error::{damaged, io_error};
use super::frame::{FrameHeader, FrameKind};
use super::view::FrameStart;
use super::walk::{Found, Walk};
use crate::StoreError;

/// Consecutive event numbers.
#[derive(Debug, Clone, Copy)]
pub(super) enum Span {
    /// A frame with its offset.
    Stored(u64, FrameHeader),
    /// A compaction has removed the events before this number.
    Removed(u64),
    /// The events before this number were damaged or incomplete.
    Lost(u64),
}

pub(super) struct Spans<'a> {
    walk: Walk<'a>,
    path: &'a str,
    /// The next frame, and the event number that it should start with.
    pub(super) next: FrameStart,
    /// The number after the last event of the segment.
    limit: u64,
}

impl<'a> Spans<'a> {
    pub(super) fn new(
        (file, path): (&'a dyn File, &'a str),
        segment: u64,
        from: FrameStart,
        limit: u64,
    ) -> Result<Self, StoreError> {
        let walk = Walk::new(file, segment).map_err(|error| failed(path, error))?;
        Ok(Self { walk, path, next: from, limit })
    }

    /// Returns the next span; `None` at the end of the segment.
    pub(super) fn advance(&mut self) -> Result<Option<Span>, StoreError> {
        // Event numbers may skip some after a gap.
        let mut after_gap = false;
        while self.next.event < self.limit {
            let FrameStart { offset, event: expected } = self.next;
            let header = match self.walk.find(offset).map_err(|error| failed(self.path, error))? {
                Found::Frame(header) => header,
                Found::Nothing if after_gap => return Ok(Some(Span::Lost(self.skip_to(self.limit)))),
                Found::Nothing => return Err(damaged(self.path, offset, &format!("event {expected} is missing"))),
                Found::Unreadable => return Err(damaged(self.path, offset, "the record header is damaged")),
            };
            let is_later = header.first > expected;
            match header.kind {
                FrameKind::Records | FrameKind::Removed if after_gap && is_later => {
                    return Ok(Some(Span::Lost(self.skip_to(header.first))));
                }
                FrameKind::Records if header.first == expected => {
                    self.next = FrameStart { offset: offset + header.size(), event: header.after() };
                    return Ok(Some(Span::Stored(offset, header)));
                }
                FrameKind::Records => {
                    return Err(damaged(
                        self.path,
                        offset,
                        &format!("found event {} instead of {expected}", header.first),
                    ));
                }
                FrameKind::Removed if is_later => return Ok(Some(Span::Removed(self.skip_to(header.first)))),
                FrameKind::Gap => after_gap = true,
                FrameKind::Removed | FrameKind::CarriedMarks | FrameKind::Closed => {}
            }
            self.next.offset += header.size();
        }
        Ok(None)
    }

    fn skip_to(&mut self, number: u64) -> u64 {
        self.next.event = number.min(self.limit);
        self.next.event
    }

    /// Returns the contents of a stored span.
    pub(super) fn contents(&mut self, offset: u64, header: &FrameHeader) -> Result<&[u8], StoreError> {
        let path = self.path;
        let contents = self.walk.contents(offset, header).map_err(|error| failed(path, error))?;
        contents.ok_or_else(|| wrong_checksum(path, offset))
    }
}

pub(super) fn failed(path: &str, error: io::Error) -> StoreError {
    io_error(format!("reading {path}"), error)
}

pub(super) fn wrong_checksum(path: &str, offset: u64) -> StoreError {
    damaged(path, offset, "the checksum of the record is wrong")
}

pub(super) fn undecodable(path: &str, offset: u64) -> StoreError {
    damaged(path, offset, "the record is intact, but this version cannot decode it")
}
