use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::{Detail, Name, Resource, Sample, Severity, time};
use tidegate_router::{NodeStatus, Snapshot};

use super::paging::{Page, Paging};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// A cluster with its nodes.
#[derive(Debug, Serialize)]
pub(crate) struct Cluster {
    /// `None` for machines without a cluster.
    pub(crate) name: Option<Name>,
    pub(crate) open_issues: usize,
    pub(crate) nodes: Vec<Node>,
}

/// A node with its latest readings.
#[derive(Debug, Serialize)]
pub(crate) struct Node {
    pub(crate) name: Option<Name>,
    pub(crate) open_issues: usize,
    /// The highest severity of its open issues.
    pub(crate) severity: Option<Severity>,
    /// The state in the cluster, such as `Leader`.
    pub(crate) state: Option<Name>,
    pub(crate) version: Option<Name>,
    /// The other members, as its gossip lists them.
    pub(crate) sees: Vec<Peer>,
    /// The error of the last request for gossip.
    pub(crate) error: Option<String>,
    /// The time of the last data.
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    pub(crate) readings: Vec<Sample>,
}

/// A member in the gossip of another node.
#[derive(Debug, Serialize)]
pub(crate) struct Peer {
    pub(crate) name: Name,
    pub(crate) state: Name,
    pub(crate) alive: bool,
}

/// The number of open issues, and the highest severity.
type Open = (usize, Option<Severity>);

/// Returns the monitored clusters, by name.
pub(crate) async fn list(monitor: &Monitor, paging: Paging) -> Result<Page<Cluster>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    let readings = monitor.handle.readings();
    let mut clusters: BTreeMap<Option<Name>, Vec<Resource>> = BTreeMap::new();
    for node in readings.nodes(monitor.now()) {
        clusters.entry(node.cluster.clone()).or_default().push(node);
    }
    let open = open_issues(&snapshot);
    let page = paging.select(clusters, |(name, _)| name.as_deref().unwrap_or_default().to_owned());
    Ok(page.map(|(name, nodes)| {
        let nodes = nodes.iter().filter_map(|node| readings.node(node)).map(|node| Node::new(node, &open));
        let nodes = nodes.collect();
        let issues = open.iter().filter(|(resource, _)| resource.cluster == name).map(|(_, (count, _))| count);
        Cluster { open_issues: issues.sum(), nodes, name }
    }))
}

/// Counts the open issues of each node, and of each cluster as a whole.
fn open_issues(snapshot: &Snapshot) -> BTreeMap<Resource, Open> {
    let mut open: BTreeMap<Resource, Open> = BTreeMap::new();
    for issue in &snapshot.issues {
        let node = Resource { part: None, ..issue.key.resource().clone() };
        let (count, severity) = open.entry(node).or_default();
        (*count, *severity) = (*count + 1, Some(issue.severity).max(*severity));
    }
    open
}

impl Node {
    fn new(status: NodeStatus, open: &BTreeMap<Resource, Open>) -> Self {
        let NodeStatus { resource, at, member, view, error, samples, .. } = status;
        let (open_issues, severity) = open.get(&resource).copied().unwrap_or_default();
        let others = view.into_iter().filter(|other| Some(other) != member.as_ref());
        let mut sees: Vec<Peer> =
            others.map(|other| Peer { name: other.node, state: other.state, alive: other.alive }).collect();
        sees.sort_by(|a, b| a.name.cmp(&b.name));
        Self {
            sees,
            open_issues,
            severity,
            state: member.as_ref().map(|member| member.state.clone()),
            version: member.as_ref().and_then(|member| member.detail(Detail::VERSION)).cloned(),
            name: resource.node,
            error,
            at,
            readings: samples,
        }
    }
}
