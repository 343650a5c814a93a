mod builder;
mod connector;
mod failure;
mod request;

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use http::header::PROXY_AUTHORIZATION;
use http::uri::Authority;
use http::{Request, Response, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper_util::client::legacy::Client;
use hyper_util::client::proxy::matcher::Intercept;

pub use self::builder::HttpTransportBuilder;
use self::connector::Connector;
use self::failure::Failure;
use crate::{Transport, TransportError, TransportErrorKind};

/// A [`Transport`] over the network: HTTP/1.1, and TLS with the certificate authorities that this machine trusts. Clones
/// share their connections.
///
/// | setting | default |
/// |---|---|
/// | [`timeout`](HttpTransportBuilder::with_timeout) of a whole request | 15 s |
/// | [`connect_timeout`](HttpTransportBuilder::with_connect_timeout), including the TLS handshake | 5 s |
/// | [`answer_limit`](HttpTransportBuilder::with_answer_limit), the largest response | 64 KiB |
/// | plain HTTP | to this machine only, or [anywhere](HttpTransportBuilder::with_http_allowed) |
/// | [`proxy`](HttpTransportBuilder::with_proxy) | from `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`; never used for this machine |
/// | additional [`certificates`](HttpTransportBuilder::with_certificates) | none |
///
/// Redirects are not followed: a 3xx is returned like any other response. If the body of a 2xx exceeds the limit, the
/// request fails with [`TooLarge`]; any other body is cut, because the status alone decides the outcome. A user name and
/// password in the URL are sent as basic authentication. The `user-agent` is `tidegate/<version>` unless the request sets
/// one.
///
/// Idle connections are closed after 15 s, before services usually close them. A request on a connection that the service
/// is closing would fail as possibly sent.
///
/// [`TooLarge`]: TransportErrorKind::TooLarge
#[derive(Clone)]
pub struct HttpTransport {
    client: Client<Connector, Full<Bytes>>,
    connector: Connector,
    timeout: Duration,
    answer_limit: usize,
    http_allowed: bool,
    has_authorities: bool,
}

impl HttpTransport {
    /// Creates a transport with the default settings.
    ///
    /// # Errors
    /// See [`HttpTransportBuilder::build`].
    pub fn new() -> Result<Self, TransportError> {
        Self::builder().build()
    }

    /// Returns a builder for other settings.
    pub fn builder() -> HttpTransportBuilder {
        HttpTransportBuilder::default()
    }

    /// Checks that `address` is valid and uses HTTPS, or HTTP where that is allowed. Sends nothing.
    ///
    /// # Errors
    /// [`Invalid`](TransportErrorKind::Invalid) otherwise. The message shows a valid form.
    pub fn check(&self, address: &str) -> Result<(), TransportError> {
        let invalid = |_| {
            let context = "it must look like https://example.org/path";
            TransportError::new(TransportErrorKind::Invalid, context)
        };
        self.check_uri(&address.parse::<Uri>().map_err(invalid)?)
    }

    /// Checks an `endpoint` to which the sink appends `path`.
    ///
    /// # Errors
    /// Those of [`check`](Self::check), and if the endpoint has a query or a fragment, or already ends with `path`.
    pub fn check_endpoint(&self, endpoint: &str, path: &str) -> Result<(), TransportError> {
        let invalid = |context: String| Err(TransportError::new(TransportErrorKind::Invalid, context));
        if endpoint.contains(['?', '#']) {
            return invalid(format!("it must not contain `?` or `#`, because {path} is appended to it"));
        }
        if endpoint.trim_end_matches('/').ends_with(path) {
            return invalid(format!("it must not end with {path}, which is appended to it"));
        }
        self.check(endpoint)
    }

    /// Checks that requests to `address` are allowed.
    fn check_uri(&self, address: &Uri) -> Result<(), TransportError> {
        let invalid = |context: String| TransportError::new(TransportErrorKind::Invalid, context);
        let Some(host) = address.host().filter(|host| !host.is_empty()) else {
            return Err(invalid("the address has no host; it must look like https://example.org/path".to_owned()));
        };
        if address.authority().is_some_and(has_invalid_port) {
            return Err(invalid("the address has an invalid port; it must be 1 to 65535, or absent".to_owned()));
        }
        match address.scheme_str() {
            Some("https") => Ok(()),
            Some("http") if self.http_allowed || is_loopback(host) => Ok(()),
            Some("http") => Err(invalid(format!(
                "plain http to {host} would expose secrets to the network; use https, or set `allow_http`"
            ))),
            // The text is not shown: it may be a secret in the wrong setting.
            _ => Err(invalid("the address must begin with https://".to_owned())),
        }
    }

    /// Sends a request. Reads the response past the limit, so that the caller sees whether the body exceeds it.
    async fn exchange(&self, request: Request<Bytes>) -> Result<Response<Bytes>, Failure> {
        let (head, mut incoming) = self.client.request(request.map(Full::new)).await?.into_parts();
        let mut body = BytesMut::new();
        while body.len() <= self.answer_limit
            && let Some(frame) = incoming.frame().await
        {
            body.extend_from_slice(&frame?.into_data().unwrap_or_default());
        }
        Ok(Response::from_parts(head, body.freeze()))
    }
}

#[async_trait]
impl Transport for HttpTransport {
    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let address = request.uri().clone();
        self.check_uri(&address)?;
        let failed = |failure: Failure| failure.into_error(&peer(&address), self.has_authorities);
        request::prepare(&mut request).map_err(|error| failed(error.into()))?;
        if let Some(credentials) =
            self.connector.forwarding_proxy(request.uri()).as_ref().and_then(Intercept::basic_auth)
        {
            request.headers_mut().entry(PROXY_AUTHORIZATION).or_insert(credentials.clone());
        }
        let response = tokio::time::timeout(self.timeout, self.exchange(request)).await;
        let response = response.unwrap_or(Err(Failure::Timeout)).map_err(failed)?;
        if response.body().len() <= self.answer_limit {
            Ok(response)
        } else if response.status().is_success() {
            let (peer, status) = (peer(&address), response.status());
            let context = format!("{peer} returned {status} with more than {} bytes", self.answer_limit);
            Err(TransportError::new(TransportErrorKind::TooLarge, context))
        } else {
            Ok(response.map(|body| body.slice(..self.answer_limit)))
        }
    }
}

