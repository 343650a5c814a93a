//! Reads events that are no longer in memory, one request at a time.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use crc32c::crc32c;
use tidegate_event::{Event, Name};

use super::batch::{encoded_events, next_event};
use super::bytes::Input;
use super::cluster_index::ClusterIndex;
use super::decode::{Names, decode, peek};
use super::queue::{ReadRequest, Shared};
use super::segment::name_of;
use super::spans::{Span, Spans, failed, undecodable, wrong_checksum};
use super::view::{FrameStart, ReadPlan, add_to_index};
use super::{File, Files};
use crate::{BatchChunk, Chunk, Position, Selection, StoreError};

/// The number of segments whose cluster index stays in memory. Readers that recover together are in the same ones.
const INDEXES: usize = 4;

/// The location of an event, and the open file of its segment.
type Located = (ReadPlan, Arc<dyn File>);

#[derive(Debug)]
pub(super) struct Reader {
    shared: Arc<Shared>,
    files: Arc<dyn Files>,
    names: Names,
    /// By the number and the version of their segment, the last used one first.
    indexes: VecDeque<((u64, u64), ClusterIndex)>,
}

impl Reader {
    pub(super) fn new(shared: Arc<Shared>, files: Arc<dyn Files>) -> Self {
        Self { shared, files, names: Names::default(), indexes: VecDeque::new() }
    }

    /// Handles the next request. Returns whether there was one.
    pub(super) fn turn(&mut self) -> bool {
        let Some(request) = self.shared.lock().reads.pop_front() else { return false };
        if !request.reply.is_closed() {
            let chunk = self.read(&request);
            let _ = request.reply.send(chunk);
        }
        true
    }

    /// Handles requests until the log is closed.
    pub(super) fn run(mut self) {
        loop {
            drop(self.shared.wait(&self.shared.read_requested, |state| !state.reads.is_empty() || state.stopped));
            if !self.turn() {
                return;
            }
        }
    }

    fn read(&mut self, request: &ReadRequest) -> Result<Option<BatchChunk>, StoreError> {
        let Some((plan, file)) = self.open(request.number)? else { return Ok(None) };
        let path = self.files.path(&name_of(plan.segment));
        let selection = request.selection.as_deref();
        let index = match selection.and_then(|selection| selection.clusters.as_deref()) {
            Some(clusters) => Some((index_of(&mut self.indexes, (&*file, &path), plan)?, clusters)),
            None => None,
        };
        let mut segment = SegmentRead {
            file: &*file,
            path: &path,
            selection,
            names: &mut self.names,
            room: request.max_bytes,
            events: Vec::new(),
            next: request.number,
            lost: 0,
            frames: Vec::new(),
        };
        let result = match index.filter(|(index, _)| request.number < index.end.event) {
            Some((index, clusters)) => segment.read_clusters(index, clusters),
            None => segment.read_frames(plan),
        };
        let SegmentRead { events, next, lost, frames, .. } = segment;
        // Events before a damaged record are returned; the next read reports the damage.
        if events.is_empty() {
            result?;
        }
        if let Some(segment) = self.shared.lock().view.planned_segment(plan) {
            for frame in frames {
                segment.index(frame);
            }
        }
        Ok(Some(Chunk { events, next: Position::new(next), lost }.into()))
    }

    /// Locates an event and opens its segment; `None` if that has been removed or compacted in the meantime.
    fn open(&self, number: u64) -> Result<Option<Located>, StoreError> {
        let plan = {
            let state = self.shared.lock();
            let Some(plan) = state.view.plan(number) else { return Ok(None) };
            if let Some(file) = state.open_segment(plan.segment) {
                return Ok(Some((plan, file)));
            }
            plan
        };
        let name = name_of(plan.segment);
        let opened: io::Result<Arc<dyn File>> = self.files.open(&name, false).map(Arc::from);
        let mut state = self.shared.lock();
        if state.is_renaming || state.view.planned_segment(plan).is_none() {
            return Ok(None);
        }
        let file = opened.map_err(|error| failed(&self.files.path(&name), error))?;
        state.keep_open(plan.segment, &file);
        Ok(Some((plan, file)))
    }
}

