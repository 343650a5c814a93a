use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::mem::take;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use redb::{Database, Error, ReadableDatabase};

use super::change_log::ChangeLog;
use super::checkpoint::{Checkpoint, Checkpoints, Finished};
use super::error::{discard, guarded};
use super::file::StateFile;
use super::format::{records, run, table};
use super::pending::Pending;
use super::queue::{Load, Loaded, Queue, Save, Work};
use super::record::decode;
use crate::disk::Files;
use crate::{Space, StoreError, StoreErrorKind};

/// The size of the pending changes at which a checkpoint starts.
const CHECKPOINT_BYTES: usize = 1024 * 1024;

/// A key and its value, which is `None` if it is damaged.
type Stored = (Vec<u8>, Option<Bytes>);

/// Does the file operations of a store from [`DiskState::driven`](super::DiskState::driven), step by step.
pub struct StateDriver {
    queue: Arc<Queue>,
    file: StateFile,
    /// `None` during a checkpoint, and after a failure, because redb does not continue after an I/O error.
    database: Option<Database>,
    /// Serves the loads while a full disk keeps `database` from opening.
    read_only: Option<Database>,
    log: ChangeLog,
    pending: Pending,
    checkpoints: Checkpoints,
    /// Locks the folder until the driver has finished.
    _lock: Box<dyn fmt::Debug + Send + Sync>,
}

impl StateDriver {
    /// Opens the state file and the log in `files`, which `lock` has locked.
    pub(super) fn open(
        queue: Arc<Queue>,
        files: Arc<dyn Files>,
        file: StateFile,
        lock: Box<dyn fmt::Debug + Send + Sync>,
    ) -> Result<Self, StoreError> {
        let read_run = |database: &Database| guarded(&file.path(), "reading", || run(&database.begin_read()?));
        let (run, database, read_only) = match file.open() {
            Ok(database) => (read_run(&database)?, Some(database), None),
            Err(error) if error.kind() == StoreErrorKind::Full => {
                let database = file.open_in_overlay()?;
                (read_run(&database)?, None, Some(database))
            }
            Err(error) => return Err(error),
        };
        let (mut log, changes) = ChangeLog::open(files, run)?;
        if read_only.is_some() {
            // The number of the run may not be durable, and then no change that is appended to it would be.
            log.require_restart();
        }
        let mut pending = Pending::default();
        pending.add(changes);
        Ok(Self { queue, file, database, read_only, log, pending, checkpoints: Checkpoints::default(), _lock: lock })
    }

    /// Does one step: a load, or all waiting saves together. Returns whether there was anything to do.
    pub fn turn(&mut self) -> bool {
        match self.queue.take() {
            None => return false,
            Some(Work::Load(Load { space, prefix, reply })) => {
                let loaded = self.load(space, &prefix);
                let loaded = loaded.map(|records| self.report_damage(space, records));
                let _ = reply.send(loaded.map(|records| self.pending.apply(records, space, &prefix)));
            }
            Some(Work::Saves(saves)) => {
                let result = self.save(&saves);
                for Save { changes, reply } in saves {
                    let _ = reply.send(result.clone());
                    if result.is_ok() {
                        self.pending.add(changes);
                    }
                }
                self.start_checkpoint();
            }
        }
        true
    }

    /// Completes all requests and closes the file cleanly. Drop the driver instead to simulate a crash.
    pub fn close(mut self) {
        while self.turn() {}
        if !self.log.is_empty()
            && let Err(error) = self.move_changes()
        {
            tracing::warn!(
                error = &error as &dyn std::error::Error,
                "cannot write the state file; the last changes remain in state.log"
            );
        }
        let Some(database) = self.database.take() else { return };
        if let Err(error) = guarded(&self.file.path(), "closing", || Ok(database.close()?)) {
            tracing::warn!(
                error = &error as &dyn std::error::Error,
                "the state file was not closed cleanly; no records are lost"
            );
        }
    }

    /// Handles requests until the store is dropped.
    pub(super) fn run(mut self, checkpoints: Checkpoints) {
        self.checkpoints = checkpoints;
        while self.turn() || self.queue.wait() {}
        self.close();
    }

    fn load(&mut self, space: Space, prefix: &str) -> Result<Vec<Stored>, StoreError> {
        let database = match self.read_only.take() {
            Some(database) => database,
            None => match self.with_database("reading", |database, _| load(database, space, prefix)) {
                Err(error) if error.kind() == StoreErrorKind::Full => self.file.open_in_overlay()?,
                loaded => return loaded,
            },
        };
        let loaded = guarded(&self.file.path(), "reading", || load(&database, space, prefix));
        self.read_only = Some(database);
        loaded.inspect_err(|_| self.close_read_only())
    }

