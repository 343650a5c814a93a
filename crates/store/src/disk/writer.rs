//! Writes appends and removes segments. Appends that wait for the disk are written and synced together.

use std::io;
use std::sync::Arc;

use super::Files;
use super::compaction::{Compaction, excess};
use super::error::io_error;
use super::frame::Location;
use super::options::{DiskLogOptions, SizeLimit};
use super::overlay::Overlay;
use super::queue::{AppendRequest, Appended, Request, Shared, State, stopped};
use super::recover::recover;
use super::segment::{ActiveSegment, SegmentHeader, create, name_of};
use super::view::Segment;
use crate::{StoreError, StoreErrorKind};

/// The maximum size of a write that combines several appends.
const MAX_WRITE: u64 = 4 * 1024 * 1024;
/// The most steps of a compaction that an append waits for.
const MAX_STEPS: u32 = 4;

#[derive(Debug)]
pub(super) struct Writer {
    shared: Arc<Shared>,
    files: Arc<dyn Files>,
    options: DiskLogOptions,
    /// `None` before the first append and after a failure.
    active: Option<ActiveSegment>,
    /// The repairs that exist only in memory, because the disk was full when the log was opened.
    overlay: Option<Arc<Overlay>>,
    /// Appends that are written but not synced, and the offset at which they end.
    unsynced: Option<(Vec<AppendRequest>, u64)>,
    /// Segments that have left the log and whose files still have to be removed.
    to_remove: Vec<u64>,
    compacting: Compacting,
    buffer: Vec<u8>,
    /// Locks the folder until the writer has finished.
    _lock: Box<dyn std::fmt::Debug + Send + Sync>,
}

/// The state of the compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Compacting {
    Idle,
    /// With the number of steps since the last append.
    Running(u32),
    /// It tries again with the next segment, because each attempt reads a whole one.
    Failed,
}

impl Writer {
    pub(super) fn new(
        shared: Arc<Shared>,
        files: Arc<dyn Files>,
        options: DiskLogOptions,
        active: Option<ActiveSegment>,
        overlay: Option<Arc<Overlay>>,
        lock: Box<dyn std::fmt::Debug + Send + Sync>,
    ) -> Self {
        Self {
            shared,
            files,
            options,
            active,
            overlay,
            unsynced: None,
            to_remove: Vec::new(),
            compacting: Compacting::Idle,
            buffer: Vec::new(),
            _lock: lock,
        }
    }

    /// Does one step: a sync, a write, a compaction or the removal of segments. Returns whether there was anything to do.
    pub(super) fn turn(&mut self) -> bool {
        if let Some((appends, end)) = self.unsynced.take() {
            self.sync(appends, end);
            return true;
        }
        if self.is_compaction_next() {
            self.compact();
            return true;
        }
        let request = self.shared.lock().next_request_if(|_| true);
        match request {
            None => return false,
            Some(Request::RemoveSegments(reply)) => {
                let _ = reply.send(self.remove_segments(self.plain_limit()));
            }
            Some(Request::Append(append)) => self.write(append),
        }
        true
    }

    /// Appends and compaction take turns. The compaction gets more steps while the log exceeds its limit by a segment.
    fn is_compaction_next(&self) -> bool {
        let Compacting::Running(steps) = self.compacting else { return false };
        let state = self.shared.lock();
        let is_far_behind = || excess(&state.view, &self.options) > self.options.segment_bytes();
        !state.closing && (steps == 0 || !state.has_requests() || (steps < MAX_STEPS && is_far_behind()))
    }

    fn compact(&mut self) {
        let (shared, files, options) = (&*self.shared, &*self.files, &self.options);
        let stepped = match (Compaction { shared, files, options, to_remove: &mut self.to_remove }).step() {
            Ok(has_stepped) => self.remove_segments(u64::MAX).map(|()| has_stepped),
            // A lower limit must free a full disk, although a compaction needs space itself.
            Err(error) if error.kind() == StoreErrorKind::Full => {
                let limit = self.options.drop_limit().saturating_add(2 * self.options.segment_bytes());
                self.remove_segments(limit).and(Err(error))
            }
            Err(error) => Err(error),
        };
        self.compacting = match (stepped, self.compacting) {
            (Ok(true), Compacting::Running(steps)) => Compacting::Running(steps.saturating_add(1)),
            (Ok(_), _) => Compacting::Idle,
            (Err(error), _) => {
                warn(&error, "cannot compact the log; it exceeds its size limit");
                Compacting::Failed
            }
        };
    }

