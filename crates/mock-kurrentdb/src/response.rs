//! The HTTP interface of a node.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Method, Request, Response};

use super::State;
use super::exposition::{self, Format};
use super::firewall::Firewall;
use super::node::{HttpFault, Process};
use super::world::World;
use super::{Version, connectors, consumers, json, license, projections};
use crate::wire::{header, with_header};

/// The time after which a node gives up a gossip request that it cannot process.
const GOSSIP_TIMEOUT: Duration = Duration::from_millis(10_500);

/// The result of a request to a node.
#[derive(Debug, Clone)]
pub enum Reply {
    /// The node responds.
    Answer {
        /// The time until the response.
        after: Duration,
        /// The response.
        response: Response<Bytes>,
    },
    /// The connection is refused.
    Refused,
    /// The connection is accepted, but there is no response.
    Hangs,
}

impl Reply {
    /// Returns the response for a client with `timeout`; `None` if there is none in time.
    pub fn within(self, timeout: Duration) -> Option<Response<Bytes>> {
        match self {
            Self::Answer { after, response } if after <= timeout => Some(response),
            _ => None,
        }
    }

    /// Returns whether the connection is refused.
    pub fn is_refused(&self) -> bool {
        matches!(self, Self::Refused)
    }
}

pub(crate) fn handle(world: &World, index: usize, request: &Request<Bytes>) -> Reply {
    let node = &world.nodes[index];
    if let Some(recorded) = &node.faults.recorded {
        return recorded.reply(request);
    }
    if node.firewall.is_some_and(Firewall::drops_clients) {
        return Reply::Hangs;
    }
    if !node.process.listens(world.now) {
        return Reply::Refused;
    }
    if node.is_frozen() {
        return Reply::Hangs;
    }
    let (runs, user, path) = (node.process.runs(), user(world, request), request.uri().path());
    let mut after = node.faults.slow;
    let response = if node.faults.http == Some(HttpFault::Unavailable) || (user != User::Anonymous && !runs) {
        // A node that is starting cannot check credentials.
        with_header(empty(503), "retry-after", "5")
    } else if user == User::Unknown || (user == User::Known && node.faults.lacks_password) {
        with_header(empty(401), "www-authenticate", "X-Basic realm=\"ESDB\"")
    } else if world.settings.forbidden.iter().any(|forbidden| forbidden == path) {
        // Unlike invalid credentials, without a header.
        empty(401)
    } else if path == "/gossip" && (!runs || node.faults.http == Some(HttpFault::Blocked)) {
        after += GOSSIP_TIMEOUT;
        empty(408)
    } else {
        route(world, index, request, user == User::Known || world.settings.credentials.is_none())
    };
    Reply::Answer { after, response }
}

/// The authentication of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum User {
    /// No credentials.
    Anonymous,
    /// Valid credentials.
    Known,
    /// Invalid credentials.
    Unknown,
}

pub(crate) fn user(world: &World, request: &Request<Bytes>) -> User {
    let authorization = header(request, "authorization");
    match &world.settings.credentials {
        _ if !request.headers().contains_key("authorization") => User::Anonymous,
        Some((name, password)) if authorization != basic(name, password) => User::Unknown,
        _ => User::Known,
    }
}

