//! Converts the response of a node's `/metrics` endpoint to samples.
//!
//! ```
//! use chrono::DateTime;
//! use tidegate_event::Resource;
//! use tidegate_source_kurrentdb::metrics::{Figure, Reader, ReaderOptions};
//!
//! let node = Resource::new().with_cluster("orders").with_node("10.0.0.1:2113");
//! let mut reader = Reader::new(ReaderOptions::new(node).with_physical_memory(64 << 30));
//!
//! let body = concat!(
//!     "# TYPE kurrentdb_sys_mem_bytes gauge\n",
//!     "kurrentdb_sys_mem_bytes{kind=\"free\"} 22548578304 1785058212345\n",
//!     "# TYPE kurrentdb_elections_count_total counter\n",
//!     "kurrentdb_elections_count_total 3 1785058212345\n",
//!     "# EOF\n",
//! );
//! let scrape = reader.read(body.as_bytes(), "text/plain; version=0.0.4", DateTime::UNIX_EPOCH)?;
//!
//! let samples: Vec<_> = scrape.samples.iter().map(|sample| (&*sample.name, sample.value())).collect();
//! assert_eq!(samples[0], ("kurrentdb.elections_count", 3.0));
//! assert_eq!(samples[1], ("system.memory.total", 68_719_476_736.0));
//! assert_eq!(samples[2], ("system.memory.used", 46_170_898_432.0));
//!
//! // The server does not report these, and no option provides them.
//! let missing: Vec<Figure> = scrape.missing.iter().map(|missing| missing.figure).collect();
//! assert_eq!(missing, [Figure::Cores, Figure::Load, Figure::Filesystem]);
//! # Ok::<(), tidegate_source_kurrentdb::metrics::MetricsError>(())
//! ```
//!
//! # Names
//! Samples have the same names for all versions of KurrentDB: `kurrentdb.` and the current name, without the prefix
//! (`kurrentdb_`, `eventstore_`) and the suffix `_total`. Both `kurrentdb_io_bytes_total` and `eventstore_io_bytes`
//! become `kurrentdb.io_bytes`. The conversion ignores the server's version: the names changed with 25.0, and an option
//! restores the old ones. Other metrics of the server (`http_server_*`, `kestrel_*`, `kurrent_*`) keep their whole name
//! after `kurrentdb.`.
//!
//! Samples keep their labels, except those for the scope of OpenTelemetry. The unit comes from the name (`_seconds` is
//! `s`, `_bytes` is `By`) or from `# UNIT`. Each sample states whether it is a counter.
//!
//! Of a histogram, only `_sum` and `_count` are converted, and the buckets only if a pattern ends with `_bucket`.
//! Metadata such as `_created` and `target_info` is skipped, as is NaN. An infinity becomes the largest finite number,
//! but is skipped in the metrics that the standard detectors and the status page read.
//!
//! Only the leader knows the state of persistent subscriptions and projections. A former leader repeats its last
//! values, so samples named `kurrentdb.persistent_sub_*` and `kurrentdb.projection_*` are skipped if the node reports
//! another role.
//!
//! # Standard samples
//! They have the same names as those of the host source, so that detectors work with both:
//!
//! | sample | source |
//! |---|---|
//! | `system.load.1m`, `.5m`, `.15m` | `sys_load_avg` |
//! | `system.cpu.physical.count` | the option `physical_cores`; the server does not report it |
//! | `system.memory.used`, `.total`, `.available` | `sys_mem_bytes` of kind `free`, and the option `physical_memory` |
//! | `system.filesystem.used`, `.size`, with the mount point as `part` | `sys_disk_bytes` |
//!
//! These three metrics are not repeated as `kurrentdb.…`.
//!
//! - **Memory**: the total that the server reports is the limit of its garbage collector. Up to 25.0 this is the memory
//!   of the machine; from 25.1 on it is three fifths of it and not used. Without the [version](Reader::set_version),
//!   the reader recognises servers up to 24.10 by the prefix `eventstore_` without labels for the scope of
//!   OpenTelemetry. The option `physical_memory` always has precedence.
//! - **Containers**: in a container with a memory limit, the free memory that the server reports is that of the
//!   machine. The reader recognises this once all programs together seem to use less memory than the server. Then the
//!   memory of the server (`proc_mem_bytes`) counts as used. The limit is `physical_memory`, or four thirds of the
//!   reported total. A heap limit looks the same, so without `physical_memory`, no more counts as available than the
//!   machine has.
//! - **Wrong values**: version 24.6 reports the unused instead of the available memory, and 24.6.0 to 24.10.1 the
//!   volume `/` instead of that of the database. These values are missing.
//! - **Disk**: this is the volume of the database. Space reserved for root counts as used. `disk="Unknown"` and a total
//!   of 0 are no data. A series remains until the server restarts, even if the volume is gone. So among several
//!   volumes, only the one whose values changed last counts, and all of them until one has changed.
//! - **Statuses**, such as the role of the node, also remain. The latest one counts. See [`Scrape::statuses`].

mod error;
mod inputs;
mod live_volumes;
mod memory;
mod missing;
mod names;
mod options;
mod reader;
mod scrape;
mod standard_samples;
mod statuses;
mod surrogates;
mod unread;

pub(crate) use names::is_of_leader;
pub(crate) use unread::why_unread;

pub use error::{MetricsError, MetricsErrorKind};
pub use missing::{Figure, MissingFigure};
pub use options::ReaderOptions;
pub use reader::Reader;
pub use scrape::{Scrape, Status};
