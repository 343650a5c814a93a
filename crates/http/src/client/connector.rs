//! Opens connections, directly or through a proxy.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{HOST, PROXY_AUTHORIZATION, USER_AGENT};
use http::uri::Scheme;
use http::{Request, StatusCode, Uri};
use http_body_util::Empty;
use hyper::client::conn::http1;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use hyper_util::rt::TokioIo;
use rustls::pki_types::{CertificateDer, ServerName};
use tidegate_base::Tenancy;
use tidegate_base::exhaustion::Exhaustion;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tower_service::Service;

use super::handshakes::Handshakes;
use super::plain_servers::PlainServers;
use super::proxy::{Proxies, Proxy};
use super::request::DEFAULT_USER_AGENT;
use super::resolver::{DnsError, Resolver};
use super::{bare_host, peer, port};
use crate::time_limit::TimeLimit;
use crate::tls::Authorities;

/// The interval of TCP keepalive probes.
const KEEPALIVE: Duration = Duration::from_secs(15);

pub(super) struct Settings {
    pub(super) tls: Arc<rustls::ClientConfig>,
    pub(super) authorities: Authorities,
    pub(super) protocol: http1::Builder,
    pub(super) handshakes: Handshakes,
    pub(super) plain_servers: PlainServers,
    pub(super) proxies: Proxies,
    pub(super) resolver: Resolver,
    /// Set for the sink of a tenant.
    pub(super) tenancy: Option<Tenancy>,
    /// Covers the DNS lookup, the tunnel and the TLS handshake too.
    pub(super) timeout: Duration,
}

