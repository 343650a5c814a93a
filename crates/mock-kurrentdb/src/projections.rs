//! `/projections/any`.

use serde::Serialize;

use super::State;
use super::world::World;

/// The system projections, with their status.
const SYSTEM: [(&str, &str); 5] = [
    ("$by_category", "Running"),
    ("$by_event_type", "Running"),
    ("$stream_by_category", "Running"),
    ("$streams", "Running"),
    ("$by_correlation_id", "Stopped"),
];

#[derive(Serialize)]
struct Projections<'a> {
    projections: Vec<Projection<'a>>,
}

/// The fields of the server without positions, URLs and figures of the process.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Projection<'a> {
    effective_name: &'a str,
    status: &'a str,
    state_reason: &'a str,
    name: &'a str,
    mode: &'a str,
    /// In percent.
    progress: f64,
    events_processed_after_restart: f64,
}

/// Returns the projections of the cluster. All nodes forward the request to the leader; without one there are none.
pub(crate) fn any(world: &World) -> String {
    let mut projections = Vec::new();
    if world.nodes.iter().any(|node| node.is_up() && node.state == State::Leader) {
        let consumers = &world.consumers;
        projections.extend(SYSTEM.map(|(name, status)| projection(name, status)));
        projections.push(Projection {
            state_reason: consumers.fault.as_deref().unwrap_or_default(),
            progress: consumers.progress() * 100.0,
            events_processed_after_restart: consumers.processed(),
            ..projection("orders-by-customer", consumers.status())
        });
    }
    super::json::to_text(&Projections { projections })
}

fn projection<'a>(name: &'a str, status: &'a str) -> Projection<'a> {
    Projection {
        effective_name: name,
        status,
        state_reason: "",
        name,
        mode: "Continuous",
        progress: 100.0,
        events_processed_after_restart: 0.0,
    }
}
