//! Storage for tidegate: an append-only event log and a key-value store, in memory or on disk.
//!
//! | trait | stores | in memory | on disk (feature `disk`) |
//! |---|---|---|---|
//! | [`EventLog`] | events, for any number of readers, each at its own pace | [`MemoryLog`] | `DiskLog` |
//! | [`StateStore`] | records by key | [`MemoryState`] | `DiskState` |
//!
//! The router acknowledges events to their source after [`EventLog::append`] has stored them, so acknowledged events
//! are not lost. The delivery state of each integration is kept in a [`StateStore`].
//!
//! ```
//! use std::sync::Arc;
//!
//! use tidegate_event::{Cursor, Event, Resource, Sample};
//! use tidegate_store::{Append, EventLog, Mark, MemoryLog, Position, StoreError};
//!
//! # fn load() -> Event {
//! #     let at = chrono::DateTime::UNIX_EPOCH;
//! #     Sample::new("system.load.1m", Resource::new(), 0.5, "1", at).unwrap().into()
//! # }
//! # futures::executor::block_on(async {
//! let log = MemoryLog::new();
//! let mark = Mark { name: "host".into(), number: 1, cursor: Cursor::new("12:00") };
//! let end = log.append(Append::new().with_events(vec![Arc::new(load())]).with_marks(vec![mark])).await?;
//!
//! let chunk = log.read(Position::START, 64 * 1024).await?;
//! assert_eq!((chunk.events.len(), chunk.next, chunk.lost), (1, end, 0));
//!
//! log.release(chunk.next).await?; // no reader needs the events before this position
//! assert!(log.is_empty());
//! assert_eq!(log.marks().await?[0].cursor.as_str(), "12:00");
//! # Ok::<(), StoreError>(())
//! # }).unwrap();
//! ```
//!
//! # Durability
//! `DiskLog` and `DiskState` survive `kill -9` and power loss. The stores in memory live as long as the process: use
//! them for tests, or where a restart may begin without state.
//!
//! # Your own store
//! Both traits are small enough to implement on a message broker's streams and key-value buckets. The module `contract`
//! (feature `contract`) has conformance tests for implementations. No store needs an async runtime.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

#[cfg(feature = "contract")]
#[allow(clippy::expect_used, clippy::panic, reason = "a failed check fails the test")]
pub mod contract;

#[cfg(feature = "disk")]
pub mod disk;

mod error;
mod event_batch;
mod eviction;
mod log;
mod marks;
mod memory_log;
mod memory_state;
mod readers;
mod recent;
mod state;

#[cfg(feature = "disk")]
pub use disk::{DirLock, DiskLog, DiskLogOptions, DiskState};
pub use error::{StoreError, StoreErrorKind};
pub use event_batch::{BatchChunk, EventBatch};
#[doc(hidden)]
pub use eviction::Loss;
pub use log::{Append, Chunk, EventLog, Mark, Position};
pub use memory_log::MemoryLog;
pub use memory_state::MemoryState;
#[doc(hidden)]
pub use readers::{BulkKind, LogReader, Selection};
pub use state::{Change, Space, StateStore};