/// Returns the index of a segment, with all its present events.
fn index_of<'a>(
    indexes: &'a mut VecDeque<((u64, u64), ClusterIndex)>,
    file: (&dyn File, &str),
    plan: ReadPlan,
) -> Result<&'a ClusterIndex, StoreError> {
    let key = (plan.segment, plan.version);
    let known = indexes.iter().position(|(other, _)| *other == key).and_then(|at| indexes.remove(at));
    let mut index = known.map_or_else(|| ClusterIndex::new(plan.start), |(_, index)| index);
    if index.end.event < plan.limit {
        index.extend(Spans::new(file, plan.segment, index.end, plan.limit)?);
    }
    indexes.truncate(INDEXES - 1);
    indexes.push_front((key, index));
    Ok(&indexes[0].1)
}

/// A read from one segment.
struct SegmentRead<'a> {
    file: &'a dyn File,
    path: &'a str,
    selection: Option<&'a Selection>,
    names: &'a mut Names,
    /// How many bytes of events may still be added.
    room: usize,
    events: Vec<(Position, Arc<Event>)>,
    /// The number of the next event to return.
    next: u64,
    lost: u64,
    /// Frames to add to the index of the segment.
    frames: Vec<FrameStart>,
}

impl SegmentRead<'_> {
    fn read_frames(&mut self, plan: ReadPlan) -> Result<(), StoreError> {
        let mut spans = Spans::new((self.file, self.path), plan.segment, plan.frame, plan.limit)?;
        while let Some(span) = spans.advance()? {
            match span {
                Span::Stored(offset, header) => {
                    if header.after() > self.next {
                        let events = encoded_events(spans.contents(offset, &header)?, header.count);
                        let (_, events) = events.ok_or_else(|| undecodable(self.path, offset))?;
                        if !self.add_events(offset, header.first, events)? {
                            break;
                        }
                    }
                    add_to_index(&mut self.frames, FrameStart { offset, event: header.first });
                }
                Span::Removed(end) => self.next = self.next.max(end),
                // A chunk counts only the lost events before its first one.
                Span::Lost(_) if !self.events.is_empty() => break,
                Span::Lost(end) => {
                    self.lost += end.saturating_sub(self.next);
                    self.next = self.next.max(end);
                }
            }
        }
        Ok(())
    }

    fn read_clusters(&mut self, index: &ClusterIndex, clusters: &[Name]) -> Result<(), StoreError> {
        let mut bytes = Vec::new();
        for run in index.runs(clusters, self.next) {
            self.next = self.next.max(run.first);
            bytes.resize(run.length, 0);
            let read = self.file.read_at(&mut bytes, run.offset).map_err(|error| failed(self.path, error))?;
            if read < run.length || crc32c(&bytes) != run.checksum {
                return Err(wrong_checksum(self.path, run.offset));
            }
            let mut input = Input::new(&bytes);
            if !self.add_events(run.offset, run.first, (run.first..run.after()).map(|_| next_event(&mut input)))? {
                return Ok(());
            }
        }
        self.next = index.end.event;
        Ok(())
    }

    /// Adds consecutive events, of which the first has the number `first`. Returns whether there may be room for more.
    fn add_events<'b>(
        &mut self,
        offset: u64,
        first: u64,
        events: impl Iterator<Item = Option<&'b [u8]>>,
    ) -> Result<bool, StoreError> {
        for (encoded, number) in events.zip(first..) {
            let encoded = encoded.ok_or_else(|| undecodable(self.path, offset))?;
            if number < self.next {
                continue;
            }
            let is_skipped =
                |selection: &Selection| peek(encoded).is_some_and(|(kind, _)| !selection.kinds.contains(&kind));
            if !self.selection.is_some_and(is_skipped) {
                let event = decode(encoded, self.names).ok_or_else(|| undecodable(self.path, offset))?;
                let bytes = event.size_bytes();
                if bytes > self.room && !self.events.is_empty() {
                    return Ok(false);
                }
                self.room = self.room.saturating_sub(bytes);
                self.events.push((Position::new(number), Arc::new(event)));
            }
            self.next = number + 1;
        }
        Ok(self.room > 0 || self.events.is_empty())
    }
}