/// The reason why there is no connection.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectError {
    #[error("the DNS lookup failed")]
    Dns(#[from] DnsError),
    #[error("the connection failed")]
    Io(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("the TLS handshake failed")]
    Handshake(#[source] io::Error),
    #[error("the address is not allowed")]
    Forbidden,
    #[error("the connection timed out")]
    TimedOut,
    #[error("the proxy returned {0}")]
    Refused(StatusCode),
    /// The proxy has accepted the connection, but has not opened the tunnel.
    #[error("the tunnel failed")]
    Tunnel(#[source] Box<ConnectError>),
    /// There is no connection to the proxy itself.
    #[error("the proxy failed")]
    Proxy(#[source] Box<ConnectError>),
}

impl ConnectError {
    fn io(error: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::Io(Box::new(error))
    }

    /// Returns the resource that this machine has lacked, if that is the cause.
    pub(super) fn exhaustion(&self) -> Option<Exhaustion> {
        match self {
            Self::Dns(DnsError::Exhausted(exhaustion)) => Some(*exhaustion),
            Self::Tunnel(inner) | Self::Proxy(inner) => inner.exhaustion(),
            Self::Dns(_) | Self::Io(_) | Self::Handshake(_) | Self::Forbidden | Self::TimedOut | Self::Refused(_) => {
                Exhaustion::of(self)
            }
        }
    }
}

impl Settings {
    pub(super) async fn connect(&self, address: &Uri) -> Result<Stream, ConnectError> {
        let limit = &mut TimeLimit::new(self.timeout);
        let Some(proxy) = self.proxies.select(address).map_err(ConnectError::io)? else {
            return Ok(Stream::new(self.open(address, limit).await?, false));
        };
        // The proxy looks up a name itself, so only an IP address can be checked.
        if let Ok(ip) = bare_host(address).parse() {
            allowed(vec![SocketAddr::new(ip, 0)], address, self.tenancy.as_ref())?;
        }
        let io = self
            .open_boxed(&self.tls, &proxy.address, None, limit)
            .await
            .map_err(|error| ConnectError::Proxy(error.into()))?;
        if address.scheme() == Some(&Scheme::HTTP) {
            return Ok(Stream::new(io, true));
        }
        let io = within(limit, pin!(tunnel(io, proxy, address))).await;
        let io = io.map_err(|error| ConnectError::Tunnel(error.into()))?;
        Ok(Stream::new(within(limit, pin!(self.secure(&self.tls, io, address))).await?, false))
    }

    pub(super) async fn connect_directly(&self, address: &Uri) -> Result<Stream, ConnectError> {
        let io = self.open(address, &mut TimeLimit::new(self.timeout)).await?;
        Ok(Stream::new(io, false))
    }

    /// Opens a direct connection for HTTP/2. With TLS, it offers only that protocol.
    pub(super) async fn connect_http2(&self, address: &Uri) -> Result<Stream, ConnectError> {
        let mut tls = rustls::ClientConfig::clone(&self.tls);
        tls.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Stream::new(
            self.open_boxed(&Arc::new(tls), address, self.tenancy.as_ref(), &mut TimeLimit::new(self.timeout)).await?,
            false,
        ))
    }

    /// Opens a direct connection to the host of an `http` address, and closes it. With TLS, returns the certificates of
    /// the server.
    pub(super) async fn try_connect(
        &self,
        address: &Uri,
        has_tls: bool,
    ) -> Result<Vec<CertificateDer<'static>>, ConnectError> {
        let limit = &mut TimeLimit::new(self.timeout);
        let io = self.open(address, limit).await?;
        if !has_tls {
            return Ok(Vec::new());
        }
        let mut io = within(limit, pin!(handshake(&self.tls, io, address))).await?;
        let chain = io.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        // The server would log an error for a connection that ends without a closing message.
        let _ = limit.run(pin!(io.shutdown())).await;
        Ok(chain)
    }

    /// Opens a direct connection, with TLS unless the scheme is `http`.
    async fn open(&self, address: &Uri, limit: &mut TimeLimit) -> Result<Box<dyn Io>, ConnectError> {
        self.open_boxed(&self.tls, address, self.tenancy.as_ref(), limit).await
    }

    /// Erases the type of the future. Otherwise each crate that connects would compile the TCP and TLS clients again.
    #[inline(never)]
    fn open_boxed<'a>(
        &'a self,
        tls: &'a Arc<rustls::ClientConfig>,
        address: &'a Uri,
        tenancy: Option<&'a Tenancy>,
        limit: &'a mut TimeLimit,
    ) -> BoxFuture<'a, Result<Box<dyn Io>, ConnectError>> {
        Box::pin(self.open_with(tls, address, tenancy, limit))
    }

    async fn open_with(
        &self,
        tls: &Arc<rustls::ClientConfig>,
        address: &Uri,
        tenancy: Option<&Tenancy>,
        limit: &mut TimeLimit,
    ) -> Result<Box<dyn Io>, ConnectError> {
        let lookup = limit.run(pin!(self.resolver.resolve(bare_host(address), self.timeout))).await;
        let addresses = allowed(lookup.unwrap_or(Err(DnsError::TimedOut))?, address, tenancy)?;
        // It is divided among the addresses of a host, so that a dead one leaves time for the next.
        let shared_timeout = (addresses.len() > 1).then(|| limit.left());
        let mut tcp = HttpConnector::new_with_resolver(Resolved(addresses));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(KEEPALIVE));
        tcp.set_keepalive_interval(Some(KEEPALIVE));
        tcp.set_keepalive_retries(Some(3));
        #[cfg(target_os = "linux")]
        tcp.set_tcp_user_timeout(Some(2 * KEEPALIVE));
        tcp.set_connect_timeout(shared_timeout);
        let connect = async {
            let io: Box<dyn Io> = Box::new(tcp.call(address.clone()).await.map_err(ConnectError::io)?.into_inner());
            if address.scheme() == Some(&Scheme::HTTP) { Ok(io) } else { self.secure(tls, io, address).await }
        };
        within(limit, pin!(connect)).await
    }

    async fn secure(
        &self,
        tls: &Arc<rustls::ClientConfig>,
        io: Box<dyn Io>,
        address: &Uri,
    ) -> Result<Box<dyn Io>, ConnectError> {
        let stream = handshake(tls, io, address).await?;
        self.handshakes.report(address, stream.get_ref().1);
        Ok(Box::new(stream))
    }
}

/// Returns the addresses that were `found` for the host of `address`, without those that a tenant must not use.
fn allowed(
    mut found: Vec<SocketAddr>,
    address: &Uri,
    tenancy: Option<&Tenancy>,
) -> Result<Vec<SocketAddr>, ConnectError> {
    let Some(tenancy) = tenancy else { return Ok(found) };
    found.retain(|one| tenancy.allows(SocketAddr::new(one.ip(), port(address))));
    if found.is_empty() { Err(ConnectError::Forbidden) } else { Ok(found) }
}

