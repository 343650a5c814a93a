//! Creates, opens and rewrites the state file.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use redb::{Builder, Database, Error, ReadTransaction, ReadableDatabase, ReadableTable};

use super::backend::{Backend, DamagedFile, FileStatus};
use super::error::{damaged, guarded};
use super::format::{Format, records, run, set_run, table, version};
use super::record::decode;
use crate::disk::copy::rewrite;
use crate::disk::error::io_error;
use crate::disk::overlay::Overlay;
use crate::disk::{File, Files};
use crate::{Space, StoreError, StoreErrorKind};

const NAME: &str = "state.redb";
/// The name of a file that is being created.
const UNFINISHED: &str = "state.new";
/// The size of redb's cache in bytes.
const CACHE: usize = 4 * 1024 * 1024;
/// The size of the file's header: one page of redb. It contains the location of everything else.
const HEADER: u64 = 4096;
/// Files up to this size are not compacted.
const SMALL: u64 = 8 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct StateFile {
    files: Arc<dyn Files>,
    format: Format,
    pub(super) status: Arc<FileStatus>,
}

impl StateFile {
    pub(super) fn new(files: Arc<dyn Files>, format: Format) -> Self {
        let file = Self { files, format, status: Arc::default() };
        // A sync of the previous process may have failed.
        file.status.sync_failed.store(true, Ordering::Release);
        file
    }

    /// The path for messages.
    pub(super) fn path(&self) -> String {
        self.files.path(NAME)
    }

    /// Checks that the folder was not deleted or replaced.
    pub(super) fn verify(&self) -> Result<(), StoreError> {
        self.files.verify().map_err(|error| io_error(format!("checking {}", self.files.path("")), error))
    }

    /// Returns whether the file was deleted while it was open.
    pub(super) fn is_missing(&self) -> bool {
        self.files.open(NAME, false).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    }

    /// Opens the file, or creates it.
    pub(super) fn open(&self) -> Result<Database, StoreError> {
        let (database, length) = self.open_as_it_is()?;
        self.compact(database, length)
    }

    /// Opens the file for reading on a full disk. redb writes when it opens a file, and these writes stay in memory.
    pub(super) fn open_in_overlay(&self) -> Result<Database, StoreError> {
        let file = Self::new(Arc::new(Overlay::new(Arc::clone(&self.files))), self.format);
        file.open_as_it_is().map(|(database, _)| database)
    }

