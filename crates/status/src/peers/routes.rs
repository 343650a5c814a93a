//! Authenticates the requests of other agents, and serves the routes that only they may use.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderName, StatusCode};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::{get, post};
use futures::TryFutureExt as _;
use tidegate_router::{Alert, RouterErrorKind};

use super::Peers;
use super::client::PEER;
use super::kept::Unsaved;
use crate::access::{Forwarded, is_equal};
use crate::alertmanager::posted::{self, Batch};
use crate::api::respond;
use crate::connections;
use crate::intake::Intake;
use crate::response::Refusal;

pub(crate) const ROLE: &str = "/v1/peer/role";
pub(crate) const ALERTS: &str = "/v1/peer/alerts";
/// The header of a forwarded request: empty for a local client, otherwise the URL-encoded reason why it is not local.
pub(crate) const CLIENT: HeaderName = HeaderName::from_static("tidegate-client");

/// An extension of each request that another agent has sent for itself, and not for a client.
#[derive(Clone)]
pub(crate) struct FromPeer;

/// Adds [`FromPeer`] or [`Forwarded`] to the requests of other agents.
pub(crate) fn with_authentication(service: Router, peers: Peers) -> Router {
    service.layer(from_fn_with_state(peers, authenticate))
}

async fn authenticate(State(peers): State<Peers>, mut request: Request, next: Next) -> Result<Response, Refusal> {
    let Some(found) = request.headers_mut().remove(PEER) else { return Ok(next.run(request).await) };
    if !is_equal(found.as_bytes(), peers.client().credential().await?.as_bytes()) {
        // The client of a standby must repeat its request, because the error is not its own.
        let reason = "the agents have different tokens; `token` of `[shared_state]` must be the same for all";
        return Err(Refusal::temporary(reason.to_owned()));
    }
    if let Some(client) = request.headers_mut().remove(CLIENT) {
        let not_local = form_urlencoded::parse(client.as_bytes()).next().map(|(reason, _)| reason.into_owned());
        request.extensions_mut().insert(Forwarded { not_local });
    } else {
        request.extensions_mut().insert(FromPeer);
    }
    Ok(next.run(request).await)
}

async fn only_peers(request: Request, next: Next) -> Result<Response, Refusal> {
    let (head, body) = request.into_parts();
    if head.extensions.get::<FromPeer>().is_none() {
        return Err(Refusal::new(StatusCode::FORBIDDEN, "only other agents can use this path"));
    }
    connections::keep(&head);
    Ok(next.run(Request::from_parts(head, body)).await)
}

pub(crate) fn role<S: Clone + Send + Sync + 'static>(peers: Peers) -> Router<S> {
    Router::new().route(ROLE, get(async move || respond(Ok(peers.own_role())))).route_layer(from_fn(only_peers))
}

/// Returns the route for the alerts that a standby has authorized.
pub(crate) fn alerts<S: Clone + Send + Sync + 'static>(intake: Arc<Intake>) -> Router<S> {
    Router::new().route(ALERTS, post(accept)).route_layer(from_fn(only_peers)).with_state(intake)
}

async fn accept(State(intake): State<Arc<Intake>>, request: Request) -> Result<(), Refusal> {
    let (body, _permit) = intake.gate.read_body(request.into_body(), posted::MAX_BODY_MIB).await?;
    let result = Batch::submit_body(body, |alerts| submit(&intake, alerts).map_err(Unsaved::into_refusal)).await;
    // A standby of another version must not repeat invalid alerts for ever.
    result.map_err(|refusal| match refusal.code {
        StatusCode::BAD_REQUEST => Refusal::with_reasons(StatusCode::CONFLICT, refusal.reasons),
        _ => refusal,
    })
}

/// Submits alerts to the router of this agent, and waits until they are saved.
pub(crate) async fn submit(intake: &Intake, alerts: Vec<Alert>) -> Result<(), Unsaved> {
    let call = async {
        match intake.handle.submit_alerts(alerts).await {
            Err(error) if error.kind() == RouterErrorKind::Full => Ok(Err(Unsaved::Refused(error.to_string()))),
            result => result.map(Ok),
        }
    };
    intake.durable(call).await.map_err(Unsaved::Pending)?
}
