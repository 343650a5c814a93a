//! The samples that the sources compute for the detectors.
//!
//! The KurrentDB source computes the facts that need several responses, such as a blocked queue, and sends them as these
//! samples.

/// The seconds for which a node has flushed nothing of what it has written; 0 if only a later round can show that.
pub const WRITER_BLOCKED: &str = "kurrentdb.writer_blocked_seconds";
/// The seconds for which a write has waited for this node, without any commit; 0 if only a later round can show that.
pub const COMMIT_WAIT: &str = "kurrentdb.commit_wait_seconds";
/// 1 for a cluster that has committed an event in the last seconds.
pub const HAS_COMMITTED: &str = "kurrentdb.has_committed";
/// The share of the log that a starting node has in its index.
pub const INDEX_REBUILD: &str = "kurrentdb.index_rebuild_progress";
/// The number of starts of a node in the last 15 minutes.
pub const RECENT_STARTS: &str = "kurrentdb.recent_starts";
/// 1 for such a node if it has returned with another address, which is in the label `address`.
pub const NEW_ADDRESS: &str = "kurrentdb.new_address";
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
/// The reason for a 401 that ends without any action. [`METRICS_MISSING`] is then 0, and has it as the label `reason`.
pub const COPYING_NODE: &str =
    "the node is behind, and accepts the password only once it has copied that part of the log";
/// The reason for a 401 from a node that does not replicate.
pub const STUCK_NODE: &str =
    "401 Unauthorized (other nodes accept the `credentials`; this one is behind, and does not replicate)";
/// 1 for a target of the source `prometheus` that cannot be read, otherwise 0.
pub const TARGET_FAILING: &str = "tidegate.target_failing";
/// Why it cannot be read, in the label `reason`.
pub const TARGET_FAILING_REASON: &str = "tidegate.target_failing_reason";
/// 1 for a projection whose `status` should last for seconds, such as `Starting`.
pub const TRANSITION: &str = "kurrentdb.projection_transition";
/// 1 for a projection that reads the whole log, if it is behind most others, or has not followed a new write of a client.
pub const MISSED_WRITE: &str = "kurrentdb.projection_missed_write";
/// 1 if too few calls have failed for their share to count.
pub const FEW_FAILED_CALLS: &str = "kurrentdb.failed_calls_few";
/// The longest recent pause of the garbage collector, as the server reports it.
pub const GC_PAUSE: &str = "kurrentdb.gc_pause_duration_max_seconds";
/// The default limit of that pause, in seconds.
pub const LONG_GC_PAUSE: f64 = 0.7;
/// 1 if that pause is long, but the only one, and without an effect.
pub const SINGLE_GC_PAUSE: &str = "kurrentdb.gc_pause_single";
/// A long pause that an election has followed.
pub const GC_PAUSE_BEFORE_ELECTION: &str = "kurrentdb.gc_pause_before_election_seconds";
/// The used share of the inodes of a volume.
pub const INODE_USAGE: &str = "system.filesystem.inode_usage";
/// The start of the `reason` of `system.filesystem.missing_reason` for a volume that has turned read-only.
pub(crate) const VOLUME_READ_ONLY: &str = "the filesystem is read-only";
/// The start of that reason for a volume that hangs or returns errors.
pub(crate) const VOLUME_NOT_RESPONDING: &str = "the filesystem is not responding";
/// 1 if an error has stopped the connector in the label `connector`, and 0 if not.
pub const CONNECTOR_FAILED: &str = "kurrentdb.connector_failed";
/// The error of a failed connector, in the label `reason`.
pub const CONNECTOR_FAULT: &str = "kurrentdb.connector_fault";
/// The lag of a node's default secondary index while it makes no progress, and once 0 when it does.
pub const INDEX_STALLED: &str = "kurrentdb.secondary_index_stalled_seconds";
/// The status of an enabled projection that the leader does not run.
pub const STOPPED_ENABLED: &str = "Stopped (Enabled)";
/// The age of the oldest event that the consumer in the label `consumer` has not handled, or 0.
pub const CONSUMER_LAG: &str = "kurrentdb.consumer_lag_seconds";
/// An entry in the list of configured consumers.
pub const CONSUMER_LISTED: &str = "tidegate.consumer_listed";
/// The end of that list.
pub const CONSUMER_COUNT: &str = "tidegate.consumer_count";
/// The sentences about why a subscription has parked messages, in the label `reason`.
pub const PARKED_REASON: &str = "kurrentdb.persistent_sub_parked_reason";

/// The fault of a configured volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VolumeFault {
    NotMounted,
    ReadOnly,
    NotResponding,
}

impl VolumeFault {
    /// Parses the label `reason`. Node agents of all versions send it as text.
    pub(crate) fn parse(reason: &str) -> Self {
        let faults = [(VOLUME_READ_ONLY, Self::ReadOnly), (VOLUME_NOT_RESPONDING, Self::NotResponding)];
        faults.into_iter().find(|(start, _)| reason.starts_with(start)).map_or(Self::NotMounted, |(_, fault)| fault)
    }
}
