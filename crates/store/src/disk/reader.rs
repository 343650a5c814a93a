//! Reads events that are no longer in memory, one request at a time.

use std::io;
use std::sync::Arc;

use tidegate_event::Event;

use super::batch::events_of;
use super::decode::Names;
use super::error::{damaged, io_error};
use super::frame::{FrameHeader, FrameKind};
use super::queue::{ReadRequest, Shared};
use super::segment::name_of;
use super::view::{FrameStart, ReadPlan, add_to_index};
use super::walk::{Found, Walk};
use super::{File, Files};
use crate::{BatchChunk, Chunk, Position, StoreError};

#[derive(Debug)]
pub(super) struct Reader {
    shared: Arc<Shared>,
    files: Arc<dyn Files>,
    names: Names,
}

impl Reader {
    pub(super) fn new(shared: Arc<Shared>, files: Arc<dyn Files>) -> Self {
        Self { shared, files, names: Names::default() }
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
        let Some(plan) = self.shared.lock().view.plan(request.number) else { return Ok(None) };
        let name = name_of(plan.segment);
        let path = self.files.path(&name);
        let failed = |error| io_error(format!("reading {path}"), error);
        let file = match self.open(plan.segment, &name) {
            Ok(file) => file,
            // The segment may have been removed since.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let now = self.shared.lock().view.plan(request.number);
                let expected = now.is_some_and(|now| now.segment == plan.segment);
                return if expected { Err(failed(error)) } else { Ok(None) };
            }
            Err(error) => return Err(failed(error)),
        };
        let mut segment = SegmentRead {
            walk: Walk::new(&*file, plan.segment).map_err(failed)?,
            path: &path,
            from: request.number,
            room: request.max_bytes,
            events: Vec::new(),
            next: request.number,
            lost: 0,
            frames: Vec::new(),
        };
        let result = segment.run(plan, &mut self.names);
        let SegmentRead { events, next, lost, frames, .. } = segment;
        // Events before a damaged record are returned; the next read reports the damage.
        if events.is_empty() {
            result?;
        }
        if let Some(segment) = self.shared.lock().view.segment_mut(plan.segment) {
            for frame in frames {
                segment.index(frame);
            }
        }
        Ok(Some(Chunk { events, next: Position::new(next), lost }.into()))
    }

    fn open(&self, segment: u64, name: &str) -> io::Result<Arc<dyn File>> {
        if let Some(file) = self.shared.lock().open_segment(segment) {
            return Ok(file);
        }
        let file: Arc<dyn File> = Arc::from(self.files.open(name, false)?);
        self.shared.lock().keep_open(segment, &file);
        Ok(file)
    }
}

/// A read from one segment.
struct SegmentRead<'a> {
    walk: Walk<'a>,
    path: &'a str,
    /// The number of the first event to return.
    from: u64,
    /// How many bytes of events may still be added.
    room: usize,
    events: Vec<(Position, Arc<Event>)>,
    next: u64,
    lost: u64,
    /// Frames to add to the index of the segment.
    frames: Vec<FrameStart>,
}

impl SegmentRead<'_> {
    fn run(&mut self, plan: ReadPlan, names: &mut Names) -> Result<(), StoreError> {
        let ReadPlan { frame: FrameStart { mut offset, event: mut number }, limit, .. } = plan;
        // Event numbers may skip some after a gap.
        let mut after_gap = false;
        while number < limit {
            let header = match self.walk.find(offset).map_err(|error| self.failed(error))? {
                Found::Nothing if after_gap => break,
                Found::Frame(header) if after_gap && header.kind == FrameKind::Records && header.first >= limit => {
                    break;
                }
                Found::Frame(header) => header,
                Found::Nothing => return self.damaged(offset, &format!("event {number} is missing")),
                Found::Unreadable => return self.damaged(offset, "the record header is damaged"),
            };
            if header.kind == FrameKind::Records {
                if header.first != number && !(after_gap && header.first > number) {
                    return self.damaged(offset, &format!("found event {} instead of {number}", header.first));
                }
                after_gap = false;
                if header.after() > self.from {
                    if header.first > self.next && !self.skip_to(header.first) {
                        return Ok(());
                    }
                    if !self.add_events(offset, &header, names)? {
                        return Ok(());
                    }
                }
                add_to_index(&mut self.frames, FrameStart { offset, event: header.first });
                number = header.after();
            }
            after_gap |= header.kind == FrameKind::Gap;
            offset += header.size();
        }
        if after_gap {
            self.skip_to(limit);
        }
        Ok(())
    }

    /// Counts the events before `number` as lost. Does nothing and returns `false` if there are events to return first.
    fn skip_to(&mut self, number: u64) -> bool {
        if self.events.is_empty() {
            self.lost += number - self.next;
            self.next = number;
        }
        self.events.is_empty()
    }

    /// Adds the events of a frame. Returns whether there may be room for more.
    fn add_events(&mut self, offset: u64, header: &FrameHeader, names: &mut Names) -> Result<bool, StoreError> {
        let path = self.path;
        let contents = match self.walk.contents(offset, header) {
            Ok(Some(contents)) => contents,
            Ok(None) => return Err(damaged(path, offset, "the checksum of the record is wrong")),
            Err(error) => return Err(io_error(format!("reading {path}"), error)),
        };
        let unknown = || damaged(path, offset, "the record is intact, but this version cannot decode it");
        let skip = self.next - header.first;
        for event in events_of(header, contents, skip, names).ok_or_else(unknown)? {
            let event = event.ok_or_else(unknown)?;
            let bytes = event.size_bytes();
            if bytes > self.room && !self.events.is_empty() {
                return Ok(false);
            }
            self.room = self.room.saturating_sub(bytes);
            self.events.push((Position::new(self.next), Arc::new(event)));
            self.next += 1;
        }
        Ok(self.room > 0)
    }

    fn damaged(&self, offset: u64, why: &str) -> Result<(), StoreError> {
        Err(damaged(self.path, offset, why))
    }

    fn failed(&self, error: io::Error) -> StoreError {
        io_error(format!("reading {}", self.path), error)
    }
}
