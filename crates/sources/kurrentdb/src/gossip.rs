//! Gossip: the members of the cluster as each node sees them.

mod assembly;
mod comparison;
mod own_cluster;
mod path_recording;
mod positions;
mod recording;
mod replacements;
mod request;
mod response;
mod schedule;
mod targets;
#[cfg(test)]
mod tests;

pub(crate) use assembly::{AssembledViews, NodeGossip, ViewAssembler};
pub use path_recording::PathResponse;
pub(crate) use path_recording::path_responses;
pub(crate) use positions::{Positions, Progress};
pub(crate) use recording::responses;
pub use recording::{GossipError, GossipErrorKind, GossipResponse};
pub(crate) use request::PolledNode;
pub(crate) use response::{Gossip, GossipMember};
pub(crate) use schedule::{Intervals, Outcome, Schedule};
pub(crate) use targets::{NODE_LIMIT, Targets};
