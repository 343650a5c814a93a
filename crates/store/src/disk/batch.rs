//! Encodes an append as one frame, or as several if it is large.

use crc32c::crc32c;
use tidegate_event::{Cursor, EncodedLabels, Name};

use super::bytes::{Input, put_text, put_varint};
use super::encode::encode;
use super::frame::{ALIGNMENT, FrameHeader, FrameKind, HEADER, Location};
use super::view::FrameStart;
use crate::{EventBatch, Mark, StoreError, StoreErrorKind};

/// A frame ends after this many bytes. Readers load whole frames, so this and the largest event limit their memory.
pub(super) const FRAME_BYTES: usize = 64 * 1024;
/// The maximum size of an append: offsets within a write have 32 bits.
const MAX_BYTES: usize = 1 << 30;
/// The size of a typical event, to reserve memory.
const TYPICAL_EVENT: usize = 160;
/// The size of the length before each event.
pub(super) const LENGTH: usize = 4;

/// An encoded append.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) bytes: Vec<u8>,
    /// The frames, by their offset in `bytes`. [`place`](Self::place) completes the headers.
    frames: Vec<(usize, FrameHeader)>,
    /// The offset in the segment.
    start: u64,
    pub(super) events: Vec<EventBatch>,
    pub(super) marks: Vec<Mark>,
}

impl Batch {
    /// Encodes events and marks. Reuses the memory of `buffer`.
    pub(super) fn new(events: Vec<EventBatch>, marks: Vec<Mark>, mut buffer: Vec<u8>) -> Result<Self, StoreError> {
        buffer.clear();
        let mut batch = Self { bytes: buffer, frames: Vec::new(), start: 0, events, marks };
        batch.bytes.reserve(HEADER + TYPICAL_EVENT * batch.count());
        batch.encode()?;
        Ok(batch)
    }

    fn encode(&mut self) -> Result<(), StoreError> {
        let mut start = begin_frame(&mut self.bytes, &self.marks);
        let mut count: u16 = 0;
        let mut labels = EncodedLabels::default();
        for event in self.events.iter().flat_map(EventBatch::iter) {
            if count == u16::MAX || (count > 0 && self.bytes.len() - start >= FRAME_BYTES) {
                self.frames.push(end_frame(&mut self.bytes, start, count)?);
                start = begin_frame(&mut self.bytes, &[]);
                count = 0;
            }
            let at = self.bytes.len();
            self.bytes.extend_from_slice(&[0; LENGTH]);
            encode(event, &mut self.bytes, &mut labels);
            let length = u32::try_from(self.bytes.len() - at - LENGTH).map_err(|_| too_large(self.bytes.len()))?;
            self.bytes[at..at + LENGTH].copy_from_slice(&length.to_le_bytes());
            count += 1;
        }
        self.frames.push(end_frame(&mut self.bytes, start, count)?);
        if self.bytes.len() > MAX_BYTES {
            return Err(too_large(self.bytes.len()));
        }
        if let Some((_, header)) = self.frames.first_mut() {
            header.begins = true;
        }
        if let Some((_, header)) = self.frames.last_mut() {
            header.ends = true;
        }
        Ok(())
    }

    /// The number of events.
    pub(super) fn count(&self) -> usize {
        self.events.iter().map(EventBatch::len).sum()
    }

    /// The size in a segment.
    pub(super) fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Completes the frame headers for a location. `write` is the offset at which the write begins, `first` the number
    /// of the first event.
    pub(super) fn place(&mut self, at: Location, write: u64, mut first: u64) {
        self.start = at.offset;
        for (start, header) in &mut self.frames {
            let offset = at.offset + *start as u64;
            header.first = first;
            // A write contains at most one large append, so it is far smaller than 4 GiB.
            header.back = u32::try_from(offset - write).unwrap_or(u32::MAX);
            first = header.after();
            let bytes = header.to_bytes(Location { offset, ..at });
            self.bytes[*start..*start + HEADER].copy_from_slice(&bytes);
        }
    }