    fn close_read_only(&mut self) {
        if let Some(database) = self.read_only.take() {
            discard(database, &self.file.path());
        }
    }

    fn save(&mut self, saves: &[Save]) -> Result<(), StoreError> {
        let finished = self.checkpoints.poll();
        self.finish_checkpoint(finished);
        if (self.database.is_some() || self.checkpoints.is_running()) && self.file.is_missing() {
            self.file.verify()?;
            // Without the file, the next start would ignore the log too.
            let all = self.with_database("reading", |database, _| Ok(database.begin_read()?))?;
            self.database = Some(self.file.create(Some(all))?);
            tracing::warn!(path = self.file.path(), "the state file was deleted and has been written again");
        }
        let mut changes = saves.iter().flat_map(|save| &save.changes).peekable();
        let has_changes = changes.peek().is_some();
        // A save without changes must not report a full disk as working.
        if self.log.must_restart() || (has_changes && self.log.is_full()) {
            self.move_changes()?;
        }
        if has_changes {
            self.log.append(changes)?;
        }
        self.file.verify()
    }

    /// Moves all changes from the log to the state file, and starts a new run of the log.
    fn move_changes(&mut self) -> Result<(), StoreError> {
        let run = RandomState::new().hash_one(());
        self.with_database("writing", |database, pending| pending.write(database, Some(run)))?;
        self.pending = Pending::default();
        self.log.restart(run)
    }

    /// Starts to write the pending changes to the state file, if there are enough and the file is not busy.
    fn start_checkpoint(&mut self) {
        if let Some(database) = self.database.take_if(|_| self.pending.bytes() >= CHECKPOINT_BYTES) {
            let checkpoint = Checkpoint { database, path: self.file.path(), changes: take(&mut self.pending) };
            let finished = self.checkpoints.start(checkpoint);
            self.finish_checkpoint(finished);
        }
    }

    fn finish_checkpoint(&mut self, finished: Option<Finished>) {
        match finished {
            Some(Ok(database)) => self.database = Some(database),
            Some(Err(changes)) => {
                self.pending.add_earlier(changes);
                // The next save then opens the file again, and reports it if the error persists.
                self.log.require_restart();
            }
            None => {}
        }
    }

    /// Runs `work` on the database, after the running checkpoint. Reopens the file first if the previous operation failed.
    fn with_database<T>(
        &mut self,
        doing: &str,
        work: impl FnOnce(&Database, &Pending) -> Result<T, Error>,
    ) -> Result<T, StoreError> {
        let finished = self.checkpoints.wait();
        self.finish_checkpoint(finished);
        // It must not read a file that changes.
        self.close_read_only();
        let database = match self.database.take() {
            Some(database) => database,
            None => self.file.open()?,
        };
        let path = self.file.path();
        let result = guarded(&path, doing, || work(&database, &self.pending));
        if result.is_ok() {
            self.database = Some(database);
        } else {
            discard(database, &path);
        }
        result
    }

    /// Replaces damaged values by empty ones, which their readers reject, and logs them. Other records are not
    /// affected.
    fn report_damage(&self, space: Space, stored: Vec<Stored>) -> Loaded {
        let mut records = Vec::with_capacity(stored.len());
        for (key, value) in stored {
            let (key, value) = match (String::from_utf8(key), value) {
                (Ok(key), Some(value)) => (key, value),
                (key, _) => {
                    let key = key.unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned());
                    tracing::error!(path = self.file.path(), ?space, key, "a record is damaged; its value is lost");
                    (key, Bytes::new())
                }
            };
            records.push((key, value));
        }
        records
    }
}

fn load(database: &Database, space: Space, prefix: &str) -> Result<Vec<Stored>, Error> {
    let prefix = prefix.as_bytes();
    let records = database.begin_read()?.open_table(records(space))?;
    let mut found = Vec::new();
    for record in records.range::<&[u8]>((Bound::Included(prefix), Bound::Unbounded))? {
        let (key, value) = record?;
        let key = key.value();
        if !key.starts_with(prefix) {
            break;
        }
        found.push((key.to_vec(), decode(table(space), key, value.value())));
    }
    Ok(found)
}

impl Drop for StateDriver {
    fn drop(&mut self) {
        self.close_read_only();
        if self.database.is_some() {
            self.file.status.abandoned.store(true, Ordering::Release);
        }
        self.queue.stop();
    }
}

impl fmt::Debug for StateDriver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StateDriver").field("path", &self.file.path()).finish_non_exhaustive()
    }
}