    /// Returns the size above which the oldest segments are removed. With readers, the compaction enforces the limit instead.
    fn plain_limit(&self) -> u64 {
        if self.shared.lock().readers.is_some() { u64::MAX } else { self.options.drop_limit() }
    }

    /// Handles requests until the log is closed.
    pub(super) fn run(mut self) {
        loop {
            if !self.turn() {
                let state = self.shared.wait(&self.shared.write_requested, State::has_requests);
                if state.closing && !state.has_requests() {
                    break;
                }
            }
        }
        self.close();
    }

    /// Completes all requests and marks the segment as durable, so that later damage is not mistaken for an incomplete
    /// write.
    pub(super) fn close(mut self) {
        while self.turn() {}
        let next = self.shared.lock().view.next();
        if let Some(active) = self.active.take()
            && let Err(error) = active.close(next)
        {
            warn(&error, "the log was not closed cleanly; no events are lost");
        }
    }

    /// Writes an append together with others that are waiting.
    fn write(&mut self, first: AppendRequest) {
        let room = self.repair().and_then(|()| self.segment_with_room(first.batch.len()));
        let mut appends = vec![first];
        match room.and_then(|room| self.write_with_others(&mut appends, room)) {
            Ok(end) => self.unsynced = Some((appends, end)),
            Err(error) => self.fail(appends, &error),
        }
    }

    /// Repairs the real files, if that is still due. Only the last segment may end in an incomplete write, so it must be
    /// repaired before a new one is created.
    fn repair(&mut self) -> Result<(), StoreError> {
        let Some(overlay) = &self.overlay else { return Ok(()) };
        self.active = recover(&*self.files, &self.options)?.active;
        overlay.discard();
        self.overlay = None;
        if let Some(active) = &self.active {
            self.shared.lock().view.publish(Vec::new(), active.end);
        }
        Ok(())
    }

    /// Fails `appends` and closes the segment at its last durable event: it is unknown what of them is on the disk, and
    /// another sync would not tell. The next append starts a new segment.
    fn fail(&mut self, appends: Vec<AppendRequest>, error: &StoreError) {
        if let Some(active) = self.active.take() {
            active.truncate();
        }
        self.shared.lock().writing_bytes = 0;
        for append in appends {
            let _ = append.reply.send(Err(error.clone()));
        }
    }

    /// Makes sure that the active segment has room for `bytes`, and returns its room.
    fn segment_with_room(&mut self, bytes: u64) -> Result<u64, StoreError> {
        let room = self.active.as_ref().map_or(0, ActiveSegment::room);
        if room >= bytes {
            return Ok(room);
        }
        self.begin_segment(bytes)?;
        Ok(self.active.as_ref().map_or(0, ActiveSegment::room))
    }

    /// Adds waiting appends to `appends` while there is room and writes all of them. Returns the offset of their end.
    fn write_with_others(&mut self, appends: &mut Vec<AppendRequest>, room: u64) -> Result<u64, StoreError> {
        let Some(active) = &self.active else { return Err(stopped()) };
        let mut number = self.take_waiting(appends, room);
        let mut at = Location { segment: active.number, offset: active.end };
        for AppendRequest { batch, .. } in appends.iter_mut() {
            batch.place(at, active.end, number);
            at.offset += batch.len();
            number += batch.count() as u64;
        }
        if let [alone] = &appends[..] {
            active.write(&alone.batch.bytes)?;
        } else {
            self.buffer.clear();
            for append in appends.iter() {
                self.buffer.extend_from_slice(&append.batch.bytes);
            }
            active.write(&self.buffer)?;
        }
        Ok(at.offset)
    }

    /// Moves waiting appends to `appends` while there is room. Returns the number of the next event.
    fn take_waiting(&self, appends: &mut Vec<AppendRequest>, room: u64) -> u64 {
        let mut state = self.shared.lock();
        let mut bytes: u64 = appends.iter().map(|append| append.batch.len()).sum();
        let max_bytes = room.min(MAX_WRITE);
        while let Some(Request::Append(append)) = state.next_request_if(
            |request| matches!(request, Request::Append(append) if bytes + append.batch.len() <= max_bytes),
        ) {
            bytes += append.batch.len();
            if !append.reply.is_closed() {
                appends.push(append);
            }
        }
        state.writing_bytes = bytes;
        state.view.next()
    }

