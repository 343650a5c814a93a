use std::path::Path;
use std::sync::Arc;

use super::copy::copy;
use super::error::io_error;
use super::frame::{ALIGNMENT, FrameHeader, FrameKind, HEADER, Location, frame};
use super::log::DiskLog;
use super::options::DiskLogOptions;
use super::recover::{gap, segment_numbers, why_damaged};
use super::scan::{Hole, Scan, scan};
use super::segment::{BadHeader, SEGMENT_HEADER, SegmentHeader, create, name_of};
use super::walk::Walk;
use super::{File, Files, Folder};
use crate::{Append, EventLog, Mark, StoreError, StoreErrorKind};

/// A damaged part of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Damage {
    /// The path of the segment's file.
    pub file: String,
    /// The offset in the file.
    pub offset: u64,
    /// The number of unreadable bytes.
    pub bytes: u64,
    /// The number of lost events, as far as the surrounding records show it.
    pub events: u64,
    /// A description of the damage.
    pub why: String,
}

/// Checks the whole log in the folder `dir` without changing it. An incomplete write that a crash has left at the end
/// is no damage: opening the log removes it.
///
/// # Errors
/// [`StoreErrorKind::InUse`] when a process has the log open; others when the log cannot be read.
pub fn inspect(dir: impl AsRef<Path>) -> Result<Vec<Damage>, StoreError> {
    inspect_in(&folder(dir.as_ref())?)
}

/// Like [`inspect`], for other [`Files`].
///
/// # Errors
/// Those of [`inspect`].
pub fn inspect_in(files: &dyn Files) -> Result<Vec<Damage>, StoreError> {
    let _lock = files.lock()?;
    Ok(examine(files)?.findings.into_iter().map(|finding| finding.damage).collect())
}

/// Removes the damaged parts from the log in the folder `dir` and returns them. Readers skip them and get the number of
/// lost events. Nothing else changes.
///
/// There is no undo, so ask the user first. The removed bytes are kept next to the segment in files named
/// `<segment>.<offset>.damaged`. Lost marks are restored from other segments; a source whose mark is nowhere else
/// starts without a cursor.
///
/// # Errors
/// [`StoreErrorKind::InUse`] when a process has the log open; [`StoreErrorKind::Damaged`] when a part cannot be
/// repaired; others when the log cannot be read or written. Completed repairs stay.
pub fn repair(dir: impl AsRef<Path>) -> Result<Vec<Damage>, StoreError> {
    repair_in(Arc::new(folder(dir.as_ref())?))
}

/// Like [`repair`], for other [`Files`].
///
/// # Errors
/// Those of [`repair`].
pub fn repair_in(files: Arc<dyn Files>) -> Result<Vec<Damage>, StoreError> {
    let lock = files.lock()?;
    let Examined { findings, marks } = examine(&*files)?;
    for finding in &findings {
        fix(&*files, finding)?;
    }
    drop(lock);
    if !findings.is_empty() {
        restore_marks(files, marks)?;
    }
    Ok(findings.into_iter().map(|finding| finding.damage).collect())
}

fn folder(dir: &Path) -> Result<Folder, StoreError> {
    if !dir.is_dir() {
        return Err(StoreError::new(StoreErrorKind::Invalid, format!("{} is not a folder", dir.display())));
    }
    Folder::at(dir).map_err(|error| io_error(format!("opening {}", dir.display()), error))
}

struct Finding {
    damage: Damage,
    segment: u64,
    fix: Fix,
}

enum Fix {
    /// Replace the hole by a gap.
    Gap(Hole),
    /// Write a new segment header.
    Header(SegmentHeader),
    /// Create an empty segment for a missing or unreadable one.
    Segment(SegmentHeader),
}

#[derive(Default)]
struct Examined {
    findings: Vec<Finding>,
    marks: Vec<Mark>,
}

struct Segment {
    number: u64,
    path: String,
    file: Box<dyn File>,
    header: Result<SegmentHeader, BadHeader>,
}

