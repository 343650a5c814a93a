//! Gossip: the members of the cluster as each node sees them.

mod comparison;
mod entries;
mod identity;
mod losses;
mod majority;
mod members;
mod memory;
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
