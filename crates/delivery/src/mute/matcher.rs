//! Selects the issues that a mute applies to.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::{API_INTEGRATIONS_FAILING, Kind, configured_resource, is_same_node, node_names};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Labels, Name, Origin, Resource, Severity};

use crate::{
    ALERTS_REFUSED, DETECTOR_FAILING, MONITORING_DOWN, Matcher, MatcherError, Matchers, Operator, SINK_UNAVAILABLE,
    STANDBY_MISSING, STORE_FAILING, Selector,
};

/// The approximate bytes of a label matcher, apart from its texts.
const MATCHER_OVERHEAD: usize = 64;
/// The start of an `integration` that stands for all isolated integrations of a tenant. No name has a space.
const TENANT: &str = "tenant ";

/// Selects the issues of a mute, and the integrations that do not receive them. All criteria that are set must match.
///
/// A matcher without criteria matches nothing, so that an accident does not mute everything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MuteMatcher {
    /// The kind of issue, such as `disk-usage`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<Name>,
    /// The cluster, node or part of a node, which [covers](Resource::covers) the resource of the issue.
    #[serde(default, skip_serializing_if = "Resource::is_empty")]
    pub resource: Resource,
    /// The name of the integration. The mute of an isolated tenant has `tenant NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integration: Option<Name>,
    /// The conditions for the [labels](tidegate_event::IssueEvent::label_view).
    #[serde(default, skip_serializing_if = "Selector::is_empty")]
    pub labels: Selector,
    /// Whether `labels` can match tidegate's own issues too. A silence of Alertmanager's API covers only alerts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub own_issues: bool,
    /// The episodes. The router ends the mute once all of them are resolved. Set them with [`with_episodes`](Self::with_episodes),
    /// so that a higher severity ends it too.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub episodes: BTreeSet<EpisodeId>,
    /// The highest severity that stays muted, for each episode that has one.
    #[serde(default, rename = "listed", skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) severities: BTreeMap<EpisodeId, Severity>,
    /// When the mute has ended for the episodes that rose above that severity.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) risen: BTreeMap<EpisodeId, DateTime<Utc>>,
}

impl MuteMatcher {
    /// Creates a matcher without criteria.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the label matchers for the issues that an orderly restart of one node at a time causes.
    ///
    /// They do not match an outage. Use them with a cluster and [own issues](Self::with_own_issues).
    ///
    /// # Errors
    /// Without the feature `regex`, or when the regular expressions of the process are at their memory limit.
    pub fn rolling_restart_labels() -> Result<Matchers, MatcherError> {
        let kinds: Vec<_> = Kind::ALL.iter().filter(|kind| kind.is_caused_by_restart).map(|kind| kind.name).collect();
        let matcher = Matcher::new("alertname", Operator::Matches, kinds.join("|"))?;
        Ok(Matchers::from_iter([matcher]))
    }

    /// Sets the kind of issue.
    pub fn with_kind(mut self, kind: impl Into<Name>) -> Self {
        self.kind = Some(kind.into());
        self
    }

    /// Sets the resource.
    pub fn with_resource(mut self, resource: Resource) -> Self {
        self.resource = resource;
        self
    }

    /// Sets the integration.
    pub fn with_integration(mut self, integration: impl Into<Name>) -> Self {
        self.integration = Some(integration.into());
        self
    }

    /// Sets the episodes, each with the severity that the person has seen. The mute ends for one that rises above it.
    pub fn with_episodes(mut self, episodes: impl IntoIterator<Item = (EpisodeId, Severity)>) -> Self {
        self.severities = episodes.into_iter().collect();
        self.episodes = self.severities.keys().copied().collect();
        self.risen.clear();
        self
    }

    /// Returns the [`integration`](Self::integration) that stands for the isolated integrations of a tenant.
    #[doc(hidden)]
    pub fn integrations_of(tenant: &str) -> Name {
        format!("{TENANT}{tenant}").into()
    }

    /// Returns the tenant, if it applies only to its isolated integrations.
    #[doc(hidden)]
    pub fn tenant(&self) -> Option<&str> {
        self.integration.as_deref()?.strip_prefix(TENANT)
    }

    /// Sets the conditions for labels.
    pub fn with_labels(mut self, labels: Selector) -> Self {
        self.labels = labels;
        self
    }

    /// Sets whether the conditions for labels can match tidegate's own issues too. Default: false.
    pub fn with_own_issues(mut self, covers: bool) -> Self {
        self.own_issues = covers;
        self
    }

    /// Returns whether there are no criteria.
    pub fn is_empty(&self) -> bool {
        self.kind.is_none()
            && self.resource.is_empty()
            && self.integration.is_none()
            && self.labels.is_empty()
            && self.episodes.is_empty()
    }

    /// Returns whether `integration` does not receive this issue.
    pub fn matches(&self, issue: &IssueKey, integration: &str) -> bool {
        self.holds(issue, &issue.label_view(None), Some(integration))
    }

    /// Returns whether some integration does not receive this issue.
    pub fn matches_issue(&self, issue: &IssueKey) -> bool {
        self.holds(issue, &issue.label_view(None), None)
    }

    /// Returns whether the issue with this [view as labels](tidegate_event::IssueEvent::label_view) is muted for
    /// `integration`, or without one for any.
    ///
    /// An issue that shows that alerts may be lost, such as `store-failing`, matches only if its kind is named. A
    /// matcher with [`episodes`](Self::episodes) matches no key; use [`holds_episode`](Self::holds_episode).
    pub fn holds(&self, issue: &IssueKey, labels: &Labels, integration: Option<&str>) -> bool {
        self.episodes.is_empty()
            && self.matches_criteria(issue, labels, integration)
            && (!is_about_tidegate(issue) || self.kind.is_some() || names_kind(&self.labels.matchers, issue.kind()))
    }

