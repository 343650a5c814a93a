use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use async_trait::async_trait;
use tokio::sync::oneshot;

use super::batch::Batch;
use super::compaction::LOSSES_MARK;
use super::error::io_error;
use super::options::{DiskLogOptions, SizeLimit};
use super::overlay::Overlay;
use super::queue::{AppendRequest, Appended, ReadRequest, Request, Shared, stopped};
use super::reader::Reader;
use super::recover::{Opened, Recovered, recover};
use super::view::Lookup;
use super::writer::Writer;
use super::{Directory, Files, Folder};
use crate::{
    Append, BatchChunk, Chunk, EventBatch, EventLog, LogReader, Loss, Mark, Position, Selection, StoreError,
    StoreErrorKind,
};

/// An [`EventLog`] in a folder. The [module](crate::disk) describes how it works.
///
/// As a journal it keeps every event until it is released; as a bulk log it drops its oldest events at a size limit
/// ([`DiskLogOptions`]). Dropping the log blocks until all requests are completed.
pub struct DiskLog {
    shared: Arc<Shared>,
    path: String,
    limit: SizeLimit,
    recovered: Recovered,
    threads: Vec<JoinHandle<()>>,
}

impl DiskLog {
    /// Opens the log in the folder `dir`, or creates it. Blocks while it reads the last segment.
    ///
    /// # Errors
    /// [`StoreErrorKind::InUse`] when the folder is open already; [`StoreErrorKind::Damaged`] when durable data cannot
    /// be read; [`StoreErrorKind::Invalid`] when the log has an unsupported format; others when the folder cannot be
    /// read or written. A full disk is no error.
    pub fn open(dir: impl AsRef<Path>, options: DiskLogOptions) -> Result<Self, StoreError> {
        Self::open_in(Arc::new(Folder::created_by_lock(Directory::new(dir.as_ref()))), options)
    }

    /// Like [`open`](Self::open), for other [`Files`].
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn open_in(files: Arc<dyn Files>, options: DiskLogOptions) -> Result<Self, StoreError> {
        let (mut log, LogDriver { writer, reader }) = Self::driven(files, options)?;
        log.spawn("tidegate-log-write", move || writer.run())?;
        log.spawn("tidegate-log-read", move || reader.run())?;
        Ok(log)
    }

    fn spawn(&mut self, name: &str, work: impl FnOnce() + Send + 'static) -> Result<(), StoreError> {
        let stop = StopOnDrop(Arc::clone(&self.shared));
        let body = move || {
            let _stop = stop;
            work();
        };
        let thread = thread::Builder::new().name(name.to_owned()).spawn(body);
        self.threads.push(thread.map_err(|error| io_error(format!("starting thread {name}"), error))?);
        Ok(())
    }

    /// Like [`open_in`](Self::open_in), but without threads: all file operations happen in [`LogDriver::turn`]. For
    /// simulations that control the order of events.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn driven(files: Arc<dyn Files>, options: DiskLogOptions) -> Result<(Self, LogDriver), StoreError> {
        let lock = files.lock()?;
        let (opened, overlay) = match recover(&*files, &options) {
            Err(error) if error.kind() == StoreErrorKind::Full => {
                let overlay = Arc::new(Overlay::new(Arc::clone(&files)));
                (Opened { active: None, ..recover(&*overlay, &options)? }, Some(overlay))
            }
            opened => (opened?, None),
        };
        let shared = Arc::new(Shared::new(opened.view));
        let reader = Reader::new(Arc::clone(&shared), overlay.clone().map_or(Arc::clone(&files), |overlay| overlay));
        let log = Self {
            shared: Arc::clone(&shared),
            path: files.path(""),
            limit: options.limit,
            recovered: opened.recovered,
            threads: Vec::new(),
        };
        let writer = Writer::new(shared, files, options, opened.active, overlay, lock);
        Ok((log, LogDriver { writer, reader }))
    }

    /// Returns what was removed when the log was opened.
    pub fn recovered(&self) -> &Recovered {
        &self.recovered
    }

    /// Returns the size of all segments in bytes.
    pub fn bytes(&self) -> u64 {
        self.shared.lock().view.bytes()
    }

    /// Returns the number of events, including released ones that are not deleted yet.
    pub fn len(&self) -> u64 {
        let view = &self.shared.lock().view;
        view.next() - view.first()
    }

    /// Returns whether the log holds no events.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    async fn read_events(
        &self,
        from: Position,
        max_bytes: usize,
        selection: Option<Arc<Selection>>,
    ) -> Result<BatchChunk, StoreError> {
        loop {
            // Created before the log is read, so that an append in between is not missed.
            let appended = self.shared.appended.notified();
            let on_disk = {
                let mut state = self.shared.lock();
                match state.view.read(from, max_bytes) {
                    Lookup::Chunk(chunk) => return Ok(chunk),
                    Lookup::End if state.stopped => return Err(stopped()),
                    Lookup::End => None,
                    Lookup::OnDisk { number, lost } => {
                        let (reply, response) = oneshot::channel();
                        state.request_read(ReadRequest { number, max_bytes, selection: selection.clone(), reply })?;
                        Some((response, lost))
                    }
                }
            };
            let Some((response, lost)) = on_disk else {
                appended.await;
                continue;
            };
            self.shared.read_requested.notify_one();
            // `None` if the events have been removed in the meantime.
            if let Some(chunk) = response.await.map_err(|_| stopped())?? {
                return Ok(BatchChunk { lost: lost + chunk.lost, ..chunk });
            }
        }
    }
}

