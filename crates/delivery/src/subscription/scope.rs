//! The scope of an integration: its clusters, its tenant and the matchers of its routes.
//!
//! A queue that passes to another name or address must not leave the scope. Severities and mutes do not count for that.

use std::collections::BTreeSet;

use tidegate_event::internal::{API_INTEGRATIONS_FAILING, Kind, Part, SETTING_UNUSABLE, TENANT_LABEL, stated};
use tidegate_event::{Event, IssueKey, Labels, Name, Origin, Severity};

use crate::{
    ALERTS_REFUSED, DETECTOR_FAILING, MONITORING_DOWN, STANDBY_MISSING, STORE_FAILING, Subscription, is_group,
};

/// Failures of agents, detectors and stores concern all clusters, as do the issues about an integration.
const GENERAL_KINDS: [&str; 7] = [
    ALERTS_REFUSED,
    API_INTEGRATIONS_FAILING,
    DETECTOR_FAILING,
    MONITORING_DOWN,
    SETTING_UNUSABLE,
    STANDBY_MISSING,
    STORE_FAILING,
];

impl Subscription {
    /// Returns whether everything that an event names is known to be in the scope.
    pub(crate) fn may_read(&self, event: &Event) -> bool {
        // A digest names issues, but not their labels.
        let lacks_labels = matches!(event, Event::Issue(issue)
            if is_group(&issue.key) && issue.key.group().is_none_or(|content| content.alerts.is_empty()));
        if lacks_labels { self.has_all_clusters() && self.routes.is_empty() } else { self.covers(event) }
    }

    /// Returns whether a failure of `other` concerns it: they have a cluster in common, and are not of different tenants.
    pub(crate) fn backs_up(&self, other: &Self) -> bool {
        self.tenant.as_ref().zip(other.tenant.as_ref()).is_none_or(|(own, its)| own == its)
            && self.shares_cluster(&other.clusters)
    }

    /// Returns whether it selects one of `clusters`. An empty list stands for all.
    pub(crate) fn shares_cluster(&self, clusters: &BTreeSet<Name>) -> bool {
        self.clusters.is_empty() || clusters.is_empty() || !self.clusters.is_disjoint(clusters)
    }

    /// Returns whether an event is in the scope. A digest always is, because its members have records of their own.
    pub(crate) fn covers(&self, event: &Event) -> bool {
        match event {
            Event::Issue(issue) if issue.key.is_digest() => true,
            Event::Issue(issue) if issue.key.origin() == Origin::Group => self.covers_group(&issue.key),
            Event::Issue(issue) => {
                let has_route = |severity| self.covers_labels(&issue.key.routing_labels(Some(severity)));
                self.covers_issue(&issue.key) && Severity::ALL.into_iter().any(has_route)
            }
            Event::Notification(one) => {
                self.covers_cluster(one.resource.cluster.as_ref()) && self.covers_labels(&one.label_view())
            }
            Event::Log(record) => self.covers_cluster(record.resource.cluster.as_ref()),
            Event::Metric(sample) => self.covers_cluster(sample.resource.cluster.as_ref()),
        }
    }

    /// Returns whether it lacks a cluster that `before` has selected.
    #[doc(hidden)]
    pub fn has_lost_clusters(&self, before: &Self) -> bool {
        !self.has_all_clusters() && (before.has_all_clusters() || !before.clusters.is_subset(&self.clusters))
    }

    pub(crate) fn without_routes(&self) -> Self {
        Self { routes: Vec::new(), ..self.clone() }
    }

    pub(crate) fn has_all_clusters(&self) -> bool {
        self.clusters.is_empty() && self.tenant.is_none()
    }

    pub(crate) fn covers_cluster(&self, cluster: Option<&Name>) -> bool {
        self.has_all_clusters() || cluster.is_some_and(|cluster| self.clusters.contains(cluster))
    }

    pub(crate) fn covers_issue(&self, issue: &IssueKey) -> bool {
        let is_of_integration = || Kind::of(issue).is_some_and(|kind| kind.part == Part::Integration);
        self.covers_cluster(issue.resource().cluster.as_ref())
            || match &self.tenant {
                None => GENERAL_KINDS.contains(&&**issue.kind()) || is_of_integration(),
                Some(tenant) => stated(issue).source_labels.value(TENANT_LABEL) == Some(tenant) && is_of_integration(),
            }
    }

    fn covers_group(&self, group: &IssueKey) -> bool {
        let covers = |labels: &Labels| self.covers_cluster(labels.value("cluster")) && self.covers_labels(labels);
        match group.group().filter(|content| !content.alerts.is_empty()) {
            Some(content) => {
                // Of the members beyond the list, only the shared labels are known.
                let is_cut = content.alerts.iter().filter(|member| member.ends_at.is_none()).count() < content.firing;
                content.alerts.iter().all(|member| covers(member.routing_labels()))
                    && (!is_cut || covers(&content.labels))
            }
            None => group.resource().cluster.as_ref().is_none_or(|cluster| self.covers_cluster(Some(cluster))),
        }
    }

    fn covers_labels(&self, labels: &Labels) -> bool {
        self.routes.is_empty() || self.routes.iter().any(|route| route.selector().matches(labels))
    }
}