    /// Like [`holds`](Self::holds), for one episode of an issue.
    pub fn holds_episode(&self, issue: &IssueEvent, labels: &Labels, integration: Option<&str>) -> bool {
        if self.episodes.is_empty() {
            return self.holds(&issue.key, labels, integration);
        }
        self.has_episode(issue) && self.matches_criteria(&issue.key, labels, integration)
    }

    /// Returns whether it holds an episode for any integration, or did so until the severity rose.
    pub(crate) fn has_held(&self, issue: &IssueEvent, labels: &Labels) -> bool {
        self.risen.contains_key(&issue.episode) || self.holds_episode(issue, labels, None)
    }

    fn matches_criteria(&self, issue: &IssueKey, labels: &Labels, integration: Option<&str>) -> bool {
        let sees_labels = issue.origin() == Origin::Alert || (self.own_issues && issue.origin() == Origin::Own);
        !self.is_empty()
            && self.kind.as_ref().is_none_or(|kind| kind == issue.kind())
            && self.integration.as_deref().zip(integration).is_none_or(|(muted, name)| muted == name)
            && (self.resource.is_empty() || self.resource.covers(issue.resource()) || self.covers_other_name(issue))
            && (self.labels.is_empty() || (sees_labels && self.labels.matches(labels)))
    }

    /// Returns whether the muted node is that of an own issue under another name, or the machine of its pod.
    fn covers_other_name(&self, issue: &IssueKey) -> bool {
        let resource = issue.resource();
        let covers = |name: &Name| self.resource_as(Some(name)).covers(&resource.clone().with_node(name.clone()));
        (issue.origin() == Origin::Own
            && resource.node.is_some()
            && self.resource.node.is_some()
            && node_names(issue).any(covers))
            || configured_resource(issue).is_some_and(|machine| self.resource.covers(&machine))
    }

    /// Returns the muted resource, with `node` as its node if both names mean the same one.
    #[doc(hidden)]
    pub fn resource_as(&self, node: Option<&Name>) -> Resource {
        match self.resource.node.as_ref().zip(node) {
            Some((muted, name)) if is_same_node(muted, name) => self.resource.clone().with_node(name.clone()),
            _ => self.resource.clone(),
        }
    }

    /// Returns a note for the user if the cluster or node is none of the monitored `nodes`, such as after a typo.
    pub fn note(&self, nodes: &[Resource]) -> Option<&'static str> {
        let named = self.resource.without_part();
        let is_named = |node: &Resource| self.resource_as(node.node.as_ref()).without_part().covers(node);
        let is_known = named.is_empty() || !self.episodes.is_empty() || nodes.iter().any(is_named);
        (!is_known).then_some("no monitored node matches; use the names of the cluster and node in the alerts")
    }

    /// Returns whether it names this kind of tidegate's own issues.
    pub(super) fn names_own_kind(&self, kind: &str) -> bool {
        let is_in_labels = self.own_issues && names_kind(&self.labels.matchers, kind);
        self.episodes.is_empty() && self.kind.as_deref().map_or(is_in_labels, |named| named == kind)
    }

    /// Returns the approximate bytes of the criteria in memory.
    pub(super) fn size(&self) -> usize {
        let names = [&self.kind, &self.integration, &self.resource.cluster, &self.resource.node, &self.resource.part];
        let names = names.into_iter().flatten().map(|name| name.len());
        let matchers = self.labels.except.iter().chain([&self.labels.matchers]).flat_map(Matchers::as_slice);
        let matchers = matchers.map(|matcher| MATCHER_OVERHEAD + matcher.name().len() + matcher.value().len());
        matchers.chain(names).sum::<usize>() + self.episodes.len() * size_of::<EpisodeId>()
    }
}

/// Returns whether an issue shows that tidegate itself may lose alerts.
pub(crate) fn is_about_tidegate(issue: &IssueKey) -> bool {
    const KINDS: [&str; 8] = [
        ALERTS_REFUSED,
        API_INTEGRATIONS_FAILING,
        DETECTOR_FAILING,
        MONITORING_DOWN,
        SINK_UNAVAILABLE,
        STANDBY_MISSING,
        STORE_FAILING,
        "test-failed",
    ];
    issue.origin() == Origin::Own && KINDS.contains(&&**issue.kind())
}

/// Returns whether a matcher names this kind of issue, and does not merely match it with many others.
pub(crate) fn names_kind(matchers: &Matchers, kind: &str) -> bool {
    let names = |matcher: &Matcher| !matcher.operator().is_negated() && matcher.value().contains(kind);
    matchers.as_slice().iter().any(|matcher| matcher.name() == "alertname" && names(matcher))
}

/// Writes the matcher for people: `disk-usage on node n3, for ops-slack`.
impl fmt::Display for MuteMatcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.episodes.len(), &self.kind) {
            (0, Some(kind)) => f.write_str(kind),
            (0, None) if self.labels.is_empty() => f.write_str("all issues"),
            (0, None) if self.own_issues => f.write_str("issues and alerts"),
            (0, None) => f.write_str("alerts"),
            (1, Some(kind)) => write!(f, "one episode of {kind}"),
            (1, None) => f.write_str("one selected issue"),
            (count, Some(kind)) => write!(f, "{count} episodes of {kind}"),
            (count, None) => write!(f, "{count} selected issues"),
        }?;
        if !self.labels.is_empty() {
            write!(f, " with {}", self.labels)?;
        }
        if !self.resource.is_empty() {
            write!(f, " on {}", self.resource)?;
        }
        self.integration.as_ref().map_or(Ok(()), |integration| write!(f, ", for {integration}"))
    }
}