    /// Opens the file without compacting it, or creates it. Also returns its earlier length.
    fn open_as_it_is(&self) -> Result<(Database, u64), StoreError> {
        let path = self.path();
        let failed = |error| io_error(format!("opening {path}"), error);
        // Saved records are only as durable as the name of their file.
        self.files.sync().map_err(failed)?;
        let file = match self.files.open(NAME, false) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok((self.create(None)?, 0)),
            Err(error) => return Err(failed(error)),
        };
        let length = file.length().map_err(failed)?;
        if length == 0 {
            // redb would create a new database in it. We rename files only when they are complete, so this is damage.
            return Err(damaged(&path));
        }
        if self.status.sync_failed.load(Ordering::Acquire) {
            rewrite_all(&*file, length).map_err(|error| io_error(format!("rewriting {path}"), error))?;
            self.status.sync_failed.store(false, Ordering::Release);
        }
        let database = match self.database(file, &path) {
            Err(error) if error.kind() == StoreErrorKind::Damaged => self.salvage().ok_or(error)?,
            database => database?,
        };
        self.format.upgrade(&database, &path)?;
        Ok((database, length))
    }

    /// Rewrites a large file that is mostly free space.
    fn compact(&self, database: Database, length: u64) -> Result<Database, StoreError> {
        if length <= SMALL {
            return Ok(database);
        }
        let path = self.path();
        let used = guarded(&path, "reading", || {
            let stats = database.begin_write()?.stats()?;
            Ok(stats.allocated_pages() * stats.page_size() as u64)
        })?;
        if used > length / 4 {
            return Ok(database);
        }
        let all = guarded(&path, "reading", || Ok(database.begin_read()?));
        match all.and_then(|all| self.create(Some(all))) {
            Ok(compacted) => {
                tracing::info!(path, before = length, used, "compacted the state file");
                Ok(compacted)
            }
            Err(error) => {
                tracing::warn!(error = &error as &dyn std::error::Error, "cannot compact the state file");
                // If a sync failed, it was one of the new file, which has been removed.
                self.status.sync_failed.store(false, Ordering::Release);
                Ok(database)
            }
        }
    }

    /// If only values of records are damaged, copies everything to a new file. Damaged records are copied as they are,
    /// so that loading them reports the damage. Returns `None` for other damage.
    fn salvage(&self) -> Option<Database> {
        let path = self.path();
        let file = DamagedFile::new(self.files.open(NAME, false).ok()?, 16).ok()?;
        let read = guarded(&path, "reading", || {
            // Without a cache, so that the backend counts all reads.
            let database = Builder::new().set_cache_size(0).open_read_only_with_backend(file)?;
            if version(&database)? != Some(self.format.version) || !has_damaged_records(&database.begin_read()?)? {
                return Ok(None);
            }
            Ok(Some(database.begin_read()?))
        });
        let salvaged = self.create(Some(read.ok()??)).ok()?;
        tracing::error!(
            path,
            "the state file was damaged and has been rebuilt; damaged records are logged when they are read"
        );
        Some(salvaged)
    }

    /// Creates a new file with the contents of `old`. It replaces the present file once it is complete and durable.
    pub(super) fn create(&self, old: Option<ReadTransaction>) -> Result<Database, StoreError> {
        let path = self.files.path(UNFINISHED);
        let created = (|| {
            let file =
                self.files.open(UNFINISHED, true).map_err(|error| io_error(format!("creating {path}"), error))?;
            let new = self.database(file, &path)?;
            guarded(&self.path(), "creating", || self.fill(&new, old))?;
            let renamed = self.files.rename(UNFINISHED, NAME).and_then(|()| self.files.sync());
            renamed.map_err(|error| io_error(format!("creating {}", self.path()), error))?;
            Ok(new)
        })();
        created.inspect_err(|_| {
            // The disk may be full: free the space.
            let _ = self.files.remove(UNFINISHED);
        })
    }

    fn fill(&self, new: &Database, old: Option<ReadTransaction>) -> Result<(), Error> {
        let transaction = new.begin_write()?;
        self.format.stamp(&transaction)?;
        if let Some(old) = old {
            if let Some(run) = run(&old)? {
                set_run(&transaction, run)?;
            }
            for space in Space::ALL {
                let (from, mut to) = (old.open_table(records(space))?, transaction.open_table(records(space))?);
                for record in from.iter()? {
                    let (key, value) = record?;
                    to.insert(key.value(), value.value())?;
                }
            }
        }
        Ok(transaction.commit()?)
    }

    fn database(&self, file: Box<dyn File>, path: &str) -> Result<Database, StoreError> {
        guarded(path, "opening", || {
            let mut builder = Builder::new();
            // Without the check, a damaged page causes a panic later or is never noticed.
            builder.set_cache_size(CACHE).set_check_integrity_on_open(true);
            Ok(builder.create_with_backend(Backend::new(file, &self.status))?)
        })
    }
}

/// Rewrites the file, so that all of it is durable even if an earlier sync failed. The header comes last: until then it
/// points to a complete state.
fn rewrite_all(file: &dyn File, length: u64) -> io::Result<()> {
    let header = HEADER.min(length);
    file.set_length(length)?;
    for range in [header..length, 0..header] {
        rewrite(file, range)?;
        file.sync_data()?;
    }
    Ok(())
}

fn has_damaged_records(all: &ReadTransaction) -> Result<bool, Error> {
    let mut damaged = false;
    for space in Space::ALL {
        for record in all.open_table(records(space))?.iter()? {
            let (key, stored) = record?;
            damaged |= decode(table(space), key.value(), stored.value()).is_none();
        }
    }
    Ok(damaged)
}
