//! Opens a log and repairs what a crash may have left.

use std::collections::VecDeque;
use std::io;

use super::batch::marks_of;
use super::copy::rewrite;
use super::error::{damaged, io_error};
use super::frame::{FrameHeader, FrameKind, HEADER, Location};
use super::options::DiskLogOptions;
use super::scan::{Hole, Scan, scan};
use super::segment::{ActiveSegment, SEGMENT_HEADER, SegmentHeader, UNFINISHED, name_of, number_of};
use super::view::{FrameStart, Segment, View};
use super::walk::{Found, Walk};
use super::{File, Files};
use crate::{Mark, StoreError, StoreErrorKind};

/// The data removed from a log when it was opened. It was being written when the process or the machine stopped, and no
/// append had reported it as durable.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovered {
    /// The removed parts, in the order of the file.
    pub cuts: Vec<Cut>,
}

impl Recovered {
    /// Returns whether nothing was removed.
    pub fn is_clean(&self) -> bool {
        self.cuts.is_empty()
    }
}

/// A removed part of a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cut {
    /// The path of the segment's file.
    pub file: String,
    /// The offset in the file.
    pub offset: u64,
    /// The length in bytes.
    pub bytes: u64,
}

/// The state of a log after opening it.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) view: View,
    pub(super) active: Option<ActiveSegment>,
    pub(super) recovered: Recovered,
}

/// Reads the headers of all segments and all of the last one. Only the last one can end in an incomplete write, because
/// the others were durable when their successor was created. Damage in the others is reported when they are read.
pub(super) fn recover(files: &dyn Files, options: &DiskLogOptions) -> Result<Opened, StoreError> {
    let mut segments = VecDeque::new();
    let mut last: Option<(SegmentHeader, Box<dyn File>)> = None;
    let (mut marks, mut merged) = (Vec::new(), Vec::new());
    for number in segment_numbers(files)? {
        let (header, file, segment) = open_segment(files, number)?;
        while let Some(old) = segments.pop_back_if(|old: &mut Segment| old.number >= segment.replaces) {
            merged.push(old.number);
        }
        if let Some(previous) = segments.back() {
            check_order(files, previous, header)?;
        }
        if header.replaces.is_some() {
            marks.extend(carried_marks(&*file, number).unwrap_or_default());
        }
        last = Some((header, file));
        segments.push_back(segment);
    }
    let least_end = options.least_end.number();
    let Some((header, file)) = last else {
        let first = least_end.max(1);
        if first > 1 {
            tracing::warn!(
                log = files.path(""),
                first,
                "the log is empty, although events were read from it: undelivered events are lost"
            );
        }
        let view = View::new(segments, first, options.cache_bytes);
        return Ok(Opened { view, active: None, recovered: Recovered::default() });
    };
    let number = header.segment;
    let path = files.path(&name_of(number));
    let failed = |error| io_error(format!("opening {path}"), error);
    // A killed process may have left names that are not durable.
    files.sync().map_err(failed)?;
    // A crash has interrupted the compaction that replaced them.
    for name in merged.into_iter().map(name_of) {
        files
            .remove(&name)
            .and_then(|()| files.sync())
            .map_err(|error| io_error(format!("removing {}", files.path(&name)), error))?;
    }
    let mut walk = Walk::new(&*file, number).map_err(failed)?;
    let scan = scan(&mut walk, header.first, u64::MAX).map_err(failed)?;
    let size = walk.length();
    drop(walk);
    let cuts = remove_incomplete(&*file, &path, number, size, &scan)?;
    let (end, next) = skip_to(&path, &*file, number, &scan, least_end).map_err(failed)?;
    if let Some(segment) = segments.back_mut() {
        segment.end = end;
        for record in scan.records.iter().filter(|record| record.kind == FrameKind::Records) {
            segment.index(FrameStart { offset: record.start, event: record.first });
        }
    }
    let mut view = View::new(segments, next, options.cache_bytes);
    view.marks.merge(scan.marks);
    view.marks.merge(marks);
    let active = ActiveSegment { file, path, number, end, size: size.max(end) };
    Ok(Opened { view, active: Some(active), recovered: Recovered { cuts } })
}

/// Returns the numbers of all segments in order. Removes an unfinished one.
pub(super) fn segment_numbers(files: &dyn Files) -> Result<Vec<u64>, StoreError> {
    let names = files.list().map_err(|error| io_error(format!("listing {}", files.path("")), error))?;
    if names.iter().any(|name| name == UNFINISHED) {
        let removed = files.remove(UNFINISHED);
        removed.map_err(|error| io_error(format!("removing {}", files.path(UNFINISHED)), error))?;
    }
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| number_of(name)).collect();
    numbers.sort_unstable();
    Ok(numbers)
}

