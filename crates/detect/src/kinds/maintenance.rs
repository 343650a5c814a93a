//! Adds to the alerts about a node that it merges its index or scavenges. Both use its disk, CPU and memory for hours.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Kind, nodes};
use tidegate_event::{IssueKey, Resource, Sample};

use super::metrics::MAINTENANCE;
use crate::IssueDetails;
use crate::consensus::host;

/// How long a task counts after its last sample. A node that crashes sends no more, and its alert must still name the task.
const KEEP: TimeDelta = TimeDelta::minutes(10);

/// The running tasks of all nodes, with the time of their last sample.
#[derive(Debug, Clone, Default)]
pub(crate) struct Maintenance(BTreeMap<(Resource, &'static str), DateTime<Utc>>);

impl Maintenance {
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
            self.0.insert(key, sample.at);
        } else {
            self.0.remove(&key);
        }
    }

    pub(crate) fn expire(&mut self, now: DateTime<Utc>) {
        self.0.retain(|_, at| (now - *at).abs() <= KEEP);
    }

    /// Adds a sentence for each task on the nodes of an issue.
    pub(crate) fn add(&self, issue: &IssueKey, details: &mut IssueDetails) {
        if self.0.is_empty() || Kind::of(issue).is_none_or(|kind| !kind.mentions_maintenance) {
            return;
        }
        let in_cluster = self.0.keys().filter(|(resource, _)| resource.cluster == issue.resource().cluster);
        for (node, task) in in_cluster.filter_map(|(resource, task)| Some((resource.node.as_ref()?, task))) {
            // A log source may name the node without its port.
            let is_affected = nodes(issue).iter().any(|name| name == node || &**name == host(node));
            let sentence = format!(" {task} was running on {node}.");
            if is_affected && !details.cause.contains(&sentence) {
                details.cause.push_str(&sentence);
            }
        }
    }
}
