//! The size and the leader of a cluster, for `tidegate check --probe`.

use std::path::Path;

use tidegate::detect::internal::SetupWarning;
use tidegate::event::{ClusterState, Presence, SizeSource};
use tidegate::source::Inspection;
use tidegate::sources::kurrentdb::KurrentDb;

use crate::run::requests::clusters;

/// The result of probing a cluster.
pub(super) struct Probe {
    pub(super) inspection: Inspection,
    /// The line about its members; `None` without gossip.
    pub(super) summary: Option<String>,
    /// Whether no voting node is missing or left out.
    pub(super) is_complete: bool,
}

pub(super) async fn probe(cluster: &KurrentDb, state_dir: Option<&Path>) -> Probe {
    let remembering = clusters::with_memory(state_dir, cluster).await;
    let (mut inspection, state) = remembering.as_ref().unwrap_or(cluster).inspect_with_state().await;
    inspection.advice.extend(remembering.err().map(|missing| missing.to_string()));
    if cluster.gossip_interval().is_none() || state.nodes.iter().all(|node| !node.is_alive()) {
        return Probe { inspection, summary: None, is_complete: true };
    }
    let warnings = [SetupWarning::Size, SetupWarning::Nodes].into_iter();
    let warnings = warnings.filter_map(|warning| warning.details(cluster.cluster(), &state));
    inspection
        .advice
        .extend(warnings.map(|warning| format!("{}. {} {}", warning.summary, warning.cause, warning.remedy)));
    let missing = state.size.voters.saturating_sub(state.voters().count());
    if missing > 0 {
        inspection.failures.push(format!("the gossip lacks {missing} of {} voting nodes", state.size.voters));
    }
    let alive = state.voters().filter(|node| node.is_alive()).count();
    if alive > state.size.voters {
        inspection.failures.push(format!("{alive} voting nodes run, but the size is {}", state.size.voters));
    }
    let is_complete = state.setup.foreign.is_empty()
        && !state.size.is_in_doubt
        && state.nodes.iter().all(|node| node.presence == Presence::Up);
    Probe { inspection, summary: Some(summary(&state)), is_complete }
}

fn summary(state: &ClusterState) -> String {
    let origin = match state.size.source {
        _ if state.size.is_in_doubt => "in doubt",
        SizeSource::Configured => "configured",
        SizeSource::Reported => "reported by the server",
        _ => "assumed",
    };
    let alive = state.voters().filter(|node| node.is_alive()).count();
    let leader = match (state.leader(), state.nodes.iter().find(|node| state.lacks_majority(node))) {
        _ if state.leaders.len() > 1 => format!("{} leaders", state.leaders.len()),
        (Some(leader), _) => format!("leader {}", leader.name),
        (None, Some(node)) => format!("{} leads without showing a majority", node.name),
        (None, None) => "no leader".to_owned(),
    };
    format!("size {} ({origin}), {alive} alive, {leader}", state.size.voters)
}
