//! The keys that all sources, detectors or integrations share.

/// The keys of every `[[source]]`.
pub(crate) const SOURCE: &[&str] = &["type", "name", LABELS];
/// The keys of every `[detector.NAME]`.
pub(crate) const DETECTOR: &[&str] = &["enabled", OVERRIDE];
/// The keys of every `[[integration]]`.
pub(crate) const INTEGRATION: &[&str] = &[
    "name",
    "description",
    "source",
    "sink",
    "cluster_ids",
    "tenant_scope",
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

pub(crate) const LABELS: &str = "labels";
pub(crate) const METRICS: &str = "metrics";
pub(crate) const OVERRIDE: &str = "override";
/// The common keys that yield to a custom component's own setting with that name, which can be older.
pub(crate) const YIELDING: [&str; 3] = [LABELS, METRICS, OVERRIDE];

/// Returns whether all tables of some sort share the key. Such keys hold no secrets.
pub(crate) fn is_common(key: &str) -> bool {
    [SOURCE, DETECTOR, INTEGRATION].iter().any(|keys| keys.contains(&key))
}
