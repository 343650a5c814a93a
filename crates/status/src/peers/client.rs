//! Sends requests to other agents.

use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::header::{CONNECTION, HOST};
use axum::http::{self, HeaderName, HeaderValue, Request, Response, StatusCode, Uri};
use hyper::body::Incoming;
use serde::Deserialize;
use tidegate_base::error::describe;
use tidegate_event::text;
use tidegate_http::HttpTransport;
use tidegate_http::internal::send_streaming;
use tokio::time::timeout;

use crate::StatusError;
use crate::access::{Token, session};
use crate::response::Refusal;

/// The header with the [`credential`] of an agent.
pub(crate) const PEER: HeaderName = HeaderName::from_static("tidegate-peer");
/// The time limit for the connection, including DNS and the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest response to a [call](Client::call): the fingerprints of 200,000 alerts.
const MAX_RESPONSE: usize = 4 * 1024 * 1024;

/// An HTTP client that streams both bodies. Each request has its own connection, so none fails on a connection that
/// the other agent has closed for a reload.
pub(crate) struct Client {
    token: Token,
    transport: HttpTransport,
}

/// A failed [call](Client::call).
pub(crate) struct Failure {
    /// `None` without a response.
    pub(crate) code: Option<StatusCode>,
    pub(crate) reason: String,
}

impl Client {
    pub(super) fn new(token: Token, tls: tidegate_http::tls::Tls) -> Result<Self, StatusError> {
        let transport = HttpTransport::builder()
            .with_tls_hints("agent")
            .with_tls(tls)
            .with_connect_timeout(CONNECT_TIMEOUT)
            .with_http_allowed()
            .without_proxy()
            .build()
            .map_err(StatusError::authorities)?;
        Ok(Self { token, transport })
    }

    /// Returns the credential that the requests of other agents must have.
    pub(crate) async fn expected_credential(&self) -> Result<String, Refusal> {
        Ok(credential(self.token.reveal().await?.as_deref()))
    }

    /// Sends a request with the credential of this agent, and returns once the headers of the response have arrived.
    pub(crate) async fn send(&self, address: &str, mut request: Request<Body>) -> Result<Response<Incoming>, String> {
        let invalid = || "the address must look like https://agent1:2115".to_owned();
        let address: Uri = address.parse().map_err(|_| invalid())?;
        let authority = address.authority().ok_or_else(invalid)?;
        let token = self.token.reveal_to_send().await.map_err(|refusal| refusal.reasons.concat())?;
        let credential = credential(token.as_deref());
        let headers = request.headers_mut();
        headers.insert(PEER, HeaderValue::try_from(credential).map_err(|error| error.to_string())?);
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
        headers.entry(HOST).or_insert(HeaderValue::from_str(authority.as_str()).map_err(|_| invalid())?);
        send_streaming(&self.transport, &address, request).await.map_err(|error| describe(&error))
    }

    /// Sends a request to a route for peers, and returns the body of a successful response.
    pub(crate) async fn call(
        &self,
        address: &str,
        request: http::Result<Request<Body>>,
        time_limit: Duration,
    ) -> Result<Bytes, Failure> {
        let exchange = async {
            let response = self.send(address, request.map_err(|error| error.to_string())?).await?;
            let code = response.status();
            let body = to_bytes(Body::new(response.into_body()), MAX_RESPONSE).await;
            Ok((code, body.map_err(|error| describe(&error))?))
        };
        let late = |_| Err(format!("no response within {} s", time_limit.as_secs_f32()));
        match timeout(time_limit, exchange).await.unwrap_or_else(late) {
            Ok((code, body)) if code.is_success() => Ok(body),
            Ok((code, body)) => Err(Failure { code: Some(code), reason: reason(code, &body) }),
            Err(reason) => Err(Failure { code: None, reason }),
        }
    }
}

/// Returns a digest of the token. The token is also the key of stored secrets, so it is never sent.
fn credential(token: Option<&str>) -> String {
    session::digest(token.unwrap_or_default(), "tidegate peer")
}

/// Returns the reasons in an error response, or else its status code.
fn reason(code: StatusCode, body: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Refused {
        reasons: Vec<String>,
    }
    match serde_json::from_slice(body) {
        Ok(Refused { reasons }) => text::line(&reasons.join("; "), 500),
        Err(_) => format!("it returned {code}"),
    }
}
