//! The size of a cluster and its seeds. Each process has its own size.

use std::time::Duration;

use super::State;
use super::cluster::Cluster;
use super::world::World;

/// # Resizes and replacements
impl Cluster {
    /// Sets the `ClusterSize` of a node from its next start on.
    ///
    /// A leader shuts down the voters beyond its own size. With the size 1, a node has no seeds and accepts no voters.
    pub fn set_cluster_size(&self, node: usize, size: usize) {
        self.with(node, |node| node.next_size = size);
    }

    /// Returns the `ClusterSize` with which a node has last started.
    pub fn cluster_size(&self, node: usize) -> usize {
        self.with(node, |node| node.size)
    }

    /// Sets whether the other nodes have this one as a gossip seed, from their next start on.
    pub fn set_seed(&self, node: usize, is_seed: bool) {
        self.with(node, |node| node.is_seed = is_seed);
    }
}

impl World {
    /// Returns the number of voters that a node requires for a majority.
    pub(crate) fn quorum(&self, index: usize) -> usize {
        self.nodes[index].size / 2 + 1
    }

    /// Returns whether a member of a larger cluster runs with the size 1.
    pub(crate) fn runs_alone(&self, index: usize) -> bool {
        self.nodes[index].size == 1 && self.voters().count() > 1
    }

    /// Returns a leader and the voters that replicate from it.
    pub(crate) fn replicating(&self, leader: usize) -> impl Iterator<Item = usize> + '_ {
        self.voters().filter(move |voter| {
            let node = &self.nodes[*voter];
            node.leader == Some(leader) && matches!(node.state, State::Leader | State::Follower | State::CatchingUp)
        })
    }

    /// Returns whether a leader accepts a node. It shuts down a surplus voter.
    pub(crate) fn admits(&mut self, leader: usize, index: usize) -> bool {
        if self.runs_alone(index) && !self.nodes[index].replica {
            return false;
        }
        let has_room = self.nodes[index].replica || self.replicating(leader).count() < self.nodes[leader].size;
        if !has_room && !self.runs_alone(leader) {
            self.log_state(index, "THIS MEANS THAT THERE IS A SURPLUS OF NODES IN THE CLUSTER, SHUTTING DOWN.");
            self.stop(index, Duration::from_millis(500), false);
        }
        self.nodes[index].was_rejected = !has_room && self.runs_alone(leader);
        has_room
    }
}
