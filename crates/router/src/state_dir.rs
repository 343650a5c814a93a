//! Stores in a folder.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use tidegate_delivery::{SavedEvents, SourcePosition};
use tidegate_event::{Cursor, Name};
use tidegate_store::disk::{Directory, Folder, unlocked_view};
use tidegate_store::{
    Change, DiskLog, DiskLogOptions, DiskState, EventLog, MemoryLog, StateStore, StoreError, StoreErrorKind,
};

use crate::engine::{StoreLocation, saved_cursors};
use crate::stores::{ISSUES_MARK, MARK};
use crate::{Records, RouterBuilder};

/// The default size limit of the log for logs and metrics.
const BULK_BYTES: u64 = 1024 * 1024 * 1024;
/// The memory for its newest events. A lane that keeps up reads each append at once, and any other reads from the disk.
const CACHE_BYTES: usize = 2 * 1024 * 1024;

/// The stores in a folder, which is locked against other processes. Cheap to clone.
#[derive(Clone)]
pub struct StateDir {
    /// The journal of state that was not converted before this start.
    journal: Option<Arc<DiskLog>>,
    bulk: Arc<DiskLog>,
    state: Arc<dyn StateStore>,
    records: Records,
    /// The creation time of a subdirectory, which a copy does not keep. The directory itself can be a mount point.
    identity: String,
    location: StoreLocation,
}

impl StateDir {
    /// The subfolder of the journal, which only state of format 1 has.
    pub const JOURNAL: &str = "journal";
    /// The subfolder of the log for logs and metrics.
    pub const BULK: &str = "bulk";

    /// Opens the stores in `dir` and creates missing folders. The log for logs and metrics has at most `bulk_bytes`.
    ///
    /// # Errors
    /// When the folder is in use, damaged or not writable. A full disk is no error: the stores can then be read, and accept
    /// writes once there is space.
    pub async fn open(dir: impl AsRef<Path> + Send, bulk_bytes: u64) -> Result<Self, StoreError> {
        Self::open_in(&Directory::new(dir.as_ref()), bulk_bytes).await
    }

    /// Like [`open`](Self::open), for a subdirectory of another state directory too.
    #[doc(hidden)]
    pub async fn open_in(directory: &Directory, bulk_bytes: u64) -> Result<Self, StoreError> {
        let dir = directory.path();
        let folder = Arc::new(Folder::created_by_lock(directory.clone()));
        let state = Arc::new(blocking(move || DiskState::open_in(folder)).await?);
        let records = Records::new(Arc::clone(&state));
        let failed = |error| StoreError::new(StoreErrorKind::Io, "reading the state").with_source(error);
        // If a log was deleted, the new one starts after the positions that its readers have stored.
        let [journal_end, bulk_end] = records.farthest().await.map_err(failed)?;
        let open = async |name: &str, options: DiskLogOptions| {
            let folder = Arc::new(Folder::created_by_lock(directory.join(name)));
            blocking(move || DiskLog::open_in(folder, options)).await.map(Arc::new)
        };
        let options = DiskLogOptions::bounded(bulk_bytes).with_cache_bytes(CACHE_BYTES).with_least_end(bulk_end);
        let bulk = open(Self::BULK, options).await?;
        let mut journal = None;
        if dir.join(Self::JOURNAL).exists() {
            if records.has_converted_journal().await.map_err(failed)? {
                let directory = directory.clone();
                let remove = move || std::fs::remove_dir_all(directory.enter()?.path().join(Self::JOURNAL));
                let removed = blocking(move || Ok(remove())).await?;
                removed.unwrap_or_else(|error| tracing::warn!(%error, "cannot delete the old journal"));
            } else {
                journal = Some(open(Self::JOURNAL, DiskLogOptions::new().with_least_end(journal_end)).await?);
            }
        }
        let created = dir.join(Self::BULK).metadata().and_then(|metadata| metadata.created()).ok();
        let age = created.and_then(|created| created.duration_since(std::time::UNIX_EPOCH).ok());
        let identity = age.map(|age| age.as_micros().to_string()).unwrap_or_default();
        let machine = tidegate_base::pod::host_name();
        let location = StoreLocation { machine, directory: Some(std::path::absolute(&dir).unwrap_or(dir)) };
        Ok(Self { journal, bulk, state, records, identity, location })
    }

