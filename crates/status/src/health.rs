use std::time::Duration;

use axum::http::StatusCode;
use axum::response::Response;
use futures::FutureExt as _;
use tidegate_router::{Handle, RouterErrorKind};
use tokio::time::timeout;

use crate::response::ResponseBody;
use crate::{AgentRole, Peers};

pub(crate) const ACTIVE: &str = "/health/active";
/// The time limit for a response of the router.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn live() -> Response {
    ResponseBody::new("live", Vec::new()).respond(StatusCode::OK)
}

pub(crate) async fn ready(handle: &Handle, notes: &[String]) -> Response {
    let reasons = problems(handle).await;
    let (status, code) =
        if reasons.is_empty() { ("ready", StatusCode::OK) } else { ("unready", StatusCode::SERVICE_UNAVAILABLE) };
    ResponseBody::new(status, reasons).with_notes(notes).respond(code)
}

/// Returns 200 if this agent delivers. A failing store does not change that.
pub(crate) fn active(handle: &Handle, peers: Option<&Peers>) -> Response {
    match peers.map_or(AgentRole::Active, Peers::role) {
        _ if handle.closed().now_or_never().is_some() => inactive("the router has stopped"),
        AgentRole::Active => ResponseBody::new("active", Vec::new()).respond(StatusCode::OK),
        AgentRole::Paused => inactive("the lease of this agent has run out"),
        AgentRole::Standby | AgentRole::Missing => standby_active(),
    }
}

pub(crate) fn standby_ready() -> Response {
    ResponseBody::new("ready", Vec::new()).respond(StatusCode::OK)
}

pub(crate) fn standby_active() -> Response {
    inactive("this agent is a standby")
}

fn inactive(reason: &str) -> Response {
    ResponseBody::new("inactive", vec![reason.to_owned()]).respond(StatusCode::SERVICE_UNAVAILABLE)
}

/// Returns the error of a store, if the router has reported one.
pub(crate) async fn store_failing(handle: &Handle) -> Option<String> {
    timeout(TIMEOUT, handle.store_failing()).await.ok()?.ok()?
}

/// Returns the reasons why the router is not ready; empty if it is.
pub(crate) async fn problems(handle: &Handle) -> Vec<String> {
    let problem = match timeout(TIMEOUT, handle.store_failing()).await {
        Ok(Ok(error)) => error.map(|why| format!("a store fails: {why}")),
        Ok(Err(error)) if error.kind() == RouterErrorKind::Stopped => Some("the router has stopped".to_owned()),
        Ok(Err(error)) => Some(error.to_string()),
        Err(_) => Some(
            "the router does not respond: it has not started yet, or it waits for storage or for an integration with \
             full buffers"
                .to_owned(),
        ),
    };
    problem.into_iter().collect()
}