    fn sync(&mut self, appends: Vec<AppendRequest>, end: u64) {
        let synced = self.active.as_mut().map_or_else(|| Err(stopped()), |active| active.sync_to(end, &*self.files));
        match synced {
            Ok(()) => self.publish(appends, end),
            Err(error) => self.fail(appends, &error),
        }
    }

    /// Shows durable appends to the readers and answers them.
    fn publish(&mut self, appends: Vec<AppendRequest>, end: u64) {
        let mut replies = Vec::with_capacity(appends.len());
        {
            let mut state = self.shared.lock();
            state.writing_bytes = 0;
            for AppendRequest { batch, reply } in appends {
                let first = batch.frames().next().map(|frame| frame.event);
                debug_assert_eq!(first, Some(state.view.next()), "numbers are assigned in order");
                if let Some(last) = state.view.segments.back_mut() {
                    batch.frames().for_each(|frame| last.index(frame));
                }
                state.view.marks.merge(batch.marks);
                let evicted = state.view.publish(batch.events, end);
                state.reuse(batch.bytes);
                replies.push((reply, Appended { end: state.view.recent.end(), evicted }));
            }
        }
        for (reply, appended) in replies {
            let _ = reply.send(Ok(appended));
        }
        self.shared.appended.notify_waiters();
        if let SizeLimit::DropOldest(_) = self.options.limit
            && let Err(error) = self.remove_segments(self.plain_limit())
        {
            warn(&error, "cannot remove old segments; the log exceeds its size limit");
        }
        if self.compacting != Compacting::Failed && self.shared.lock().readers.is_some() {
            self.compacting = Compacting::Running(0);
        }
    }

    fn begin_segment(&mut self, bytes: u64) -> Result<(), StoreError> {
        let (number, first, marks) = {
            let State { view, .. } = &*self.shared.lock();
            // An empty segment is replaced.
            let number = view.segments.back().map_or(1, |last| last.number + u64::from(!last.is_empty()));
            (number, view.next(), view.marks.to_vec())
        };
        let header = SegmentHeader::new(number, first);
        let start = header.with_marks(&marks)?;
        let end = start.len() as u64;
        let size = self.options.segment_bytes().max(end + bytes);
        let file = create(&*self.files, number, &start, size)?;
        if let Some(full) = self.active.take() {
            full.truncate();
        }
        self.active = Some(ActiveSegment { file, path: self.files.path(&name_of(number)), number, end, size });
        self.shared.lock().view.add_segment(Segment::new(header, end, end));
        self.compacting = Compacting::Idle;
        // The previous segment may have been released while it was the last one.
        if let Err(error) = self.remove_segments(self.plain_limit()) {
            warn(&error, "cannot remove a released segment");
        }
        Ok(())
    }

    /// Removes segments that are released or exceed `max_bytes`, oldest first. Each removal is synced before the
    /// next, so that a crash leaves no gap.
    fn remove_segments(&mut self, max_bytes: u64) -> Result<(), StoreError> {
        // The segment that has replaced a merged one must be durable first.
        if !self.to_remove.is_empty() {
            self.files.sync().map_err(|error| io_error(format!("syncing {}", self.files.path("")), error))?;
        }
        loop {
            while let Some(number) = self.to_remove.first() {
                let name = name_of(*number);
                remove(&*self.files, &name)
                    .map_err(|error| io_error(format!("removing {}", self.files.path(&name)), error))?;
                self.to_remove.remove(0);
            }
            let (number, dropped) = {
                let mut state = self.shared.lock();
                let Some((number, events)) = state.view.remove_oldest(max_bytes) else { return Ok(()) };
                (number, (events, state.close(number)))
            };
            drop(dropped);
            self.to_remove.push(number);
        }
    }
}

fn remove(files: &dyn Files, name: &str) -> io::Result<()> {
    match files.remove(name) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    files.sync()
}

fn warn(error: &StoreError, message: &'static str) {
    tracing::warn!(error = error as &dyn std::error::Error, "{message}");
}
