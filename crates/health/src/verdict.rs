//! The problems of a cluster, and the line that sums them up.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_detect::ClusterConsensus;
use tidegate_detect::internal::{Impact, SetupWarning, is_outage};
use tidegate_event::internal::NOT_MEASURED;
use tidegate_event::{ClusterState, EpisodeId, IssueEvent, Name, Presence, Resource, Severity};
use tidegate_router::{CoverageLine, PendingIssue};

use crate::cluster::{Cluster, MAX_ISSUES, rank};
use crate::format::optional_time;
use crate::lags::ConsumerLag;
use crate::nodes::Health;

/// The overall result for a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthState {
    /// It has no problem, and no data is missing.
    Healthy,
    /// It has an open or pending issue.
    Problem,
    /// There is too little data.
    Unknown,
}

#[derive(Debug, Serialize)]
#[doc(hidden)]
pub struct HealthSummary {
    pub state: HealthState,
    pub text: String,
    /// The number of open and pending issues, without recovered ones.
    pub problems: usize,
    /// Whether the first measurements since the start are incomplete.
    #[serde(skip)]
    pub awaits_data: bool,
}

/// An open or a pending issue. A pending one has no episode.
#[derive(Debug, Serialize)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Problem {
    /// The kind of issue, such as `disk-usage`.
    pub kind: Name,
    /// The affected resource.
    pub resource: Resource,
    /// The severity that the issue has, or would have.
    pub severity: Severity,
    /// One line that names the problem.
    pub summary: String,
    /// Whether it has not lasted long enough to open an issue.
    pub pending: bool,
    /// Whether the problem is over, and its issue only waits to close.
    pub recovered: bool,
    /// Whether a mute holds its issue back.
    pub muted: bool,
    /// Whether it is the built-in issue `cluster-unavailable`, which matters more than any other.
    #[serde(skip)]
    pub is_outage: bool,
    /// The episode of its issue.
    pub episode: Option<EpisodeId>,
    /// When its issue opened.
    #[serde(serialize_with = "optional_time")]
    pub opened_at: Option<DateTime<Utc>>,
    /// When it was first measured.
    #[serde(serialize_with = "optional_time")]
    pub began_at: Option<DateTime<Utc>>,
    /// When it was last seen; `None` while each measurement shows it.
    #[serde(serialize_with = "optional_time")]
    pub last_seen_at: Option<DateTime<Utc>>,
    /// The measured values, in sentences.
    pub cause: Option<String>,
    /// The recommended action.
    pub remedy: Option<Name>,
}

impl Problem {
    /// Returns the problems and the observations. The open issues keep their order, and pending ones follow by severity.
    pub(crate) fn list(open: &[&IssueEvent], mut pending: Vec<(Name, PendingIssue)>) -> (Vec<Self>, Vec<Self>) {
        pending.sort_by_key(|(_, issue)| (issue.is_observation, rank(Some(issue.severity))));
        let mut listed: BTreeSet<_> =
            open.iter().map(|issue| (issue.key.kind().clone(), issue.key.resource().clone())).collect();
        pending.retain(|(kind, issue)| listed.insert((kind.clone(), issue.resource.clone())));
        let (observations, pending): (Vec<_>, Vec<_>) =
            pending.into_iter().partition(|(_, issue)| issue.is_observation);
        let pending = pending.into_iter().map(Self::pending);
        let problems = open.iter().copied().map(Self::open).chain(pending).collect();
        (problems, observations.into_iter().map(Self::pending).collect())
    }

    /// Returns whether it is about the monitoring, and not about the cluster itself.
    fn is_lack_of_data(&self) -> bool {
        &*self.kind == NOT_MEASURED || SetupWarning::is_issue(&self.kind, &self.resource)
    }

    fn open(issue: &IssueEvent) -> Self {
        Self {
            kind: issue.key.kind().clone(),
            resource: issue.key.resource().clone(),
            severity: issue.severity,
            summary: issue.summary.clone(),
            pending: false,
            recovered: issue.is_recovered(),
            muted: false,
            is_outage: is_outage(issue),
            episode: Some(issue.episode),
            opened_at: Some(issue.opened_at),
            began_at: Some(issue.began_at()),
            last_seen_at: issue.last_seen_at(),
            cause: Some(issue.cause.clone()),
            remedy: Some(issue.remedy.clone()),
        }
    }

    fn pending((kind, issue): (Name, PendingIssue)) -> Self {
        let PendingIssue { resource, severity, summary, cause, remedy, .. } = issue;
        Self {
            is_outage: &*kind == ClusterConsensus::UNAVAILABLE,
            kind,
            resource,
            severity,
            summary,
            pending: true,
            recovered: false,
            muted: false,
            episode: None,
            opened_at: None,
            began_at: None,
            last_seen_at: None,
            cause,
            remedy,
        }
    }
}

