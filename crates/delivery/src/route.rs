//! Routes, which select and group the alerts of an integration by their labels.

use tidegate_event::{Event, IssueKey, Labels, Name, Resource};

use crate::{ALERT_GROUP, Selector};

/// The label of a group with the name of its integration.
const INTEGRATION: &str = "__integration__";

/// Selects issues and notifications by their labels, and can group alerts.
///
/// Events without labels of their own have `alertname` (the kind), `severity`, `cluster` and `instance` (the node). They are
/// never grouped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Route {
    selector: Selector,
    group_by: Option<Vec<Name>>,
}

impl Route {
    /// Creates a route that sends each alert on its own.
    pub fn new(selector: Selector) -> Self {
        Self { selector, group_by: None }
    }

    /// Sends alerts with the same values of these labels as one issue. Without labels, all alerts are one group.
    pub fn with_group_by(mut self, labels: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        self.group_by = Some(labels.into_iter().map(Into::into).collect());
        self
    }

    /// Returns the first of `routes` that selects an issue or a notification.
    pub(crate) fn find<'a>(routes: &'a [Self], event: &Event) -> Option<&'a Self> {
        routes.first()?;
        let labels = labels_of(event);
        routes.iter().find(|route| route.selector.matches(&labels))
    }

    /// Returns the labels that an alert shares with its group; `None` if it is sent on its own.
    pub(crate) fn group_labels(&self, alert: &IssueKey) -> Option<Labels> {
        let names = self.group_by.as_ref().filter(|_| is_alert(alert))?;
        Some(names.iter().filter_map(|name| Some((name.clone(), alert.labels().value(name)?.clone()))).collect())
    }
}

fn labels_of(event: &Event) -> Labels {
    let (kind, severity) = match event {
        Event::Issue(issue) if is_alert(&issue.key) => return issue.key.labels().clone(),
        Event::Issue(issue) => (issue.key.kind(), issue.severity),
        Event::Notification(notification) => (&notification.kind, notification.severity),
        Event::Log(_) | Event::Metric(_) => return Labels::new(),
    };
    let Resource { cluster, node, .. } = event.resource().clone();
    let labels = [
        ("alertname", Some(kind.clone())),
        ("severity", Some(severity.as_str().into())),
        ("cluster", cluster),
        ("instance", node),
    ];
    labels.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// Returns whether an issue has labels and is not a group.
pub fn is_alert(issue: &IssueKey) -> bool {
    !issue.labels().is_empty() && integration_of_group(issue).is_none()
}

/// Returns the key of an alert. Its resource has the labels `cluster`, `instance` and `job`.
pub fn alert_key(kind: Name, labels: Labels) -> IssueKey {
    let [cluster, node, part] = ["cluster", "instance", "job"].map(|name| labels.value(name).cloned());
    IssueKey::new(kind, Resource { cluster, node, part }).with_labels(labels)
}

/// Returns the key of the group whose alerts share `labels`.
pub(crate) fn group_key(integration: &Name, labels: &Labels) -> IssueKey {
    let labels = labels.iter().map(|(name, value)| (name.clone(), value.clone()));
    alert_key(ALERT_GROUP.into(), labels.chain([(INTEGRATION.into(), integration.clone())]).collect())
}

/// Returns the only integration that receives a group; `None` for other issues.
pub fn integration_of_group(issue: &IssueKey) -> Option<&Name> {
    (**issue.kind() == *ALERT_GROUP).then(|| issue.labels().value(INTEGRATION))?
}
