use std::collections::BTreeSet;

use tidegate_event::{
    Event, EventKind, IssueEvent, Labels, LogLevel, LogRecord, Name, Origin, Resource, Sample, Severity,
};
use tidegate_sink::EventKinds;
use tidegate_store::BulkKind;

use crate::{MetricSelection, Policy, Route, RouteSettings, failed_integration, integration_of_group};

mod scope;

const OTHER_CLUSTER: &str = "its cluster is not among cluster_ids";

/// Selects the events that an integration receives.
///
/// An integration that no longer selects an open issue gets no more pages or reminders for it. It still receives the
/// resolution, so it can close its alert.
///
/// ```
/// use tidegate_event::{EventKind, Severity};
/// # use tidegate_delivery::Subscription;
///
/// let urgent = Subscription::new([EventKind::Issue]).with_clusters(["orders"]).with_min_severity(Severity::Error);
/// ```
#[derive(Debug, Clone, PartialEq)]
pub struct Subscription {
    kinds: EventKinds,
    clusters: BTreeSet<Name>,
    tenant: Option<Name>,
    is_isolated: bool,
    min_severity: Severity,
    min_level: Option<LogLevel>,
    metrics: MetricSelection,
    routes: Vec<Route>,
    route_defaults: RouteSettings,
    muted: bool,
}

impl Subscription {
    /// Selects all events of `kinds`.
    pub fn new(kinds: impl Into<EventKinds>) -> Self {
        Self {
            kinds: kinds.into(),
            clusters: BTreeSet::new(),
            tenant: None,
            is_isolated: false,
            min_severity: Severity::Info,
            min_level: None,
            metrics: MetricSelection::default(),
            routes: Vec::new(),
            route_defaults: RouteSettings::new(),
            muted: false,
        }
    }

    /// Selects only events of these clusters; an empty list selects all. Failures of detectors, stores and other
    /// integrations are included too. [`with_tenant_scope`](Self::with_tenant_scope) changes both.
    pub fn with_clusters<N: Into<Name>>(mut self, clusters: impl IntoIterator<Item = N>) -> Self {
        self.clusters = clusters.into_iter().map(Into::into).collect();
        self
    }

    /// Makes the scope strict: only the events of the [listed clusters](Self::with_clusters), and the failures of the other
    /// integrations with the same `tenant`. An empty list then selects no cluster.
    pub fn with_tenant_scope(mut self, tenant: impl Into<Name>) -> Self {
        self.tenant = Some(tenant.into());
        self
    }

    /// Returns the tenant, if the [scope is strict](Self::with_tenant_scope).
    pub fn tenant(&self) -> Option<&Name> {
        self.tenant.as_ref()
    }

    /// Keeps what the [tenant](Self::with_tenant_scope) does from affecting anyone else. It requires a tenant.
    ///
    /// - Acknowledgements and mutes from its service apply only to the isolated integrations of the tenant.
    /// - These have their own escalation. They neither shorten nor delay that of others.
    /// - It shares the connection of its listener only within the tenant, or with a built-in sink that has the same token.
    ///
    /// The responses through the handle and through other integrations still apply to it. If you take the isolation away or
    /// change the tenant, the integration receives the open issues as new alerts.
    pub fn with_isolation(mut self) -> Self {
        self.is_isolated = true;
        self
    }

    /// Returns the tenant, if it is [isolated](Self::with_isolation).
    #[doc(hidden)]
    pub fn isolated_tenant(&self) -> Option<&Name> {
        if self.is_isolated { self.tenant.as_ref() } else { None }
    }

    pub(crate) fn lacks_tenant(&self) -> bool {
        self.is_isolated && self.tenant.is_none()
    }

    /// Selects only issues and notifications of at least this severity.
    pub fn with_min_severity(mut self, severity: Severity) -> Self {
        self.min_severity = severity;
        self
    }

    /// Selects only log records of at least this level, and those without a level.
    pub fn with_min_level(mut self, level: LogLevel) -> Self {
        self.min_level = Some(level);
        self
    }

