//! A tidegate source that follows log files, such as those of KurrentDB, and reads each line once.
//!
//! ```
//! # use tidegate_source::Source;
//! use tidegate_event::LogLevel;
//! use tidegate_source_tail::Tail;
//!
//! let tail = Tail::builder()
//!     .with_name("orders-logs")
//!     .with_cluster("orders")
//!     .with_node("10.0.0.1:2113")
//!     .with_path("/var/log/kurrentdb")
//!     .with_min_level(LogLevel::Information)
//!     .build()?;
//! assert_eq!(tail.name(), "orders-logs");
//! # Ok::<(), tidegate_source_tail::TailError>(())
//! ```
//!
//! # Formats
//! - [`Format::KurrentDb`], the default: the files of the series `log` of each node below a folder, for every rotation
//!   interval and size, such as `log20260725.json` and `log20260725_001.json`. [`TailBuilder::with_series`] adds the
//!   series `log-err`, which repeats lines of `log`, and `log-stats`, which contains statistics. [`Clef`] renders the
//!   template of each line as the server's console does and keeps the properties as fields, except `@i`, a number for
//!   the template.
//! - [`Format::Json`]: one JSON object per line, with configurable field names.
//! - [`Format::Text`]: text, with one or more lines per record.
//!
//! [`TailBuilder::with_container_logs`] reads each of them from the files of Docker and CRI, and
//! [`TailBuilder::with_join_stack_traces`] joins stack traces to their first line.
//!
//! The path is a file, a folder that is searched recursively, or a pattern. In a folder, the formats JSON and text
//! include the files with the extensions `.log`, `.json`, `.jsonl`, `.ndjson`, `.txt` and `.out`. If no file exists
//! yet, the source reports one
//! [`Gap`](tidegate_event::Signal::Gap) of the part `logs` and waits. Compressed files, such as `app.log.2.gz`, and files
//! in UTF-16 are skipped and reported.
//!
//! # Guarantees
//! - **Each line is read**, through every usual rotation, appends after a restart of the server, and restarts of the
//!   agent. Every intake has a cursor with the position in each file. Lines that the router has not acknowledged are read
//!   again.
//! - **Positions are identified** by the first KiB of the file and the KiB before them. If these bytes were replaced, or
//!   the file is shorter, it is read from the start. The rest of the former content is read from the file that was
//!   renamed, copied or compressed with gzip, if its name begins like the former one, up to the first dot. For a symbolic
//!   link, these files are next to its target. A file that is removed is read to its end.
//! - **Overwritten lines are read** within the last 64 KiB before the position, if the start of the file is the same. A
//!   torn rest of a former line can arrive too. This needs the source to run at that time, and to follow at most 256 logs.
//!   After a restart in between, or if more was overwritten, the source reads the whole file again once those 64 KiB change.
//! - **Lines are in order**: the files of a series are read one after the other, each to its end. A busy series delays
//!   no other.
//! - **Lines are read within a second**: the source checks the files every 250 ms, or every 500 ms after ten idle
//!   seconds. On Linux, it searches local folders only after a notification, and every ten seconds. A final text record of
//!   several lines is complete after half a second without a change, and at the latest after five seconds.
//! - **No line is dropped**: a line in another format is passed on as it is, with the flag
//!   [`Unparsed`](tidegate_event::LogFlag::Unparsed). A line without a readable time gets the time at which it is read,
//!   and a flag. Invalid UTF-8 is replaced and flagged. A line over 1 MiB is truncated, marked with `…` and flagged. An
//!   incomplete last line is read after five seconds without a change, and again if it continues.
//! - **Memory is limited**: an intake has up to 2,000 lines or 256 KiB, measured in the files or in memory. After 1 MiB
//!   without an acknowledgement, the source stops reading and the lines wait in their files. The router acknowledges
//!   lines once they are stored, and no faster than the fastest integration delivers them. If all integrations are
//!   unavailable, or behind for ten minutes, reading continues for the detectors.
//!
//! The first start begins at the end of existing files ([`StartFrom`]). Files that appear later are read completely.
//!
//! # Limits
//! - A file that was renamed so that the path no longer matches is read until it has not changed for a minute. A file
//!   that was removed is read until it has not changed for five seconds, or for a minute on Windows, which does not
//!   distinguish the two cases. Later lines are lost.
//! - Lines are lost if they are removed before they are read, or if a file is overwritten with the same number of bytes
//!   within one tick of the filesystem's clock.
//! - A file that is rotated more than once while the agent is stopped is read completely only if the rotated files
//!   have its name and a number or date, such as `app.log.2.gz`, or if the path matches them and they are not compressed.
//! - A copy of less than a KiB is another file if the path matches it, so its lines are read twice.
//! - Up to 256 files stay open between two checks. If one of the others is removed, its last lines can be lost. A search
//!   stops after 10,000 files and eight levels of folders, and does not follow links to folders.
//!
//! The source requires a tokio runtime with timers. It reads files on threads for blocking work.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod builder;
mod clef;
mod decode;
mod error;
mod follow;
mod format;
mod json;
mod level;
mod parser;
mod reader;
mod search;
mod source;
mod time;

#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;

pub use builder::TailBuilder;
pub use clef::Clef;
pub use error::{TailError, TailErrorKind};
pub use format::{Format, JsonNames, Series, StartFrom};
pub use source::Tail;
