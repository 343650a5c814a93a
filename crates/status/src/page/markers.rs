//! The elections, restarts and issues that charts mark.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::is_outage;
use tidegate_detect::kinds::charts::{self, WRITES};
use tidegate_event::{IssueEvent, Name, Origin, Resource, text};
use tidegate_router::TimelineKind;

use crate::monitor::Monitor;

/// The number of marked issues, and of marked changes, in a chart. More would hide the line.
const MARKED: usize = 12;

#[derive(Debug, Clone)]
pub(super) struct Marker {
    pub(super) at: DateTime<Utc>,
    pub(super) class: &'static str,
    pub(super) text: String,
    /// The node that has restarted. The charts of other nodes leave the marker out.
    pub(super) node: Option<Name>,
}

/// Returns the start of an issue, and its end if it has closed.
pub(super) fn of_issue(issue: &IssueEvent) -> impl Iterator<Item = Marker> + use<> {
    let marker = |at, class, label| Marker {
        at,
        class,
        text: format!("{label}: {}", text::line(&issue.summary, 100)),
        node: None,
    };
    [marker(issue.opened_at, "opened", "Opened")]
        .into_iter()
        .chain(issue.is_closed().then(|| marker(issue.at, "resolved", "Resolved")))
}

/// The markers of the built-in issues of a cluster, by the resource and the metric of their chart.
pub(super) struct IssueMarkers(BTreeMap<(Resource, String), Vec<Vec<Marker>>>);

impl IssueMarkers {
    /// Selects the most severe issues of each chart.
    pub(super) fn new(
        open: &[IssueEvent],
        closed: &[Arc<IssueEvent>],
        cluster: Option<&Name>,
        since: DateTime<Utc>,
    ) -> Self {
        let all = open.iter().filter(|issue| issue.opened_at >= since).chain(closed.iter().map(|issue| &**issue));
        let is_marked = |issue: &&IssueEvent| {
            issue.at >= since && issue.key.origin() == Origin::Own && issue.key.resource().cluster.as_ref() == cluster
        };
        let mut issues: Vec<_> = all.filter(is_marked).collect();
        issues.sort_by_key(|issue| Reverse((issue.severity, issue.opened_at)));
        let mut by_chart: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for issue in issues {
            let Some((resource, metric)) = charts::subject(issue) else { continue };
            let metric = if is_outage(issue) { WRITES } else { metric };
            let marked = by_chart.entry((resource, metric.to_owned())).or_default();
            if marked.len() < MARKED {
                marked.push(of_issue(issue).collect());
            }
        }
        Self(by_chart)
    }

    /// Returns the markers of one chart.
    pub(super) fn of(&self, resource: &Resource, metric: &str) -> impl Iterator<Item = Marker> {
        self.0.get(&(resource.clone(), metric.to_owned())).into_iter().flatten().flatten().cloned()
    }
}

/// Returns the latest elections and restarts; none if the store fails.
pub(super) async fn of_changes(monitor: &Monitor, cluster: Option<&Name>, range: Range<DateTime<Utc>>) -> Vec<Marker> {
    let Some(name) = cluster.cloned() else { return Vec::new() };
    let changes =
        monitor.read_details(async move |records| records.cluster_changes(&name).await).await.unwrap_or_default();
    let markers =
        changes.into_iter().rev().filter(|change| (range.start..=range.end).contains(&change.at)).map(|change| {
            let is_election = change.kind == TimelineKind::LeaderChanged;
            let class = if is_election { "election" } else { "restart" };
            Marker { at: change.at, class, text: change.summary, node: change.node.filter(|_| !is_election) }
        });
    markers.take(MARKED).collect()
}
