//! Routes, which select the issues of an integration by their labels.

use tidegate_event::{IssueKey, Labels, Name, Origin, Resource};

use crate::{ALERT_GROUP, RouteSettings, Selector};

/// The label with the name of the integration, in the groups of earlier versions.
pub(crate) const INTEGRATION: &str = "__integration__";

/// Selects issues and notifications by their [labels](tidegate_event::IssueEvent::label_view), and has the
/// [settings](RouteSettings) for these issues.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Route {
    selector: Selector,
    settings: RouteSettings,
}

impl Route {
    /// Creates a route with the settings of its integration.
    pub fn new(selector: Selector) -> Self {
        Self { selector, settings: RouteSettings::new() }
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

/// Returns whether an issue has labels and is not a group.
pub fn is_alert(issue: &IssueKey) -> bool {
    issue.origin() == Origin::Alert
}

/// Returns the key of an alert. Its resource has the labels `cluster`, `instance` and `job`.
pub fn alert_key(kind: Name, labels: Labels) -> IssueKey {
    let [cluster, node, part] = ["cluster", "instance", "job"].map(|name| labels.value(name).cloned());
    IssueKey::new(kind, Resource { cluster, node, part }).with_labels(labels)
}

/// Returns the key that earlier versions gave the group whose alerts share `labels`.
pub(crate) fn group_key(integration: &Name, labels: &Labels) -> IssueKey {
    let labels = labels.iter().map(|(name, value)| (name.clone(), value.clone()));
    alert_key(ALERT_GROUP.into(), labels.chain([(INTEGRATION.into(), integration.clone())]).collect())
}

/// Returns the only integration that receives a group of an earlier version; `None` for other issues. For all groups, use
/// [`Integration::excludes`](crate::Integration::excludes).
pub fn integration_of_group(issue: &IssueKey) -> Option<&Name> {
    (issue.origin() == Origin::Group).then(|| issue.labels().value(INTEGRATION))?
}