#[async_trait]
impl EventLog for DiskLog {
    async fn append(&self, append: Append) -> Result<Position, StoreError> {
        self.append_batches(EventBatch::divide(append.events), append.marks).await
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        self.read_batches(from, max_bytes).await.map(Chunk::from)
    }

    async fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError> {
        if batches.iter().all(EventBatch::is_empty) && marks.is_empty() {
            return Ok(self.shared.lock().view.recent.end());
        }
        let buffer = self.shared.lock().spare_buffer();
        let batch = Batch::new(batches, marks, buffer)?;
        let (reply, response) = oneshot::channel();
        let cancelled = {
            let mut state = self.shared.lock();
            let held = state.expected_bytes();
            if let SizeLimit::RefuseAppends(limit) = self.limit
                && batch.count() > 0
                && held > 0
                && held + batch.len() > limit
            {
                let context = format!("{} has {held} bytes that readers still need (limit {limit})", self.path);
                return Err(StoreError::new(StoreErrorKind::Full, context));
            }
            state.request(Request::Append(AppendRequest { batch, reply }))?
        };
        self.shared.write_requested.notify_one();
        drop(cancelled);
        let Appended { end, evicted } = response.await.map_err(|_| stopped())??;
        drop(evicted);
        Ok(end)
    }

    async fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError> {
        self.read_events(from, max_bytes, None).await
    }

    async fn read_selected(
        &self,
        from: Position,
        max_bytes: usize,
        selection: Arc<Selection>,
    ) -> Result<BatchChunk, StoreError> {
        self.read_events(from, max_bytes, Some(selection)).await
    }

    fn set_readers(&self, readers: Vec<LogReader>) {
        self.shared.lock().readers = Some(readers.into());
    }

    fn losses(&self, reader: &str) -> Vec<Loss> {
        self.shared.lock().losses.of(reader)
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        let response = {
            let mut state = self.shared.lock();
            state.view.release(before.number());
            if !state.view.has_released_segment() {
                return Ok(());
            }
            let (reply, response) = oneshot::channel();
            state.request(Request::RemoveSegments(reply))?;
            response
        };
        self.shared.write_requested.notify_one();
        response.await.map_err(|_| stopped())?
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
        let mut marks = self.shared.lock().view.marks.to_vec();
        marks.retain(|mark| *mark.name != *LOSSES_MARK);
        Ok(marks)
    }

    fn size_bytes(&self) -> Option<u64> {
        Some(self.bytes())
    }

    fn oldest(&self) -> Option<Position> {
        Some(Position::new(self.shared.lock().view.first()))
    }

    fn is_filling(&self) -> bool {
        match self.limit {
            SizeLimit::None => false,
            SizeLimit::RefuseAppends(limit) | SizeLimit::DropOldest(limit) => {
                self.shared.lock().expected_bytes() > limit / 8
            }
        }
    }
}

impl Drop for DiskLog {
    fn drop(&mut self) {
        self.shared.lock().closing = true;
        self.shared.write_requested.notify_all();
        self.shared.read_requested.notify_all();
        for thread in self.threads.drain(..) {
            // A panic has been reported already.
            let _ = thread.join();
        }
    }
}

impl fmt::Debug for DiskLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let view = &self.shared.lock().view;
        f.debug_struct("DiskLog")
            .field("path", &self.path)
            .field("first", &view.first())
            .field("end", &view.recent.end())
            .field("bytes", &view.bytes())
            .finish_non_exhaustive()
    }
}

/// Does the file operations of a log from [`DiskLog::driven`], step by step.
#[derive(Debug)]
pub struct LogDriver {
    writer: Writer,
    reader: Reader,
}

impl LogDriver {
    /// Does one step of the writer (a write, a sync or the removal of segments) and one read, if they were requested.
    /// Returns whether there was anything to do. To the log, requests between two turns arrive while the disk is busy.
    pub fn turn(&mut self) -> bool {
        let read = self.reader.turn();
        self.writer.turn() || read
    }

    /// Completes all requests and closes the log cleanly. Drop the driver instead to simulate a crash.
    pub fn close(self) {
        self.writer.close();
    }
}

/// Fails all requests when a thread ends, even by a panic.
struct StopOnDrop(Arc<Shared>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.stop();
    }
}
