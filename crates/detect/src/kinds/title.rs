//! The titles of issues whose problem has ended. They name the problem, and claim nothing about the present.

use tidegate_event::{IssueKey, Origin};

use crate::Ledger;

/// The text before the resource, for each kind of issue that tidegate detects itself.
const TITLES: [(&str, &str); 35] = [
    ("alerts-refused", "Refusal of new"),
    ("certificate-expiry", "Certificate expiry of"),
    ("cluster-consensus", "Problem with"),
    ("cluster-unavailable", "Outage of"),
    ("core-load", "High load on"),
    ("detector-failing", "Failure of detector"),
    ("disk-full-soon", "Fast growth of disk"),
    ("disk-usage", "High usage of disk"),
    ("gc-pause", "Long garbage collection pauses on"),
    ("issue-digest", "List of further issues for"),
    ("license-expiry", "License expiry of"),
    ("listener-unavailable", "Lost connection of integration"),
    ("log-truncation", "Log truncation on"),
    ("memory-usage", "High memory usage on"),
    ("monitoring-down", "Monitoring outage of shard"),
    ("node-fatal", "Fatal error on"),
    ("node-restarting", "Repeated restarts of"),
    ("not-measured", "Missing metrics of"),
    ("projection-faulted", "Faulted"),
    ("projection-stalled", "Stalled"),
    ("projection-state-size", "Large state of"),
    ("queue-delay", "Delays in"),
    ("replication-lag", "Replication lag of"),
    ("scavenge-failed", "Failed scavenge on"),
    ("sink-unavailable", "Failed deliveries to integration"),
    ("source-unavailable", "Failure of source"),
    ("standby-missing", "Missing standby of shard"),
    ("store-failing", "Failure of tidegate's storage"),
    ("subscription-parked", "Parked messages of"),
    ("subscription-stalled", "Stalled"),
    ("target-incomplete", "Incomplete metrics of"),
    ("target-unavailable", "Missing metrics of"),
    ("test-failed", "Failed test of integration"),
    ("unstable-leadership", "Frequent leader changes in"),
    ("volume-missing", "Missing volume"),
];

/// Returns whether tidegate has written the summary of an issue, and not a user's rule or detector.
pub(crate) fn is_known(key: &IssueKey) -> bool {
    start(key).is_some()
}

/// Returns the title, such as `High load on node n1 of cluster orders`; `None` for an unknown kind without its own.
pub(crate) fn of(key: &IssueKey) -> Option<String> {
    if let Some(title) = key.annotations().value(Ledger::TITLE).filter(|_| key.origin() == Origin::Own) {
        return Some(title.to_string());
    }
    let start = start(key)?;
    let resource = key.resource();
    if resource.is_empty() || **key.kind() == *"store-failing" {
        let problem = [" of", " on", " in", " with"].iter().find_map(|preposition| start.strip_suffix(preposition));
        return Some(problem.unwrap_or(start).to_owned());
    }
    Some(format!("{start} {resource}"))
}

fn start(key: &IssueKey) -> Option<&'static str> {
    if key.origin() != Origin::Own {
        return None;
    }
    TITLES.iter().find(|(kind, _)| **kind == **key.kind()).map(|(_, start)| *start)
}
