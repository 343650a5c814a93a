//! `POST /v1/forward`: the batches of node agents.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::RETRY_AFTER;
use axum::response::Response;
use axum::routing::{MethodRouter, post};
use tidegate_router::Handle;

use super::{Gate, Intake, wrong_method};
use crate::Notifications;
use crate::access::{Area, Token};
use crate::notifications::{BatchError, NodeAgents};
use crate::response::{Refusal, ResponseBody};

pub(crate) const PATH: &str = "/v1/forward";
/// The maximum size of a body in MiB. A batch is much smaller, unless it is a single long line.
const MAX_MIB: usize = 8;

pub(crate) fn route(handle: Handle, node_agents: NodeAgents) -> MethodRouter<Handle> {
    let gate = Gate::new(Token::new(Area::NodeAgents, Some(node_agents.token.clone())));
    let intake = Arc::new(Intake { gate, ..Intake::new(handle, Notifications::new()) });
    post(move |request: Request| accept(intake, node_agents, request))
        .fallback(async |request: Request| wrong_method(&request))
}

async fn accept(intake: Arc<Intake>, node_agents: NodeAgents, request: Request) -> Result<Response, Refusal> {
    let (head, body) = request.into_parts();
    let cluster = if node_agents.has_cluster_tokens { intake.gate.cluster(&head).await? } else { None };
    if cluster.is_none() {
        intake.gate.authorize(&head).await?;
    }
    let (body, _permit) = intake.gate.read(&head, body, MAX_MIB).await?;
    let saved = (node_agents.submit)(body, cluster);
    // The router can store logs without the state.
    let cause = match intake.wait_for(async { Ok(saved.await) }).await {
        Ok(Ok(true)) => return Ok(ResponseBody::new("taken", Vec::new()).respond(StatusCode::ACCEPTED)),
        Ok(Ok(false)) => "the router has stopped".to_owned(),
        Ok(Err(BatchError::Unsaved)) => {
            let refusal =
                Refusal::new(StatusCode::INSUFFICIENT_STORAGE, "the batch is not saved; keep it, and send it again");
            return Err(refusal.with_header(RETRY_AFTER, "1"));
        }
        Ok(Err(BatchError::OtherCluster(reason))) => {
            // The node keeps its lines after this status.
            let refusal = Refusal::new(StatusCode::FORBIDDEN, reason);
            intake.gate.warn(&head, &refusal);
            return Err(refusal);
        }
        Ok(Err(BatchError::Invalid(reason))) => {
            tracing::warn!(reason, "the batch of a node agent is invalid");
            return Err(Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, reason));
        }
        Err(cause) => cause,
    };
    // The next lines of the node wait behind this batch, and one of them may open an issue.
    Err(Refusal::temporary(format!("{cause}; send the batch again")).with_header(RETRY_AFTER, "1"))
}
