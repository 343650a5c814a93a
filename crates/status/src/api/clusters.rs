use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::StatusCode;
use serde::Serialize;
use tidegate_event::{ClusterSize, ClusterState, IssueEvent, Name, Origin, Resource, Severity};
use tidegate_router::{ClusterFigures, CoverageLine, CoverageState, Snapshot};

use super::paging::{Page, Paging};
use crate::intake::quoted;
use crate::monitor::Monitor;
use crate::response::Refusal;
pub(crate) use consumers::Consumer;
pub(crate) use nodes::{Health, Latest, Node};
pub(crate) use verdict::{Problem, State, Verdict};

pub(crate) mod advice;
mod consumers;
pub(crate) mod facts;
mod nodes;
mod verdict;

/// The most problems in [`Details`].
const MAX_ISSUES: usize = 100;

/// A cluster with its nodes.
#[derive(Debug, Serialize)]
pub(crate) struct Cluster {
    /// `None` for machines without a cluster.
    pub(crate) name: Option<Name>,
    pub(crate) open_issues: usize,
    /// The highest severity of its open issues.
    pub(crate) severity: Option<Severity>,
    /// The nodes that currently lead. More than one is a fault.
    pub(crate) leaders: Vec<Name>,
    /// `None` without current gossip.
    pub(crate) size: Option<ClusterSize>,
    pub(crate) nodes: Vec<Node>,
    #[serde(skip)]
    pub(crate) state: Option<Arc<ClusterState>>,
}

/// The health report of a cluster, for its page, the API and `tidegate health`.
#[derive(Debug, Serialize)]
pub(crate) struct Details {
    pub(crate) verdict: Verdict,
    #[serde(flatten)]
    pub(crate) cluster: Cluster,
    pub(crate) projections: Vec<Consumer>,
    pub(crate) subscriptions: Vec<Consumer>,
    /// The first ones: open issues before pending ones, tidegate's own before other alerts, then by severity.
    pub(crate) problems: Vec<Problem>,
    /// The values that have only just exceeded a threshold. They do not change the verdict.
    pub(crate) observations: Vec<Problem>,
    pub(crate) figures: ClusterFigures,
    pub(crate) advice: Vec<String>,
    pub(crate) not_watched: Vec<CoverageLine>,
}

/// The nodes with readings and the open issues of a cluster.
#[derive(Default)]
struct Parts<'a> {
    nodes: Vec<Resource>,
    issues: Vec<&'a IssueEvent>,
}

/// Returns the monitored clusters, by name.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<Cluster>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let page = paging.select(all(monitor, &snapshot), |(name, _)| name.as_deref().unwrap_or_default().to_owned());
    Ok(page.map(|(name, parts)| parts.cluster(monitor, name)))
}

/// Returns the clusters whose name contains `text` in any letter case, the highest severity first.
pub(crate) async fn search(monitor: &Monitor, text: &str, paging: Paging) -> Result<Page<Cluster>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let text = text.trim().to_lowercase();
    let mut clusters = all(monitor, &snapshot);
    clusters.retain(|name, _| name.as_deref().unwrap_or_default().to_lowercase().contains(&text));
    let page = paging.select(clusters, |(name, parts)| {
        format!("{}{}", rank(highest(&parts.issues)), name.as_deref().unwrap_or_default())
    });
    Ok(page.map(|(name, parts)| parts.cluster(monitor, name)))
}

/// Returns a cluster, or for `None` the machines without one.
pub(crate) async fn find(monitor: &Monitor, name: Option<Name>) -> Result<Details, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let parts = all(monitor, &snapshot).remove(&name).ok_or_else(|| unknown(name.as_deref()))?;
    details(monitor, &snapshot, name, parts).await
}

/// Returns clusters that are known to exist, even if they have no data.
pub(crate) async fn read(monitor: &Monitor, names: &[&str]) -> Result<Vec<Details>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let mut all = all(monitor, &snapshot);
    let mut found = Vec::new();
    for name in names {
        let name = Some(Name::from(*name));
        let parts = all.remove(&name).unwrap_or_default();
        found.push(details(monitor, &snapshot, name, parts).await?);
    }
    Ok(found)
}

