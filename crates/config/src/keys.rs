//! The keys that all sources, detectors or integrations share.

/// The keys of every `[[source]]`.
pub(crate) const SOURCE: &[&str] = &["type", "name"];
/// The keys of every `[detector.NAME]`.
pub(crate) const DETECTOR: &[&str] = &["enabled"];
/// The keys of every `[[integration]]`.
pub(crate) const INTEGRATION: &[&str] = &[
    "name",
    "description",
    "source",
    "sink",
    "cluster_ids",
    "min_severity",
    "min_level",
    METRICS,
    "muted",
    "update_interval",
    "new_issues_per_minute",
    "rate",
    "concurrency",
    "linger",
    "group_by",
    "group_wait",
    "group_interval",
    "repeat_interval",
    "escalate_after",
    "send_resolved",
    "own_issues",
    "route",
    "text",
    "test_every",
];

pub(crate) const METRICS: &str = "metrics";

/// Returns whether all tables of some sort share the key. Such keys hold no secrets.
pub(crate) fn is_common(key: &str) -> bool {
    [SOURCE, DETECTOR, INTEGRATION].iter().any(|keys| keys.contains(&key))
}
