//! Forwards the request of a client to the active agent.

use std::future::pending;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::header::{CONNECTION, CONTENT_TYPE, VIA};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, Version};
use axum::response::Response;
use futures::{StreamExt as _, stream};
use hyper::body::Incoming;
use tokio::time::{sleep, timeout};

use crate::Peers;
use crate::access::Forwarded;
use crate::access::local::Client;
use crate::connections::Stop;
use crate::peers::forwarded;
use crate::peers::routes::FromPeer;
use crate::response::Refusal;

/// The time limit for a response, and for each further part of its body. The active agent allows 10 s for the body of a
/// request and 30 s for saving it.
pub(super) const TIMEOUT: Duration = Duration::from_secs(45);
pub(super) const NO_ACTIVE: &str = "this agent is a standby, and no agent is active";
pub(super) const REPLACED: &str = "the active agent has lost its lease";

/// The headers that apply to one connection.
const HOP_HEADERS: [&str; 9] = [
    "connection",
    "expect",
    "keep-alive",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// Streams both bodies, so the active agent applies its own limits, and reads nothing from an unauthorized client.
pub(super) async fn forward(peers: Peers, request: Request) -> Result<Response, Refusal> {
    let (head, body) = request.into_parts();
    check_first_hop(&head)?;
    let address = peers.active_address().ok_or_else(|| Refusal::temporary(format!("{NO_ACTIVE}; try again")))?;
    let stop = head.extensions.get::<Stop>().cloned();
    let client = Client::of(&head).await;
    let request = for_active(head, body, &client)?;
    let result = tokio::select! {
        result = peers.client().send(&address, request) => result,
        () = peers.replaced(&address) => Err(REPLACED.to_owned()),
        () = sleep(TIMEOUT) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
    };
    let response = result.map_err(|cause| {
        tracing::debug!(address, cause, "cannot forward a request to the active agent");
        Refusal::temporary(format!("this standby has no response from the active agent: {cause}; try again"))
    })?;
    Ok(for_client(response, peers, address, stop))
}

/// Refuses the requests of other agents. Two standbys could otherwise forward to each other.
pub(super) fn check_first_hop(head: &Parts) -> Result<(), Refusal> {
    if head.extensions.get::<Forwarded>().is_some() || head.extensions.get::<FromPeer>().is_some() {
        return Err(Refusal::temporary("the request has reached a standby instead of the active agent".to_owned()));
    }
    Ok(())
}

fn for_active(head: Parts, body: Body, client: &Client) -> Result<Request, Refusal> {
    let invalid = || Refusal::new(StatusCode::BAD_REQUEST, "the path must begin with `/`");
    let path = head.uri.path_and_query().filter(|path| path.as_str().starts_with('/')).ok_or_else(invalid)?;
    let mut request = Request::new(body);
    *request.uri_mut() = Uri::from(path.clone());
    *request.method_mut() = head.method;
    let headers = request.headers_mut();
    *headers = head.headers;
    remove_hop_headers(headers);
    forwarded::insert(headers, client);
    // A server without peers ignores the header above. It must not take the request for a local one.
    headers.append(VIA, HeaderValue::from_static("1.1 tidegate"));
    Ok(request)
}

fn for_client(response: hyper::Response<Incoming>, peers: Peers, address: String, stop: Option<Stop>) -> Response {
    let (mut head, body) = response.into_parts();
    head.version = Version::default();
    remove_hop_headers(&mut head.headers);
    let parts = stream::unfold(Body::new(body).into_data_stream(), |mut body| async move {
        let part = timeout(TIMEOUT, body.next()).await.unwrap_or_else(|late| Some(Err(axum::Error::new(late))))?;
        Some((part, body))
    });
    let is_endless = head.headers.get(CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream");
    // The browser connects again, and reaches the next active agent.
    let end = async move {
        let Some(stop) = stop.filter(|_| is_endless) else { return pending().await };
        tokio::select! {
            () = stop.wait() => {}
            () = peers.replaced(&address) => {}
        }
    };
    Response::from_parts(head, Body::from_stream(parts.take_until(end)))
}

fn remove_hop_headers(headers: &mut HeaderMap) {
    let listed = headers.get_all(CONNECTION).iter().filter_map(|names| names.to_str().ok());
    let listed: Vec<String> = listed.flat_map(|names| names.split(',')).map(|name| name.trim().to_owned()).collect();
    for name in listed.iter().map(String::as_str).chain(HOP_HEADERS) {
        headers.remove(name);
    }
}
