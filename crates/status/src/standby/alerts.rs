//! `POST /api/v2/alerts` on a standby.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::http::{self, StatusCode};
use axum::response::IntoResponse as _;
use axum::routing::{MethodRouter, post};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tidegate_event::time;
use tidegate_router::Alert;
use tokio::time::sleep;

use super::forward::{self, NO_ACTIVE};
use crate::Peers;
use crate::alertmanager::posted::{self, Batch};
use crate::alertmanager::{as_text, error_as_text};
use crate::intake::Gate;
use crate::peers::client::Failure;
use crate::peers::kept::Unsaved;
use crate::peers::relay::{Progress, Receipt};
use crate::peers::routes;
use crate::response::Refusal;

/// The time between two reports of refused senders. Any client can be refused, so it must not cause a request of its own.
const REFUSAL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn route(peers: Peers, gate: Gate) -> MethodRouter {
    let gate = Arc::new(gate);
    post(async move |request: Request| match accept(&peers, &gate, request).await {
        Ok(()) => ().into_response(),
        Err(refusal) if refusal.code == StatusCode::SERVICE_UNAVAILABLE => as_text(refusal.into_response()),
        Err(refusal) => error_as_text(refusal.into_response()).await,
    })
}

async fn accept(peers: &Peers, gate: &Gate, request: Request) -> Result<(), Refusal> {
    let (head, body) = request.into_parts();
    forward::check_first_hop(&head)?;
    let (body, sender, permit) = posted::read(gate, peers.refused_posts(), Request::from_parts(head, body)).await?;
    let keep = move |alerts| async move {
        // The buffer has its own limit. A frozen active agent must not make this one refuse alerts.
        drop(permit);
        peers.alerts().add(posted::with_sender(alerts, sender)).await.map_err(|unsaved| match unsaved {
            Unsaved::Pending(reason) | Unsaved::Accepted(Receipt { reason, .. }) => {
                Refusal::temporary(format!("{reason}; the alerts are kept, but not saved yet"))
            }
            Unsaved::Refused(cause) => Refusal::temporary(format!("{cause}; send the alerts again")),
        })
    };
    Batch::submit_body(body, keep).await
}

/// Sends the kept alerts to the active agent for ever.
pub(crate) async fn forward_kept(peers: &Peers) -> Infallible {
    peers.alerts().drain(|alerts| send(peers, alerts), || progress(peers)).await
}

/// Reports the refused senders to the active agent for ever.
pub(crate) async fn forward_refusals(peers: &Peers) -> Infallible {
    loop {
        sleep(REFUSAL_INTERVAL).await;
        let refused = peers.refused_posts().take();
        if !refused.is_empty() {
            let request = Request::post(routes::REFUSALS).body(Body::from(json!(refused).to_string()));
            // After a failure, the next attempt of a sender causes another report.
            let _ = call(peers, request).await;
        }
    }
}

async fn send(peers: &Peers, alerts: Vec<Alert>) -> Result<(), Unsaved> {
    let body = alerts.iter().map(to_json).collect::<Value>().to_string();
    let request = Request::post(format!("{}?{}", routes::ALERTS, routes::WITH_RECEIPT)).body(Body::from(body));
    match call(peers, request).await {
        Ok(body) if body.is_empty() => Ok(()),
        Ok(body) => Err(parse(&body).map_or_else(Unsaved::Pending, Unsaved::Accepted)),
        Err(Failure { code: Some(StatusCode::CONFLICT), reason }) => Err(Unsaved::Refused(reason)),
        Err(Failure { reason, .. }) => Err(Unsaved::Pending(reason)),
    }
}

async fn progress(peers: &Peers) -> Result<Progress, String> {
    let result = call(peers, Request::get(routes::PROGRESS).body(Body::empty())).await;
    parse(&result.map_err(|failure| failure.reason)?)
}

/// Sends a request to the active agent.
async fn call(peers: &Peers, request: http::Result<Request>) -> Result<Bytes, Failure> {
    let no_response = |reason: &str| Failure { code: None, reason: reason.to_owned() };
    let address = peers.active_address().ok_or_else(|| no_response(NO_ACTIVE))?;
    let result = tokio::select! {
        result = peers.client().call(&address, request, forward::TIMEOUT) => result,
        () = peers.replaced(&address) => return Err(no_response(forward::REPLACED)),
    };
    result.map_err(|Failure { code, reason }| match code {
        Some(StatusCode::CONFLICT) => Failure { code, reason },
        _ => Failure { code, reason: format!("cannot forward to the active agent at {address}: {reason}") },
    })
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    serde_json::from_slice(body).map_err(|error| format!("the response of the active agent is invalid: {error}"))
}

fn to_json(alert: &Alert) -> Value {
    json!({
        "labels": alert.labels,
        "annotations": alert.annotations,
        "startsAt": alert.starts_at.map(time::format),
        "endsAt": alert.ends_at.map(time::format),
        (posted::POSTED_FROM): alert.posted_from,
    })
}
