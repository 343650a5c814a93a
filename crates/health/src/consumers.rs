//! The projections and persistent subscriptions of a cluster.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_detect::internal::MIN_CHECKPOINT;
use tidegate_event::{EpisodeId, IssueEvent, Name, Reading, Severity, figure, time};
use tidegate_router::{ConsumerStatus, Readings};

use crate::cluster::{Cluster, rank};
use crate::{facts, nodes};

/// The last reported state of a projection or a persistent subscription.
#[derive(Debug, Serialize)]
pub struct Consumer {
    pub name: Name,
    /// `None` for a projection.
    pub stream: Option<Name>,
    pub state: Option<Name>,
    pub progress: Option<f64>,
    pub connections: Option<f64>,
    pub parked: Option<f64>,
    /// The distance from the checkpoint of a subscription to its last event, in `backlog_unit`.
    pub backlog: Option<f64>,
    pub backlog_unit: Option<&'static str>,
    /// Per second.
    pub backlog_change: Option<f64>,
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    pub current: bool,
    /// Its open issues, the highest severity first.
    pub issues: Vec<OpenIssue>,
}

#[derive(Debug, Serialize)]
pub struct OpenIssue {
    pub episode: EpisodeId,
    pub kind: Name,
    pub severity: Severity,
}

impl Consumer {
    /// Returns the progress of a projection: `99.5 %`.
    pub fn progress_text(&self) -> Option<String> {
        // Rounds down, so that only a projection at the end of the log has 100 %.
        let share = (self.progress? * 1_000.0).floor() / 1_000.0;
        Some(figure::reading(&Reading::new("ratio", share, "1")))
    }

    /// Returns the backlog of a subscription: `48,000 events, growing`.
    pub fn backlog_text(&self) -> Option<String> {
        let amount = match (self.backlog?, self.backlog_unit?) {
            (..MIN_CHECKPOINT, _) => return Some("none".to_owned()),
            (backlog, "bytes") => figure::bytes(backlog),
            (backlog, unit) => format!("{} {unit}", facts::count(backlog)),
        };
        Some(match self.backlog_change {
            None => amount,
            Some(0.0) => format!("{amount}, steady"),
            Some(..0.0) => format!("{amount}, shrinking"),
            Some(_) => format!("{amount}, growing"),
        })
    }
}

/// Returns the consumers, those with an issue first. `issues` are sorted by severity.
pub(crate) fn list(
    readings: &Readings,
    cluster: &Cluster,
    issues: &[&IssueEvent],
    now: DateTime<Utc>,
) -> Vec<Consumer> {
    let mut open = issues_by_part(issues);
    let consumer = |status: ConsumerStatus| {
        let reporter = cluster.nodes.iter().find(|node| node.name == status.node);
        let interval = reporter.and_then(|node| node.metrics_interval);
        Consumer {
            issues: open.remove(&*status.part()).unwrap_or_default(),
            current: nodes::is_current(status.at, interval, reporter.and_then(|node| node.failing_since), now),
            name: status.name,
            stream: status.stream,
            state: status.state,
            progress: status.progress,
            connections: status.connections,
            parked: status.parked,
            backlog: status.backlog,
            backlog_unit: status.backlog.and(Some(if status.is_backlog_in_bytes { "bytes" } else { "events" })),
            backlog_change: status.backlog_change,
            at: status.at,
        }
    };
    let statuses = readings.consumers(cluster.name.as_ref());
    let mut consumers: Vec<Consumer> = statuses.into_iter().map(consumer).collect();
    consumers.sort_by_key(|consumer| rank(consumer.issues.first().map(|issue| issue.severity)));
    consumers
}

pub(crate) fn issues_by_part<'a>(issues: &[&'a IssueEvent]) -> BTreeMap<&'a str, Vec<OpenIssue>> {
    let mut open: BTreeMap<&str, Vec<OpenIssue>> = BTreeMap::new();
    for issue in issues {
        let Some(part) = issue.key.resource().part.as_deref() else { continue };
        let kind = issue.key.kind().clone();
        open.entry(part).or_default().push(OpenIssue { episode: issue.episode, kind, severity: issue.severity });
    }
    open
}