    /// Returns stores with this log for logs and metrics, and another state, such as one in a database.
    ///
    /// Keep `self`, which locks the folder.
    pub fn with_state(&self, state: impl StateStore + 'static) -> Self {
        let state = Arc::new(state);
        Self {
            journal: None,
            bulk: Arc::clone(&self.bulk),
            records: Records::new(Arc::clone(&state)),
            state,
            identity: String::new(),
            location: self.location.clone(),
        }
    }

    /// Returns the store of everything except logs and metrics.
    pub fn state(&self) -> &dyn StateStore {
        &*self.state
    }

    /// Returns the changes that add the latest positions of the sources to a copy of the [state](Self::state). Those of
    /// logs and metrics are otherwise only in the bulk log.
    ///
    /// # Errors
    /// When a store cannot be read.
    pub async fn positions_in_bulk(&self) -> Result<Vec<Change>, StoreError> {
        let saved = SavedEvents::load(self.state()).await?;
        let saved = saved.positions()?;
        let mut marks = self.bulk.marks().await?;
        marks.retain(|mark| ![MARK, ISSUES_MARK].contains(&&*mark.name));
        marks.retain(|mark| saved.iter().all(|(name, saved)| **name != *mark.name || saved.number < mark.number));
        Ok(marks.into_iter().map(|mark| SourcePosition::change(&mark.name, mark.number, mark.cursor)).collect())
    }

    /// Reads the cursors in a folder, by the names of their sources. It neither changes nor locks the folder.
    ///
    /// # Errors
    /// When a store cannot be read, which can also happen while its router writes.
    #[doc(hidden)]
    pub async fn saved_cursors(dir: &Path) -> Result<Vec<(Name, Cursor)>, StoreError> {
        let exists = |path: &Path| {
            path.try_exists()
                .map_err(|error| StoreError::new(StoreErrorKind::Io, path.display().to_string()).with_source(error))
        };
        if !exists(dir)? {
            return Ok(Vec::new());
        }
        let directory = Directory::new(dir);
        let [state, bulk] = [directory.clone(), directory.join(Self::BULK)].map(unlocked_view);
        let saved = SavedEvents::load(&blocking(move || DiskState::open_in(state)).await?).await?;
        let mut marks = Vec::new();
        if exists(&dir.join(Self::BULK))? {
            marks = blocking(move || DiskLog::open_in(bulk, DiskLogOptions::new())).await?.marks().await?;
        }
        saved_cursors(&saved, marks)
    }

    /// Makes `router` use these stores.
    pub fn attach(&self, router: RouterBuilder) -> RouterBuilder {
        let router = router.with_storage(Arc::clone(&self.bulk), Arc::clone(&self.state));
        let mut router = router.with_state_identity(self.identity.clone());
        router.store_location = self.location.clone();
        match &self.journal {
            Some(journal) => router.with_journal(Arc::clone(journal)),
            None => router,
        }
    }

    /// Returns the dead letters and the delivery history.
    pub fn records(&self) -> &Records {
        &self.records
    }

    /// Returns the log for logs and metrics.
    pub fn bulk(&self) -> &Arc<DiskLog> {
        &self.bulk
    }

    /// Returns the journal, which is empty in the present format.
    pub fn journal(&self) -> Arc<dyn EventLog> {
        match &self.journal {
            Some(journal) => Arc::clone(journal) as Arc<dyn EventLog>,
            None => Arc::new(MemoryLog::new()),
        }
    }
}

impl fmt::Debug for StateDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StateDir").finish_non_exhaustive()
    }
}

impl RouterBuilder {
    /// Stores everything in the folder `dir`, so that events and open issues survive restarts and crashes. Creates the
    /// folder if it is missing.
    ///
    /// Logs and metrics take at most 1 GiB. For another limit, use [`StateDir`].
    ///
    /// # Errors
    /// When the folder is in use, damaged or not writable.
    pub async fn with_state_dir(self, dir: impl AsRef<Path> + Send) -> Result<Self, StoreError> {
        Ok(StateDir::open(dir, BULK_BYTES).await?.attach(self))
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    let interrupted = |_| StoreError::new(StoreErrorKind::Io, "interrupted by the end of the program");
    tokio::task::spawn_blocking(work).await.map_err(interrupted)?
}
