//! Requests the list of projections, and finds out why there is none.
//!
//! Without the list, alerts lack the reason of a fault, and the issues of a deleted projection stay open. A projection
//! that hangs at its start or at 100 % is not detected.

use futures::future::join_all;
use http::StatusCode;
use serde_json::Value;
use tidegate_event::Name;

use super::{Leader, STATISTICS};
use crate::client::RequestErrorKind;
use crate::node::Node;
use crate::node_client::{INFO, UNKNOWN_FORMAT};

/// The result of a request for the list.
pub(super) enum Listing {
    Projections(Vec<Value>),
    /// The subsystem does not run, with the reason for the detector: `silent`, `empty` or `off`.
    Down(&'static str),
    /// Projections are turned off on all nodes.
    Disabled,
    /// The response shows nothing, such as a 401, with the reason.
    Unknown(String),
    /// Projections are turned off on the leader, and another node does not respond.
    OffOnLeader,
}

/// Requests the list. `has_series`: whether the leader's metrics have projections.
pub(super) async fn request(leader: &Leader<'_>, has_series: bool) -> Listing {
    let response = match leader.client.get(leader.node, &STATISTICS, true).await {
        Ok(response) => response,
        Err(error) if error.kind == RequestErrorKind::TimedOut => return Listing::Down("silent"),
        Err(error) => return Listing::Unknown(error.to_string()),
    };
    match response.status {
        StatusCode::OK => read(&response.body),
        StatusCode::NOT_FOUND if !has_series => compare_nodes(leader).await,
        // With `Retry-After`, the node cannot check the credentials.
        status
            if status == StatusCode::REQUEST_TIMEOUT
                || (status.is_server_error() && response.retry_after.is_none()) =>
        {
            Listing::Down("silent")
        }
        _ => {
            let authenticated = leader.client.can_authenticate(leader.node);
            Listing::Unknown(leader.client.describe_failure(leader.node, &STATISTICS, &response, authenticated))
        }
    }
}

fn read(body: &[u8]) -> Listing {
    let mut body: Value = serde_json::from_slice(body).unwrap_or_default();
    match body.get_mut("projections").map(Value::take) {
        // The system projections always exist.
        Some(Value::Array(projections)) if projections.is_empty() => Listing::Down("empty"),
        Some(Value::Array(projections)) => Listing::Projections(projections),
        _ => Listing::Unknown(UNKNOWN_FORMAT.to_owned()),
    }
}

/// Checks whether projections are turned off on the leader only. Followers forward the list, so only `/info` shows that.
async fn compare_nodes(leader: &Leader<'_>) -> Listing {
    let infos = join_all(leader.nodes.iter().map(|node| info(leader, node))).await;
    let is_on = |info: &Option<Value>| info.as_ref().is_some_and(|info| info["features"]["projections"] == true);
    let on: Vec<&Name> =
        leader.nodes.iter().zip(&infos).filter(|(_, info)| is_on(info)).map(|(node, _)| &node.name).collect();
    match on.as_slice() {
        [] if infos.iter().any(Option::is_none) => Listing::OffOnLeader,
        [] => Listing::Disabled,
        // A proxy may block the path.
        _ if on.contains(&&leader.node.name) => Listing::Unknown(StatusCode::NOT_FOUND.to_string()),
        _ => Listing::Down("off"),
    }
}

async fn info(leader: &Leader<'_>, node: &Node) -> Option<Value> {
    if leader.untrusted.contains(&node.name) { None } else { leader.client.get_json(node, &INFO).await.ok() }
}
