//! Forwards the metrics and logs of a node to a central tidegate agent.
//!
//! On the node, a [`Forwarder`] is the sink of an integration, and a [`NodeReporter`] uses the same sink to send the
//! samples and the state of the sources. In the central agent, [`Agents`] is a source. The program passes it the bodies of
//! `POST /v1/forward`, as `Notifications::with_node_agents` of `tidegate-status` does.
//!
//! `docs/sources/logs-and-disks.md` describes the configuration and the guarantees.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod agents;
mod live;
mod nodes;
mod positions;
mod reporter;
mod sink;
mod state;
#[cfg(test)]
mod tests;
mod volumes;
mod wire;

pub use agents::{Agents, SubmitError};
pub use nodes::NodeReport;
pub use reporter::NodeReporter;
pub use sink::{Forwarder, ForwarderConfig, registration};
pub use wire::has_valid_names;
