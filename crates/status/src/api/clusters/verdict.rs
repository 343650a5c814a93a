//! The problems of a cluster, and the line that sums them up.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::internal::NOT_MEASURED;
use tidegate_event::{EpisodeId, IssueEvent, Name, Resource, Severity};
use tidegate_router::{CoverageLine, PendingIssue};

use super::{Cluster, Health, rank};
use crate::api::optional_time;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum State {
    Healthy,
    Problem,
    /// There is too little data.
    Unknown,
}

#[derive(Debug, Serialize)]
pub(crate) struct Verdict {
    pub(crate) state: State,
    pub(crate) text: String,
    /// The number of open and pending issues, without recovered ones.
    pub(crate) problems: usize,
}

/// An open or a pending issue. A pending one has none of the optional fields.
#[derive(Debug, Serialize)]
pub(crate) struct Problem {
    pub(crate) kind: Name,
    pub(crate) resource: Resource,
    pub(crate) severity: Severity,
    pub(crate) summary: String,
    pub(crate) pending: bool,
    /// Whether the problem is over, and its issue only waits to close.
    pub(crate) recovered: bool,
    pub(crate) episode: Option<EpisodeId>,
    #[serde(serialize_with = "optional_time")]
    pub(crate) opened_at: Option<DateTime<Utc>>,
    pub(crate) cause: Option<String>,
    pub(crate) remedy: Option<Name>,
}

impl Problem {
    /// Returns the open issues in their order, then the other pending ones by severity.
    pub(super) fn list(open: &[&IssueEvent], mut pending: Vec<(Name, PendingIssue)>) -> Vec<Self> {
        let mut listed: BTreeSet<_> =
            open.iter().map(|issue| (issue.key.kind().clone(), issue.key.resource().clone())).collect();
        pending.retain(|(kind, issue)| listed.insert((kind.clone(), issue.resource.clone())));
        pending.sort_by_key(|(_, issue)| rank(Some(issue.severity)));
        open.iter().copied().map(Self::open).chain(pending.into_iter().map(Self::pending)).collect()
    }

    fn open(issue: &IssueEvent) -> Self {
        Self {
            kind: issue.key.kind().clone(),
            resource: issue.key.resource().clone(),
            severity: issue.severity,
            summary: issue.summary.clone(),
            pending: false,
            recovered: issue.is_recovered(),
            episode: Some(issue.episode),
            opened_at: Some(issue.opened_at),
            cause: Some(issue.cause.clone()),
            remedy: Some(issue.remedy.clone()),
        }
    }

    fn pending((kind, issue): (Name, PendingIssue)) -> Self {
        let PendingIssue { resource, severity, summary, .. } = issue;
        Self {
            kind,
            resource,
            severity,
            summary,
            pending: true,
            recovered: false,
            episode: None,
            opened_at: None,
            cause: None,
            remedy: None,
        }
    }
}

impl Verdict {
    pub(super) fn new(cluster: &Cluster, problems: &[Problem], not_watched: &[CoverageLine]) -> Self {
        let problems: Vec<&Problem> = problems.iter().filter(|problem| !problem.recovered).collect();
        let name = cluster.name.as_deref().unwrap_or_default();
        let unknown = |reason| (State::Unknown, format!("The health of cluster {name} is unknown: {reason}."));
        let has_node = |health| cluster.nodes.iter().any(|node| node.health == health);
        let (state, text) = if !has_node(Health::Up) {
            unknown("no node can be read")
        } else if problems.iter().any(|problem| &*problem.kind != NOT_MEASURED) {
            let noun = if problems.len() == 1 { "problem" } else { "problems" };
            (State::Problem, format!("Cluster {name} has {} {noun}.", problems.len()))
        } else if !problems.is_empty() {
            unknown("some metrics cannot be read")
        } else if has_node(Health::NoData) || has_node(Health::Unreachable) || has_node(Health::Dead) {
            unknown("a node has no current data")
        } else if not_watched.iter().any(CoverageLine::awaits_data) {
            unknown("some metrics have not arrived yet")
        } else {
            (State::Healthy, format!("Cluster {name} is healthy."))
        };
        Self { state, text, problems: problems.len() }
    }
}
