//! Selects the volumes that a summary shows: that of the database, and the others only while they need attention.

use std::collections::BTreeMap;

use tidegate_event::{IssueEvent, Name, Resource, Sample};
use tidegate_router::{Readings, VolumeFigures};

use crate::cluster::Cluster;
use crate::nodes::Node;

const DISK_USAGE: &str = "tidegate.disk_usage";

/// A measured volume of a node.
#[derive(Debug)]
pub struct Volume {
    name: Name,
    role: Role,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Database,
    /// Another volume that is above its threshold, or has an issue.
    NeedsAttention,
    Other,
}

/// Returns the volumes of a node. `issues`: the open ones of its cluster.
pub(crate) fn of_node(readings: &Readings, cluster: Option<&Name>, node: &Node, issues: &[&IssueEvent]) -> Vec<Volume> {
    let machine = Resource { cluster: cluster.cloned(), node: node.name.clone(), part: None };
    let volume = |(name, is_database): (Name, bool)| {
        let resource = machine.clone().with_part(name.clone());
        let is_above = |sample: &Sample| {
            *sample.name == *DISK_USAGE
                && sample.resource == resource
                && readings.limit_at(&resource, DISK_USAGE).is_some_and(|limit| sample.value() > limit)
        };
        let needs_attention = node.readings.iter().any(|latest| latest.current && is_above(&latest.sample))
            || issues.iter().any(|issue| *issue.key.resource() == resource);
        let role = match (is_database, needs_attention) {
            (true, _) => Role::Database,
            (false, true) => Role::NeedsAttention,
            (false, false) => Role::Other,
        };
        Volume { name, role }
    };
    readings.volumes(&machine).into_iter().map(volume).collect()
}

impl Node {
    /// Returns whether its row shows a part, such as a volume. Without a known database volume, it shows all.
    pub fn shows(&self, part: Option<&Name>) -> bool {
        !self.has_database_volume() || !self.is_ordinary_volume(part)
    }

    fn has_database_volume(&self) -> bool {
        self.volumes.iter().any(|volume| volume.role == Role::Database)
    }

    fn is_ordinary_volume(&self, part: Option<&Name>) -> bool {
        self.volumes.iter().any(|volume| Some(&volume.name) == part && volume.role == Role::Other)
    }
}

impl Cluster {
    /// Returns a test of whether the figures of the whole cluster include a part of one of its nodes.
    pub fn shown_parts(&self) -> impl Fn(&Node, Option<&Name>) -> bool {
        let has_database_volume = self.nodes_and_machines().any(Node::has_database_volume);
        move |node, part| !has_database_volume || !node.is_ordinary_volume(part)
    }

    /// Returns those of `all` that are currently measured, and that the figures of the whole cluster include.
    pub(crate) fn shown_volumes<'a>(&self, all: &'a [VolumeFigures]) -> Vec<&'a VolumeFigures> {
        let (is_shown, nodes) = (self.shown_parts(), self.nodes_and_machines());
        let nodes: BTreeMap<_, _> = nodes.map(|node| (&node.name, node)).collect();
        let current = all.iter().filter(|volume| volume.current);
        current.filter(|one| nodes.get(&one.node).is_none_or(|node| is_shown(node, Some(&one.name)))).collect()
    }
}

/// Returns the database volume with the lowest `room`, and then the other volume with the lowest.
pub(crate) fn tightest<'a>(volumes: &[&'a VolumeFigures], room: fn(&VolumeFigures) -> f64) -> Vec<&'a VolumeFigures> {
    let lowest = |is_database: bool| {
        volumes.iter().copied().filter(|one| one.is_database == is_database).min_by(|a, b| room(a).total_cmp(&room(b)))
    };
    [true, false].into_iter().filter_map(lowest).collect()
}
