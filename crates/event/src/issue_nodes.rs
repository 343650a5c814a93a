//! The nodes and the resource that an issue is about. A log, the gossip and the configuration can each name them differently.

use crate::host_path::without_host_paths;
use crate::kind::{Kind, Part};
use crate::node_name::may_be_same_node;
use crate::{IssueEvent, IssueKey, Name, Resource};

/// The label with the configured node, in an issue whose resource is a pod.
pub const MACHINE_LABEL: &str = "machine";

impl IssueEvent {
    /// Returns the resource for the line `Where` of a message. The parts that only distinguish built-in issues are left out.
    ///
    /// It can be [empty](Resource::is_empty), for example for a digest. Omit the line then.
    pub fn location(&self) -> Resource {
        let key = &self.key;
        match Kind::of(key).map(|kind| kind.part) {
            Some(Part::Other | Part::Integration) => key.resource().without_part(),
            _ => match key.resource().part.as_deref() {
                Some(part) if self.facts.composed().is_on_host => {
                    key.resource().clone().with_part(without_host_paths(part))
                }
                _ => key.resource().clone(),
            },
        }
    }
}

impl IssueKey {
    /// Returns the address of the polled node, if the issue is from a log that names that node in another way.
    pub fn node_address(&self) -> Option<&Name> {
        self.stated().node_address.as_ref()
    }
}

/// Returns the key of an issue of a whole cluster, with the nodes that it is about. They are not part of the identity.
pub fn with_nodes(mut key: IssueKey, nodes: Vec<Name>) -> IssueKey {
    key.hints_mut().nodes = Some(nodes.into());
    key
}

/// Returns the nodes that an issue is about: that of its resource, or else those of [`with_nodes`].
pub fn nodes(key: &IssueKey) -> &[Name] {
    match &key.resource().node {
        Some(node) => std::slice::from_ref(node),
        None => key.hints().nodes.as_deref().unwrap_or_default(),
    }
}

/// Returns a key with the [address](crate::internal::Stated::node_address) of its node.
pub fn with_node_address(mut key: IssueKey, address: Option<Name>) -> IssueKey {
    if key.stated().node_address != address {
        key.stated_mut().node_address = address;
    }
    key
}

/// Returns the names of the [`nodes`] of an issue, and the address of one that is named by its log.
pub fn node_names(key: &IssueKey) -> impl Iterator<Item = &Name> {
    nodes(key).iter().chain(&key.stated().node_address)
}

/// Returns the polled node of an issue, or else the node that the issue itself names.
pub fn node(key: &IssueKey) -> Option<&Name> {
    key.stated().node_address.as_ref().or(key.resource().node.as_ref())
}

/// Returns whether two issues are about the same node. Only names that the gossip has not resolved are compared by their form.
pub fn share_node(one: &IssueKey, other: &IssueKey) -> bool {
    let is_resolved = one.stated().node_address.is_some() || other.stated().node_address.is_some();
    let is_same = |name: &Name, other: &Name| name == other || (!is_resolved && may_be_same_node(name, other));
    one.resource().cluster == other.resource().cluster
        && node_names(one).any(|name| node_names(other).any(|other| is_same(name, other)))
}

/// Returns the resource of an issue as the configuration names it, if that differs. Routes and mutes match this name.
pub fn configured_resource(key: &IssueKey) -> Option<Resource> {
    let machine = key.extra_labels().value(MACHINE_LABEL)?;
    let is_pod = Kind::of(key)?.needs_log() && key.resource().node.as_ref()?.contains('/');
    is_pod.then(|| key.resource().clone().with_node(machine.clone()))
}
