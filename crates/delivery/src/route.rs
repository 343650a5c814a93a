//! Routes, which select the issues of an integration by their labels.

use std::fmt;

use tidegate_event::{IssueKey, Labels, Name, Origin, Resource, Severity};

use crate::{RouteSettings, Selector};

/// The label with the name of the integration, in the groups of earlier versions.
pub(crate) const INTEGRATION: &str = "__integration__";

/// Selects issues and notifications by their [labels](IssueKey::routing_labels), and has the
/// [settings](RouteSettings) for these issues.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Route {
    selector: Selector,
    min_severity: Option<Severity>,
    settings: RouteSettings,
}

impl Route {
    /// Creates a route with the settings of its integration.
    pub fn new(selector: Selector) -> Self {
        Self { selector, min_severity: None, settings: RouteSettings::new() }
    }

    /// Selects only events of at least this severity. Unlike a matcher on the label `severity`, it also selects the alerts
    /// whose label has another word for it, such as `P1`.
    pub fn with_min_severity(mut self, severity: Severity) -> Self {
        self.min_severity = Some(severity);
        self
    }

    /// Returns the lowest severity that it selects, if it has one.
    pub fn min_severity(&self) -> Option<Severity> {
        self.min_severity
    }

    /// Returns whether it selects an event with these labels and this severity.
    pub fn matches(&self, labels: &Labels, severity: Severity) -> bool {
        self.min_severity <= Some(severity) && self.selector.matches(labels)
    }

    /// Sends alerts with the same values of these labels as one issue. Without labels, all alerts are one group.
    pub fn with_group_by(mut self, labels: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        self.settings = self.settings.with_group_by(labels);
        self
    }

    /// Replaces the settings.
    pub fn with_settings(mut self, settings: RouteSettings) -> Self {
        self.settings = settings;
        self
    }

    /// Returns the conditions for labels.
    pub fn selector(&self) -> &Selector {
        &self.selector
    }

    /// Returns the settings.
    pub fn settings(&self) -> &RouteSettings {
        &self.settings
    }
}

/// Writes its conditions: `{team="db"} with min_severity critical`.
impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.selector)?;
        self.min_severity.map_or(Ok(()), |severity| write!(f, " with min_severity {severity}"))
    }
}

/// Returns the key of an alert. Its resource has the labels `cluster`, `instance` and `job`.
pub fn alert_key(kind: Name, labels: Labels) -> IssueKey {
    let [cluster, node, part] = ["cluster", "instance", "job"].map(|name| labels.value(name).cloned());
    IssueKey::new(kind, Resource { cluster, node, part }).with_labels(labels)
}

/// Returns the only integration that receives a group of an earlier version; `None` for other issues. For all groups, use
/// [`Integration::excludes`](crate::Integration::excludes).
pub fn integration_of_group(issue: &IssueKey) -> Option<&Name> {
    (issue.origin() == Origin::Group).then(|| issue.labels().value(INTEGRATION))?
}
