//! Combines the readings, issues and coverage of each cluster.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_detect::internal::{Impact, is_outage, plan};
use tidegate_event::{ClusterSize, ClusterState, IssueEvent, Name, Origin, Resource, Severity};
use tidegate_router::{ClusterFigures, Coverage, CoverageLine, CoverageState, Handle, PendingIssue, Snapshot};

use crate::consumers::{self, Consumer};
use crate::lags::{self, ConsumerLag};
use crate::nodes::{self, Node};
use crate::verdict::{HealthSummary, Problem};
use crate::{advice, volumes};

/// The most problems in [`Details`].
pub(crate) const MAX_ISSUES: usize = 100;

/// A cluster with its nodes.
#[derive(Debug, Serialize)]
pub struct Cluster {
    /// `None` for machines without a cluster.
    pub name: Option<Name>,
    pub open_issues: usize,
    /// Those of them whose problem has ended.
    #[serde(skip)]
    pub closing_issues: usize,
    /// The highest severity of its open issues.
    pub severity: Option<Severity>,
    /// The nodes that currently lead. More than one is a fault.
    pub leaders: Vec<Name>,
    /// `None` without current gossip.
    pub size: Option<ClusterSize>,
    /// The members, or all machines if no source polls the gossip.
    pub nodes: Vec<Node>,
    /// The machines and logs that are monitored under other names than those of the members.
    pub machines: Vec<Node>,
    #[serde(skip)]
    pub state: Option<Arc<ClusterState>>,
    /// `None` without current gossip.
    #[serde(skip)]
    pub impact: Option<Impact>,
    /// The reason why its monitoring is paused, if it is retired.
    #[serde(skip)]
    pub paused_because: Option<String>,
}

impl Cluster {
    pub fn nodes_and_machines(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().chain(&self.machines)
    }
}

/// The health report of a cluster, for its page, the API and `tidegate health`.
#[derive(Debug, Serialize)]
pub struct Details {
    pub verdict: HealthSummary,
    #[serde(flatten)]
    pub cluster: Cluster,
    pub projections: Vec<Consumer>,
    pub subscriptions: Vec<Consumer>,
    pub consumers: Vec<ConsumerLag>,
    /// The first ones: open issues before pending ones, an outage first, tidegate's own before other alerts, then by severity.
    pub problems: Vec<Problem>,
    /// The values that have only just exceeded a threshold. They do not change the verdict.
    pub observations: Vec<Problem>,
    pub figures: ClusterFigures,
    pub advice: Vec<String>,
    pub not_watched: Vec<CoverageLine>,
}

/// The nodes with readings and the open issues of a cluster.
#[derive(Debug, Default)]
pub struct Parts<'a> {
    nodes: Vec<Resource>,
    issues: Vec<&'a IssueEvent>,
}

impl Parts<'_> {
    pub fn severity(&self) -> Option<Severity> {
        self.issues.iter().map(|issue| issue.severity).max()
    }
}

/// Reads the clusters of a router at one moment.
#[derive(Debug, Clone, Copy)]
pub struct Reader<'a> {
    handle: &'a Handle,
    snapshot: &'a Snapshot,
    now: DateTime<Utc>,
}

impl<'a> Reader<'a> {
    pub fn new(handle: &'a Handle, snapshot: &'a Snapshot, now: DateTime<Utc>) -> Self {
        Self { handle, snapshot, now }
    }

