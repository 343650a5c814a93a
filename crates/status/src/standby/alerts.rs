//! `POST /api/v2/alerts` on a standby.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use axum::routing::{MethodRouter, post};
use serde_json::{Value, json};
use tidegate_event::time;
use tidegate_router::Alert;
use tokio::time::timeout;

use super::forward::{self, NO_ACTIVE};
use crate::Peers;
use crate::alertmanager::posted::{self, Batch};
use crate::alertmanager::{as_text, error_as_text};
use crate::intake::Gate;
use crate::peers::kept::Unsaved;
use crate::peers::routes;
use crate::response::Refusal;

/// How long a client waits for the active agent. Prometheus waits for 10 s.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(8);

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
    let (body, permit) = gate.read(Request::from_parts(head, body), posted::MAX_BODY_MIB).await?;
    let keep = move |alerts| async move {
        // The buffer has its own limit. A frozen active agent must not make this one refuse alerts.
        drop(permit);
        let late = |_| Err(Unsaved::Pending("the active agent does not respond".to_owned()));
        let result = timeout(CONFIRM_TIMEOUT, peers.alerts().add(alerts)).await.unwrap_or_else(late);
        result.map_err(|unsaved| match unsaved {
            Unsaved::Pending(cause) => Refusal::temporary(format!("{cause}; the alerts are kept, but not saved yet")),
            Unsaved::Refused(cause) => Refusal::temporary(format!("{cause}; send the alerts again")),
        })
    };
    Batch::submit_body(body, keep).await
}

/// Sends the kept alerts to the active agent for ever.
pub(crate) async fn forward_kept(peers: &Peers) -> Infallible {
    peers.alerts().drain(|alerts| send(peers, alerts)).await
}

async fn send(peers: &Peers, alerts: Vec<Alert>) -> Result<(), Unsaved> {
    let address = peers.active_address().ok_or_else(|| Unsaved::Pending(NO_ACTIVE.to_owned()))?;
    let body = alerts.iter().map(to_json).collect::<Value>().to_string();
    let request = Request::post(routes::ALERTS).body(Body::from(body));
    let failure = tokio::select! {
        result = peers.client().call(&address, request, forward::TIMEOUT) => match result {
            Ok(_) => return Ok(()),
            Err(failure) => failure,
        },
        () = peers.replaced(&address) => return Err(Unsaved::Pending(forward::REPLACED.to_owned())),
    };
    Err(match failure.code {
        Some(StatusCode::CONFLICT) => Unsaved::Refused(failure.reason),
        _ => Unsaved::Pending(format!("cannot forward to the active agent at {address}: {}", failure.reason)),
    })
}

fn to_json(alert: &Alert) -> Value {
    json!({
        "labels": alert.labels,
        "annotations": alert.annotations,
        "startsAt": alert.starts_at.map(time::format),
        "endsAt": alert.ends_at.map(time::format),
    })
}