impl HealthSummary {
    pub(crate) fn new(
        cluster: &Cluster,
        problems: &[Problem],
        not_watched: &[CoverageLine],
        consumers: &[ConsumerLag],
        awaits_data: bool,
    ) -> Self {
        let problems: Vec<&Problem> = problems.iter().filter(|problem| !problem.recovered).collect();
        let name = cluster.name.as_deref().unwrap_or_default();
        let unknown =
            |reason: &str| (HealthState::Unknown, format!("The health of cluster {name} is unknown: {reason}."));
        let has_node = |health| cluster.nodes_and_machines().any(|node| node.health == health);
        let (state, text) = if let Some(why) = cluster.paused_because.as_deref().filter(|_| problems.is_empty()) {
            unknown(&format!("its monitoring is paused ({})", why.trim_end_matches('.')))
        } else if !has_node(Health::Up) {
            unknown("no node can be read")
        } else if problems.iter().any(|problem| !problem.is_lack_of_data()) {
            (HealthState::Problem, format!("Cluster {name} has {}", count(&problems)))
        } else if let Some(reason) = cluster.state.as_deref().and_then(unknown_membership) {
            unknown(&reason)
        } else if problems.iter().any(|problem| &*problem.kind == NOT_MEASURED) {
            unknown("some of its data is missing")
        } else if !problems.is_empty() {
            unknown("a warning about its setup is open")
        } else if has_node(Health::NoData) || has_node(Health::Unreachable) || has_node(Health::Dead) {
            unknown("a node has no current data")
        } else if awaits_data {
            unknown("some metrics have not arrived yet")
        } else if not_watched.iter().any(|line| line.lacks_list) {
            unknown("the leader's projections or subscriptions cannot be read")
        } else if let Some(consumer) = consumers.iter().find(|consumer| consumer.lag_seconds.is_none()) {
            unknown(&format!("the lag of consumer {} is not measured", consumer.name))
        } else if let Some(size) = cluster.size.as_ref().filter(|size| size.is_assumed()) {
            (HealthState::Healthy, format!("Cluster {name} is healthy. This assumes {} voting nodes.", size.voters))
        } else {
            (HealthState::Healthy, format!("Cluster {name} is healthy."))
        };
        Self { state, text, problems: problems.len(), awaits_data }.with_impact(name, cluster.impact, &problems)
    }

    /// Replaces the text by the effect on clients, if there is one. That matters more than the number of problems.
    fn with_impact(self, name: &str, impact: Option<Impact>, problems: &[&Problem]) -> Self {
        let unknown = if self.state == HealthState::Problem { self.state } else { HealthState::Unknown };
        let (state, effect) = match impact {
            None | Some(Impact::None | Impact::WriteWaits) => return self,
            Some(Impact::NoWrites) => (HealthState::Problem, "accepts no writes"),
            Some(Impact::SeveralLeaders) => (HealthState::Problem, "has more than one leader"),
            Some(Impact::NoReadableLeader) => (unknown, "may accept no writes"),
            Some(Impact::Unreachable) => (unknown, "cannot be reached, so its health is unknown"),
        };
        // Readers must see that nobody may have been paged.
        let has_mute = problems.iter().any(|problem| problem.muted);
        let muted = if has_mute { format!(" It has {}", count(problems)) } else { String::new() };
        Self { state, text: format!("Cluster {name} {effect}.{muted}"), ..self }
    }
}

/// Counts the problems and the muted ones: `2 problems. 1 is muted.`
fn count(problems: &[&Problem]) -> String {
    let noun = if problems.len() == 1 { "problem" } else { "problems" };
    let muted = match problems.iter().filter(|problem| problem.muted).count() {
        0 => String::new(),
        count if problems.len() > MAX_ISSUES => format!(" At least {count} of them are muted."),
        1 => " 1 is muted.".to_owned(),
        count => format!(" {count} are muted."),
    };
    format!("{} {noun}.{muted}", problems.len())
}

/// Returns the reason why the state does not show that all voting nodes work.
fn unknown_membership(state: &ClusterState) -> Option<String> {
    let voters = state.size.voters;
    let read = state.voters().filter(|node| node.presence == Presence::Up).count();
    if let Some(address) = state.setup.foreign.first() {
        Some(format!("{address} leads to another cluster"))
    } else if state.size.is_in_doubt {
        Some("nodes may be missing".to_owned())
    } else if let Some(reported) = state.size.contradiction() {
        Some(format!("its configured size is {voters}, but the nodes have the size {reported}"))
    } else if state.nodes.iter().any(|node| node.presence == Presence::NotReachableFromHere) {
        Some("some advertised addresses cannot be reached from here".to_owned())
    } else {
        (read < voters).then(|| format!("tidegate has read only {read} of {voters} voting nodes"))
    }
}
