//! Keeps a bulk log within its limit by rewriting old segments without the events that no reader waits for.
//!
//! Each step rewrites at most one segment, so that appends continue between the steps. Only when no segment has a delivered
//! event left does a step [drop waiting events](crate::eviction). A small segment is merged into its successor.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use tidegate_event::Cursor;

use super::Files;
use super::error::io_error;
use super::options::DiskLogOptions;
use super::queue::Shared;
use super::rewrite::Rewrite;
use super::segment::{SegmentHeader, UNFINISHED, name_of};
use super::spans::failed;
use super::view::{Segment, View};
use crate::eviction::{Eviction, Pass, Waiting};
use crate::{BulkKind, LogReader, Mark, StoreError};

/// The mark with the losses. A compacted segment carries it, so that it is durable together with the drop.
pub(super) const LOSSES_MARK: &str = "log/losses";

/// The contents of a segment at its last examination.
#[derive(Debug, Clone, Copy)]
pub(super) struct Examination {
    /// The [hash](progress_in) of the readers. The result holds while it stays the same.
    readers: u64,
    waiting: Waiting,
    /// Such a segment counts as waiting lines, and stays as it is until these are dropped.
    is_unreadable: bool,
}

/// A segment that is no longer written to, with the number after its last event.
type Finished = (Segment, u64);

/// Returns by how many bytes the log exceeds its limit. A large append counts as one segment until it can be examined.
pub(super) fn excess(view: &View, options: &DiskLogOptions) -> u64 {
    let beyond_segment = view.segments.back().map_or(0, |last| last.end.saturating_sub(options.segment_bytes()));
    (view.bytes() - beyond_segment).saturating_sub(options.drop_limit())
}

pub(super) struct Compaction<'a> {
    pub(super) shared: &'a Shared,
    pub(super) files: &'a dyn Files,
    pub(super) options: &'a DiskLogOptions,
    /// Receives the merged segments, whose files must be removed.
    pub(super) to_remove: &'a mut Vec<u64>,
}

