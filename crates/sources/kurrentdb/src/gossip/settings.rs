use std::collections::BTreeSet;

use tidegate_event::{Name, Resource};

use super::Intervals;
use crate::address::Address;
use crate::node::Node;

#[derive(Debug, Clone)]
pub(crate) struct GossipSettings {
    pub(crate) cluster: Resource,
    pub(crate) nodes: Vec<Node>,
    pub(crate) intervals: Intervals,
    pub(crate) expected_voters: Option<u32>,
    pub(crate) discover: bool,
    /// The replicas that were removed on purpose.
    pub(crate) removed: Vec<Address>,
    /// The nodes that other sources monitor too, so that they must keep their names.
    pub(crate) named: BTreeSet<Name>,
}

impl GossipSettings {
    /// Returns whether an address is configured.
    pub(crate) fn lists(&self, name: &Name) -> bool {
        self.nodes.iter().any(|node| node.name == *name)
    }

    /// Returns the node at an advertised address.
    pub(super) fn discovered(&self, address: Address) -> Node {
        Node::new(address, self.is_plain())
    }

    pub(super) fn is_plain(&self) -> bool {
        self.nodes.first().is_some_and(|first| first.is_plain)
    }

    pub(super) fn sorted_names(&self) -> Vec<Name> {
        let mut names: Vec<Name> = self.nodes.iter().map(|node| node.name.clone()).collect();
        names.sort();
        names
    }
}
