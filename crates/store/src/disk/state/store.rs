use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::oneshot;

use super::checkpoint::Checkpoints;
use super::driver::StateDriver;
use super::file::StateFile;
use super::format::{CURRENT, Format};
use super::queue::{Load, Queue, Request, Save, stopped};
use crate::disk::error::io_error;
use crate::disk::{Directory, Files, Folder};
use crate::{Change, Space, StateStore, StoreError};

/// A [`StateStore`] in a folder: the file `state.redb` of [redb](https://docs.rs/redb), and `state.log` with the latest
/// changes.
///
/// Two threads do all file operations. Saves are atomic; those that arrive while the disk is busy are written together.
/// Dropping the store blocks until all requests are completed.
///
/// ```
/// use tidegate_store::{Change, DiskState, Space, StateStore, StoreError};
///
/// # let dir = tempfile::tempdir().unwrap();
/// # futures::executor::block_on(async {
/// let state = DiskState::open(dir.path())?;
/// state.save(&[Change::put(Space::Lane, "ops/issues", "17")]).await?;
///
/// drop(state); // the record also survives `kill -9` and power loss
/// let state = DiskState::open(dir.path())?;
/// assert_eq!(state.load(Space::Lane, "ops/").await?, [("ops/issues".to_owned(), "17".into())]);
/// # Ok::<(), StoreError>(())
/// # }).unwrap();
/// ```
///
/// # Failures
/// After an I/O error the next request opens the file again, so the store recovers by itself once the disk works. If a
/// sync failed, it is unknown what is on the disk: the store then rewrites the whole file first. It also does so when
/// it is opened, because a sync of the previous process may have failed.
///
/// The store opens on a full disk too. Loads then work, and all saves fail with
/// [`StoreErrorKind::Full`](crate::StoreErrorKind::Full) until there is space.
///
/// If the folder is deleted or replaced while the store is open, saves fail with
/// [`StoreErrorKind::Replaced`](crate::StoreErrorKind::Replaced) until it is back. A save without changes only checks
/// that.
///
/// # Damage
/// Each record has a checksum. A damaged record is logged as an error with file, space and key, and loaded with an
/// empty value. Other records are not affected. If the file itself is damaged, opening it fails with
/// [`StoreErrorKind::Damaged`](crate::StoreErrorKind::Damaged) and changes nothing.
///
/// # File format
/// Files of older versions are upgraded when they are opened, files of newer versions are refused. A file that is
/// mostly free space is compacted.
pub struct DiskState {
    queue: Arc<Queue>,
    path: String,
    thread: Option<JoinHandle<()>>,
}

impl DiskState {
    /// Opens the store in the folder `dir`, or creates it. Blocks; after a crash it reads the whole file.
    ///
    /// # Errors
    /// [`StoreErrorKind::InUse`](crate::StoreErrorKind::InUse) when the folder is open already; the message names the
    /// process. [`StoreErrorKind::Damaged`](crate::StoreErrorKind::Damaged) when the file cannot be read.
    /// [`StoreErrorKind::Invalid`](crate::StoreErrorKind::Invalid) when a newer version or another program has written
    /// the file. Others when the folder cannot be read or written. A full disk is no error.
    pub fn open(dir: impl AsRef<Path>) -> Result<Self, StoreError> {
        Self::open_in(Arc::new(Folder::created_by_lock(Directory::new(dir.as_ref()))))
    }

    /// Like [`open`](Self::open), for other [`Files`].
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn open_in(files: Arc<dyn Files>) -> Result<Self, StoreError> {
        let (mut state, driver) = Self::driven(files)?;
        let thread = Checkpoints::with_thread().and_then(|checkpoints| {
            thread::Builder::new().name("tidegate-state".to_owned()).spawn(move || driver.run(checkpoints))
        });
        state.thread = Some(thread.map_err(|error| io_error("starting thread tidegate-state", error))?);
        Ok(state)
    }

    /// Like [`open_in`](Self::open_in), but without threads: all file operations happen in [`StateDriver::turn`]. For
    /// simulations that control the order of events.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn driven(files: Arc<dyn Files>) -> Result<(Self, StateDriver), StoreError> {
        Self::with_format(files, CURRENT)
    }

    pub(super) fn with_format(files: Arc<dyn Files>, format: Format) -> Result<(Self, StateDriver), StoreError> {
        let lock = files.lock()?;
        let file = StateFile::new(Arc::clone(&files), format);
        let path = file.path();
        let queue = Arc::new(Queue::default());
        let driver = StateDriver::open(Arc::clone(&queue), files, file, lock)?;
        Ok((Self { queue, path, thread: None }, driver))
    }
}

#[async_trait]
impl StateStore for DiskState {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        let (reply, response) = oneshot::channel();
        self.queue.push(Request::Load(Load { space, prefix: prefix.to_owned(), reply }))?;
        response.await.map_err(|_| stopped())?
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        changes.iter().try_for_each(Change::check)?;
        let (reply, response) = oneshot::channel();
        self.queue.push(Request::Save(Save { changes: changes.to_vec(), reply }))?;
        response.await.map_err(|_| stopped())?
    }
}

impl Drop for DiskState {
    fn drop(&mut self) {
        self.queue.close();
        if let Some(thread) = self.thread.take() {
            // A panic has been reported already.
            let _ = thread.join();
        }
    }
}

impl fmt::Debug for DiskState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DiskState").field("path", &self.path).finish_non_exhaustive()
    }
}
