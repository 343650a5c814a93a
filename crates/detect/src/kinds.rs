//! The rules for the standard kinds of issues and their metrics. The ledger, the lanes and the router apply them, and name
//! no kind or metric of KurrentDB themselves.

use chrono::TimeDelta;
use tidegate_event::{IssueKey, Resource};

use crate::{ClusterConsensus, NodeFatal};

mod consumers;
pub(crate) mod logged_cause;
pub(crate) mod title;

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

const RESTARTING: &str = "node-restarting";
const DISK_INCIDENT: [&str; 2] = ["disk-full-soon", "disk-usage"];
const NODE_INCIDENT: [&str; 3] = [ClusterConsensus::KIND, RESTARTING, NodeFatal::KIND];

/// Kinds of issues that one incident opens on the same resource.
#[derive(Debug, Clone, Copy)]
pub struct Incident {
    /// The kinds.
    pub kinds: &'static [&'static str],
    /// The longest time between their starts. A disk that has been 82 % full for weeks can still fill up suddenly.
    pub within: TimeDelta,
}

/// Returns the incident that an issue of `kind` can be a part of.
pub fn incident(kind: &str) -> Option<Incident> {
    if DISK_INCIDENT.contains(&kind) {
        // The forecast looks four hours ahead.
        Some(Incident { kinds: &DISK_INCIDENT, within: TimeDelta::hours(4) })
    } else if kind == ClusterConsensus::KIND {
        // A node that fails later than this has failed again. The earlier alert may have been acknowledged.
        Some(Incident { kinds: &NODE_INCIDENT, within: TimeDelta::minutes(2) })
    } else if NODE_INCIDENT.contains(&kind) {
        Some(Incident { kinds: &NODE_INCIDENT, within: TimeDelta::minutes(30) })
    } else {
        None
    }
}

/// Returns how long an issue of `kind` stays open after its incident has ended, with a margin.
pub fn outlasts_incident(kind: &str) -> TimeDelta {
    if kind == RESTARTING { TimeDelta::minutes(16) } else { TimeDelta::zero() }
}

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