async fn handshake(
    tls: &Arc<rustls::ClientConfig>,
    io: Box<dyn Io>,
    address: &Uri,
) -> Result<TlsStream<Box<dyn Io>>, ConnectError> {
    let name = ServerName::try_from(bare_host(address).to_owned()).map_err(ConnectError::io)?;
    TlsConnector::from(Arc::clone(tls)).connect(name, io).await.map_err(ConnectError::Handshake)
}

async fn within<T>(
    limit: &mut TimeLimit,
    step: impl Future<Output = Result<T, ConnectError>> + Unpin,
) -> Result<T, ConnectError> {
    limit.run(step).await.unwrap_or(Err(ConnectError::TimedOut))
}

/// Requests a tunnel to `address`. The tunnel of hyper-util does not report the status of a refusal.
async fn tunnel(io: Box<dyn Io>, proxy: &Proxy, address: &Uri) -> Result<Box<dyn Io>, ConnectError> {
    let target = peer(address);
    let mut request = Request::connect(&target).header(HOST, &target).header(USER_AGENT, DEFAULT_USER_AGENT);
    if let Some(credentials) = &proxy.credentials {
        request = request.header(PROXY_AUTHORIZATION, credentials);
    }
    let request = request.body(Empty::<Bytes>::new()).map_err(ConnectError::io)?;
    let handshake = http1::handshake(TokioIo::new(io));
    let (mut sender, connection) = handshake.await.map_err(ConnectError::io)?;
    tokio::spawn(connection.with_upgrades());
    let response = sender.send_request(request).await.map_err(ConnectError::io)?;
    if !response.status().is_success() {
        return Err(ConnectError::Refused(response.status()));
    }
    Ok(Box::new(TokioIo::new(hyper::upgrade::on(response).await.map_err(ConnectError::io)?)))
}

/// Passes the result of a lookup to [`HttpConnector`].
#[derive(Clone)]
struct Resolved(Vec<SocketAddr>);

impl Service<Name> for Resolved {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Name) -> Self::Future {
        ready(Ok(self.0.clone().into_iter()))
    }
}

trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

pub(super) struct Stream {
    io: Box<dyn Io>,
    /// Whether it leads to a proxy that needs the whole URL in each request.
    pub(super) is_forwarded: bool,
    pub(super) traffic: Arc<Traffic>,
}

/// The state of the current request on a stream. It is shared, because hyper owns the stream during a request.
#[derive(Default)]
pub(super) struct Traffic {
    /// Whether all bytes of the request have reached the socket.
    pub(super) is_flushed: AtomicBool,
    /// Whether any byte has arrived.
    pub(super) has_input: AtomicBool,
    /// Whether the input begins with the header of an HTTP/2 frame `SETTINGS` or `GOAWAY`.
    pub(super) is_http2: AtomicBool,
    /// Whether TLS has ended without `close_notify`.
    pub(super) has_ended_abruptly: AtomicBool,
}

impl Stream {
    fn new(io: Box<dyn Io>, is_forwarded: bool) -> Self {
        Self { io, is_forwarded, traffic: Arc::default() }
    }
}

impl Drop for Stream {
    /// Closes it without waiting. A server would log an error for TLS that ends without a closing message.
    fn drop(&mut self) {
        let _ = Pin::new(self).poll_shutdown(&mut Context::from_waker(Waker::noop()));
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        let result = std::task::ready!(Pin::new(&mut self.io).poll_read(cx, buffer));
        let input = buffer.filled().get(start..).unwrap_or_default();
        if !input.is_empty() && !self.traffic.has_input.swap(true, Ordering::Relaxed) {
            self.traffic.is_http2.store(matches!(input, [0, _, _, 4 | 7, 0, 0, 0, 0, 0, ..]), Ordering::Relaxed);
        }
        match result {
            // Many servers end TLS without `close_notify`. hyper still rejects a body that is shorter than announced.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                self.traffic.has_ended_abruptly.store(true, Ordering::Relaxed);
                Poll::Ready(Ok(()))
            }
            result => Poll::Ready(result),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.traffic.is_flushed.store(false, Ordering::Relaxed);
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.traffic.is_flushed.store(false, Ordering::Relaxed);
        Pin::new(&mut self.io).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.io).poll_flush(cx);
        self.traffic.is_flushed.store(result.is_ready(), Ordering::Relaxed);
        result
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
