//! The state that the log's users share with its two threads.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, oneshot};

use super::File;
use super::batch::Batch;
use super::compaction::LOSSES_MARK;
use super::view::View;
use crate::eviction::Losses;
use crate::{BatchChunk, EventBatch, LogReader, Position, Selection, StoreError, StoreErrorKind};

/// Cancelled requests are removed when a queue has reached this length or this size.
const PRUNE_REQUESTS: usize = 1024;
const PRUNE_BYTES: u64 = 16 * 1024 * 1024;
/// The number of segments kept open for reading.
const OPEN_SEGMENTS: usize = 8;
/// The number of buffers kept for reuse, and their maximum size. Allocating a large buffer for each append would take
/// as long as filling it.
const SPARE_BUFFERS: usize = 8;
const SPARE_BUFFER_BYTES: usize = 1024 * 1024;

#[derive(Debug)]
pub(super) struct AppendRequest {
    pub(super) batch: Batch,
    pub(super) reply: oneshot::Sender<Result<Appended, StoreError>>,
}

#[derive(Debug)]
pub(super) struct Appended {
    pub(super) end: Position,
    /// The events that have left the cache. The appender frees them, because that is faster on the thread that creates events.
    pub(super) evicted: Vec<EventBatch>,
}

/// A request to the writer.
#[derive(Debug)]
pub(super) enum Request {
    Append(AppendRequest),
    /// Remove the released segments.
    RemoveSegments(oneshot::Sender<Result<(), StoreError>>),
}

impl Request {
    fn bytes(&self) -> u64 {
        match self {
            Self::Append(append) => append.batch.len(),
            Self::RemoveSegments(_) => 0,
        }
    }

    fn is_cancelled(&self) -> bool {
        match self {
            Self::Append(append) => append.reply.is_closed(),
            Self::RemoveSegments(reply) => reply.is_closed(),
        }
    }
}

/// A request to read events from the disk, starting at `number`. The response is `None` if they have been removed.
#[derive(Debug)]
pub(super) struct ReadRequest {
    pub(super) number: u64,
    pub(super) max_bytes: usize,
    pub(super) selection: Option<Arc<Selection>>,
    pub(super) reply: oneshot::Sender<Result<Option<BatchChunk>, StoreError>>,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) view: View,
    /// `None` until they are set. The log then drops its oldest segments.
    pub(super) readers: Option<Arc<[LogReader]>>,
    pub(super) losses: Arc<Losses>,
    /// A compacted segment is getting its name, so that a file which is opened now may not match the view.
    pub(super) is_renaming: bool,
    pub(super) reads: VecDeque<ReadRequest>,
    queue: VecDeque<Request>,
    queued_bytes: u64,
    /// The size of the appends that are being written.
    pub(super) writing_bytes: u64,
    /// The length and the size at which the queue is pruned next.
    prune_at: (usize, u64),
    /// Recently read segments, by number.
    open: VecDeque<(u64, Arc<dyn File>)>,
    spare_buffers: Vec<Vec<u8>>,
    /// The log has been dropped: the threads complete the queue and stop.
    pub(super) closing: bool,
    /// A thread has stopped: requests get no response any more.
    pub(super) stopped: bool,
}

#[derive(Debug)]
pub(super) struct Shared {
    state: Mutex<State>,
    /// Wakes the writer thread.
    pub(super) write_requested: Condvar,
    /// Wakes the reader thread.
    pub(super) read_requested: Condvar,
    /// Wakes readers that wait at the end of the log.
    pub(super) appended: Notify,
}

