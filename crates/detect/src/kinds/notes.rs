//! The sentences that explain an issue of a KurrentDB node: the reason in its log, the maintenance that runs there, and the
//! effect of its license.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Kind, saved, share_node};
use tidegate_event::{ClusterState, IssueEvent, IssueKey, Resource, Sample};

use super::metrics::MAINTENANCE;

/// How long a task counts after its last sample. A node that crashes sends no more, and its alert must still name the task.
const KEEP: TimeDelta = TimeDelta::minutes(10);

#[derive(Debug, Clone, Default)]
pub(crate) struct Notes {
    /// The index merges and scavenges, with the time of their last sample. Both use a node's disk, CPU and memory for hours.
    tasks: BTreeMap<(Resource, &'static str), DateTime<Utc>>,
}

impl Notes {
    /// Records a sample. Ignores those of other metrics.
    #[inline]
    pub(crate) fn observe(&mut self, sample: &Sample) {
        if *sample.name != *MAINTENANCE {
            return;
        }
        let task = match sample.labels.value("task").map(|task| &**task) {
            Some("merge") => "An index merge",
            Some("scavenge") => "A scavenge",
            _ => return,
        };
        let key = (sample.resource.clone(), task);
        if sample.value() > 0.0 {
            self.tasks.insert(key, sample.at);
        } else {
            self.tasks.remove(&key);
        }
    }

    pub(crate) fn expire(&mut self, now: DateTime<Utc>) {
        self.tasks.retain(|_, at| (now - *at).abs() <= KEEP);
    }

    /// Returns the sentences for an issue, each with a leading space. `open`: the issues whose problem exists.
    pub(crate) fn of<'a>(
        &self,
        issue: &IssueKey,
        cluster: Option<&ClusterState>,
        open: impl Iterator<Item = &'a IssueEvent>,
    ) -> String {
        let Some(kind) = Kind::of(issue) else { return String::new() };
        let mut notes = logged_reason(kind, issue, open).unwrap_or_default();
        if kind.mentions_maintenance {
            let tasks = self.tasks.keys().filter(|(node, _)| share_node(issue, &IssueKey::new("", node.clone())));
            notes.extend(tasks.filter_map(|(on, task)| Some(format!(" {task} was running on {}.", on.node.as_ref()?))));
        }
        if kind.name == "license-expiry" && cluster.is_some_and(needs_license) {
            notes += " From version 26.2, all nodes of a cluster shut down without a valid license.";
        }
        notes
    }
}

/// Returns whether the nodes of a cluster run only with a license. A single node needs none.
fn needs_license(cluster: &ClusterState) -> bool {
    let mut releases = cluster.nodes.iter().filter_map(|node| release_line(node.version.as_deref()?));
    cluster.size.voters > 1 && releases.any(|release| release >= (26, 2))
}

/// Returns the major and the minor number of a version.
fn release_line(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(|number| number.parse().ok());
    numbers.next()?.zip(numbers.next()?)
}

/// Returns a sentence from the latest of the `open` issues that explains `issue`.
fn logged_reason<'a>(kind: &Kind, issue: &IssueKey, open: impl Iterator<Item = &'a IssueEvent>) -> Option<String> {
    if kind.explained_by.is_empty() {
        return None;
    }
    let logged = open.filter(|other| kind.explained_by.contains(&&**other.key.kind()));
    let latest = logged.filter(|other| share_node(issue, &other.key)).max_by_key(|other| other.at)?;
    let reason = saved(&latest.key).reason.as_deref().unwrap_or(&latest.cause);
    Some(format!(" {}: {}.", crate::compose::reported(latest).summary, reason.trim_end_matches('.')))
}
