//! Authenticates the requests of other agents, and serves the routes that only they may use.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use tidegate_router::RefusalCause;

use super::Peers;
use super::client::PEER;
use super::kept::Unsaved;
use super::{forwarded, relay};
use crate::access::{Forwarded, is_equal};
use crate::alertmanager::posted::{self, Batch};
use crate::api::respond;
use crate::connections;
use crate::intake::Intake;
use crate::response::Refusal;

pub(crate) const ROLE: &str = "/v1/peer/role";
pub(crate) const ALERTS: &str = "/v1/peer/alerts";
pub(crate) const PROGRESS: &str = "/v1/peer/progress";
pub(crate) const REFUSALS: &str = "/v1/peer/refusals";
/// The query for [`ALERTS`]. Without it, an active agent of version 0.1.7 returns no receipt.
pub(crate) const WITH_RECEIPT: &str = "receipt";
/// The parameter of [`ROLE`] with the name of the caller.
pub(crate) const FROM: &str = "from";

/// An extension of each request that another agent has sent for itself, and not for a client.
#[derive(Clone)]
pub(crate) struct FromPeer;

/// Adds [`FromPeer`] or [`Forwarded`] to the requests of other agents.
pub(crate) fn with_authentication(service: Router, peers: Peers) -> Router {
    service.layer(from_fn_with_state(peers, authenticate))
}

async fn authenticate(State(peers): State<Peers>, mut request: Request, next: Next) -> Result<Response, Refusal> {
    let Some(found) = request.headers_mut().remove(PEER) else { return Ok(next.run(request).await) };
    if !is_equal(found.as_bytes(), peers.client().expected_credential().await?.as_bytes()) {
        // The client of a standby must repeat its request, because the error is not its own.
        let reason = "the agents have different tokens; `token` of `[shared_state]` must be the same for all";
        return Err(Refusal::temporary(reason.to_owned()));
    }
    if let Some(client) = forwarded::take(request.headers_mut()) {
        request.extensions_mut().insert(Forwarded(client));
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
    let role = async move |uri: Uri| {
        let mut query = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
        if let Some((_, caller)) = query.find(|(name, _)| name == FROM) {
            peers.add_caller(&caller);
        }
        respond(Ok(peers.own_role()))
    };
    Router::new().route(ROLE, get(role)).route_layer(from_fn(only_peers))
}

/// Returns the routes for the alerts that a standby has authorized, and the senders that it has refused.
pub(crate) fn alerts<S: Clone + Send + Sync + 'static>(peers: Peers, intake: Arc<Intake>) -> Router<S> {
    let routes =
        Router::new().route(ALERTS, post(accept)).route(PROGRESS, get(progress)).route(REFUSALS, post(refusals));
    routes.route_layer(from_fn(only_peers)).with_state((peers, intake))
}

async fn accept(State((peers, intake)): State<(Peers, Arc<Intake>)>, request: Request) -> Result<Response, Refusal> {
    let (body, _permit) = intake.gate.read_body(request.into_body(), posted::MAX_BODY_MIB).await?;
    let mut response = ().into_response();
    let submit = async |alerts| match relay::submit(&peers, &intake, alerts).await {
        Err(Unsaved::Accepted(receipt)) => {
            response = (StatusCode::ACCEPTED, respond(Ok(receipt))).into_response();
            Ok(())
        }
        result => result.map_err(Unsaved::into_refusal),
    };
    let result = Batch::submit_body(body, submit).await;
    // A standby of another version must not repeat invalid alerts for ever.
    result.map(|()| response).map_err(|refusal| match refusal.code {
        StatusCode::BAD_REQUEST => Refusal::with_reasons(StatusCode::CONFLICT, refusal.reasons),
        _ => refusal,
    })
}

async fn refusals(State((_, intake)): State<(Peers, Arc<Intake>)>, request: Request) -> Result<(), Refusal> {
    let (body, _permit) = intake.gate.read_body(request.into_body(), 1).await?;
    let invalid = |error| Refusal::new(StatusCode::BAD_REQUEST, format!("the list of refusals is invalid: {error}"));
    for (address, cause) in serde_json::from_slice::<BTreeMap<IpAddr, RefusalCause>>(&body).map_err(invalid)? {
        intake.handle.refused_posts().add(address, cause);
    }
    Ok(())
}

async fn progress(State((peers, intake)): State<(Peers, Arc<Intake>)>) -> Result<Response, Refusal> {
    respond(relay::progress(&peers, &intake).await.map_err(Refusal::temporary))
}