async fn details(
    monitor: &Monitor,
    snapshot: &Snapshot,
    name: Option<Name>,
    mut parts: Parts<'_>,
) -> Result<Details, Refusal> {
    parts.issues.sort_by_key(|issue| {
        (issue.is_recovered(), issue.key.origin() != Origin::Own, rank(Some(issue.severity)), issue.opened_at)
    });
    let cluster = parts.cluster(monitor, name);
    let consumers = consumers::list(monitor, &cluster, &parts.issues);
    let (subscriptions, projections): (Vec<_>, Vec<_>) =
        consumers.into_iter().partition(|consumer| consumer.stream.is_some());
    let pending = monitor.pending_issues(cluster.name.clone()).await?;
    let (mut problems, mut observations) = Problem::list(&parts.issues, pending, &cluster);
    let not_watched = not_watched(snapshot, &cluster);
    // After a reload, the readings are those of the former router, and the detectors have no data yet.
    let is_assessed =
        !snapshot.tracks_coverage || snapshot.coverage.iter().any(|one| one.resource.cluster == cluster.name);
    let awaits_data = (cluster.state.is_some() && !is_assessed) || not_watched.iter().any(CoverageLine::awaits_data);
    let verdict = Verdict::new(&cluster, &problems, &not_watched, awaits_data);
    problems.truncate(MAX_ISSUES);
    observations.truncate(MAX_ISSUES);
    let figures = monitor.handle.readings().figures(cluster.name.as_ref(), monitor.now());
    let advice = advice::list(&figures, &projections, monitor.now());
    Ok(Details { verdict, cluster, projections, subscriptions, problems, observations, figures, advice, not_watched })
}

fn not_watched(snapshot: &Snapshot, cluster: &Cluster) -> Vec<CoverageLine> {
    let own = snapshot.coverage.iter().filter(|one| cluster.name.is_some() && one.resource.cluster == cluster.name);
    own.flat_map(|one| one.lines.iter()).filter(|line| line.state == CoverageState::NotWatched).cloned().collect()
}

/// Returns a digit that sorts the highest severity first.
pub(crate) fn rank(severity: Option<Severity>) -> u8 {
    match severity {
        Some(Severity::Critical) => 0,
        Some(Severity::Error) => 1,
        Some(Severity::Warning) => 2,
        Some(_) => 3,
        None => 4,
    }
}

fn all<'a>(monitor: &Monitor, snapshot: &'a Snapshot) -> BTreeMap<Option<Name>, Parts<'a>> {
    let mut clusters: BTreeMap<Option<Name>, Parts<'_>> = BTreeMap::new();
    for node in monitor.handle.readings().nodes(monitor.now()) {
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

fn highest(issues: &[&IssueEvent]) -> Option<Severity> {
    issues.iter().map(|issue| issue.severity).max()
}

fn unknown(name: Option<&str>) -> Refusal {
    let reason = match name {
        Some(name) => {
            format!("there are no readings of a cluster {}; the list of clusters has the valid names", quoted(name))
        }
        None => "there are no readings of machines without a cluster".to_owned(),
    };
    Refusal::new(StatusCode::NOT_FOUND, reason)
}

impl Parts<'_> {
    fn cluster(&self, monitor: &Monitor, name: Option<Name>) -> Cluster {
        let statuses: Vec<_> = self.nodes.iter().filter_map(|node| monitor.handle.readings().node(node)).collect();
        let nodes = nodes::list(&statuses, &self.issues, monitor.handle.rule_names(), monitor.now());
        let leaders = nodes.iter().filter(|node| node.is_leader).filter_map(|node| node.name.clone()).collect();
        let state = nodes::cluster_state(&statuses, monitor.now());
        let size = state.as_ref().map(|state| state.size.clone());
        Cluster { name, open_issues: self.issues.len(), severity: highest(&self.issues), leaders, size, nodes, state }
    }
}