fn open_segment(files: &dyn Files, number: u64) -> Result<(SegmentHeader, Box<dyn File>, Segment), StoreError> {
    let name = name_of(number);
    let path = files.path(&name);
    let failed = |error| io_error(format!("opening {path}"), error);
    let file = files.open(&name, false).map_err(failed)?;
    let mut start = [0; SEGMENT_HEADER + HEADER];
    let read = file.read_at(&mut start, 0).map_err(failed)?;
    let header = SegmentHeader::from_bytes(&start[..read], number).map_err(|bad| bad.error(&path))?;
    let at = Location { segment: number, offset: SEGMENT_HEADER as u64 };
    let marks = FrameHeader::from_bytes(&start[SEGMENT_HEADER..read.max(SEGMENT_HEADER)], at)
        .ok_or_else(|| damaged(&path, at.offset, "the marks at the start of the segment are damaged"))?;
    let length = file.length().map_err(failed)?;
    let segment = Segment::new(header, at.offset + marks.size(), length);
    Ok((header, file, segment))
}

/// Returns the marks at the start of a segment; `None` if they are unreadable.
fn carried_marks(file: &dyn File, segment: u64) -> Option<Vec<Mark>> {
    let (mut walk, offset) = (Walk::new(file, segment).ok()?, SEGMENT_HEADER as u64);
    let Found::Frame(header) = walk.find(offset).ok()? else { return None };
    marks_of(walk.contents(offset, &header).ok()??)
}

/// Checks that no segment is missing and that event numbers do not decrease.
fn check_order(files: &dyn Files, previous: &Segment, header: SegmentHeader) -> Result<(), StoreError> {
    if header.covers_from() != previous.number + 1 {
        let missing = files.path(&name_of(previous.number + 1));
        return Err(StoreError::new(StoreErrorKind::Damaged, format!("{missing} is missing")));
    }
    if header.first < previous.first {
        let why = format!("it begins with event {}, the previous segment with {}", header.first, previous.first);
        return Err(damaged(&files.path(&name_of(header.segment)), 0, &why));
    }
    Ok(())
}

/// Removes incomplete writes and makes the rest durable: it may have been written and never synced.
fn remove_incomplete(
    file: &dyn File,
    path: &str,
    segment: u64,
    size: u64,
    scan: &Scan,
) -> Result<Vec<Cut>, StoreError> {
    if let Some(hole) = scan.damage() {
        return Err(damaged(path, hole.start, &why_damaged(file, path, segment, hole)?));
    }
    let cut = |hole: &Hole| Cut { file: path.to_owned(), offset: hole.start, bytes: hole.end - hole.start };
    let cuts: Vec<Cut> = scan.holes.iter().chain(&scan.tail).map(cut).collect();
    let repaired = (|| {
        for hole in &scan.holes {
            let gap = gap(hole).ok_or(io::ErrorKind::InvalidData)?;
            file.write_at(&gap.to_bytes(Location { segment, offset: hole.start }), hole.start)?;
        }
        if scan.tail.is_some() {
            file.set_length(scan.end)?;
            file.allocate(size)?;
        }
        rewrite(file, scan.proven.min(scan.end)..scan.end)?;
        file.sync_data()
    })();
    repaired.map_err(|error| io_error(format!("opening {path}"), error))?;
    for Cut { file, offset, bytes } in &cuts {
        tracing::warn!(file, offset, bytes, "removed an incomplete write from the end of the log");
    }
    Ok(cuts)
}

/// Returns the end of the segment and the number of the next event, which is at least `least_end`.
///
/// The log may end before the position that its readers have reached: the disk lost data that it had reported as
/// durable, or the files are an older copy. Readers would skip new events with the same numbers.
fn skip_to(path: &str, file: &dyn File, segment: u64, scan: &Scan, least_end: u64) -> io::Result<(u64, u64)> {
    let (end, next) = (scan.end, scan.after);
    if least_end <= next {
        return Ok((end, next));
    }
    tracing::warn!(
        file = path,
        next,
        least_end,
        "the log ends before the position that its readers have reached; continuing after that position"
    );
    let gap = FrameHeader::empty(FrameKind::Gap, next);
    file.write_at(&gap.to_bytes(Location { segment, offset: end }), end)?;
    file.sync_data()?;
    Ok((end + HEADER as u64, least_end))
}

/// Returns the header of a gap that replaces `hole`. It does not prove that earlier data was durable.
pub(super) fn gap(hole: &Hole) -> Option<FrameHeader> {
    let length = (hole.end - hole.start).checked_sub(HEADER as u64)?;
    let back = u32::try_from(hole.start).unwrap_or(u32::MAX);
    let length = u32::try_from(length).ok()?;
    Some(FrameHeader { back, length, ..FrameHeader::empty(FrameKind::Gap, hole.expected) })
}

pub(super) fn why_damaged(file: &dyn File, path: &str, segment: u64, hole: Hole) -> Result<String, StoreError> {
    let failed = |error| io_error(format!("reading {path}"), error);
    let found = Walk::new(file, segment).and_then(|mut walk| walk.find(hole.start)).map_err(failed)?;
    Ok(match found {
        Found::Frame(header) if header.kind == FrameKind::Records && header.first != hole.expected => {
            format!("found event {} instead of {}", header.first, hole.expected)
        }
        Found::Frame(_) => "the checksum of the record is wrong, or a part is missing".to_owned(),
        Found::Nothing => format!("event {} is missing", hole.expected),
        Found::Unreadable => "the record header is damaged".to_owned(),
    })
}