/// Returns host and port for messages. The rest of a URL may be secret.
fn peer(address: &Uri) -> String {
    let port = address.port_u16().unwrap_or(if address.scheme_str() == Some("http") { 80 } else { 443 });
    format!("{}:{port}", address.host().unwrap_or("?"))
}

/// Returns whether there is a colon after the host, but no port from 1 to 65535 after it.
pub fn has_invalid_port(authority: &Authority) -> bool {
    !authority.as_str().ends_with(authority.host()) && authority.port_u16().is_none_or(|port| port == 0)
}

/// Returns whether `host` is this machine: `localhost`, a name below it, or a loopback address, with or without brackets.
pub fn is_loopback(host: &str) -> bool {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    if let Ok(address) = bare.parse::<IpAddr>() {
        return address.to_canonical().is_loopback();
    }
    let name = host.to_ascii_lowercase();
    name == "localhost" || name.ends_with(".localhost")
}

impl fmt::Debug for HttpTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpTransport")
            .field("answer_limit", &self.answer_limit)
            .field("http_allowed", &self.http_allowed)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_addresses_without_sending() {
        let transport = HttpTransport::new().expect("valid defaults");
        for address in ["https://slack.com/api", "http://127.0.0.1:9", "http://localhost/api"] {
            assert!(transport.check(address).is_ok(), "{address}");
        }
        for (address, message) in [
            ("http://slack.com/api", "plain http to slack.com"),
            ("ftp://slack.com", "must begin with https://"),
            ("s3cret", "must begin with https://"),
            ("https://", "must look like https://"),
            ("/api", "has no host"),
            ("http://127.0.0.1:/s3cret", "invalid port"),
            ("https://s3cret@slack.com:0/", "invalid port"),
            ("https://slack.com:99999", "invalid port"),
            ("", "must look like https://"),
        ] {
            let error = transport.check(address).expect_err(address).to_string();
            assert!(error.contains(message) && !error.contains("s3cret"), "{address}: {error}");
        }
        let open = HttpTransport::builder().with_http_allowed().build().expect("valid settings");
        assert!(open.check("http://slack.com/api").is_ok());
    }

    #[test]
    fn recognises_loopback_hosts() {
        for host in ["localhost", "LocalHost", "a.localhost", "127.0.0.1", "127.9.9.9", "[::1]", "[::ffff:127.0.0.1]"] {
            assert!(is_loopback(host), "{host}");
        }
        for host in ["example.org", "localhost.example.org", "notlocalhost", "10.0.0.1", "0.0.0.0", "[::2]", ""] {
            assert!(!is_loopback(host), "{host}");
        }
    }
}
