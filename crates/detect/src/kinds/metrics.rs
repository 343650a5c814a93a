//! The samples that the sources compute for the detectors.

/// The seconds for which a node has flushed nothing of what it has written; 0 if only a later round can show that.
pub const WRITER_BLOCKED: &str = "kurrentdb.writer_blocked_seconds";
/// The seconds for which a write has waited for this node, without any commit; 0 if only a later round can show that.
pub const COMMIT_WAIT: &str = "kurrentdb.commit_wait_seconds";
/// 1 for a cluster that has committed an event in the last seconds.
pub const HAS_COMMITTED: &str = "kurrentdb.has_committed";
/// The share of the log that a starting node has in its index.
pub const INDEX_REBUILD: &str = "kurrentdb.index_rebuild_progress";
/// The seconds for which a node has run the `task` `merge` or `scavenge`.
pub const MAINTENANCE: &str = "kurrentdb.maintenance_seconds";
/// The seconds for which the queue `name` has been busy with one message.
pub const QUEUE_BLOCKED: &str = "kurrentdb.queue_blocked_seconds";
/// The share of the calls in the last minute that have failed.
pub const FAILED_CALLS: &str = "kurrentdb.failed_calls";
/// How they have failed: the `reason` is `timeout` or `append`.
pub const FAILED_CALLS_REASON: &str = "kurrentdb.failed_calls_reason";
/// 1 if the leader runs no projections.
pub const SUBSYSTEM_DOWN: &str = "kurrentdb.projection_subsystem_down";
/// Why it runs none: the `reason` is `silent`, `empty` or `off`.
pub const SUBSYSTEM_DOWN_REASON: &str = "kurrentdb.projection_subsystem_down_reason";
/// 1 for a node or a node agent whose metrics cannot be read, otherwise 0.
pub const METRICS_MISSING: &str = "kurrentdb.metrics_missing";
/// Why they cannot be read, in the label `reason`.
pub const METRICS_MISSING_REASON: &str = "kurrentdb.metrics_missing_reason";
/// 1 for a target of the source `prometheus` that cannot be read, otherwise 0.
pub const TARGET_FAILING: &str = "tidegate.target_failing";
/// Why it cannot be read, in the label `reason`.
pub const TARGET_FAILING_REASON: &str = "tidegate.target_failing_reason";