impl Shared {
    pub(super) fn new(view: View) -> Self {
        let losses =
            view.marks.get(LOSSES_MARK).and_then(|mark| serde_json::from_slice(mark.cursor.as_str().as_bytes()).ok());
        Self {
            state: Mutex::new(State {
                view,
                readers: None,
                losses: Arc::new(losses.unwrap_or_default()),
                is_renaming: false,
                reads: VecDeque::new(),
                queue: VecDeque::new(),
                queued_bytes: 0,
                writing_bytes: 0,
                prune_at: (PRUNE_REQUESTS, PRUNE_BYTES),
                open: VecDeque::new(),
                spare_buffers: Vec::new(),
                closing: false,
                stopped: false,
            }),
            write_requested: Condvar::new(),
            read_requested: Condvar::new(),
            appended: Notify::new(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        // No panic can leave the state half changed.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for `condition` or until the log is closed.
    pub(super) fn wait(&self, signal: &Condvar, condition: impl Fn(&State) -> bool) -> MutexGuard<'_, State> {
        let waiting = |state: &mut State| !condition(state) && !state.closing;
        signal.wait_while(self.lock(), waiting).unwrap_or_else(PoisonError::into_inner)
    }

    /// Fails all open and future requests.
    pub(super) fn stop(&self) {
        let unanswered = {
            let mut state = self.lock();
            state.stopped = true;
            state.queued_bytes = 0;
            (std::mem::take(&mut state.queue), std::mem::take(&mut state.reads))
        };
        drop(unanswered);
        self.appended.notify_waiters();
    }
}

impl State {
    /// Adds a request to the queue. Returns cancelled requests, which the caller drops outside the lock.
    pub(super) fn request(&mut self, request: Request) -> Result<VecDeque<Request>, StoreError> {
        if self.stopped {
            return Err(stopped());
        }
        self.queued_bytes += request.bytes();
        self.queue.push_back(request);
        let (length, bytes) = self.prune_at;
        if self.queue.len() < length && self.queued_bytes < bytes {
            return Ok(VecDeque::new());
        }
        let (cancelled, open) = std::mem::take(&mut self.queue).into_iter().partition(Request::is_cancelled);
        self.queue = open;
        self.queued_bytes = self.queue.iter().map(Request::bytes).sum();
        self.prune_at = (PRUNE_REQUESTS.max(2 * self.queue.len()), PRUNE_BYTES.max(2 * self.queued_bytes));
        Ok(cancelled)
    }

    pub(super) fn request_read(&mut self, read: ReadRequest) -> Result<(), StoreError> {
        if self.stopped {
            return Err(stopped());
        }
        if self.reads.len() >= PRUNE_REQUESTS {
            self.reads.retain(|read| !read.reply.is_closed());
        }
        self.reads.push_back(read);
        Ok(())
    }

    /// The size of the unreleased events once all queued appends are written.
    pub(super) fn expected_bytes(&self) -> u64 {
        self.view.unreleased_bytes() + self.queued_bytes + self.writing_bytes
    }

    /// Returns a segment if it is open.
    pub(super) fn open_segment(&self, number: u64) -> Option<Arc<dyn File>> {
        self.open.iter().find(|(open, _)| *open == number).map(|(_, file)| Arc::clone(file))
    }

    pub(super) fn keep_open(&mut self, number: u64, file: &Arc<dyn File>) {
        self.open.truncate(OPEN_SEGMENTS - 1);
        self.open.push_front((number, Arc::clone(file)));
    }

    /// Forgets the open file of a removed segment, which takes disk space until it is closed.
    pub(super) fn close(&mut self, number: u64) -> Option<Arc<dyn File>> {
        let index = self.open.iter().position(|(open, _)| *open == number)?;
        self.open.remove(index).map(|(_, file)| file)
    }

    pub(super) fn spare_buffer(&mut self) -> Vec<u8> {
        self.spare_buffers.pop().unwrap_or_default()
    }

    pub(super) fn reuse(&mut self, buffer: Vec<u8>) {
        if self.spare_buffers.len() < SPARE_BUFFERS && buffer.capacity() <= SPARE_BUFFER_BYTES {
            self.spare_buffers.push(buffer);
        }
    }

    pub(super) fn has_requests(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Removes and returns the next request if `condition` accepts it.
    pub(super) fn next_request_if(&mut self, condition: impl FnOnce(&Request) -> bool) -> Option<Request> {
        let request = self.queue.pop_front_if(|request| condition(request))?;
        self.queued_bytes = self.queued_bytes.saturating_sub(request.bytes());
        Some(request)
    }
}

pub(super) fn stopped() -> StoreError {
    StoreError::new(StoreErrorKind::Io, "the worker thread of the log has stopped")
}
