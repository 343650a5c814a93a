use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use hyper::client::conn::http1;
use tidegate_base::Tenancy;
use tidegate_base::setting::{SettingError, SettingErrorKind};

use super::HttpTransport;
use super::connector::Settings;
use super::descriptors::Polled;
use super::handshakes::Handshakes;
use super::plain_servers::PlainServers;
use super::pool::Pool;
use super::proxy::Proxies;
use super::resolver::Resolver;
use crate::tls::{self, Hints, Tls};
use crate::{TransportError, TransportErrorKind};

/// The time after which idle connections are closed. See [`HttpTransport`] for the reason.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The longest connect timeout. It keeps the deadline in range for any `timeout`.
const MAX_CONNECT_TIMEOUT: Duration = Duration::from_hours(1);

/// The highest limit for the size of a response, in bytes.
const MAX_RESPONSE_LIMIT: usize = 64 * 1024 * 1024;

/// The size of a small read buffer, in bytes.
const SMALL_BUFFER: usize = 16 * 1024;

/// The most headers of a response. hyper allocates room for all of them for each response.
const MAX_HEADERS: usize = 1024;

/// The most headers of a web page.
const MAX_PAGE_HEADERS: usize = 5000;

/// Builds an [`HttpTransport`].
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct HttpTransportBuilder {
    timeout: Duration,
    connect_timeout: Duration,
    idle_timeout: Duration,
    answer_limit: usize,
    has_small_buffers: bool,
    http_allowed: bool,
    proxy: Proxy,
    trust: Trust,
    tls_peer: Option<&'static str>,
    follows_redirects: bool,
    reads_pages: bool,
    polled: Option<Polled>,
    tenancy: Option<Tenancy>,
}

// The TLS configuration has trait objects without these bounds. The builder never calls them.
impl UnwindSafe for HttpTransportBuilder {}
impl RefUnwindSafe for HttpTransportBuilder {}

#[derive(Clone)]
enum Trust {
    /// Additional authorities, in PEM.
    Certificates(Vec<u8>),
    Configured(Box<Tls>),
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
            connect_timeout: MAX_CONNECT_TIMEOUT,
            idle_timeout: IDLE_TIMEOUT,
            answer_limit: 64 * 1024,
            has_small_buffers: false,
            http_allowed: false,
            proxy: Proxy::Environment,
            trust: Trust::Certificates(Vec::new()),
            tls_peer: None,
            follows_redirects: false,
            reads_pages: false,
            polled: None,
            tenancy: Tenancy::current(),
        }
    }
}

