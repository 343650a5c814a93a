//! The state of a cluster after a gossip round.

mod loss;
mod node;
mod setup;
mod size;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

pub use self::loss::EventLoss;
pub use self::node::{NodeState, Presence, Replication};
pub use self::setup::ClusterSetup;
pub use self::size::{ClusterSize, SizeSource};
use crate::node_name::is_name_of;
use crate::{ClusterViews, MemberRole, Name, Sample, Signal};

/// The size, members, leader and commits of a cluster, as all parts of tidegate use them.
///
/// A source sends it directly before the [views](ClusterViews) of each round. Detectors read it with
/// `tidegate_detect::ClusterRounds`.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct ClusterState {
    /// The number of voting nodes that the cluster should have.
    pub size: ClusterSize,
    /// The members that lead a majority or stay the leader, by their names in the views. More than one is a fault.
    pub leaders: Vec<Name>,
    /// Whether the views name different leaders, with or without a majority.
    pub is_leader_disputed: bool,
    /// Whether writes complete.
    pub commits: Commits,
    /// The members and the polled addresses, sorted by name.
    pub nodes: Vec<NodeState>,
    /// The dead members that the gossip still lists, although they were removed or replaced.
    pub removed: Vec<Name>,
    /// The pairs of nodes of which the first lists the second as dead, although both respond.
    pub broken_links: Vec<(Name, Name)>,
    /// The changes since the previous round.
    pub changes: Vec<ClusterChange>,
    /// The differences between the configuration and the cluster.
    pub setup: ClusterSetup,
    /// The node that stays the leader, although it lists no majority as its followers. It may run with `ClusterSize=1`, or a
    /// firewall may block the gossip.
    pub lone_leader: Option<Name>,
    /// The last [`lone_leader`](Self::lone_leader) without a follower, after it has stopped leading, until a leader shows a majority.
    pub former_lone_leader: Option<Name>,
    /// The latest losses of committed events, oldest first. The last one may still await its [confirmation](ClusterChange::EventsLost).
    pub losses: Vec<EventLoss>,
}

/// The progress of the writes in a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Commits {
    /// There was no recent write, or the source reports no log positions.
    #[default]
    Idle,
    /// The leader has recently committed a write.
    Seen,
    /// A write is not committed.
    Waiting {
        /// The nodes that it waits for: the leader, or else followers.
        nodes: Vec<Name>,
        /// How long it has waited; zero if only a later round can show that.
        waited: Duration,
    },
}

impl Commits {
    /// Returns whether a write waits, and only a later round can show whether that is a fault.
    pub fn is_undecided(&self) -> bool {
        matches!(self, Self::Waiting { waited, .. } if waited.is_zero())
    }
}

/// A difference between two gossip rounds.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClusterChange {
    /// A node runs a new process.
    Restarted(Name),
    /// A member with another address has taken the place of a node.
    Replaced {
        /// The former member.
        node: Name,
        /// The new member.
        by: Name,
    },
    /// A node was removed, for example because the cluster has become smaller.
    Left(Name),
    /// The configured addresses lead to another cluster, which this state describes.
    Moved,
    /// A second round has confirmed the last of the [losses](ClusterState::losses).
    EventsLost,
    /// Another node leads.
    NewLeader {
        /// The new leader.
        node: Name,
        /// The former leader.
        former: Name,
    },
    /// A node runs another version.
    NewVersion {
        /// The node.
        node: Name,
        /// Its former version.
        former: Name,
        /// Its new version.
        version: Name,
    },
}

impl ClusterState {
    /// The name of the sample that carries a state. No sink receives it.
    pub const METRIC: &'static str = "tidegate.cluster_state";

    /// Returns the signals of a round: the sample with this state, then the views.
    pub fn into_signals(self: Arc<Self>, views: ClusterViews) -> [Signal; 2] {
        [Sample::of_cluster(self, &views).into(), Signal::Views(views)]
    }

    /// Returns the node with this name, or else with this current or former address.
    pub fn node(&self, name: &str) -> Option<&NodeState> {
        let named = self.nodes.iter().find(|node| *node.name == *name);
        named.or_else(|| self.nodes.iter().find(|node| node.names().any(|other| **other == *name)))
    }

    /// Like [`node`](Self::node), but also accepts a pod or a host, as in the name of a log. It must fit only one node.
    pub fn resolve(&self, name: &str) -> Option<&NodeState> {
        self.node(name).or_else(|| {
            let mut fitting = self.nodes.iter().filter(|node| node.names().any(|address| is_name_of(name, address)));
            fitting.next().filter(|first| fitting.all(|other| other.member == first.member))
        })
    }

    /// Returns the leader, if there is exactly one.
    pub fn leader(&self) -> Option<&NodeState> {
        let [leader] = self.leaders.as_slice() else { return None };
        self.nodes.iter().find(|node| node.member == *leader)
    }

