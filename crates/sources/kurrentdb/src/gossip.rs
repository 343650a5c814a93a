//! Gossip: the members of the cluster as each node sees them.
//!
//! ```text
//! RoundPoller ─▶ ClusterTracker ─▶ ClusterState ─▶ detectors, coverage, page, timeline, health, --ok-to-stop, check --probe
//!                     ▲▼
//!              cursor of the source
//! ```
//!
//! `ClusterTracker` decides the facts about a cluster, without I/O. The readers of `ClusterState` add only thresholds and
//! wording. The tracker uses `detect/src/kurrentdb/cluster.rs` for the leader, the live and dead nodes, and the restarts. `terms.rs` adds
//! the nodes that stay the leader without showing a majority.
//!
//! The commands run the same `RoundPoller` as the agent for a few rounds, starting from the running agent's cursor.
//!
//! The test `simulated/tests/agreement` compares all readers with the mock's own state. After migrations and resizes, it also
//! compares them with a fresh agent.

mod comparison;
mod entries;
mod identity;
mod laggards;
mod losses;
mod majority;
mod members;
pub(crate) mod memory;
mod path_recording;
mod positions;
mod recording;
mod reported_size;
mod request;
mod response;
mod rounds;
mod schedule;
mod settings;
mod size;
mod starts;
mod terms;
#[cfg(test)]
mod tests;
pub(crate) mod tracker;
mod unpolled;
mod views;

pub use path_recording::PathResponse;
pub(crate) use path_recording::path_responses;
pub(crate) use recording::responses;
pub use recording::{GossipError, GossipErrorKind, GossipResponse};
pub(crate) use request::PolledNode;
pub(crate) use response::Gossip;
pub(crate) use rounds::{NODE_LIMIT, Retry, RoundPoller};
pub(crate) use schedule::{Intervals, Outcome, Schedule};
pub(crate) use settings::GossipSettings;
use tidegate_event::{Name, ViewError};
pub(crate) use tracker::Round;

/// A node and its gossip, or the reason why it has none.
pub(crate) type NodeGossip = (Name, Result<Gossip, ViewError>);

fn successes(responses: &[NodeGossip]) -> impl Iterator<Item = &Gossip> + Clone {
    responses.iter().filter_map(|(_, gossip)| gossip.as_ref().ok())
}