    /// Selects only some metrics. Default: all metrics of the sources.
    pub fn with_metrics(mut self, metrics: MetricSelection) -> Self {
        self.metrics = metrics;
        self
    }

    /// Returns the selected metrics.
    pub fn metrics(&self) -> &MetricSelection {
        &self.metrics
    }

    /// Returns whether the selected clusters and metrics include a sample.
    pub fn selects_sample(&self, sample: &Sample) -> bool {
        self.refuse_cluster(&sample.resource).is_none() && self.metrics.includes(&sample.name)
    }

    /// Adds a route. With routes, only the issues and notifications that one of them selects are sent. The first one that
    /// selects an alert decides about its group and its times.
    pub fn with_route(mut self, route: Route) -> Self {
        self.routes.push(route);
        self
    }

    /// Returns the routes.
    pub fn routes(&self) -> &[Route] {
        &self.routes
    }

    /// Sets the settings for the routes that lack them, and for an integration without routes.
    pub fn with_route_defaults(mut self, defaults: RouteSettings) -> Self {
        self.route_defaults = defaults;
        self
    }

    /// Returns the settings for the routes that lack them.
    pub fn route_defaults(&self) -> &RouteSettings {
        &self.route_defaults
    }

    /// Returns whether it can put any issue into a group.
    pub fn has_groups(&self) -> bool {
        self.all_settings().any(|settings| settings.group_by(&self.route_defaults).is_some())
    }

    /// Returns whether any issue can wait for `escalate_after`.
    pub fn has_escalation(&self) -> bool {
        self.all_settings().any(RouteSettings::has_escalation)
    }

    fn all_settings(&self) -> impl Iterator<Item = &RouteSettings> {
        self.routes.iter().map(Route::settings).chain([&self.route_defaults])
    }

    /// Returns the labels of the group in which `event` is sent; `None` if it is sent on its own or filtered out.
    pub fn group_labels(&self, event: &Event) -> Option<Labels> {
        let Event::Issue(issue) = event else { return None };
        self.select("", &Policy::new(), issue).ok().filter(|_| issue.key.origin() != Origin::Group)?.group
    }

    /// Suppresses new issues and all notifications while `muted`. Closings of delivered issues are still sent. When the
    /// mute ends, the currently open issues are sent.
    pub fn with_mute(mut self, muted: bool) -> Self {
        self.muted = muted;
        self
    }

    /// Returns the event kinds.
    pub fn kinds(&self) -> EventKinds {
        self.kinds
    }

    /// Returns the clusters. Without a [tenant](Self::tenant), none stands for all.
    pub fn clusters(&self) -> impl Iterator<Item = &Name> {
        self.clusters.iter()
    }

    /// Returns the minimum severity of issues and notifications.
    pub fn min_severity(&self) -> Severity {
        self.min_severity
    }

    /// Returns the minimum level of log records; `None` for all.
    pub fn min_level(&self) -> Option<LogLevel> {
        self.min_level
    }

    /// Returns whether new issues and notifications are suppressed.
    pub fn is_muted(&self) -> bool {
        self.muted
    }

    /// Removes the kinds that the sink does not support.
    pub(crate) fn limited_to(mut self, kinds: EventKinds) -> Self {
        self.kinds = self.kinds.intersection(kinds);
        self
    }

    /// Returns whether the integration of this subscription selects `event` as the first of its episode.
    pub(crate) fn takes(&self, integration: &str, event: &Event) -> bool {
        self.kinds.contains(event.kind()) && self.refusal(integration, event).is_none()
    }

    /// Returns the events of the bulk log that the integration of this subscription selects.
    pub(crate) fn bulk_selection(&self, integration: &Name) -> tidegate_store::Selection {
        let kinds = [(EventKind::Log, BulkKind::Lines), (EventKind::Metric, BulkKind::Samples)];
        let kinds = kinds.into_iter().filter(|(kind, _)| self.kinds.contains(*kind)).map(|(_, kind)| kind).collect();
        let clusters = (!self.has_all_clusters()).then(|| self.clusters.iter().cloned().collect());
        // Routes apply only to issues and notifications.
        let (filter, integration) = (Self { routes: Vec::new(), ..self.clone() }, integration.clone());
        tidegate_store::Selection::new(kinds, clusters, move |event| filter.takes(&integration, event))
    }

