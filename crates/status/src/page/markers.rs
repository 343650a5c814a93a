//! The elections, restarts and issues that charts mark.

use std::cmp::Reverse;
use std::ops::Range;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name, Origin, text};
use tidegate_router::TimelineKind;

use crate::monitor::Monitor;
use crate::response::Refusal;

/// The number of marked issues, and of marked changes. More would hide the line.
const MARKED: usize = 12;

#[derive(Debug, Clone)]
pub(super) struct Marker {
    pub(super) at: DateTime<Utc>,
    pub(super) class: &'static str,
    pub(super) text: String,
}

/// Returns the start of an issue, and its end if it has closed.
pub(super) fn of_issue(issue: &IssueEvent) -> impl Iterator<Item = Marker> + use<> {
    let marker = |at, class, label| Marker { at, class, text: format!("{label}: {}", text::line(&issue.summary, 100)) };
    [marker(issue.opened_at, "opened", "Opened")]
        .into_iter()
        .chain(issue.is_closed().then(|| marker(issue.at, "resolved", "Resolved")))
}

/// Returns the markers of the most severe built-in issues of a cluster.
pub(super) async fn of_issues(
    monitor: &Monitor,
    cluster: Option<&Name>,
    since: DateTime<Utc>,
) -> Result<Vec<Marker>, Refusal> {
    let (snapshot, closed) = (monitor.snapshot().await?, monitor.closed_issues().await?);
    let all =
        snapshot.issues.iter().filter(|issue| issue.opened_at >= since).chain(closed.iter().map(|issue| &**issue));
    let is_marked = |issue: &&IssueEvent| {
        issue.at >= since && issue.key.origin() == Origin::Own && issue.key.resource().cluster.as_ref() == cluster
    };
    let mut issues: Vec<_> = all.filter(is_marked).collect();
    issues.sort_by_key(|issue| Reverse((issue.severity, issue.opened_at)));
    Ok(issues.into_iter().take(MARKED).flat_map(of_issue).collect())
}

/// Returns the latest elections and restarts; none if the store fails.
pub(super) async fn of_changes(monitor: &Monitor, cluster: Option<&Name>, range: Range<DateTime<Utc>>) -> Vec<Marker> {
    let Some(name) = cluster.cloned() else { return Vec::new() };
    let changes =
        monitor.read_details(async move |records| records.cluster_changes(&name).await).await.unwrap_or_default();
    let markers =
        changes.into_iter().rev().filter(|change| (range.start..=range.end).contains(&change.at)).map(|change| {
            let class = if change.kind == TimelineKind::LeaderChanged { "election" } else { "restart" };
            Marker { at: change.at, class, text: change.summary }
        });
    markers.take(MARKED).collect()
}