    /// Returns where its frames are in the segment.
    pub(super) fn frames(&self) -> impl Iterator<Item = FrameStart> {
        self.frames.iter().map(|(at, header)| FrameStart { offset: self.start + *at as u64, event: header.first })
    }
}

pub(super) fn begin_frame(bytes: &mut Vec<u8>, marks: &[Mark]) -> usize {
    let start = bytes.len();
    bytes.resize(start + HEADER, 0);
    encode_marks(bytes, marks);
    start
}

pub(super) fn end_frame(bytes: &mut Vec<u8>, start: usize, count: u16) -> Result<(usize, FrameHeader), StoreError> {
    bytes.resize(bytes.len().next_multiple_of(ALIGNMENT), 0);
    let contents = &bytes[start + HEADER..];
    let length = u32::try_from(contents.len()).map_err(|_| too_large(contents.len()))?;
    let header = FrameHeader::empty(FrameKind::Records, 0);
    Ok((start, FrameHeader { count, length, checksum: crc32c(contents), ..header }))
}

fn too_large(bytes: usize) -> StoreError {
    let context = format!("the append has {bytes} bytes; at most {MAX_BYTES} are allowed");
    StoreError::new(StoreErrorKind::Invalid, context)
}

pub(super) fn encode_marks(bytes: &mut Vec<u8>, marks: &[Mark]) {
    put_varint(bytes, marks.len() as u64);
    for Mark { name, number, cursor } in marks {
        put_text(bytes, name);
        put_varint(bytes, *number);
        put_text(bytes, cursor.as_str());
    }
}

fn decode_marks(input: &mut Input<'_>) -> Option<Vec<Mark>> {
    let count = input.varint()?;
    let mut marks = Vec::new();
    for _ in 0..count {
        let name = Name::from(input.text()?);
        marks.push(Mark { name, number: input.varint()?, cursor: Cursor::new(input.text()?) });
    }
    Some(marks)
}

/// Decodes the marks in the contents of a frame; `None` if they are invalid.
pub(super) fn marks_of(contents: &[u8]) -> Option<Vec<Mark>> {
    decode_marks(&mut Input::new(contents))
}

/// Returns the offset of the first event in the contents of a frame, and its `count` events. `None` stands for invalid data.
pub(super) fn encoded_events(contents: &[u8], count: u16) -> Option<(usize, impl Iterator<Item = Option<&[u8]>>)> {
    let mut input = Input::new(contents);
    // The marks, which are skipped.
    for _ in 0..input.varint()? {
        input.bytes()?;
        input.varint()?;
        input.bytes()?;
    }
    Some((contents.len() - input.len(), (0..count).map(move |_| next_event(&mut input))))
}

pub(super) fn next_event<'a>(input: &mut Input<'a>) -> Option<&'a [u8]> {
    let length = u32::from_le_bytes(input.array()?);
    input.take(usize::try_from(length).ok()?)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use chrono::DateTime;
    use tidegate_event::{Labels, Resource, Sample};

    use super::super::decode::{Names, decode};
    use super::*;

    #[test]
    fn each_frame_with_shared_labels_can_be_decoded_alone() {
        let labels = ["a", "b"].map(|letter| Labels::from_iter([("queue", letter.repeat(FRAME_BYTES / 3))]));
        let mut expected = Vec::new();
        for (value, labels) in (0..8).zip(labels.iter().cycle()) {
            let sample = Sample::new("length", Resource::new(), f64::from(value), "1", DateTime::UNIX_EPOCH).unwrap();
            expected.push(Arc::new(sample.with_labels(labels.clone()).into()));
        }
        let batch = Batch::new(EventBatch::divide(expected.clone()), Vec::new(), Vec::new()).unwrap();
        assert_eq!(batch.frames.len(), 3);

        let mut decoded = Vec::new();
        for (start, header) in &batch.frames {
            let contents = &batch.bytes[start + HEADER..];
            let (_, events) = encoded_events(contents, header.count).unwrap();
            decoded.extend(events.flatten().filter_map(|event| decode(event, &mut Names::default())).map(Arc::new));
        }
        assert_eq!(decoded, expected);
    }
}
