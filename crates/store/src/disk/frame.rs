//! Frames, the units of a segment: a header and checksummed contents. See `docs/internals/formats.md`.

use crc32c::{crc32c, crc32c_append};

/// The size of a frame header in bytes.
pub(super) const HEADER: usize = 32;
/// Frames start at multiples of this.
pub(super) const ALIGNMENT: usize = 8;

const MAGIC: [u8; 4] = *b"tgFr";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FrameKind {
    /// Marks and events of one append, or a part of them.
    Records,
    /// The marks at the time when the segment was created.
    CarriedMarks,
    /// Replaces damaged or incomplete data. The contents are ignored, and event numbers may skip some after it.
    Gap,
    /// Written when the log is closed: everything before is durable.
    Closed,
    /// A compaction has removed the events before its number.
    Removed,
}

impl FrameKind {
    const ALL: [Self; 5] = [Self::Records, Self::CarriedMarks, Self::Gap, Self::Closed, Self::Removed];

    fn byte(self) -> u8 {
        match self {
            Self::Records => 1,
            Self::CarriedMarks => 2,
            Self::Gap => 3,
            Self::Closed => 4,
            Self::Removed => 5,
        }
    }
}

/// The location of a frame. The header's checksum covers it, so a copy of a frame elsewhere (in a log line, say) is not
/// a frame.
#[derive(Debug, Clone, Copy)]
pub(super) struct Location {
    /// The number of the segment.
    pub(super) segment: u64,
    /// The offset in the segment's file.
    pub(super) offset: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FrameHeader {
    pub(super) kind: FrameKind,
    /// Whether this is the first frame of an append.
    pub(super) begins: bool,
    /// Whether this is the last frame of an append.
    pub(super) ends: bool,
    /// The number of events in the frame.
    pub(super) count: u16,
    /// The number of the first event in the frame, or of the next event if it has none.
    pub(super) first: u64,
    /// The distance to the start of the write that this frame is part of. Everything before that start was durable when
    /// the frame was written.
    pub(super) back: u32,
    /// The length of the contents with padding.
    pub(super) length: u32,
    /// The checksum of the contents. Unused in a [`FrameKind::Gap`].
    pub(super) checksum: u32,
}

impl FrameHeader {
    /// Creates the header of an empty frame.
    pub(super) fn empty(kind: FrameKind, first: u64) -> Self {
        Self { kind, begins: false, ends: false, count: 0, first, back: 0, length: 0, checksum: crc32c(&[]) }
    }

    /// The size of the whole frame.
    pub(super) fn size(&self) -> u64 {
        HEADER as u64 + u64::from(self.length)
    }

    /// The number after the last event.
    pub(super) fn after(&self) -> u64 {
        self.first + u64::from(self.count)
    }

    pub(super) fn to_bytes(self, at: Location) -> [u8; HEADER] {
        let mut bytes = [0; HEADER];
        bytes[..4].copy_from_slice(&MAGIC);
        bytes[4..8].copy_from_slice(&self.length.to_le_bytes());
        bytes[8] = self.kind.byte();
        bytes[9] = u8::from(self.begins) | u8::from(self.ends) << 1;
        bytes[10..12].copy_from_slice(&self.count.to_le_bytes());
        bytes[12..16].copy_from_slice(&self.back.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.first.to_le_bytes());
        bytes[24..28].copy_from_slice(&self.checksum.to_le_bytes());
        let checksum = header_checksum(&bytes[..28], at);
        bytes[28..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Reads a header; `None` if `bytes` do not start with a header written for this location.
    pub(super) fn from_bytes(bytes: &[u8], at: Location) -> Option<Self> {
        let bytes: &[u8; HEADER] = bytes.first_chunk()?;
        if bytes[..4] != MAGIC || u32_at(bytes, 28)? != header_checksum(&bytes[..28], at) {
            return None;
        }
        let header = Self {
            kind: FrameKind::ALL.into_iter().find(|kind| kind.byte() == bytes[8])?,
            begins: bytes[9] & 1 != 0,
            ends: bytes[9] & 2 != 0,
            count: u16::from_le_bytes(*bytes[10..].first_chunk()?),
            first: u64::from_le_bytes(*bytes[16..].first_chunk()?),
            back: u32_at(bytes, 12)?,
            length: u32_at(bytes, 4)?,
            checksum: u32_at(bytes, 24)?,
        };
        (u64::from(header.back) <= at.offset).then_some(header)
    }

    /// Whether `contents` match the checksum.
    pub(super) fn matches(&self, contents: &[u8]) -> bool {
        self.kind == FrameKind::Gap || crc32c(contents) == self.checksum
    }
}

fn u32_at(bytes: &[u8; HEADER], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes[at..].first_chunk()?))
}

fn header_checksum(header: &[u8], at: Location) -> u32 {
    let checksum = crc32c_append(crc32c(header), &at.segment.to_le_bytes());
    crc32c_append(checksum, &at.offset.to_le_bytes())
}

/// Whether `bytes` start like a frame.
pub(super) fn may_begin(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC)
}

/// Creates a frame with `contents`.
pub(super) fn frame(header: FrameHeader, contents: &[u8], at: Location) -> Option<Vec<u8>> {
    let mut bytes = vec![0; HEADER];
    bytes.extend_from_slice(contents);
    bytes.resize(bytes.len().next_multiple_of(ALIGNMENT), 0);
    let length = u32::try_from(bytes.len() - HEADER).ok()?;
    let header = FrameHeader { length, checksum: crc32c(&bytes[HEADER..]), ..header };
    bytes[..HEADER].copy_from_slice(&header.to_bytes(at));
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCATION: Location = Location { segment: 3, offset: 4_096 };

    fn header() -> FrameHeader {
        FrameHeader { begins: true, count: 513, back: 64, ..FrameHeader::empty(FrameKind::Records, u64::MAX - 7) }
    }

    #[test]
    fn headers_are_read_back_unchanged() {
        for kind in FrameKind::ALL {
            for (begins, ends) in [(false, false), (true, false), (false, true), (true, true)] {
                let header = FrameHeader { kind, begins, ends, ..header() };
                assert_eq!(FrameHeader::from_bytes(&header.to_bytes(LOCATION), LOCATION), Some(header));
            }
        }
    }

    #[test]
    fn headers_with_a_flipped_bit_are_rejected() {
        let bytes = header().to_bytes(LOCATION);
        for bit in 0..HEADER * 8 {
            let mut flipped = bytes;
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(FrameHeader::from_bytes(&flipped, LOCATION), None, "bit {bit}");
        }
    }

    #[test]
    fn headers_at_another_location_are_rejected() {
        let bytes = header().to_bytes(LOCATION);
        for at in [Location { offset: 4_104, ..LOCATION }, Location { segment: 4, ..LOCATION }] {
            assert_eq!(FrameHeader::from_bytes(&bytes, at), None);
        }
        assert_eq!(FrameHeader::from_bytes(&bytes[..HEADER - 1], LOCATION), None, "truncated");
    }
}