    pub fn all(&self) -> BTreeMap<Option<Name>, Parts<'a>> {
        let Self { handle, snapshot, now } = *self;
        let mut clusters: BTreeMap<Option<Name>, Parts<'_>> = BTreeMap::new();
        for node in handle.readings().nodes(now) {
            clusters.entry(node.cluster.clone()).or_default().nodes.push(node);
        }
        let names_machine = |resource: &Resource| resource.cluster.is_some() || resource.node.is_some();
        let issues = snapshot.issues.iter().filter(|issue| names_machine(issue.key.resource()));
        // A cluster that has been down since the start has issues, but may have no readings.
        for issue in issues.clone().filter(|issue| issue.key.origin() == Origin::Own) {
            clusters.entry(issue.key.resource().cluster.clone()).or_default();
        }
        for issue in issues.filter(|issue| issue.key.origin() != Origin::Group) {
            if let Some(parts) = clusters.get_mut(&issue.key.resource().cluster) {
                parts.issues.push(issue);
            }
        }
        clusters
    }

    /// Returns the names and parts of the clusters, the highest severity that is not muted first.
    pub fn by_urgency(&self) -> Vec<(Name, Parts<'a>)> {
        // The checks and rules of a cluster without readings give it no verdict.
        let measured = self.all().into_iter().filter(|(_, parts)| !parts.nodes.is_empty());
        let mut all: Vec<_> = measured.filter_map(|(name, parts)| Some((name?, parts))).collect();
        all.sort_by_cached_key(|(_, parts)| {
            let mut current: Vec<_> = parts.issues.iter().filter(|issue| !issue.is_recovered()).collect();
            current.sort_by_key(|issue| rank(Some(issue.severity)));
            // Matching is costly, so further issues count as not muted.
            let loud =
                current.into_iter().enumerate().find(|(index, issue)| *index >= MAX_ISSUES || !self.is_muted(issue));
            (rank(loud.map(|(_, issue)| issue.severity)), rank(parts.severity()))
        });
        all
    }

    fn is_muted(&self, issue: &IssueEvent) -> bool {
        let labels = LazyCell::new(|| issue.label_view());
        self.snapshot
            .mutes
            .iter()
            .any(|mute| mute.is_active(self.now) && mute.matcher.holds_episode(issue, &labels, None))
    }

    pub fn details(&self, name: Option<Name>, mut parts: Parts<'_>, pending: Vec<(Name, PendingIssue)>) -> Details {
        let Self { handle, snapshot, now } = *self;
        parts.issues.sort_by_cached_key(|issue| {
            (
                issue.is_recovered(),
                !is_outage(issue),
                issue.key.origin() != Origin::Own,
                rank(Some(issue.severity)),
                issue.opened_at,
            )
        });
        let cluster = self.cluster(name, &parts);
        let consumers = consumers::list(handle.readings(), &cluster, &parts.issues, now);
        let (subscriptions, projections): (Vec<_>, Vec<_>) =
            consumers.into_iter().partition(|consumer| consumer.stream.is_some());
        // A paused cluster opens no issue, however long a problem lasts.
        let pending = if cluster.paused_because.is_some() { Vec::new() } else { pending };
        let (mut problems, mut observations) = Problem::list(&parts.issues, pending);
        for (problem, issue) in problems.iter_mut().zip(&parts.issues).take(MAX_ISSUES) {
            problem.muted = self.is_muted(issue);
        }
        let not_watched = not_watched(snapshot, cluster.name.as_ref());
        // After a reload, the readings are those of the former router, and the detectors have no data yet.
        let is_assessed = !snapshot.tracks_coverage || coverage_of(snapshot, cluster.name.as_ref()).next().is_some();
        let awaits_data =
            (cluster.state.is_some() && !is_assessed) || not_watched.iter().any(CoverageLine::awaits_data);
        let consumers = lags::list(handle.readings(), cluster.name.as_ref(), &parts.issues, now);
        let verdict = HealthSummary::new(&cluster, &problems, &not_watched, &consumers, awaits_data);
        problems.truncate(MAX_ISSUES);
        problems.sort_by_key(|problem| problem.recovered);
        observations.truncate(MAX_ISSUES);
        let figures = handle.readings().figures(cluster.name.as_ref(), now);
        let of_plan = cluster.state.as_deref().and_then(plan::for_members);
        let advice = of_plan.into_iter().chain(advice::list(&figures, &projections, now)).collect();
        Details {
            verdict,
            cluster,
            projections,
            subscriptions,
            consumers,
            problems,
            observations,
            figures,
            advice,
            not_watched,
        }
    }

    pub fn cluster(&self, name: Option<Name>, parts: &Parts<'_>) -> Cluster {
        let Self { handle, snapshot, now } = *self;
        let statuses: Vec<_> = parts.nodes.iter().filter_map(|node| handle.readings().node(node)).collect();
        let mut nodes = nodes::list(&statuses, &parts.issues, handle.rule_names(), now);
        for node in &mut nodes {
            let issues = if node.open_issues > 0 { &parts.issues[..] } else { &[] };
            node.volumes = volumes::of_node(handle.readings(), name.as_ref(), node, issues);
        }
        let has_members = nodes.iter().any(|node| node.is_member);
        let (nodes, machines): (Vec<_>, Vec<_>) = nodes.into_iter().partition(|node| node.is_member || !has_members);
        let leaders = nodes.iter().filter(|node| node.is_leader).filter_map(|node| node.name.clone()).collect();
        let state = nodes::cluster_state(&statuses, now);
        let size = state.as_ref().map(|state| state.size.clone());
        let impact = state.as_ref().and_then(|_| handle.readings().impact(name.as_ref()));
        let closing_issues = parts.issues.iter().filter(|issue| issue.is_recovered()).count();
        let whole = Resource { cluster: name.clone(), ..Resource::new() };
        let paused_because = snapshot.retired.iter().find(|(retired, _)| *retired == whole).map(|(_, why)| why.clone());
        Cluster {
            name,
            open_issues: parts.issues.len(),
            closing_issues,
            severity: parts.severity(),
            leaders,
            size,
            nodes,
            machines,
            state,
            impact,
            paused_because,
        }
    }
}

/// Returns the kinds of issue that cannot be detected in a cluster.
pub fn not_watched(snapshot: &Snapshot, cluster: Option<&Name>) -> Vec<CoverageLine> {
    if cluster.is_none() {
        return Vec::new();
    }
    let own = coverage_of(snapshot, cluster);
    own.flat_map(|one| one.lines.iter()).filter(|line| line.state == CoverageState::NotWatched).cloned().collect()
}

/// The coverage of a snapshot is sorted by resource.
fn coverage_of<'a>(snapshot: &'a Snapshot, cluster: Option<&'a Name>) -> impl Iterator<Item = &'a Coverage> {
    let first = snapshot.coverage.partition_point(|one| one.resource.cluster.as_ref() < cluster);
    snapshot.coverage.iter().skip(first).take_while(move |one| one.resource.cluster.as_ref() == cluster)
}

/// Returns a digit that sorts the highest severity first.
pub fn rank(severity: Option<Severity>) -> u8 {
    match severity {
        Some(Severity::Critical) => 0,
        Some(Severity::Error) => 1,
        Some(Severity::Warning) => 2,
        Some(_) => 3,
        None => 4,
    }
}
