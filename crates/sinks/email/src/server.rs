//! Connects to the SMTP server, and sets up TLS.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rustls::pki_types::ServerName;
use tidegate_base::Tenancy;
use tidegate_http::tls::CertificateHints;
use tidegate_http::{Resolver, tls};
use tidegate_sink::{SinkError, SinkErrorKind};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::TlsMode;
use crate::connection::{Connection, Stream, limited};
use crate::reply::Reply;

/// The time limit for each address of the host, so that an unreachable one leaves time for the others.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct Server {
    pub(crate) host: String,
    pub(crate) name: ServerName<'static>,
    pub(crate) port: u16,
    pub(crate) tls: TlsMode,
    pub(crate) resolver: Resolver,
    /// Set for the sink of a tenant.
    pub(crate) tenancy: Option<Tenancy>,
    pub(crate) connector: TlsConnector,
    pub(crate) hints: CertificateHints,
    pub(crate) hello: Option<String>,
    pub(crate) timeout: Duration,
}

impl Server {
    /// Opens a session. Returns it with the reply to `EHLO`, which lists the server's extensions.
    pub(crate) async fn open(&self) -> Result<(Connection, Reply), SinkError> {
        let unreachable = |error| {
            SinkError::new(SinkErrorKind::Unreachable, format!("cannot connect to {}", self.label())).with_source(error)
        };
        let socket = self.connect().await.map_err(unreachable)?;
        let hello = match (&self.hello, socket.local_addr().map_err(unreachable)?.ip()) {
            (Some(name), _) => format!("EHLO {name}"),
            (None, IpAddr::V4(address)) => format!("EHLO [{address}]"),
            (None, IpAddr::V6(address)) => format!("EHLO [IPv6:{address}]"),
        };
        let mut connection = match self.tls {
            TlsMode::Implicit => self.encrypt(Box::new(socket)).await?,
            TlsMode::Starttls | TlsMode::None => Connection::new(Box::new(socket), self.timeout),
        };
        connection.greeting().await?.require_success("the connection", "check `host` and `port`")?;
        if self.tls == TlsMode::Starttls {
            greet(&mut connection, &hello).await?;
            connection = self.start_tls(connection).await?;
        }
        let extensions = greet(&mut connection, &hello).await?;
        Ok((connection, extensions))
    }

    /// Returns the host and the port, for messages.
    pub(crate) fn label(&self) -> String {
        format!("{} on port {}", self.host, self.port)
    }

    async fn connect(&self) -> io::Result<TcpStream> {
        let addresses = self.resolver.resolve(&self.host, self.timeout).await.map_err(io::Error::other)?;
        limited(self.timeout, self.connect_to_any(addresses)).await
    }

    async fn connect_to_any(&self, addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
        let mut failure = io::Error::other("the host has no address");
        for mut address in addresses {
            address.set_port(self.port);
            if self.tenancy.as_ref().is_some_and(|tenancy| !tenancy.allows(address)) {
                failure = io::Error::other("its address is not allowed");
                continue;
            }
            match limited(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
                Ok(socket) => return socket.set_nodelay(true).map(|()| socket),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Requests TLS even if the server does not announce it, because anyone on the path can change the announcement.
    async fn start_tls(&self, mut connection: Connection) -> Result<Connection, SinkError> {
        let advice = "check `port`, or set `tls = \"none\"` for a server without TLS";
        connection.command("STARTTLS").await?.require_success("STARTTLS", advice)?;
        let stream = connection.into_stream().ok_or_else(|| {
            SinkError::new(SinkErrorKind::Unreachable, "the mail server sent unencrypted data after STARTTLS")
        })?;
        self.encrypt(stream).await
    }

    async fn encrypt(&self, stream: Box<dyn Stream>) -> Result<Connection, SinkError> {
        match limited(self.timeout, self.connector.connect(self.name.clone(), stream)).await {
            Ok(stream) => Ok(Connection::new(Box::new(stream), self.timeout)),
            Err(error) => Err(self.handshake_error(error)),
        }
    }

    fn handshake_error(&self, error: io::Error) -> SinkError {
        let server = self.label();
        let failure = match tls::failure(&error) {
            Some(rustls::Error::InvalidCertificate(cause)) => {
                let context = format!("the certificate of {server} is not trusted: it {}", self.hints.explain(cause));
                return SinkError::new(SinkErrorKind::Misconfigured, context);
            }
            Some(rustls::Error::InvalidMessage(_)) => SinkError::new(
                SinkErrorKind::Misconfigured,
                format!("{server} does not respond with TLS; check `port` and `tls` (port 587 needs \"starttls\")"),
            ),
            _ => SinkError::new(SinkErrorKind::Unreachable, format!("the TLS handshake with {server} failed")),
        };
        failure.with_source(error)
    }
}

async fn greet(connection: &mut Connection, hello: &str) -> Result<Reply, SinkError> {
    connection.command(hello).await?.require_success("EHLO", "set `hello` to the full name of this machine")
}

// Other systems have only one IPv4 loopback address.
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::net::TcpListener;
    use std::sync::Mutex;

    use tidegate_http::DnsError;

    use super::*;
    use crate::EmailConfig;

    #[tokio::test]
    async fn follows_a_changed_address_and_keeps_it_while_dns_fails() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let old = listener.local_addr().expect("an address");
        let new = SocketAddr::from(([127, 0, 0, 2], old.port()));
        let _moved = TcpListener::bind(new).expect("a free port");
        let config = EmailConfig { host: Some("localhost".into()), port: Some(old.port()), ..EmailConfig::default() };
        let mut server = config.server(Duration::from_secs(30)).expect("valid settings");
        let answers = Mutex::new([old, new].into_iter().map(|address| vec![SocketAddr::new(address.ip(), 0)]));
        server.resolver = Resolver::new(move |_| {
            std::future::ready(answers.lock().expect("a lock").next().ok_or(DnsError::Unavailable))
        });
        for expected in [old, new, new] {
            assert_eq!(server.connect().await.expect("a connection").peer_addr().expect("an address"), expected);
        }
    }
}
