//! The sentences that explain an issue of a KurrentDB node: the reason in its log, and the maintenance that runs there.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Kind, saved, share_node};
use tidegate_event::{IssueEvent, IssueKey, Resource, Sample};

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
    pub(crate) fn of<'a>(&self, issue: &IssueKey, open: impl Iterator<Item = &'a IssueEvent>) -> String {
        let Some(kind) = Kind::of(issue) else { return String::new() };
        let mut notes = logged_reason(kind, issue, open).unwrap_or_default();
        if kind.mentions_maintenance {
            let tasks = self.tasks.keys().filter(|(node, _)| share_node(issue, &IssueKey::new("", node.clone())));
            notes.extend(tasks.filter_map(|(on, task)| Some(format!(" {task} was running on {}.", on.node.as_ref()?))));
        }
        notes
    }
}

/// Returns a sentence from the latest of the `open` issues that explains `issue`.
fn logged_reason<'a>(kind: &Kind, issue: &IssueKey, open: impl Iterator<Item = &'a IssueEvent>) -> Option<String> {
    if kind.explained_by.is_empty() {
        return None;
    }
    let logged = open.filter(|other| kind.explained_by.contains(&&**other.key.kind()));
    let latest = logged.filter(|other| share_node(issue, &other.key)).max_by_key(|other| other.at)?;
    let reason = saved(&latest.key).reason.as_deref().unwrap_or(&latest.cause);
    Some(format!(" {}: {}.", latest.summary, reason.trim_end_matches('.')))
}
