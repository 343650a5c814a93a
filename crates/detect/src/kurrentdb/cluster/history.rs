//! Finds the restarts, new versions and new leaders in successive rounds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::{ClusterChange, ClusterState, ClusterViews, Detail, Member, Name, Presence};

/// The most members of a view that are compared, and the most names that are kept.
const MAX_MEMBERS: usize = 32;
const MAX_NAMES: usize = 4 * MAX_MEMBERS;

/// The processes, versions and leader of a cluster in earlier rounds. Its JSON form is a stored format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterHistory {
    leader: Option<Leader>,
    nodes: Vec<Name>,
    /// The IDs of the nodes' processes. Other nodes may list an old one for a while.
    instances: Vec<Name>,
    versions: BTreeMap<Name, Name>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Leader {
    node: Name,
    /// Until a node has responded once, its address is its name.
    address: Option<Name>,
}

impl ClusterHistory {
    /// Records a round, and returns its changes.
    pub fn observe(&mut self, views: &ClusterViews, state: &ClusterState) -> Vec<ClusterChange> {
        let responses = views.nodes.iter().flat_map(|node| &node.view);
        let entries: Vec<&Member> = responses.flat_map(|view| view.members.iter().take(MAX_MEMBERS)).collect();
        let mut changes = self.restarts(&entries);
        changes.extend(self.new_versions(state));
        changes.extend(self.new_leader(&entries, state));
        changes
    }

    /// Records a process that a node has run.
    pub fn add_process(&mut self, node: &Name, instance: &Name) {
        add(&mut self.nodes, node);
        add(&mut self.instances, instance);
    }

    /// Peers list a dead member with its last process, so a start counts even if the node was never reached.
    fn restarts(&mut self, entries: &[&Member]) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        for entry in entries {
            let is_new = entry.detail(Detail::INSTANCE).is_some_and(|instance| add(&mut self.instances, instance));
            let is_same = |node: &Name| *node == entry.node || Some(node) == entry.detail(Detail::ADDRESS);
            if is_new && self.nodes.iter().any(is_same) {
                changes.push(ClusterChange::Restarted(entry.node.clone()));
            }
        }
        // Afterwards, because the first views of a node may disagree about its process.
        for entry in entries {
            add(&mut self.nodes, &entry.node);
        }
        trim(&mut self.nodes, |node| entries.iter().any(|entry| entry.node == *node));
        trim(&mut self.instances, |id| entries.iter().any(|entry| entry.detail(Detail::INSTANCE) == Some(id)));
        changes
    }

    /// Only a node's own entry counts, because its peers may list its former version for a while.
    fn new_versions(&mut self, state: &ClusterState) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        for node in state.nodes.iter().filter(|node| node.presence == Presence::Up) {
            if let Some(version) = &node.version
                && let Some(former) = self.versions.insert(node.member.clone(), version.clone())
                && former != *version
            {
                changes.push(ClusterChange::NewVersion { node: node.member.clone(), former, version: version.clone() });
            }
        }
        self.versions.retain(|node, _| self.nodes.contains(node));
        changes
    }

    fn new_leader(&mut self, entries: &[&Member], state: &ClusterState) -> Option<ClusterChange> {
        let node = &state.leader()?.member;
        let address = entries.iter().find(|entry| entry.node == *node)?.detail(Detail::ADDRESS);
        let former = self.leader.replace(Leader { node: node.clone(), address: address.cloned() })?;
        let is_other = former.node != *node && (address.is_none() || former.address.as_ref() != address);
        is_other.then(|| ClusterChange::NewLeader { node: node.clone(), former: former.node })
    }
}

/// Returns whether the name is new.
fn add(names: &mut Vec<Name>, name: &Name) -> bool {
    let is_new = !names.contains(name);
    if is_new {
        names.push(name.clone());
    }
    is_new
}

/// Removes the oldest names beyond the limit, except those in use.
fn trim(names: &mut Vec<Name>, is_used: impl Fn(&Name) -> bool) {
    let excess = names.len().saturating_sub(MAX_NAMES);
    names.extract_if(.., |name| !is_used(name)).take(excess).for_each(drop);
}