fn route(world: &World, index: usize, request: &Request<Bytes>, is_known: bool) -> Response<Bytes> {
    let (node, path, method) = (&world.nodes[index], request.uri().path(), request.method());
    let decoded = path.replace("%24", "$");
    let page = match &world.workload {
        Some(workload) => workload.page(&decoded, &world.consumers),
        None => world.consumers.details(&decoded, node.writer),
    };
    match path {
        "/gossip" | "/metrics" | "/info" | "/health/live" | "/projections/any" | "/subscriptions" | "/info/options" => {
        }
        "/connectors" | "/license" if node.version >= Version::V24_10 => {}
        _ if page.is_some() => {}
        _ => return empty(404),
    }
    if method != Method::GET && !(method == Method::HEAD && path == "/health/live") {
        return with_header(empty(405), "allow", "GET");
    }
    let has_leader = world.nodes.iter().any(|node| node.state == State::Leader);
    match path {
        "/health/live" => empty(if node.process == Process::Running { 204 } else { 503 }),
        "/connectors" if !is_known => empty(403),
        _ if !is_known && !matches!(path, "/gossip" | "/info") => empty(401),
        "/metrics" => metrics(world, index, request),
        _ if !accepts(request, &["application/json", "application/*", "*/*"]) => empty(406),
        "/projections/any" if !has_leader => empty(408),
        _ if !has_leader && path.starts_with("/subscriptions") => empty(503),
        _ if page.is_some() => body("application/json; charset=utf-8", page.unwrap_or_default().to_string()),
        "/gossip" => body("application/json; charset=utf-8", json::gossip(world, index)),
        "/info/options" => body("application/json; charset=utf-8", json::options(world, index)),
        "/projections/any" => body("application/json; charset=utf-8", projections::any(world)),
        "/subscriptions" => body("application/json; charset=utf-8", consumers::SUBSCRIPTIONS.to_owned()),
        "/connectors" => match connectors::page(&world.connectors, node.version, request) {
            Some(page) => body("application/json; charset=utf-8", page),
            None => empty(400),
        },
        // The validation of the key ends after the start.
        "/license" if world.license.is_some() && node.process != Process::Running => {
            empty(404).map(|_| r#""Unknown error""#.into())
        }
        "/license" => world.license.map_or_else(
            || empty(404),
            |expiry| body("application/json; charset=utf-8", license::license(expiry, world.now)),
        ),
        _ => body("application/json; charset=utf-8", json::info(node)),
    }
}

/// Returns the metrics: as OpenMetrics if the client accepts it at all, whatever its preference.
fn metrics(world: &World, index: usize, request: &Request<Bytes>) -> Response<Bytes> {
    const OPEN_METRICS: &str = "application/openmetrics-text";
    if !accepts(request, &["text/plain", "text/*", "*/*", OPEN_METRICS]) {
        return empty(406);
    }
    if let Some(page) = &world.nodes[index].faults.metrics {
        return body("text/plain", page.clone());
    }
    let is_open = world.nodes[index].version >= Version::V25_0 && header(request, "accept").contains(OPEN_METRICS);
    let (format, content_type) = if is_open {
        (Format::Open, "application/openmetrics-text; version=1.0.0; charset=utf-8")
    } else {
        (Format::Text, "text/plain; charset=utf-8; version=0.0.4")
    };
    body(content_type, exposition::render(world, index, format))
}

fn accepts(request: &Request<Bytes>, offered: &[&str]) -> bool {
    let accept = header(request, "accept");
    accept.is_empty()
        || accept.split(',').any(|one| offered.contains(&one.split(';').next().unwrap_or_default().trim()))
}

fn body(content_type: &str, body: String) -> Response<Bytes> {
    let response = with_header(empty(200), "content-type", content_type);
    with_header(response, "cache-control", "max-age=0, no-cache, must-revalidate").map(|_| body.into())
}

pub(crate) fn empty(status: u16) -> Response<Bytes> {
    let mut response = Response::new(Bytes::new());
    *response.status_mut() = http::StatusCode::from_u16(status).unwrap_or_default();
    with_header(response, "server", "Kestrel")
}

/// Creates a `GET` request for `path`, such as `/gossip`.
///
/// # Panics
/// If `path` is invalid.
#[expect(clippy::expect_used, reason = "an invalid path is an error of the test")]
pub fn get(path: &str) -> Request<Bytes> {
    Request::get(path).body(Bytes::new()).expect("a path, such as /gossip")
}

/// Returns the `authorization` header of a user for [`Cluster::ask`](super::Cluster::ask).
pub fn basic(name: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{name}:{password}")))
}
