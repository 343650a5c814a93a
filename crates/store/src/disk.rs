//! Stores on disk (feature `disk`). They survive `kill -9` and power loss.
//!
//! ```
//! use std::sync::Arc;
//!
//! use tidegate_event::{Event, Notification};
//! use tidegate_store::{Append, DiskLog, DiskLogOptions, EventLog, Position, StoreError};
//!
//! # let dir = tempfile::tempdir().unwrap();
//! # let dir = dir.path().join("journal");
//! # let event: Event = Notification::new("1", "backup-done", "done", chrono::DateTime::UNIX_EPOCH).into();
//! # futures::executor::block_on(async {
//! let log = DiskLog::open(&dir, DiskLogOptions::refusing(1 << 30))?;
//! log.append(Append::new().with_events(vec![Arc::new(event)])).await?; // durable once this returns
//! drop(log);
//!
//! let log = DiskLog::open(&dir, DiskLogOptions::refusing(1 << 30))?;
//! assert!(log.recovered().is_clean());
//! assert_eq!(log.read(Position::START, 64 * 1024).await?.events.len(), 1);
//! # Ok::<(), StoreError>(())
//! # }).unwrap();
//! ```
//!
//! # How the log works
//! A log is a folder of append-only files, the *segments*. Appends that arrive during a sync are written and synced
//! together. Positions number the events from 1. Each segment begins with a copy of the current marks, so marks outlive
//! released segments. `docs/internals/formats.md` describes the bytes.
//!
//! The log needs no async runtime: one thread writes, another reads the events that are no longer in memory.
//! [`DiskLog::driven`] creates a log without threads for simulations, and `SimulatedDisk` (feature `contract`)
//! simulates I/O errors and power loss for it.
//!
//! # Failures
//! A failed append is not in the log. Only if the process ends before another append succeeds, the events may be found
//! there at the next start. After a failed write or sync the log closes the segment at its last durable event and
//! continues in a new one, so it recovers by itself once the disk works again.
//!
//! A log opens on a full disk too. Its events can be read, and appends fail until there is space.
//!
//! # Root
//! If another user can write the directory, a process of root follows no link there, and opens no file that has a second name.
//!
//! # Damage
//! Damage is reported with file and offset: by [`DiskLog::open`] in the last segment, by
//! [`read`](crate::EventLog::read) in the others. [`repair`] removes the damaged part.

mod batch;
mod bytes;
mod cluster_index;
mod compaction;
mod copy;
mod decode;
mod directory;
mod encode;
mod error;
mod files;
mod folder;
mod frame;
mod lock;
mod log;
mod options;
mod overlay;
mod private;
mod queue;
mod reader;
mod recover;
mod repair;
mod rewrite;
mod scan;
mod segment;
#[cfg(feature = "contract")]
mod simulated;
mod spans;
mod state;
mod view;
mod walk;
mod writer;

#[doc(hidden)]
pub use directory::{Directory, Entered, Pinned};
pub use files::{File, Files};
pub use folder::Folder;
pub use lock::DirLock;
pub use log::{DiskLog, LogDriver};
pub use options::DiskLogOptions;
#[doc(hidden)]
pub use overlay::unlocked_view;
pub use recover::{Cut, Recovered};
pub use repair::{Damage, inspect, inspect_in, repair, repair_in};
#[cfg(feature = "contract")]
pub use simulated::{DiskStep, SimulatedDisk};
pub use state::{DiskState, StateDriver};