fn examine(files: &dyn Files) -> Result<Examined, StoreError> {
    let mut examined = Examined::default();
    let numbers = segment_numbers(files)?;
    let mut segments: Vec<Segment> = Vec::new();
    for number in numbers {
        let segment = Segment::open(files, number)?;
        // Opening the log removes the segments that a compacted one has replaced.
        segments.retain(|earlier| earlier.number < segment.covers_from());
        segments.push(segment);
    }
    // The number of the previous segment, and the number after its last event.
    let mut previous: Option<(u64, u64)> = None;
    for (index, segment) in segments.iter().enumerate() {
        let following = segments.get(index + 1);
        let first = segment.first_event(previous)?;
        if let Some((number, after)) = previous {
            for missing in number + 1..segment.covers_from() {
                examined.add_missing(files, missing, after, first.saturating_sub(after));
            }
        }
        let limit = following.map(|following| following.first_event(None)).transpose()?;
        let scan = segment.scan(first, limit.unwrap_or(u64::MAX))?;
        if scan.records.is_empty() {
            examined.add_unreadable(segment, &scan, first, limit.unwrap_or(first));
        } else {
            examined.check_header(segment, first);
            let is_followed = following.is_some_and(|following| following.covers_from() == segment.number + 1);
            examined.check_frames(segment, &scan, limit.filter(|_| is_followed), limit.is_none())?;
        }
        previous = Some((segment.number, scan.after));
        examined.marks.extend(scan.marks);
    }
    Ok(examined)
}

impl Segment {
    fn open(files: &dyn Files, number: u64) -> Result<Self, StoreError> {
        let name = name_of(number);
        let path = files.path(&name);
        let failed = |error| io_error(format!("reading {path}"), error);
        let file = files.open(&name, false).map_err(failed)?;
        let mut start = [0; SEGMENT_HEADER];
        let read = file.read_at(&mut start, 0).map_err(failed)?;
        let header = SegmentHeader::from_bytes(&start[..read], number);
        if let Err(bad @ BadHeader::Format(_)) = header {
            return Err(bad.error(&path));
        }
        Ok(Self { number, path, file, header })
    }

    fn covers_from(&self) -> u64 {
        self.header.map_or(self.number, SegmentHeader::covers_from)
    }

    /// Returns the number of its first event, from the header, the frames or the end of the previous segment.
    fn first_event(&self, previous: Option<(u64, u64)>) -> Result<u64, StoreError> {
        if let Ok(header) = self.header {
            return Ok(header.first);
        }
        let scan = self.scan(0, u64::MAX)?;
        let is_numbered = |kind| matches!(kind, FrameKind::CarriedMarks | FrameKind::Records);
        let first = scan.records.iter().find(|record| is_numbered(record.kind)).map(|record| record.first);
        Ok(first.or(previous.map(|(_, after)| after)).unwrap_or(1))
    }

    fn scan(&self, first: u64, limit: u64) -> Result<Scan, StoreError> {
        Walk::new(&*self.file, self.number)
            .and_then(|mut walk| scan(&mut walk, first, limit))
            .map_err(|error| io_error(format!("reading {}", self.path), error))
    }
}

impl Examined {
    fn add_missing(&mut self, files: &dyn Files, segment: u64, first: u64, events: u64) {
        let why = "the file is missing".to_owned();
        let damage = Damage { file: files.path(&name_of(segment)), offset: 0, bytes: 0, events, why };
        self.findings.push(Finding { damage, segment, fix: Fix::Segment(SegmentHeader::new(segment, first)) });
    }

    /// Adds a segment without readable records. Even one without events begins with marks.
    fn add_unreadable(&mut self, segment: &Segment, scan: &Scan, first: u64, limit: u64) {
        let (offset, why) = match segment.header {
            Ok(_) => (SEGMENT_HEADER as u64, "no record is readable".to_owned()),
            Err(bad) => (0, bad.why()),
        };
        let bytes = scan.tail.map_or(0, |tail| tail.end - offset);
        let damage = Damage { file: segment.path.clone(), offset, bytes, events: limit.saturating_sub(first), why };
        let header = segment.header.unwrap_or(SegmentHeader::new(segment.number, first));
        self.findings.push(Finding { damage, segment: segment.number, fix: Fix::Segment(header) });
    }

    fn check_header(&mut self, Segment { number, path, header, .. }: &Segment, first: u64) {
        let Err(bad) = header else { return };
        let damage = Damage { file: path.clone(), offset: 0, bytes: SEGMENT_HEADER as u64, events: 0, why: bad.why() };
        let header = SegmentHeader::new(*number, first);
        self.findings.push(Finding { damage, segment: *number, fix: Fix::Header(header) });
    }

