//! The stores of a running agent, which stay open when it reloads its configuration.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tidegate::config::Storage;
use tidegate::router::{RouterBuilder, StateDir};
use tidegate::store::{MemoryLog, MemoryState, StoreErrorKind};
use tokio::time::Instant;

use crate::failure::Failure;
use crate::state::{self, failure};

/// The maximum size of logs and metrics in memory.
const MEMORY_BYTES: usize = 64 * 1024 * 1024;
/// How long the start waits for a command that uses the state folder, such as `tidegate status`.
const LOCK_WAIT: Duration = Duration::from_secs(5);

/// Stores on disk or in memory. Cheap to clone.
#[derive(Clone)]
pub(crate) enum Stores {
    Disk(PathBuf, StateDir),
    Memory(Arc<MemoryLog>, Arc<MemoryState>),
}

impl Stores {
    /// Opens the configured stores and creates missing folders.
    pub(crate) async fn open(storage: &Storage) -> Result<Self, Failure> {
        match storage.dir() {
            Some(dir) => {
                let deadline = Instant::now() + LOCK_WAIT;
                loop {
                    match state::open(dir, storage).await {
                        Ok(state) => return Ok(Self::Disk(dir.to_owned(), state)),
                        Err(error) if error.kind() == StoreErrorKind::InUse && Instant::now() < deadline => {
                            tokio::time::sleep(Duration::from_millis(100)).await;
                        }
                        Err(error) => return Err(failure(dir, &error)),
                    }
                }
            }
            None => Ok(Self::Memory(Arc::new(MemoryLog::bounded(MEMORY_BYTES)), Arc::default())),
        }
    }

    /// Returns the folder; `None` if everything is in memory.
    pub(crate) fn dir(&self) -> Option<&Path> {
        match self {
            Self::Disk(dir, _) => Some(dir),
            Self::Memory(..) => None,
        }
    }

    /// Makes `router` use these stores.
    pub(crate) fn attach(&self, router: RouterBuilder) -> RouterBuilder {
        match self {
            Self::Disk(_, state) => state.attach(router),
            Self::Memory(bulk, state) => router.with_storage(Arc::clone(bulk), Arc::clone(state)),
        }
    }
}