impl HttpTransportBuilder {
    /// Sets the time limit of a whole request, from the DNS lookup to the last byte of the response. Default: 15 s.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets the time limit of DNS lookup, connection and TLS handshake together.
    ///
    /// The default and the maximum are two thirds of the whole [`timeout`](Self::with_timeout). A service without a connection is then
    /// reported as [`Unreachable`](tidegate_sink::SinkErrorKind::Unreachable), not as possibly having the request.
    pub fn with_connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout.min(MAX_CONNECT_TIMEOUT);
        self
    }

    /// Sets the time after which idle connections are closed. It must be shorter than the service's. Default: 15 s.
    pub fn with_idle_timeout(mut self, timeout: Duration) -> Self {
        self.idle_timeout = timeout;
        self
    }

    /// Follows up to five redirects with status 307 or 308, within the same [`timeout`](Self::with_timeout).
    ///
    /// Another host or port receives neither `authorization` nor secret headers, except for `webhook-signature`. The
    /// request fails as [`Unreachable`](TransportErrorKind::Unreachable) if a redirect leads from HTTPS to plain HTTP,
    /// from another machine to this one, or to another host while there is a client certificate. It fails as
    /// [`Interrupted`](TransportErrorKind::Interrupted) if a redirect leads to a web page, such as a login page.
    pub fn with_redirects(mut self) -> Self {
        self.follows_redirects = true;
        self
    }

    /// Adapts the transport to `GET` requests for web pages: a body over the limit is cut.
    /// Up to 50 [redirects](Self::with_redirects) are followed. They
    /// include 301, 302 and 303, may end at a page, and return cookies to the host that has set them.
    pub fn with_web_pages(mut self) -> Self {
        self.reads_pages = true;
        self
    }

    /// Adapts the transport to a source whose requests can be repeated. They leave file descriptors to the rest of the
    /// process, and are repeated if they fail because of this machine.
    #[doc(hidden)]
    pub fn for_polls(mut self, polled: Polled) -> Self {
        self.polled = Some(polled);
        self
    }

    /// Applies the limits of a tenant to a transport that is built after its settings were read.
    #[doc(hidden)]
    pub fn with_tenancy(self, tenancy: Option<Tenancy>) -> Self {
        Self { tenancy, ..self }
    }

    /// Sets the largest response body read, in bytes. Default: 64 KiB. Maximum: 64 MiB.
    pub fn with_answer_limit(mut self, bytes: usize) -> Self {
        self.answer_limit = bytes;
        self
    }

    /// Limits the read buffer of each running request to 16 KiB. The headers of a response must fit into it. By default, it
    /// grows with the response up to 400 KiB.
    pub fn with_small_buffers(mut self) -> Self {
        self.has_small_buffers = true;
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

    /// Trusts the certificate authorities and self-signed certificates in `pem` in addition to the machine's.
    pub fn with_certificates(mut self, pem: impl Into<Vec<u8>>) -> Self {
        self.trust = Trust::Certificates(pem.into());
        self
    }

    /// Uses the authorities and the client certificate from [`tls::configure`]. Replaces
    /// [`with_certificates`](Self::with_certificates).
    pub fn with_tls(mut self, tls: Tls) -> Self {
        self.trust = Trust::Configured(Box::new(tls));
        self
    }

    /// Makes TLS errors refer to the settings `ca_file`, `client_certificate` and `client_key`, for a source or sink that
    /// has them. `peer` is its word for the server, such as `node`.
    pub fn with_tls_hints(mut self, peer: &'static str) -> Self {
        self.tls_peer = Some(peer);
        self
    }

    /// Builds the transport. Reads the machine's certificate authorities from disk, and the proxy variables.
    ///
    /// # Errors
    /// [`Invalid`](TransportErrorKind::Invalid) for a timeout of zero, a response limit of zero or over 64 MiB, or an
    /// invalid proxy address or certificate.
    pub fn build(self) -> Result<HttpTransport, TransportError> {
        let resolver = if self.polled.is_some() { Resolver::for_polls() } else { Resolver::system() };
        self.build_with(resolver)
    }

    pub(super) fn build_with(self, resolver: Resolver) -> Result<HttpTransport, TransportError> {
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
        let tls = match self.trust {
            Trust::Certificates(pem) => tls::configure(&pem, None)?,
            Trust::Configured(tls) => *tls,
        };
        let proxies = match &self.proxy {
            Proxy::None => Proxies::default(),
            Proxy::Environment => Proxies::from_environment(),
            Proxy::Address(address) => Proxies::single(address)?,
        };
        let timeout = self.connect_timeout.min(self.timeout / 3 * 2);
        let mut protocol = http1::Builder::new();
        if self.has_small_buffers {
            protocol.max_buf_size(SMALL_BUFFER);
        }
        protocol
            .allow_spaces_after_header_name_in_responses(true)
            .allow_obsolete_multiline_headers_in_responses(true)
            .ignore_invalid_headers_in_responses(true)
            .max_headers(if self.reads_pages { MAX_PAGE_HEADERS } else { MAX_HEADERS });
        let settings = Arc::new(Settings {
            tls: Arc::new(tls.config),
            authorities: tls.authorities,
            protocol,
            handshakes: Handshakes::default(),
            plain_servers: PlainServers::default(),
            proxies,
            resolver,
            tenancy: self.tenancy,
            timeout,
        });
        Ok(HttpTransport {
            pool: Arc::new(Pool::new(self.idle_timeout, self.polled.is_some())),
            settings,
            timeout: self.timeout,
            answer_limit: self.answer_limit,
            http_allowed: self.http_allowed,
            follows_redirects: self.follows_redirects,
            reads_pages: self.reads_pages,
            polled: self.polled,
            hints: Hints { peer: self.tls_peer, has_authorities: tls.has_authorities },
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
