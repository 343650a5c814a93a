//! The rules for the standard kinds of issues and their metrics. The ledger, the lanes and the router apply them, and name
//! no kind or metric of KurrentDB themselves.

use tidegate_event::{IssueKey, Resource};

use crate::ClusterConsensus;

mod consumers;
pub(crate) mod logged_cause;
pub(crate) mod title;

#[expect(deprecated, reason = "former names stay available")]
pub use crate::deprecated::incidents::{Incident, incident, outlasts_incident};
pub use consumers::ConsumerStatus;
#[doc(hidden)]
pub use consumers::Consumers;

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

/// The kinds of issues about a target of the source `prometheus`.
pub const TARGET_KINDS: [&str; 2] = ["target-unavailable", "target-incomplete"];

pub(crate) fn is_symptom(kind: &str) -> bool {
    kind == ClusterConsensus::KIND
}

/// Returns the issue that explains `symptom` while it is open: the outage of its cluster.
pub(crate) fn cause_of(symptom: &IssueKey) -> Option<IssueKey> {
    if !is_symptom(symptom.kind()) {
        return None;
    }
    let cluster = Resource { node: None, ..symptom.resource().clone() };
    Some(IssueKey::new(ClusterConsensus::UNAVAILABLE, cluster))
}