    /// Returns the reason why an event of a subscribed kind is filtered out.
    fn refusal(&self, integration: &str, event: &Event) -> Option<&'static str> {
        match event {
            Event::Issue(issue) if issue.key.origin() == Origin::Group => {
                let is_other = integration_of_group(&issue.key).is_some_and(|owner| **owner != *integration);
                is_other.then_some("it is a group of another integration")
            }
            Event::Issue(issue) if issue.key.is_digest() => {
                let is_other = issue.key.resource().part.as_deref() != Some(integration);
                is_other.then_some("it lists the issues of another integration")
            }
            Event::Issue(issue) => match self.select(integration, &Policy::new(), issue) {
                Ok(selection) => selection.group.map(|_| "it is listed in a group instead"),
                Err(rule) => Some(rule),
            },
            Event::Notification(notification) => self
                .refuse_alert(notification.severity)
                .or_else(|| self.refuse_cluster(&notification.resource))
                .or_else(|| self.refuse_route(&notification.label_view(), notification.severity)),
            Event::Log(record) => self.refuse_level(record).or_else(|| self.refuse_cluster(&record.resource)),
            Event::Metric(sample) => self
                .refuse_cluster(&sample.resource)
                .or_else(|| (!self.metrics.includes(&sample.name)).then_some("its name is not among metrics")),
        }
    }

    /// Returns the filter that excludes an issue, before the routes.
    pub(crate) fn refuse_issue(&self, integration: &str, issue: &IssueEvent) -> Option<&'static str> {
        if !self.kinds.contains(EventKind::Issue) {
            return Some("issues are not among its sources");
        }
        if failed_integration(issue).is_some_and(|failed| **failed == *integration) {
            return Some("an integration does not receive alerts about itself");
        }
        self.refuse_alert(issue.severity).or_else(|| (!self.covers_issue(&issue.key)).then_some(OTHER_CLUSTER))
    }

    fn refuse_alert(&self, severity: Severity) -> Option<&'static str> {
        let is_below = severity < self.min_severity;
        let below = is_below.then_some("its severity is below min_severity");
        self.muted.then_some("the integration is muted").or(below)
    }

    fn refuse_route(&self, labels: &Labels, severity: Severity) -> Option<&'static str> {
        let has_route = self.routes.is_empty() || self.routes.iter().any(|route| route.matches(labels, severity));
        (!has_route).then(|| self.no_route())
    }

    /// Returns the reason for an event that no route selects.
    pub(crate) fn no_route(&self) -> &'static str {
        let has_severity = self.routes.iter().any(|route| route.min_severity().is_some());
        if has_severity { "no route matches its labels and severity" } else { "no route matches its labels" }
    }

    fn refuse_level(&self, record: &LogRecord) -> Option<&'static str> {
        let below = self.min_level.is_some_and(|least| record.level.is_some_and(|level| level < least));
        below.then_some("its level is below min_level")
    }

    fn refuse_cluster(&self, resource: &Resource) -> Option<&'static str> {
        (!self.covers_cluster(resource.cluster.as_ref())).then_some(OTHER_CLUSTER)
    }

    /// Returns the reason why `event` is filtered out as the first of its episode; `None` if it is selected.
    /// `integration` is the name of the integration.
    pub fn explain(&self, integration: &str, event: &Event) -> Option<&'static str> {
        if !self.kinds.contains(event.kind()) {
            return Some(match event.kind() {
                EventKind::Issue => "issues are not among its sources",
                EventKind::Notification => "notifications are not among its sources",
                EventKind::Log => "logs are not among its sources",
                EventKind::Metric => "metrics are not among its sources",
            });
        }
        self.refusal(integration, event)
    }
}

#[cfg(test)]
mod tests;
