//! Alerts of other programs, and their mapping to issues.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_detect::IssueDetails;
use tidegate_event::{IssueKey, Labels, Name, Severity, text};

/// The values of the label `severity` that mean [`Severity::Info`] by default. Other low ones, such as `P4`, count as
/// warnings: existing configurations rely on that to pass `min_severity = "warning"`.
const INFO: [&str; 3] = ["info", "none", "low"];
/// The labels that a message shows as the kind, the severity and the resource.
const MAPPED: [&str; 5] = ["alertname", "severity", "cluster", "instance", "job"];

/// An alert as Prometheus sends it, for [`Handle::submit_alerts`](crate::Handle::submit_alerts).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Alert {
    /// The identity. At least one label is required.
    pub labels: Labels,
    /// Texts and addresses, such as `summary`, `description` and `runbook_url`.
    pub annotations: Labels,
    /// When it began. Default: now.
    pub starts_at: Option<DateTime<Utc>>,
    /// When it has ended, or ends unless it is sent again. Default: after the resolve timeout.
    pub ends_at: Option<DateTime<Utc>>,
    /// The address from which it was posted. The alert does not expire while that address is refused.
    #[doc(hidden)]
    pub posted_from: Option<IpAddr>,
}

impl Alert {
    /// Creates an alert that fires now.
    pub fn new(labels: Labels) -> Self {
        Self { labels, annotations: Labels::new(), starts_at: None, ends_at: None, posted_from: None }
    }
}

/// The mapping of [`Alert`]s to issues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlertSettings {
    pub(crate) resolve_timeout: Duration,
    /// The configured values of the label, trimmed and in lower case.
    severities: BTreeMap<String, Severity>,
}

impl Default for AlertSettings {
    fn default() -> Self {
        Self { resolve_timeout: Duration::from_mins(5), severities: BTreeMap::new() }
    }
}

impl AlertSettings {
    /// Creates the default settings.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets how long an alert without an end stays open, and how long all alerts stay open after a start. Default: 5 minutes.
    pub fn with_resolve_timeout(mut self, timeout: Duration) -> Self {
        self.resolve_timeout = timeout;
        self
    }

    /// Sets the severity for a value of the label `severity`, in any letter case. The empty value stands for a missing label.
    ///
    /// Other values are parsed as a [`Severity`], but only `info`, `none` and `low` are below a warning. Any other value
    /// is a warning, and is logged once.
    pub fn with_severity(mut self, value: &str, severity: Severity) -> Self {
        self.severities.insert(value.trim().to_lowercase(), severity);
        self
    }

    /// Returns the severity for a value of the label; `None` if it has no mapping.
    pub(crate) fn severity(&self, value: &str) -> Option<Severity> {
        let value = value.trim().to_lowercase();
        let parsed = || value.parse().ok().filter(|severity| *severity > Severity::Info || INFO.contains(&&*value));
        self.severities.get(&value).copied().or_else(parsed)
    }

    /// Returns the severity and the texts of an alert.
    pub(crate) fn details(&self, key: &IssueKey) -> IssueDetails {
        let value = key.labels().value("severity").map_or("", |value| value);
        let severity = self.severity(value).unwrap_or(Severity::Warning);
        let summary = match annotation(key, ["summary", "title"]) {
            "" if key.resource().is_empty() => key.kind().to_string(),
            "" => format!("{}: {}", key.kind(), key.resource()),
            summary => summary.to_owned(),
        };
        IssueDetails::new(severity, text::line(&summary, 500)).with_cause(cause(key))
    }
}

/// Returns the description of an alert, and the labels that its message would not show otherwise.
pub(crate) fn cause(key: &IssueKey) -> String {
    let labels = list(key.labels().iter().filter(|(name, _)| !MAPPED.contains(&&***name)));
    match annotation(key, ["description", "message"]) {
        description if labels.is_empty() => description.to_owned(),
        "" => format!("Labels: {labels}"),
        description => format!("{description}\nLabels: {labels}"),
    }
}

/// Lists labels for people. Names that begin with `__` are internal.
pub(crate) fn list<'a>(labels: impl Iterator<Item = (&'a Name, &'a Name)>) -> String {
    let labels = labels.filter(|(name, _)| !name.starts_with("__"));
    labels.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}

fn annotation<'a>(key: &'a IssueKey, names: [&str; 2]) -> &'a str {
    names.into_iter().find_map(|name| key.annotations().value(name)).map_or("", |text| text.trim())
}
