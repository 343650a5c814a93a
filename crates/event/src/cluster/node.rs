use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::{MemberRole, Name, ViewError};

/// A node after a gossip round. The values are its own if it has responded, and otherwise those of its peers.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct NodeState {
    /// The name in issues: the address at which it is polled, or else the one that it advertises to clients.
    pub name: Name,
    /// The name in the views. It usually equals `name`.
    pub member: Name,
    /// Its other addresses: the advertised one, the internal one, and those of the members that it has replaced.
    pub addresses: Vec<Name>,
    /// Whether it runs.
    pub presence: Presence,
    /// The reason why its gossip cannot be read.
    pub error: Option<ViewError>,
    /// Whether it is a read-only replica, which does not vote.
    pub is_read_only: bool,
    /// The state as the database names it, such as `Follower`; `None` unless it is alive.
    pub state: Option<Name>,
    /// The role that corresponds to the state.
    pub role: Option<MemberRole>,
    /// The ID of its process.
    pub instance: Option<Name>,
    /// The last term of a leader that it has recorded.
    pub epoch: Option<Name>,
    /// The database version.
    pub version: Option<Name>,
    /// The end of its log, in bytes.
    pub written: Option<u64>,
    /// The end of its log on the disk, in bytes.
    pub flushed: Option<u64>,
    /// The time of these positions, by the node's clock.
    pub reported_at: Option<DateTime<Utc>>,
    /// How long it has flushed nothing although data waits; zero if only a later round can show that.
    pub blocked_for: Option<Duration>,
    /// The share of the log in its index, while it rebuilds that.
    pub index_progress: Option<f64>,
    /// Its starts in the last 15 minutes, including those of the members that it has replaced.
    pub recent_starts: u32,
    /// The running nodes that its own view does not list as alive.
    pub unreached_peers: Vec<Name>,
    /// The number of voting nodes that its own view lists as following or catching up; `None` unless it lists itself as the leader.
    pub followers: Option<usize>,
    /// Whether it has just led a minority of followers. It has failed since, or may be about to step down.
    #[doc(hidden)]
    pub had_follower: bool,
    /// Whether it copies the part of the log that it lacks.
    #[doc(hidden)]
    pub replication: Option<Replication>,
}

/// The progress of a running node that lacks a part of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replication {
    /// It is far behind, and its position advances or was only just found to be behind.
    Copying,
    /// Its position does not advance.
    Stuck,
}

/// Whether a node runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Presence {
    /// It has responded.
    Up,
    /// A peer lists it as alive, and the source does not poll it.
    NotPolled,
    /// A peer lists it as alive, but the source has never reached its advertised address.
    NotReachableFromHere,
    /// Its gossip cannot be read, and its peers do not confirm that it is dead.
    Unreadable,
    /// All peers that list it do so as dead.
    Dead,
    /// It has left the gossip, but was neither removed nor replaced.
    Missing,
    /// The round shows nothing about it.
    #[default]
    Unknown,
}

impl NodeState {
    /// The number of recent starts from which a node is in a crash loop. It is the default threshold of `node-restarting`.
    pub const CRASH_LOOP: u32 = 3;

    /// Creates a node of which only the name is known.
    pub fn new(name: Name) -> Self {
        Self { member: name.clone(), name, ..Self::default() }
    }

    /// Returns all names that refer to it.
    pub fn names(&self) -> impl Iterator<Item = &Name> {
        [&self.name, &self.member].into_iter().chain(&self.addresses)
    }

    /// Returns whether it has responded, or a peer lists it as alive.
    pub fn is_alive(&self) -> bool {
        self.presence == Presence::Up || self.state.is_some()
    }

    /// Returns whether it is the leader or a follower that votes.
    pub fn is_voting(&self) -> bool {
        !self.is_read_only && matches!(self.role, Some(MemberRole::Leader | MemberRole::Follower))
    }

    /// Returns whether it has started at least three times in the last 15 minutes.
    pub fn keeps_restarting(&self) -> bool {
        self.recent_starts >= Self::CRASH_LOOP
    }

    /// Returns whether it is dead or missing.
    pub fn is_down(&self) -> bool {
        matches!(self.presence, Presence::Dead | Presence::Missing)
    }

    /// Returns whether the round has a response or a failure of this node.
    pub fn is_polled(&self) -> bool {
        self.presence == Presence::Up || (self.error.is_some() && self.presence != Presence::NotReachableFromHere)
    }

    /// Returns the end of its log if it has responded. The entries of its peers are seconds old.
    pub fn own_position(&self) -> Option<u64> {
        self.written.filter(|_| self.presence == Presence::Up)
    }
}
