//! The values that have charts, and their titles.

use tidegate_event::internal::{Kind, system};
use tidegate_event::{IssueEvent, Reading, Resource};

use super::REPLICATION_LAG;
use super::metrics::{COMMIT_WAIT, CONSUMER_LAG, FAILED_CALLS, GC_PAUSE};

/// The events per second that a cluster writes.
pub const WRITES: &str = "tidegate.writes";
/// The number of nodes without a fault in a cluster.
pub const LIVE_NODES: &str = "tidegate.live_nodes";
/// The distance from a subscription's checkpoint to its last event.
pub const BACKLOG: &str = "tidegate.subscription_backlog";
/// The backlog in the evidence of a consumer that has stopped.
pub(crate) const STALL_BACKLOG: &str = "tidegate.stall_backlog";
/// The number of a subscription's parked messages.
pub const PARKED: &str = "kurrentdb.persistent_sub_parked_messages";
/// The share of the log that a projection has read.
pub const PROGRESS: &str = "tidegate.projection_progress_ratio";

const TITLES: &[(&str, &str)] = &[
    (WRITES, "writes"),
    (LIVE_NODES, "working nodes"),
    (PROGRESS, "progress"),
    (COMMIT_WAIT, "wait for a commit"),
    (CONSUMER_LAG, "lag"),
    (BACKLOG, "backlog"),
    (STALL_BACKLOG, "backlog"),
    (FAILED_CALLS, "share of failed calls"),
    (GC_PAUSE, "longest pause"),
    (REPLICATION_LAG, "replication lag"),
    ("kurrentdb.queue_queueing_duration_max_seconds", "longest queue delay"),
    ("kurrentdb.kestrel_connections", "open connections"),
    ("kurrentdb.current_incoming_grpc_calls", "open calls"),
    (system::CORES, "physical cores"),
    (system::LOAD, "load average"),
    ("tidegate.core_load", "load per core"),
    ("tidegate.memory_usage", "memory"),
    ("tidegate.disk_usage", "disk"),
    ("tidegate.disk_full.left", "time until full"),
    ("tidegate.disk_full.rate", "growth"),
    ("tidegate.consensus.nodes_asked", "polled"),
    ("tidegate.consensus.nodes_answered", "responding"),
    ("tidegate.replication_lag.leader_written", "leader's log position"),
    ("tidegate.replication_lag.written", "node's log position"),
];

/// Returns the name of a built-in metric in words.
pub fn title(metric: &str) -> String {
    if let Some((_, title)) = TITLES.iter().find(|(name, _)| *name == metric) {
        return (*title).to_owned();
    }
    let prefixes = ["tidegate.", "kurrentdb.", "system.", "consensus.", "persistent_sub_"];
    let rest = prefixes.into_iter().fold(metric, |name, prefix| name.trim_start_matches(prefix));
    rest.trim_end_matches("_seconds").trim_end_matches("_bytes").replace(['.', '_'], " ")
}

/// Returns the title of a metric on the page of an issue. A rule keeps the name that its author has chosen.
pub fn title_in(issue: &IssueEvent, metric: &str) -> String {
    if Kind::of(&issue.key).is_some() || metric.starts_with("tidegate.") || metric == "log.lines" {
        title(metric)
    } else {
        metric.to_owned()
    }
}

/// Returns the resource and the metric that show the course of an issue.
pub fn subject(issue: &IssueEvent) -> Option<(Resource, &str)> {
    let resource = issue.key.resource();
    let cluster = || Resource { cluster: resource.cluster.clone(), ..Resource::new() };
    let metric = match Kind::of(&issue.key).map_or("", |kind| kind.name) {
        "cluster-unavailable" if issue.value().is_some() => return Some((cluster(), COMMIT_WAIT)),
        "cluster-unavailable"
        | "cluster-consensus"
        | "events-lost"
        | "node-restarting"
        | "node-fatal"
        | "log-truncation" => {
            return Some((cluster(), LIVE_NODES));
        }
        "calls-failing" => FAILED_CALLS,
        "consumer-lagging" => CONSUMER_LAG,
        "disk-full-soon" => "tidegate.disk_usage",
        "projection-faulted" | "projection-stalled" => PROGRESS,
        "subscription-skipped" | "subscription-stalled" => BACKLOG,
        _ => &issue.evidence.first()?.name,
    };
    Some((resource.clone(), metric))
}

/// Returns the reading that shows how bad a problem is. Without a threshold, a higher value is worse.
pub fn magnitude(readings: &[Reading]) -> Option<&Reading> {
    tidegate_event::internal::magnitude(readings)
}