    /// `limit` is the number of the first event in the next segment. The last segment may end in an incomplete write.
    fn check_frames(
        &mut self,
        segment: &Segment,
        scan: &Scan,
        limit: Option<u64>,
        is_last: bool,
    ) -> Result<(), StoreError> {
        let ends_early = limit.is_some_and(|limit| scan.after < limit);
        let ends_with_gap = scan.records.last().is_some_and(|record| record.kind == FrameKind::Gap);
        let missing_end = Hole { start: scan.end, end: scan.end, expected: scan.after };
        let mut holes = scan.holes.clone();
        if is_last || ends_early {
            holes.extend(scan.tail.or((ends_early && !ends_with_gap).then_some(missing_end)));
        }
        for hole in holes {
            if is_last && hole.start >= scan.proven && hole.start < hole.end {
                continue;
            }
            let later = scan.records.iter().find(|record| record.start >= hole.end && record.kind != FrameKind::Gap);
            let next = later.map(|record| record.first).or(limit).unwrap_or(hole.expected);
            let damage = Damage {
                file: segment.path.clone(),
                offset: hole.start,
                bytes: hole.end - hole.start,
                events: next.saturating_sub(hole.expected),
                why: why_damaged(&*segment.file, &segment.path, segment.number, hole)?,
            };
            self.findings.push(Finding { damage, segment: segment.number, fix: Fix::Gap(hole) });
        }
        Ok(())
    }
}

fn fix(files: &dyn Files, Finding { damage, segment, fix }: &Finding) -> Result<(), StoreError> {
    let failed = |error| io_error(format!("repairing {}", damage.file), error);
    let name = name_of(*segment);
    let (bytes, offset) = match fix {
        Fix::Segment(header) => {
            if damage.bytes > 0 {
                let file = files.open(&name, false).map_err(failed)?;
                keep_copy(files, &*file, &name, damage).map_err(failed)?;
            }
            let mut start = header.with_marks(&[])?;
            let at = Location { segment: *segment, offset: start.len() as u64 };
            start.extend(frame(FrameHeader::empty(FrameKind::Gap, header.first), &[], at).unwrap_or_default());
            return create(files, *segment, &start, start.len() as u64).map(drop);
        }
        Fix::Header(header) => (header.to_bytes().to_vec(), 0),
        Fix::Gap(hole) => {
            // The end of a segment has room for a gap, even if the file was truncated.
            let end = hole.end.max(hole.start + HEADER as u64).next_multiple_of(ALIGNMENT as u64);
            let gap = gap(&Hole { end, ..*hole }).ok_or_else(|| failed(std::io::ErrorKind::InvalidData.into()))?;
            (gap.to_bytes(Location { segment: *segment, offset: hole.start }).to_vec(), hole.start)
        }
    };
    let file = files.open(&name, false).map_err(failed)?;
    keep_copy(files, &*file, &name, damage).map_err(failed)?;
    file.write_at(&bytes, offset).and_then(|()| file.sync_data()).map_err(failed)
}

/// Copies the damaged bytes to a separate file.
fn keep_copy(files: &dyn Files, file: &dyn File, name: &str, damage: &Damage) -> std::io::Result<()> {
    let kept = files.open(&format!("{name}.{}.damaged", damage.offset), true)?;
    let end = (damage.offset + damage.bytes).min(file.length()?);
    copy(file, damage.offset..end, &*kept, 0)?;
    kept.sync_data()?;
    files.sync()
}

/// Appends all marks that were found, in case the current one was in a damaged part.
fn restore_marks(files: Arc<dyn Files>, marks: Vec<Mark>) -> Result<(), StoreError> {
    // A small segment, because the next append may begin another one.
    let (log, mut driver) = DiskLog::driven(files, DiskLogOptions::new().with_segment_bytes(0))?;
    if !marks.is_empty() {
        let mut append = log.append(Append::new().with_marks(marks));
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        loop {
            match append.as_mut().poll(&mut context) {
                std::task::Poll::Ready(appended) => break appended.map(drop)?,
                std::task::Poll::Pending => driver.turn(),
            };
        }
    }
    driver.close();
    Ok(())
}
