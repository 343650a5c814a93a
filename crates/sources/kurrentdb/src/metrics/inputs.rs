//! The metrics of the server that tidegate calculates with.

use tidegate_event::internal::{Kind, Need};

/// The beginnings of the names that tidegate calculates with, besides the needs in the catalogue.
const CALCULATED: [&str; 10] = [
    "kurrentdb.cache_hits_misses",
    "kurrentdb.checkpoints",
    "kurrentdb.elections_count",
    "kurrentdb.grpc_method_duration_seconds_count",
    "kurrentdb.io_events",
    "kurrentdb.persistent_sub_",
    "kurrentdb.proc_up_time_seconds",
    "kurrentdb.projection_",
    "kurrentdb.queue_busy_seconds",
    "kurrentdb.sys_cpu",
];

/// Returns whether an infinity in the metric `name` would become a false count or duration in an alert.
pub(crate) fn must_be_finite(name: &str) -> bool {
    let is_needed = |need: &Need| matches!(need, Need::Metric(metric) if metric.names.contains(&name));
    CALCULATED.iter().any(|start| name.starts_with(start)) || Kind::all_needs().iter().any(is_needed)
}
