//! `GET /metrics`: the state of the router in the Prometheus text format.

use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use tidegate_router::{Handle, Snapshot};
use tokio::time::timeout;

use self::families::{coverage, integrations, issues, response_times};
use self::text::{Kind, Text};
use crate::health::TIMEOUT;
use crate::response::Refusal;
use crate::{AgentRole, Peers};

mod families;
mod text;

pub(crate) const PATH: &str = "/metrics";

pub(crate) async fn metrics(handle: &Handle, peers: Option<&Peers>) -> Result<Response, Refusal> {
    let snapshot = timeout(TIMEOUT, handle.snapshot()).await.ok().and_then(Result::ok);
    let snapshot =
        snapshot.ok_or_else(|| Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "the router does not respond"))?;
    Ok(respond(describe(&snapshot, peers)))
}

pub(crate) fn of_standby(peers: &Peers) -> Response {
    respond(begin(Some(peers)).into_string())
}

fn respond(text: String) -> Response {
    let headers = [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8"), (CACHE_CONTROL, "no-store")];
    (headers, text).into_response()
}

/// Returns the metrics that do not depend on a router.
fn begin(peers: Option<&Peers>) -> Text {
    let mut text = Text::default();
    text.family("tidegate_build_info", Kind::Gauge, "The version of tidegate.");
    text.sample(&[("version", env!("CARGO_PKG_VERSION"))], 1);
    let Some(peers) = peers else { return text };
    text.family("tidegate_role", Kind::Gauge, "1 for the current role of this agent.");
    let current = peers.role();
    for role in [AgentRole::Active, AgentRole::Paused, AgentRole::Standby] {
        text.sample(&[("agent", peers.name()), ("role", role.as_str())], u8::from(role == current));
    }
    let agents = peers.agents();
    text.family("tidegate_agent_info", Kind::Gauge, "The agents that share the state.");
    for agent in &agents {
        text.sample(&[("agent", &agent.name), ("role", agent.role.as_str()), ("version", &agent.version)], 1);
    }
    text.family(
        "tidegate_agent_last_seen_timestamp_seconds",
        Kind::Gauge,
        "When the agent last used the shared state.",
    );
    for agent in &agents {
        text.sample(&[("agent", &agent.name)], agent.seen_at.timestamp());
    }
    text.family("tidegate_kept_alerts", Kind::Gauge, "Alerts of a standby that no active agent has saved yet.");
    text.sample(&[], peers.alerts().len());
    text
}

fn describe(snapshot: &Snapshot, peers: Option<&Peers>) -> String {
    let mut text = begin(peers);
    issues(&mut text, &snapshot.issues);
    text.family(
        "tidegate_issue_time_to_acknowledge_seconds",
        Kind::Histogram,
        "The time to the first acknowledgement.",
    );
    response_times(&mut text, &snapshot.times_to_acknowledge);
    text.family("tidegate_issue_time_to_resolve_seconds", Kind::Histogram, "The time for which issues were open.");
    response_times(&mut text, &snapshot.times_to_resolve);
    coverage(&mut text, &snapshot.coverage);
    text.family("tidegate_source_up", Kind::Gauge, "Whether the source can be read.");
    for source in &snapshot.sources {
        text.sample(&[("source", &source.name)], u8::from(source.away.is_none()));
    }
    text.family("tidegate_store_up", Kind::Gauge, "Whether events and state can be stored.");
    text.sample(&[], u8::from(snapshot.store_failing.is_none()));
    if let Some(bytes) = snapshot.bulk_bytes {
        text.family("tidegate_bulk_log_bytes", Kind::Gauge, "The size of the stored logs and metrics.");
        text.sample(&[], bytes);
    }
    text.family("tidegate_invalid_signals_total", Kind::Counter, "Invalid signals of sources.");
    text.sample(&[], snapshot.refused);
    integrations(&mut text, &snapshot.integrations);
    text.into_string()
}
