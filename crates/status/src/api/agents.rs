use super::paging::{Page, Paging};
use crate::monitor::Monitor;
use crate::{AgentStatus, Peers};

/// Returns the agents that share the state, by name; none for a single agent.
pub(crate) fn list(monitor: &Monitor, paging: Paging) -> Page<AgentStatus> {
    paging.select(monitor.peers.iter().flat_map(Peers::agents), |agent| agent.name.clone())
}
