//! Decides which requests may post notifications, or use the status page and the JSON API.

use std::error::Error;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use axum::extract::ConnectInfo;
use axum::http::header::{AUTHORIZATION, HOST, ORIGIN, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, StatusCode, Uri};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use tidegate_base::{Revealed, Secret, SecretError};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use self::local::Client;
use crate::intake::quoted;
use crate::log_limit::LogLimit;
use crate::response::Refusal;

pub(crate) mod account;
pub(crate) mod local;
pub(crate) mod logins;
pub(crate) mod node_token;
pub(crate) mod session;
pub(crate) mod visitor;

/// The headers that proxies add. nginx adds none by default.
const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/// How many requests read a token at the same time.
const MAX_TOKEN_READS: usize = 16;

/// What a token protects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Area {
    /// The notifications API.
    Notifications,
    /// The status page and the JSON API.
    Page,
    /// The requests between agents.
    Peers,
    /// The batches of node agents.
    NodeAgents,
}

impl Area {
    /// Returns the configuration section of the token.
    fn section(self) -> &'static str {
        match self {
            Self::Notifications => "`[intake]`",
            Self::Page => "`[status]`",
            Self::Peers => "`[shared_state]`",
            Self::NodeAgents => "the source `agents`",
        }
    }

    /// Returns the refusal of a client that is not on this machine, for `reason`.
    fn refuse_remote(self, reason: &str) -> Refusal {
        let section = self.section();
        let reason = format!(
            "only requests from this machine are accepted without a token, and {reason}; set `token` in {section}"
        );
        Refusal::new(StatusCode::FORBIDDEN, reason)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Notifications => "notifications",
            Self::Page => "the status page",
            Self::Peers => "other agents",
            Self::NodeAgents => "node agents",
        }
    }
}

/// The permissions of a client of the status page and the JSON API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Reads and changes.
    Operator,
    /// Only reads.
    Reader,
}

/// The client at a standby. An extension of each request that an authenticated standby has forwarded.
#[derive(Clone)]
pub(crate) struct Forwarded(pub(crate) Client);

/// Checks the bearer token, or without one that the request comes from any account of this machine.
pub(crate) fn authorize(area: Area, token: Option<&str>, head: &Parts) -> Result<(), Refusal> {
    match token {
        Some(token) => check_token(area, token, &head.headers),
        None => not_local(head).map_or(Ok(()), |reason| Err(area.refuse_remote(&reason))),
    }
}

/// The configured token of an area.
pub(crate) struct Token {
    pub(crate) area: Area,
    secret: Option<Secret>,
    reads: Arc<Semaphore>,
    errors: LogLimit,
}

impl Token {
    pub(crate) fn new(area: Area, secret: Option<Secret>) -> Self {
        Self { area, secret, reads: Arc::new(Semaphore::new(MAX_TOKEN_READS)), errors: LogLimit::default() }
    }

    pub(crate) fn is_set(&self) -> bool {
        self.secret.is_some()
    }

    /// Reads the token that clients must have. Emptying or deleting its file revokes it.
    pub(crate) async fn reveal(&self) -> Result<Option<Revealed>, Refusal> {
        self.read(Secret::reveal_current).await
    }

    /// Reads the token for a request of this agent. The last valid one stays in use while its file is empty.
    pub(crate) async fn reveal_to_send(&self) -> Result<Option<Revealed>, Refusal> {
        self.read(Secret::reveal).await
    }

    /// Calls `reveal` in a blocking thread.
    async fn read(&self, reveal: fn(&Secret) -> Result<Revealed, SecretError>) -> Result<Option<Revealed>, Refusal> {
        let Some(secret) = self.secret.clone() else { return Ok(None) };
        // The semaphore is never closed.
        let permit = Arc::clone(&self.reads).acquire_owned().await;
        let read = move || {
            let _permit = permit; // also if the client disconnects
            reveal(&secret)
        };
        let error: Box<dyn Error + Send + Sync> = match spawn_blocking(read).await {
            Ok(Ok(revealed)) => return Ok(Some(revealed)),
            Ok(Err(error)) => error.into(),
            Err(error) => error.into(),
        };
        // The response must not contain the location of the token, as the client is not authorized yet.
        let name = self.area.name();
        if self.errors.allows() {
            tracing::error!(error = &*error as &dyn Error, "cannot read the token for {name}; rejecting its requests");
        }
        let reason = format!("tidegate cannot read its token for {name}; its log shows the cause");
        Err(Refusal::temporary(reason))
    }
}

fn check_token(area: Area, token: &str, headers: &HeaderMap) -> Result<(), Refusal> {
    let section = area.section();
    let refuse = |reason: String| Err(unauthorized(reason));
    let Some(found) = token_of(headers) else {
        return refuse(format!(
            "the bearer token is missing; send `authorization: Bearer` with the token of {section}"
        ));
    };
    match area {
        _ if is_equal(found.as_bytes(), token.as_bytes()) => Ok(()),
        Area::NodeAgents => refuse(format!(
            "the bearer token is wrong; install the node again with `tidegate init --node-agents`, or use the token of {section}"
        )),
        _ => refuse(format!("the bearer token is wrong; it must be the token of {section}")),
    }
}

fn unauthorized(reason: impl Into<String>) -> Refusal {
    Refusal::new(StatusCode::UNAUTHORIZED, reason).with_header(WWW_AUTHENTICATE, "Bearer")
}

