//! Firewall rules for the HTTP port. Gossip and elections use that port, while replication has its own.

use super::cluster::Cluster;
use super::world::World;

/// The requests that a firewall drops on the HTTP port of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Firewall {
    /// Those that the node receives. Its peers list it as alive and dead in turns.
    Incoming,
    /// Those that it receives, and those that it sends.
    BothDirections,
    /// Those to and from the other nodes. Clients still reach it.
    BetweenNodes,
}

/// # Firewalls
impl Cluster {
    /// Closes the HTTP port of a node, also after its restarts. Replication continues, but the node joins no election.
    pub fn close_http_port(&self, node: usize, firewall: Firewall) {
        self.with(node, |node| node.firewall = Some(firewall));
    }

    /// Opens the HTTP port of a node.
    pub fn open_http_port(&self, node: usize) {
        self.with(node, |node| node.firewall = None);
    }
}

impl Firewall {
    pub(crate) fn drops_clients(self) -> bool {
        self != Self::BetweenNodes
    }
}

impl World {
    /// Returns whether a firewall drops the requests from one node to another.
    pub(crate) fn drops_requests(&self, from: usize, to: usize) -> bool {
        self.nodes[to].firewall.is_some() || self.nodes[from].firewall.is_some_and(|rule| rule != Firewall::Incoming)
    }
}
