//! The retired resources, whose findings the ledger ignores.

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, IssueKey, Resource};

use super::Ledger;

/// The maximum number of retired resources.
const MAX_RETIRED: usize = 100_000;

impl Ledger {
    /// Retires a resource: closes its issues and those of everything that belongs to it, with `why` as the cause, and
    /// ignores further findings until it is [reinstated](Ledger::reinstate).
    ///
    /// At most 100,000 resources can be retired. Beyond that the issues close too, but a later finding opens them
    /// again.
    pub fn retire(&mut self, resource: &Resource, why: &str, at: DateTime<Utc>) -> Vec<IssueEvent> {
        self.retired.retain(|retired, _| !resource.covers(retired));
        if self.retired.len() < MAX_RETIRED && !self.is_retired(resource) {
            self.retired.insert(resource.clone(), why.to_owned());
        }
        self.forget_cluster(resource);
        let covered = |key: &&IssueKey| resource.covers(key.resource());
        let keys: Vec<IssueKey> = self.open.keys().filter(covered).cloned().collect();
        let closed = keys.iter().filter_map(|key| self.close(key, why, at)).collect();
        self.composer.platforms.remove_node_agents(resource);
        closed
    }

    /// Reinstates a resource and everything that belongs to it. A node of a retired cluster stays retired.
    pub fn reinstate(&mut self, resource: &Resource) {
        self.retired.retain(|retired, _| !resource.covers(retired));
    }

    /// Forgets the labels and the past of a deleted cluster, so that a new one can have its name. Its issues must be closed.
    pub fn delete_cluster(&mut self, cluster: &str) {
        let cluster = Resource::new().with_cluster(cluster);
        self.closed_at.retain(|issue, _| !cluster.covers(issue.resource()));
        self.labels.remove(&cluster);
        self.composer.platforms.remove(&cluster);
        self.forget_cluster(&cluster);
    }

    /// Returns the retired resources with the reasons.
    pub fn retired(&self) -> impl Iterator<Item = (&Resource, &str)> {
        self.retired.iter().map(|(resource, why)| (resource, why.as_str()))
    }

    /// Returns whether `resource`, or a resource that covers it, is retired.
    pub fn is_retired(&self, resource: &Resource) -> bool {
        !self.retired.is_empty()
            && !resource.is_empty()
            && resource.covering().any(|wider| self.retired.contains_key(&wider))
    }
}