    /// Returns the nodes that vote, including dead ones. A member that is polled at two addresses occurs once.
    pub fn voters(&self) -> impl Iterator<Item = &NodeState> + Clone {
        let is_first = |(index, node): &(usize, &NodeState)| {
            self.nodes.iter().take(*index).all(|earlier| earlier.member != node.member)
        };
        self.nodes.iter().enumerate().filter(is_first).map(|(_, node)| node).filter(|node| !node.is_read_only)
    }

    /// Returns whether a node lists itself as the leader, but no majority of the voting nodes as its followers.
    pub fn lacks_majority(&self, node: &NodeState) -> bool {
        let voters = match self.size.of_leader.filter(|size| *size > 1).unwrap_or(self.size.voters) {
            // The size of a survivor is not that of its cluster. An even number of addresses probably includes a replica.
            1 if self.size.source != SizeSource::Configured => self.voters().count().saturating_sub(1) | 1,
            voters => voters,
        };
        node.followers.is_some_and(|followers| followers < voters / 2)
    }

    /// Returns whether a node is the only one that leads, and has a follower. With `ClusterSize=1`, it would accept none.
    #[doc(hidden)]
    pub fn has_follower(&self, leader: &str) -> bool {
        // The gossip does not show whom a follower follows.
        let is_only = !self.is_leader_disputed && self.leaders.len() < 2;
        let is_followed = |node: &NodeState| node.followers > Some(0) || node.had_follower;
        is_only && self.size.of_leader != Some(1) && self.node(leader).is_some_and(is_followed)
    }

    /// Returns the nodes that may have the last copy of lost events, including those that are no longer members.
    pub fn last_copies(&self) -> BTreeSet<&Name> {
        self.losses.iter().flat_map(|loss| &loss.copies).collect()
    }

    /// Returns how many bytes a node is behind the leader; `None` unless both have responded.
    pub fn lag(&self, node: &NodeState) -> Option<u64> {
        Some(self.leader()?.own_position()?.saturating_sub(node.own_position()?))
    }

    /// Returns whether a node lacks a part of the log that another one has. A follower or a replica may lack the latest writes.
    #[doc(hidden)]
    pub fn is_behind(&self, node: &NodeState) -> bool {
        /// The bytes that a busy cluster can write until the gossip has the position of a node.
        const LATEST_WRITES: u64 = 256 << 20;
        let end = self.nodes.iter().filter(|other| other.is_alive()).filter_map(|other| other.written).max();
        let follows = matches!(node.role, Some(MemberRole::Leader | MemberRole::Follower));
        let tolerance = |end: u64| if follows { LATEST_WRITES.min(end / 10) } else { 0 };
        node.written.zip(end).is_some_and(|(own, end)| end.saturating_sub(own) > tolerance(end))
    }

    /// Returns whether a running node does not write to its disk, or holds up the commits.
    pub fn is_blocked(&self, node: &NodeState) -> bool {
        let holds_up = matches!(&self.commits, Commits::Waiting { nodes, waited } if !waited.is_zero() && nodes.contains(&node.name));
        node.is_alive() && (holds_up || node.blocked_for.is_some_and(|time| !time.is_zero()))
    }

    /// Returns whether a node has restarted or left since it ran the process `instance`.
    pub fn has_ended(&self, instance: &Name) -> bool {
        self.nodes.iter().all(|node| node.instance.as_ref() != Some(instance))
    }

    /// Changes the names of the nodes, for a source that also changes them in the views.
    pub fn rename(&mut self, rename: impl Fn(&mut Name)) {
        let mut names: Vec<&mut Name> = self.leaders.iter_mut().chain(&mut self.removed).collect();
        for node in &mut self.nodes {
            names.extend([&mut node.name, &mut node.member].into_iter().chain(&mut node.unreached_peers));
        }
        names.extend(self.setup.names_mut().chain(&mut self.lone_leader).chain(&mut self.former_lone_leader));
        names.extend(self.losses.iter_mut().flat_map(|loss| loss.copies.iter_mut().chain([&mut loss.leader])));
        names.extend(self.broken_links.iter_mut().flat_map(|(from, to)| [from, to]));
        if let Commits::Waiting { nodes, .. } = &mut self.commits {
            names.extend(nodes);
        }
        for change in &mut self.changes {
            match change {
                ClusterChange::Moved | ClusterChange::EventsLost => {}
                ClusterChange::Restarted(node) | ClusterChange::Left(node) | ClusterChange::NewVersion { node, .. } => {
                    names.push(node);
                }
                ClusterChange::Replaced { node, by: other } | ClusterChange::NewLeader { node, former: other } => {
                    names.extend([node, other]);
                }
            }
        }
        names.into_iter().for_each(rename);
        self.nodes.sort_by(|a, b| a.name.cmp(&b.name));
    }
}