/// Returns the token of the only `authorization` header. Grafana and amtool send it as a password, with any user name.
fn token_of(headers: &HeaderMap) -> Option<String> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let (scheme, token) = values.next().filter(|_| values.next().is_none())?.to_str().ok()?.split_once(' ')?;
    if scheme.eq_ignore_ascii_case("basic") {
        let credentials = String::from_utf8(BASE64_STANDARD.decode(token.trim()).ok()?).ok()?;
        return Some(credentials.split_once(':')?.1.to_owned());
    }
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim().to_owned())
}

/// Compares digests in constant time, so that the response time reveals nothing about the token.
pub(crate) fn is_equal(found: &[u8], expected: &[u8]) -> bool {
    let (found, expected) = (hmac_sha256::Hash::hash(found), hmac_sha256::Hash::hash(expected));
    found.iter().zip(expected).fold(0, |differs, (a, b)| differs | (a ^ b)) == 0
}

/// Returns the reason why a request does not count as one from this machine; `None` if it does.
fn not_local(head: &Parts) -> Option<String> {
    if let Some(Forwarded(client)) = head.extensions.get() {
        return if let Client::Remote(reason) = client { Some(reason.clone()) } else { None };
    }
    let Some(ConnectInfo(peer)) = head.extensions.get::<ConnectInfo<SocketAddr>>() else {
        return Some("this server does not provide the client's address".to_owned());
    };
    let peer = peer.ip().to_canonical();
    if !peer.is_loopback() {
        return Some(format!("this one comes from {peer}"));
    }
    if PROXY_HEADERS.iter().any(|name| head.headers.contains_key(*name)) {
        return Some("this one comes from a proxy".to_owned());
    }
    // A web page whose host name resolves to this machine sends that name.
    let mut hosts = head.headers.get_all(HOST).iter().filter_map(|host| host.to_str().ok());
    match (hosts.next(), hosts.next()) {
        (Some(host), None) if is_local_host(host) => None,
        (Some(host), None) => Some(format!("`host` is {}, not localhost or an IP address", quoted(host))),
        _ => Some("this one does not have exactly one `host` header".to_owned()),
    }
}

/// Rejects a change that a page of another website requests. A browser sends its cookies with such a request, and reaches
/// this machine. Other clients send neither header.
pub(crate) fn check_origin(headers: &HeaderMap, external_origin: Option<&str>) -> Result<(), Refusal> {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let is_own = match (text(HeaderName::from_static("sec-fetch-site")), text(ORIGIN)) {
        (Some(site), _) => matches!(site, "same-origin" | "none"),
        (None, Some(origin)) if Some(origin) == external_origin => true,
        (None, Some(origin)) => {
            // A proxy may replace `host`. A page of another website cannot add a header.
            let hosts = [text(HOST), text(HeaderName::from_static("x-forwarded-host"))];
            let origin = origin.parse::<Uri>().ok().filter(|origin| origin.scheme().is_some());
            origin.as_ref().and_then(Uri::authority).is_some_and(|origin| hosts.contains(&Some(origin.as_str())))
        }
        (None, None) => true,
    };
    if is_own {
        return Ok(());
    }
    let reason = "the request comes from a page of another website; use the status page of tidegate";
    Err(Refusal::new(StatusCode::FORBIDDEN, reason))
}

/// Whether `host`, with or without a port, is `localhost` or an IP address, which no DNS server can redirect.
fn is_local_host(host: &str) -> bool {
    if let Some((address, port)) = host.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        return address.parse::<Ipv6Addr>().is_ok() && (port.is_empty() || port.starts_with(':'));
    }
    let name = host.split(':').next().unwrap_or_default();
    name.eq_ignore_ascii_case("localhost") || name.parse::<Ipv4Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_localhost_and_ip_addresses_are_local_hosts() {
        for host in ["localhost", "LocalHost:2115", "127.0.0.1", "127.0.0.1:2115", "[::1]", "[::1]:80", "10.0.0.1:80"] {
            assert!(is_local_host(host), "{host}");
        }
        for host in
            ["", ":80", "a.example", "localhost.a.example", "127.0.0.1.a.example", "[::1", "[::1]x", "[a]:80", "::1"]
        {
            assert!(!is_local_host(host), "{host}");
        }
    }

    #[test]
    fn only_loopback_is_accepted_without_a_token() {
        let from = |peer: &str| {
            let request = axum::http::Request::builder().header(HOST, "localhost");
            let request = request.extension(ConnectInfo(SocketAddr::new(peer.parse().expect("an address"), 1)));
            let (head, ()) = request.body(()).expect("a request").into_parts();
            authorize(Area::Notifications, None, &head).map_err(|refusal| refusal.code)
        };
        for peer in ["127.0.0.1", "127.9.9.9", "::1", "::ffff:127.0.0.1"] {
            assert!(from(peer).is_ok(), "{peer}");
        }
        for peer in ["10.0.0.1", "192.0.2.1", "::ffff:10.0.0.1", "fe80::1", "0.0.0.0"] {
            assert_eq!(from(peer), Err(StatusCode::FORBIDDEN), "{peer}");
        }
    }

    #[test]
    fn tokens_are_compared_completely() {
        assert!(is_equal(b"s3cret", b"s3cret"));
        for other in ["", "s3cre", "s3cret ", "S3cret"] {
            assert!(!is_equal(other.as_bytes(), b"s3cret"), "{other}");
        }
    }
}
