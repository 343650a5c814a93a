//! The rules for the standard kinds of issues and their metrics. The ledger, the lanes and the router apply them, and name
//! no kind or metric of KurrentDB themselves.

pub mod charts;
pub(crate) mod commands;
mod consumers;
mod figures;
pub(crate) mod metrics;
pub(crate) mod notes;
pub(crate) mod payloads;
mod pods;
pub(crate) mod title;
mod trend;

pub use consumers::ConsumerStatus;
#[doc(hidden)]
pub use consumers::Consumers;
#[doc(hidden)]
pub use figures::{FigureInput, skipped_bytes};
#[doc(hidden)]
pub use trend::Trend;

/// The metrics that the standard detectors compare with a limit, for each node or volume.
pub const NODE_METRICS: [&str; 5] = [
    "tidegate.core_load",
    "tidegate.memory_usage",
    "tidegate.disk_usage",
    "kurrentdb.gc_pause_duration_max_seconds",
    "kurrentdb.queue_queueing_duration_max_seconds",
];

/// The metric with the bytes that a node is behind its leader.
pub const REPLICATION_LAG: &str = "tidegate.replication_lag";