impl Compaction<'_> {
    /// Does the next step. Returns `false` if there is none.
    pub(super) fn step(&mut self) -> Result<bool, StoreError> {
        let (readers, finished, excess) = {
            let state = self.shared.lock();
            let excess = excess(&state.view, self.options);
            let Some(readers) = state.readers.clone().filter(|_| excess > 0) else { return Ok(false) };
            let limits = state.view.segments.iter().skip(1).map(|segment| segment.first);
            (readers, state.view.segments.iter().cloned().zip(limits).collect::<Vec<Finished>>(), excess)
        };
        let Some((index, eviction)) = self.choose(&readers, &finished, excess) else { return Ok(false) };
        let is_small = |(segment, _): &Finished| {
            segment.end < self.options.segment_bytes() / 4 && segment.examination.is_some_and(|one| !one.is_unreadable)
        };
        let first = index.checked_sub(1).filter(|previous| is_small(&finished[*previous])).unwrap_or(index);
        self.compact(&readers, &finished[first..=index], eviction)?;
        Ok(true)
    }

    /// Returns the oldest segment that may have delivered events, or else the oldest one with events to drop.
    fn choose(&self, readers: &[LogReader], finished: &[Finished], excess: u64) -> Option<(usize, Option<Eviction>)> {
        let (mut total, mut all) = (Waiting::default(), Vec::new());
        for (index, (segment, limit)) in finished.iter().enumerate() {
            let progress = progress_in(readers, segment.first, *limit);
            let Some(Examination { waiting, .. }) = segment.examination.filter(|one| one.readers == progress) else {
                return Some((index, None));
            };
            total = Waiting { lines: total.lines + waiting.lines, samples: total.samples + waiting.samples };
            all.push(waiting);
        }
        let eviction = total.eviction(excess.max(self.options.segment_bytes()), self.options.drop_limit())?;
        Some((all.iter_mut().position(|waiting| *waiting.of(eviction.kind) > 0)?, Some(eviction)))
    }

    /// Replaces consecutive segments by one with the number of the last, if that frees space.
    fn compact(
        &mut self,
        readers: &[LogReader],
        old: &[Finished],
        eviction: Option<Eviction>,
    ) -> Result<(), StoreError> {
        let (Some((first, _)), Some((last, limit))) = (old.first(), old.last()) else { return Ok(()) };
        let losses = Arc::clone(&self.shared.lock().losses);
        let mut rewrite = Rewrite::new(Pass::new(readers, *limit, eviction, &losses), first.first);
        let examination = |segment: &Segment, limit, waiting, is_unreadable| {
            Some(Examination { readers: progress_in(readers, segment.first, limit), waiting, is_unreadable })
        };
        for (segment, limit) in old {
            let Err(error) = self.read(&mut rewrite, segment, *limit) else { continue };
            tracing::warn!(error = &error as &dyn std::error::Error, "cannot compact a segment");
            if eviction.is_some_and(|eviction| eviction.kind == BulkKind::Lines) && segment.number == last.number {
                rewrite.lose(segment.first, *limit)?;
            } else {
                let waiting = Waiting { lines: segment.end, samples: 0 };
                self.set_examination(segment, examination(segment, *limit, waiting, true));
                return Ok(());
            }
        }
        rewrite.remove_until(*limit)?;
        let examination = examination(first, *limit, rewrite.pass.kept, false);
        let bytes = last.end - last.start().offset;
        if old.len() == 1 && eviction.is_none() && rewrite.len() >= bytes - bytes / 64 {
            self.set_examination(last, examination);
            return Ok(());
        }
        let header = SegmentHeader { segment: last.number, first: first.first, replaces: Some(first.replaces) };
        self.replace(header, rewrite, examination, *limit)
    }

    fn read(&self, rewrite: &mut Rewrite<'_>, segment: &Segment, limit: u64) -> Result<(), StoreError> {
        let name = name_of(segment.number);
        let path = self.files.path(&name);
        let file = self.files.open(&name, false).map_err(|error| failed(&path, error))?;
        rewrite.add((&*file, &path), segment, limit)
    }

    fn set_examination(&self, segment: &Segment, examination: Option<Examination>) {
        if let Some(segment) = self.shared.lock().view.segment_mut(segment.number) {
            segment.examination = examination;
        }
    }

    /// Writes the compacted segment, and shows it to the readers.
    fn replace(
        &mut self,
        header: SegmentHeader,
        mut rewrite: Rewrite<'_>,
        examination: Option<Examination>,
        limit: u64,
    ) -> Result<(), StoreError> {
        // Serializing names and numbers cannot fail.
        let cursor = Cursor::new(serde_json::to_string(&rewrite.pass.losses).unwrap_or_default());
        let version = self.shared.lock().view.marks.get(LOSSES_MARK).map_or(0, |mark| mark.number) + 1;
        let mark = Mark { name: LOSSES_MARK.into(), number: version, cursor };
        let start = header.with_marks(std::slice::from_ref(&mark))?;
        let offset = start.len() as u64;
        let mut segment = Segment::new(header, offset, offset + rewrite.len());
        (segment.version, segment.examination) = (version, examination);
        let name = name_of(header.segment);
        let failed = |error| io_error(format!("compacting {}", self.files.path(&name)), error);
        let written = self.files.open(UNFINISHED, true).and_then(|file| {
            file.write_at(&start, 0)?;
            file.write_at(rewrite.place(&mut segment), offset)?;
            file.sync_data()?;
            self.shared.lock().is_renaming = true;
            self.files.rename(UNFINISHED, &name)
        });
        let mut state = self.shared.lock();
        state.is_renaming = false;
        if let Err(error) = written {
            drop(state);
            // The disk may be full: free the space.
            let _ = self.files.remove(UNFINISHED);
            return Err(failed(error));
        }
        let (replaced, uncached) = state.view.replace(segment, limit);
        let closed: Vec<_> = replaced.iter().map(|number| state.close(*number)).collect();
        state.view.marks.merge(vec![mark]);
        state.losses = Arc::new(rewrite.pass.losses);
        drop(state);
        drop((uncached, closed));
        self.to_remove.extend(replaced.into_iter().filter(|number| *number != header.segment));
        Ok(())
    }
}

/// Returns a hash of the readers that have not passed the events from `first` to `limit`. It ignores their progress within these
/// events, so that a slow reader does not cause one examination after the other.
fn progress_in(readers: &[LogReader], first: u64, limit: u64) -> u64 {
    let hash = |reader: &LogReader| {
        let mut hasher = DefaultHasher::new();
        (reader.selection.id, reader.delivered.number() > first).hash(&mut hasher);
        hasher.finish()
    };
    // A sum, because the order of the readers can change.
    readers.iter().filter(|reader| reader.delivered.number() < limit).map(hash).fold(0, u64::wrapping_add)
}
