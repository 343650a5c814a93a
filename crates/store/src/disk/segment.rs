//! Segment files: names, headers, and the one that is written to.

use std::io;

use crc32c::crc32c;

use super::batch::encode_marks;
use super::error::io_error;
use super::frame::{FrameHeader, FrameKind, HEADER, Location, frame};
use super::{File, Files};
use crate::{Mark, StoreError, StoreErrorKind};

/// The size of a segment header in bytes. The frame with the carried marks follows.
pub(super) const SEGMENT_HEADER: usize = 64;
/// The format of a segment as it was appended to, and of a compacted one.
const FORMAT: u32 = 1;
const COMPACTED_FORMAT: u32 = 2;
const MAGIC: [u8; 8] = *b"TIDELOG\n";
const SUFFIX: &str = ".log";
/// The name of a segment that is being created. It is not part of the log yet.
pub(super) const UNFINISHED: &str = "new.tmp";

/// Returns the file name of a segment.
pub(super) fn name_of(segment: u64) -> String {
    format!("{segment:010}{SUFFIX}")
}

/// Returns the number of the segment with this file name; `None` for other files.
pub(super) fn number_of(name: &str) -> Option<u64> {
    let segment = name.strip_suffix(SUFFIX)?.parse().ok()?;
    (name_of(segment) == name).then_some(segment)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SegmentHeader {
    /// The number of the segment. Segments are numbered without gaps, apart from those that a compacted one replaces.
    pub(super) segment: u64,
    /// The number of its first event.
    pub(super) first: u64,
    /// For a compacted segment: the number of the first segment that it replaces.
    pub(super) replaces: Option<u64>,
}

impl SegmentHeader {
    pub(super) fn new(segment: u64, first: u64) -> Self {
        Self { segment, first, replaces: None }
    }

    /// Returns the lowest segment number whose events it has.
    pub(super) fn covers_from(self) -> u64 {
        self.replaces.unwrap_or(self.segment)
    }

    /// Returns the header, followed by the frame with the current marks.
    pub(super) fn with_marks(self, marks: &[Mark]) -> Result<Vec<u8>, StoreError> {
        let mut contents = Vec::new();
        encode_marks(&mut contents, marks);
        let at = Location { segment: self.segment, offset: SEGMENT_HEADER as u64 };
        let marks = frame(FrameHeader::empty(FrameKind::CarriedMarks, self.first), &contents, at)
            .ok_or_else(|| StoreError::new(StoreErrorKind::Invalid, "the marks take more than 4 GiB"))?;
        Ok([&self.to_bytes()[..], &marks].concat())
    }

    pub(super) fn to_bytes(self) -> [u8; SEGMENT_HEADER] {
        let mut bytes = [0; SEGMENT_HEADER];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..12].copy_from_slice(&self.replaces.map_or(FORMAT, |_| COMPACTED_FORMAT).to_le_bytes());
        bytes[16..24].copy_from_slice(&self.segment.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.first.to_le_bytes());
        bytes[32..40].copy_from_slice(&self.replaces.unwrap_or(0).to_le_bytes());
        let checksum = crc32c(&bytes[..SEGMENT_HEADER - 4]);
        bytes[SEGMENT_HEADER - 4..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Reads the header of the segment numbered `segment`.
    pub(super) fn from_bytes(bytes: &[u8], segment: u64) -> Result<Self, BadHeader> {
        let bytes: &[u8; SEGMENT_HEADER] = bytes.first_chunk().ok_or(BadHeader::Damaged)?;
        let (covered, checksum) = bytes.split_at(SEGMENT_HEADER - 4);
        if bytes[..8] != MAGIC || checksum != crc32c(covered).to_le_bytes() {
            return Err(BadHeader::Damaged);
        }
        let number = |at: usize| bytes[at..].first_chunk().copied().map(u64::from_le_bytes).ok_or(BadHeader::Damaged);
        let replaces = match bytes[8..].first_chunk().copied().map(u32::from_le_bytes) {
            Some(FORMAT) => None,
            Some(COMPACTED_FORMAT) => Some(number(32)?),
            Some(format) => return Err(BadHeader::Format(format)),
            None => return Err(BadHeader::Damaged),
        };
        let header = Self { segment: number(16)?, first: number(24)?, replaces };
        if header.segment == segment { Ok(header) } else { Err(BadHeader::Other(header.segment)) }
    }
}

/// A problem with a segment header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BadHeader {
    Damaged,
    /// The segment has another format.
    Format(u32),
    /// The file contains the segment with this number.
    Other(u64),
}

impl BadHeader {
    pub(super) fn why(self) -> String {
        match self {
            Self::Damaged => "the segment header is damaged".to_owned(),
            Self::Other(found) => format!("the file contains segment {found}; it was renamed"),
            Self::Format(found) => {
                format!("unsupported log format {found}; this version reads up to format {COMPACTED_FORMAT}")
            }
        }
    }

    pub(super) fn error(self, path: &str) -> StoreError {
        let kind = if let Self::Format(_) = self { StoreErrorKind::Invalid } else { StoreErrorKind::Damaged };
        StoreError::new(kind, format!("{path} at byte 0: {}", self.why()))
    }
}

/// Creates a segment that begins with `start` and reserves `size` bytes for it. The file gets its name once its
/// contents are durable.
pub(super) fn create(files: &dyn Files, segment: u64, start: &[u8], size: u64) -> Result<Box<dyn File>, StoreError> {
    let name = name_of(segment);
    let created = (|| {
        let file = files.open(UNFINISHED, true)?;
        file.allocate(size)?;
        file.write_at(start, 0)?;
        file.sync_data()?;
        files.rename(UNFINISHED, &name)?;
        files.sync()?;
        Ok(file)
    })();
    created.map_err(|error: io::Error| {
        // The disk may be full: free the space.
        let _ = files.remove(UNFINISHED);
        io_error(format!("creating {} ({size} bytes)", files.path(&name)), error)
    })
}

/// The segment that is written to.
#[derive(Debug)]
pub(super) struct ActiveSegment {
    pub(super) file: Box<dyn File>,
    pub(super) path: String,
    pub(super) number: u64,
    /// The end of the durable frames.
    pub(super) end: u64,
    /// The reserved size of the file.
    pub(super) size: u64,
}

impl ActiveSegment {
    /// Returns the space for new frames, with room left for the frame that closes the log.
    pub(super) fn room(&self) -> u64 {
        self.size.saturating_sub(self.end + HEADER as u64)
    }

    /// Writes after the durable frames.
    pub(super) fn write(&self, bytes: &[u8]) -> Result<(), StoreError> {
        self.file.write_at(bytes, self.end).map_err(|error| io_error(format!("writing {}", self.path), error))
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.file.sync_data().map_err(|error| io_error(format!("syncing {}", self.path), error))
    }

    /// Makes everything up to `end` durable.
    pub(super) fn sync_to(&mut self, end: u64, folder: &dyn Files) -> Result<(), StoreError> {
        self.sync()?;
        let verified = self.file.verify().and_then(|()| folder.verify());
        verified.map_err(|error| io_error(format!("writing {}", self.path), error))?;
        self.end = end;
        Ok(())
    }

    /// Truncates the file to its durable frames. If that fails, readers skip the rest.
    pub(super) fn truncate(self) {
        let _ = self.file.set_length(self.end);
    }

    /// Marks all of the segment as durable. `next` is the number of the next event.
    pub(super) fn close(self, next: u64) -> Result<(), StoreError> {
        let at = Location { segment: self.number, offset: self.end };
        self.write(&FrameHeader::empty(FrameKind::Closed, next).to_bytes(at))?;
        self.sync()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_parsed() {
        assert_eq!(name_of(7), "0000000007.log");
        for segment in [0, 7, 9_999_999_999, u64::MAX] {
            assert_eq!(number_of(&name_of(segment)), Some(segment));
        }
        for other in ["lock", "7.log", "+000000007.log", "0000000007.log.1", UNFINISHED, ".log"] {
            assert_eq!(number_of(other), None, "{other}");
        }
    }

    #[test]
    fn headers_with_a_flipped_bit_are_damaged() {
        let header = SegmentHeader { segment: 7, first: 1_000, replaces: Some(5) };
        let bytes = header.to_bytes();
        assert_eq!(SegmentHeader::from_bytes(&bytes, 7), Ok(header));
        for bit in 0..SEGMENT_HEADER * 8 {
            let mut flipped = bytes;
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(SegmentHeader::from_bytes(&flipped, 7), Err(BadHeader::Damaged), "bit {bit}");
        }
    }

    #[test]
    fn renamed_segments_and_other_formats_are_reported() {
        let mut bytes = SegmentHeader::new(7, 1_000).to_bytes();
        assert_eq!(SegmentHeader::from_bytes(&bytes, 8), Err(BadHeader::Other(7)));
        bytes[8] = 3;
        let checksum = crc32c(&bytes[..SEGMENT_HEADER - 4]);
        bytes[SEGMENT_HEADER - 4..].copy_from_slice(&checksum.to_le_bytes());
        let error = SegmentHeader::from_bytes(&bytes, 7).unwrap_err().error("journal/0000000007.log");
        let expected = "journal/0000000007.log at byte 0: unsupported log format 3; this version reads up to format 2";
        assert_eq!(error.to_string(), expected);
    }
}
