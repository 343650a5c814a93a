//! The effect of a cluster's state on its clients.
//!
//! The headline of a cluster shows the impact at once. The uptime also counts it from the first round, but only after
//! `cluster-unavailable` has confirmed it (`router/src/readings/uptime.rs`).

use tidegate_event::{ClusterState, ClusterViews};

use super::availability::Availability;
use super::commits::Commits;
use super::positions::{LONGEST_STALL, commits};
use crate::kurrentdb::cluster::responses::Responses;

/// The effect on clients that one gossip round shows, by the rules of `cluster-unavailable`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impact {
    /// The cluster has one leader, and no write waits.
    None,
    /// A write waits, but not yet for longer than on a healthy disk.
    WriteWaits,
    /// The cluster has no leader, or commits nothing.
    NoWrites,
    /// Several nodes act as the leader.
    SeveralLeaders,
    /// The readable nodes show no leader with a majority, but there may be one.
    NoReadableLeader,
    /// No node can be read.
    Unreachable,
}

impl Impact {
    /// Assesses a round.
    pub fn of(views: &ClusterViews, state: &ClusterState) -> Self {
        match Availability::of(&Responses::of(views), state) {
            Availability::Leader(leader) => match commits(state, &leader, LONGEST_STALL) {
                Commits::None | Commits::Seen => Self::None,
                Commits::Undecided => Self::WriteWaits,
                Commits::Stopped(_) => Self::NoWrites,
            },
            Availability::NoLeader(round) if round.is_certain => Self::NoWrites,
            Availability::NoLeader(_) => Self::NoReadableLeader,
            Availability::Unproven(leaders) if leaders.len() == 1 => Self::NoReadableLeader,
            Availability::Unproven(_) | Availability::Leaders(_) => Self::SeveralLeaders,
            Availability::Unknown(_) => Self::Unreachable,
        }
    }
}
