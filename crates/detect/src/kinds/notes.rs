//! The sentences that explain an issue of a KurrentDB node: the maintenance that runs there, and the effect of its license.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Kind, share_node};
use tidegate_event::{ClusterState, IssueKey, Resource, Sample};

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

    /// Returns the sentences for an issue, each with a leading space.
    pub(crate) fn of(&self, issue: &IssueKey, cluster: Option<&ClusterState>) -> String {
        let mut notes = String::new();
        let Some(kind) = Kind::of(issue) else { return notes };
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
