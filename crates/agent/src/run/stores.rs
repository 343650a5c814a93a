//! The stores of a running agent, which stay open when it reloads its configuration.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tidegate::config::Storage;
use tidegate::postgres::check_not_moved;
use tidegate::router::{RouterBuilder, StateDir};
use tidegate::sinks::console::escape;
use tidegate::store::disk::Directory;
use tidegate::store::{MemoryLog, MemoryState, Space, StoreErrorKind};
use tokio::time::Instant;

use crate::failure::Failure;
use crate::program::command;
use crate::run::shard::{self, Member, Term};
use crate::run::state::{self, Opened, failure};

/// The maximum size of logs and metrics in memory.
const MEMORY_BYTES: usize = 64 * 1024 * 1024;
/// How long the start waits for a command that uses the state folder, such as `tidegate status`.
const LOCK_WAIT: Duration = Duration::from_secs(5);

/// Stores on disk or in memory. Cheap to clone.
#[derive(Clone)]
pub(crate) enum Stores {
    Disk(PathBuf, StateDir),
    /// The bulk log in the folder, and the state of a shard.
    Shared(PathBuf, StateDir, Term),
    Memory(Arc<MemoryLog>, Arc<MemoryState>),
}

impl Stores {
    /// Opens the configured stores and creates missing folders.
    pub(crate) async fn open(storage: &Storage) -> Result<Self, Failure> {
        match storage.dir() {
            Some(dir) => {
                let deadline = Instant::now() + LOCK_WAIT;
                loop {
                    match state::open(&Directory::new(dir), storage.bulk_bytes()).await {
                        // An agent can send alerts without its logs, so it starts on a full disk, and can take over a shard.
                        Ok(Opened::WithSpace(state) | Opened::Full(state, _)) => {
                            return Ok(Self::Disk(dir.to_owned(), state));
                        }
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
            Self::Disk(dir, _) | Self::Shared(dir, ..) => Some(dir),
            Self::Memory(..) => None,
        }
    }

    /// Returns the stores for a router during `term`. Keep `self`, which locks the folder.
    pub(crate) fn during(&self, term: Option<&Term>) -> Self {
        match (self, term) {
            (Self::Disk(dir, state), Some(term)) => {
                Self::Shared(dir.clone(), state.with_state(Arc::clone(&term.state)), term.clone())
            }
            _ => self.clone(),
        }
    }

    /// Returns this agent's membership if the state is shared.
    pub(crate) fn member(&self) -> Option<&Arc<Member>> {
        match self {
            Self::Shared(.., term) => Some(&term.member),
            Self::Disk(..) | Self::Memory(..) => None,
        }
    }

    /// Checks that the state in the folder fits the configuration. Returns a warning if a part of it is ignored.
    pub(crate) async fn check_origin(&self, has_shard: bool) -> Result<String, Failure> {
        let Self::Disk(dir, state) = self else { return Ok(String::new()) };
        let unmoved = check_not_moved(state.state()).await;
        if !has_shard {
            unmoved.map_err(|error| failure(dir, &error))?;
            shard::forget_folder(dir);
            return Ok(shard::unfinished_outage(dir));
        }
        let is_used = state.state().load(Space::Lane, "").await.is_ok_and(|lanes| !lanes.is_empty());
        if unmoved.is_err() || !is_used {
            return Ok(String::new());
        }
        Ok(format!(
            "warning: {} has the state of a single agent, which was not imported. The shard does not have its mutes, sends \
             its open issues again, and cannot close their earlier alerts. `{command}` moves it into an unused \
             shard; to discard it, set `state_dir` to a new folder\n",
            escape(&dir.display().to_string()),
            command = command("state import")
        ))
    }

    /// Makes `router` use these stores.
    pub(crate) fn attach(&self, router: RouterBuilder) -> RouterBuilder {
        match self {
            Self::Disk(dir, state) => state.attach(router).with_unique_name(unique_name(dir)),
            Self::Shared(_, state, term) => term.attach(state.attach(router)),
            Self::Memory(bulk, state) => router
                .with_volatile_storage(Arc::clone(bulk), Arc::clone(state))
                .with_unique_name(unique_name(Path::new("."))),
        }
    }
}

/// Returns a name for the agent with this folder. Pods in two clusters can differ only in the time of its creation.
fn unique_name(dir: &Path) -> String {
    // The ids of open incidents in a pager depend on each byte, including the line break.
    let host = tidegate::base::pod::host_name().map(|name| name + "\n").unwrap_or_default();
    let path = dir.canonicalize().or_else(|_| std::path::absolute(dir)).unwrap_or_default();
    let created = dir.metadata().and_then(|metadata| metadata.created()).ok();
    format!("{host} {} {created:?}", path.display())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    #[test]
    fn unique_name_never_changes() {
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").expect("a host name");
        assert_eq!(super::unique_name("/no/such".as_ref()), format!("{host} /no/such None"));
    }
}
