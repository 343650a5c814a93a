//! `POST /v1/heartbeats/NAME` and `POST /v1/heartbeats/NAME/fail`.

use std::sync::Arc;

use axum::Router;
use axum::extract::{FromRequestParts as _, Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::post;
use tidegate_router::Handle;

use super::{Intake, body, quoted, wrong_method};
use crate::response::{Id, Refusal, ResponseBody};
use crate::{access, connections};

pub(crate) const PATH: &str = "/v1/heartbeats/{name}";
/// The part of a body that is kept, in bytes. An alert quotes less.
const MAX_TEXT: usize = 8 * 1024;

pub(crate) fn service(intake: Intake) -> Router<Handle> {
    let route = |has_failed: bool| {
        let accept = move |State(intake): State<Arc<Intake>>, request: Request| accept(intake, request, has_failed);
        post(accept).fallback(async |request: Request| wrong_method(&request))
    };
    Router::new().route(PATH, route(false)).route(&format!("{PATH}/fail"), route(true)).with_state(Arc::new(intake))
}

async fn accept(intake: Arc<Intake>, request: Request, has_failed: bool) -> Result<Response, Refusal> {
    let (mut head, body) = request.into_parts();
    intake.gate.authorize(&head).await?;
    // Any content type is accepted, so a page of another website could post a form.
    access::check_origin(&head.headers, None)?;
    connections::keep(&head);
    let Id(name) = Id::from_request_parts(&mut head, &()).await?;
    let Some(report) = intake.notifications.heartbeats.get(&name) else {
        let reason = format!("unknown heartbeat {}; use the `name` of a [[check]] with `heartbeat`", quoted(&name));
        return Err(Refusal::new(StatusCode::NOT_FOUND, reason));
    };
    let _permit = intake.gate.permit(false).await?;
    let body = body::read_start(body, MAX_TEXT).await;
    let failure = has_failed.then(|| String::from_utf8_lossy(&body).into_owned());
    let saved = report(failure);
    let cause = match intake.durable(async { Ok(saved.await) }).await {
        Ok(true) => return Ok(ResponseBody::new("taken", Vec::new()).respond(StatusCode::ACCEPTED)),
        Ok(false) => "the router has stopped".to_owned(),
        Err(cause) => cause,
    };
    tracing::warn!(name, cause, "a heartbeat was not acknowledged");
    Err(Refusal::temporary(format!("{cause}; send the heartbeat again")))
}
