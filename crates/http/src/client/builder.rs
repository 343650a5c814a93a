use std::fmt;
use std::time::Duration;

use hyper_util::client::legacy::Client;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tidegate_base::setting::{SettingError, SettingErrorKind};

use super::connector::Connector;
use super::{HttpTransport, has_invalid_port};
use crate::{TransportError, TransportErrorKind, tls};

/// The time after which idle connections are closed. See [`HttpTransport`] for the reason.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The most idle connections per host: the highest `concurrency` of an integration. With fewer, each burst of requests
/// would open new connections.
const MAX_IDLE: usize = 256;

/// The highest limit for the size of a response, in bytes.
const MAX_RESPONSE_LIMIT: usize = 64 * 1024 * 1024;

/// Builds an [`HttpTransport`].
#[derive(Clone)]
pub struct HttpTransportBuilder {
    timeout: Duration,
    connect_timeout: Duration,
    answer_limit: usize,
    http_allowed: bool,
    proxy: Proxy,
    certificates: Vec<u8>,
}

#[derive(Clone)]
enum Proxy {
    Environment,
    None,
    Address(String),
}

impl Default for HttpTransportBuilder {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(15),
            connect_timeout: Duration::from_secs(5),
            answer_limit: 64 * 1024,
            http_allowed: false,
            proxy: Proxy::Environment,
            certificates: Vec::new(),
        }
    }
}

impl HttpTransportBuilder {
    /// Sets the time limit of a whole request, from the DNS lookup to the last byte of the response. Default: 15 s.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets the time limit of DNS lookup, connection and TLS handshake together. Default: 5 s.
    ///
    /// It is capped at two thirds of the whole [`timeout`](Self::with_timeout). A service without a connection is then
    /// reported as [`Unreachable`](tidegate_sink::SinkErrorKind::Unreachable), not as possibly having the request.
    pub fn with_connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout;
        self
    }

    /// Sets the largest response body read, in bytes. Default: 64 KiB. Maximum: 64 MiB.
    pub fn with_answer_limit(mut self, bytes: usize) -> Self {
        self.answer_limit = bytes;
        self
    }

    /// Allows plain HTTP to other machines. Anyone on the network path can then read and change the requests.
    pub fn with_http_allowed(mut self) -> Self {
        self.http_allowed = true;
        self
    }

    /// Uses the proxy at `address` instead of those in the environment: `http://host:port` or
    /// `http://user:password@host:port`. Requests to this machine never use a proxy.
    pub fn with_proxy(mut self, address: impl Into<String>) -> Self {
        self.proxy = Proxy::Address(address.into());
        self
    }

    /// Uses no proxy, and ignores those in the environment.
    pub fn without_proxy(mut self) -> Self {
        self.proxy = Proxy::None;
        self
    }

    /// Trusts the certificate authorities in `pem` in addition to the machine's.
    pub fn with_certificates(mut self, pem: impl Into<Vec<u8>>) -> Self {
        self.certificates = pem.into();
        self
    }

    /// Builds the transport. Reads the machine's certificate authorities from disk, and the proxy variables.
    ///
    /// # Errors
    /// [`Invalid`](TransportErrorKind::Invalid) for a timeout of zero, a response limit of zero or over 64 MiB, or an
    /// invalid proxy address or certificate.
    pub fn build(self) -> Result<HttpTransport, TransportError> {
        let invalid = |context: String| Err(TransportError::new(TransportErrorKind::Invalid, context));
        for (name, timeout) in [("timeout", self.timeout), ("connect timeout", self.connect_timeout)] {
            if timeout.is_zero() {
                return invalid(format!("the {name} is zero; set a longer one, such as 5 s"));
            }
        }
        if self.answer_limit == 0 || self.answer_limit > MAX_RESPONSE_LIMIT {
            let limit = self.answer_limit;
            return invalid(format!("the response limit is {limit} bytes; it must be 1 to {MAX_RESPONSE_LIMIT}"));
        }
        let tls = tls::configure(&self.certificates, None)?;
        let proxies = match &self.proxy {
            Proxy::None => Matcher::builder().build(),
            Proxy::Environment => Matcher::from_env(),
            Proxy::Address(address) => proxy(address)?,
        };
        let connector = Connector::new(tls.config, proxies, self.connect_timeout.min(self.timeout * 2 / 3));
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(MAX_IDLE)
            .build(connector.clone());
        Ok(HttpTransport {
            client,
            connector,
            timeout: self.timeout,
            answer_limit: self.answer_limit,
            http_allowed: self.http_allowed,
            has_authorities: tls.has_authorities,
        })
    }

    /// Builds the transport of a sink, from the settings `timeout` and `allow_http` of its configuration.
    ///
    /// # Errors
    /// Those of [`build`](Self::build), as errors of the setting `timeout`.
    pub fn build_for_sink(self, timeout: Duration, allow_http: bool) -> Result<HttpTransport, SettingError> {
        let builder = Self { timeout, http_allowed: allow_http, ..self };
        builder.build().map_err(|error| {
            SettingError::new(SettingErrorKind::Invalid, "timeout", "cannot set up the HTTP client").with_source(error)
        })
    }
}

/// The address may hold a password, so errors do not show it.
fn proxy(address: &str) -> Result<Matcher, TransportError> {
    let invalid = || {
        let context = "the proxy address is invalid; it must look like http://host:port";
        TransportError::new(TransportErrorKind::Invalid, context)
    };
    let parsed: http::Uri = address.parse().map_err(|_| invalid())?;
    if !matches!(parsed.scheme_str(), Some("http" | "https"))
        || parsed.host().is_none_or(str::is_empty)
        || parsed.authority().is_some_and(has_invalid_port)
    {
        return Err(invalid());
    }
    // The matcher would end the password at its first `@`.
    let extra = parsed.authority().map_or(0, |authority| authority.as_str().matches('@').count().saturating_sub(1));
    Ok(Matcher::builder().all(address.replacen('@', "%40", extra)).build())
}

impl fmt::Debug for HttpTransportBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpTransportBuilder")
            .field("timeout", &self.timeout)
            .field("connect_timeout", &self.connect_timeout)
            .field("answer_limit", &self.answer_limit)
            .field("http_allowed", &self.http_allowed)
            .finish_non_exhaustive()
    }
}
