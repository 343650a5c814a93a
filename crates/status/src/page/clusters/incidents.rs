//! The recent incidents of each cluster: its closed built-in issues that were errors or worse.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::is_outage;
use tidegate_detect::kinds::charts::{self, LIVE_NODES};
use tidegate_event::{IssueEvent, Name, Origin, Severity};

/// The number of incidents that a cluster shows.
const SHOWN: usize = 3;

pub(super) struct Incidents(BTreeMap<Name, Vec<Arc<IssueEvent>>>);

impl Incidents {
    pub(super) fn new(closed: Vec<Arc<IssueEvent>>) -> Self {
        let mut all: BTreeMap<Name, Vec<_>> = BTreeMap::new();
        for issue in closed {
            let is_incident =
                issue.key.origin() == Origin::Own && (issue.severity >= Severity::Error || is_outage(&issue));
            if let Some(cluster) = issue.key.resource().cluster.clone().filter(|_| is_incident) {
                all.entry(cluster).or_default().push(issue);
            }
        }
        Self(all)
    }

    /// Returns when the last incident of a cluster closed.
    pub(super) fn last_at(&self, cluster: &str) -> Option<DateTime<Utc>> {
        self.0.get(cluster)?.iter().map(|issue| issue.at).max()
    }

    /// Returns the incident of a cluster that closed last. An outage stands for the faults of its nodes.
    pub(super) fn last(&self, cluster: &str) -> Option<Arc<IssueEvent>> {
        let all = self.0.get(cluster)?;
        let last = all.iter().max_by_key(|issue| issue.at)?;
        let outage = all.iter().filter(|outage| is_part_of(last, outage)).max_by_key(|outage| outage.at);
        Some(Arc::clone(outage.unwrap_or(last)))
    }

    /// Returns the latest incidents of a cluster, newest first. Outages have priority, and stand for the faults of their nodes.
    pub(super) fn of(&self, cluster: &str) -> Vec<Arc<IssueEvent>> {
        let mut all: Vec<_> = self.0.get(cluster).into_iter().flatten().collect();
        all.sort_by_cached_key(|issue| Reverse((is_outage(issue), issue.began_at())));
        let mut shown: Vec<Arc<IssueEvent>> = Vec::new();
        for issue in all {
            if shown.len() < SHOWN && !shown.iter().any(|outage| is_part_of(issue, outage)) {
                shown.push(Arc::clone(issue));
            }
        }
        shown.sort_by_key(|issue| Reverse(issue.began_at()));
        shown
    }
}

/// Returns whether `issue` is the fault of a node during `outage`.
fn is_part_of(issue: &IssueEvent, outage: &IssueEvent) -> bool {
    let is_node_fault = !is_outage(issue) && charts::subject(issue).is_some_and(|(_, metric)| metric == LIVE_NODES);
    is_outage(outage) && is_node_fault && issue.began_at() <= outage.at && outage.began_at() <= issue.at
}
