//! Opens connections, directly or through a proxy.

use std::error::Error;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::header::USER_AGENT;
use http::uri::Scheme;
use http::{HeaderMap, Uri};
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tower_service::Service;

use super::is_loopback;
use super::request::DEFAULT_USER_AGENT;

/// The interval of TCP keepalive probes.
const KEEPALIVE: Duration = Duration::from_secs(15);

type BoxError = Box<dyn Error + Send + Sync>;

/// Cheap to clone, because the client does that for each request.
#[derive(Clone)]
pub(super) struct Connector(Arc<Settings>);

struct Settings {
    direct: HttpsConnector<HttpConnector>,
    tls: Arc<rustls::ClientConfig>,
    proxies: Matcher,
    timeout: Duration,
}

impl Connector {
    /// `timeout` covers the DNS lookup, the tunnel and the TLS handshake too.
    pub(super) fn new(tls: rustls::ClientConfig, proxies: Matcher, timeout: Duration) -> Self {
        let (mut tcp, tls) = (HttpConnector::new(), Arc::new(tls));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(KEEPALIVE));
        tcp.set_keepalive_interval(Some(KEEPALIVE));
        tcp.set_keepalive_retries(Some(3));
        #[cfg(target_os = "linux")]
        tcp.set_tcp_user_timeout(Some(2 * KEEPALIVE));
        // It is divided among the addresses of a host, so that a dead one leaves time for the next.
        tcp.set_connect_timeout(Some(timeout));
        Self(Arc::new(Settings { direct: (tcp, Arc::clone(&tls)).into(), tls, proxies, timeout }))
    }

    /// Returns the proxy that forwards plain HTTP requests to `address`.
    pub(super) fn forwarding_proxy(&self, address: &Uri) -> Option<Intercept> {
        (address.scheme() == Some(&Scheme::HTTP)).then(|| self.proxy(address))?
    }

    fn proxy(&self, address: &Uri) -> Option<Intercept> {
        self.0.proxies.intercept(address).filter(|_| !address.host().is_some_and(is_loopback))
    }

    async fn connect(&self, address: Uri) -> Result<Stream, BoxError> {
        let mut direct = self.0.direct.clone();
        if let Some(proxy) = self.forwarding_proxy(&address) {
            return Ok(Stream { io: Box::pin(direct.call(proxy.uri().clone()).await?), is_forwarded: true });
        }
        let Some(proxy) = self.proxy(&address) else {
            return Ok(Stream { io: Box::pin(direct.call(address).await?), is_forwarded: false });
        };
        let tunnel = Tunnel::new(proxy.uri().clone(), direct)
            .with_headers(HeaderMap::from_iter([(USER_AGENT, DEFAULT_USER_AGENT)]));
        let tunnel = proxy.basic_auth().cloned().into_iter().fold(tunnel, Tunnel::with_auth);
        let io = HttpsConnector::from((tunnel, Arc::clone(&self.0.tls))).call(address).await?;
        Ok(Stream { io: Box::pin(io), is_forwarded: false })
    }
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Stream, BoxError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, address: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move {
            tokio::time::timeout(connector.0.timeout, connector.connect(address)).await.map_err(io::Error::from)?
        })
    }
}

trait Io: Read + Write + Send {}

impl<T: Read + Write + Send> Io for T {}

pub(super) struct Stream {
    io: Pin<Box<dyn Io>>,
    /// Whether it leads to a proxy that needs the whole URL in each request.
    is_forwarded: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_forwarded)
    }
}

impl Read for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_read(cx, buffer)
    }
}

impl Write for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.io.as_mut().poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.io.as_mut().poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_shutdown(cx)
    }
}
