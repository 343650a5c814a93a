//! The nodes with TLS, and certificates of their own authority.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;
use tokio_rustls::server::TlsStream;

use super::cluster::Cluster;
use super::serve::{Nodes, Protocol};

impl Cluster {
    /// Lets each node listen like [`serve`](Self::serve), but over HTTPS, with a certificate for 127.0.0.1 from [a new
    /// authority](Nodes::ca_pem). Needs the feature `tls`.
    ///
    /// # Errors
    /// If no port is free.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn serve_tls(&self) -> io::Result<Nodes> {
        self.serve_tls_as("127.0.0.1")
    }

    /// Lets each node listen over HTTPS with a certificate for `host`, to test a wrong name.
    ///
    /// # Errors
    /// If no port is free.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn serve_tls_as(&self, host: &str) -> io::Result<Nodes> {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "tidegate's simulated KurrentDB CA");
        let key = KeyPair::generate().map_err(io::Error::other)?;
        let ca_pem = params.self_signed(&key).map_err(io::Error::other)?.pem();
        let authority = Arc::new(Authority {
            issuer: Issuer::new(params, key),
            key: KeyPair::generate().map_err(io::Error::other)?,
            host: host.to_owned(),
        });

        let listener = || TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        let listeners = (0..self.size())
            .map(|_| Ok((listener()?, Protocol::Https(Arc::clone(&authority)))))
            .collect::<io::Result<_>>()?;
        let mut nodes = self.listen(listeners)?;
        nodes.ca_pem = ca_pem;
        Ok(nodes)
    }
}

/// The authority of the nodes' certificates.
pub(crate) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// The key of all nodes.
    key: KeyPair,
    /// The host in the certificates.
    host: String,
}

impl Authority {
    /// Accepts a connection with a new certificate, which expires at `expiry`.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
        expiry: Option<DateTime<Utc>>,
    ) -> io::Result<TlsStream<TcpStream>> {
        let mut config = self.config(expiry)?;
        config.alpn_protocols = vec![b"http/1.1".to_vec(), b"h2".to_vec()];
        TlsAcceptor::from(Arc::new(config)).accept(stream).await
    }

    fn config(&self, expiry: Option<DateTime<Utc>>) -> io::Result<ServerConfig> {
        let mut params = CertificateParams::new([self.host.clone()]).map_err(io::Error::other)?;
        params.distinguished_name.push(DnType::CommonName, "kurrentdb-node");
        if let Some(expiry) = expiry {
            let since_1970 = Duration::from_secs(expiry.timestamp().try_into().unwrap_or_default());
            params.not_after = date_time_ymd(1970, 1, 1) + since_1970;
        }
        let certificate = params.signed_by(&self.key, &self.issuer).map_err(io::Error::other)?.der().clone();
        ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_no_client_auth()
            .with_single_cert(vec![certificate], PrivatePkcs8KeyDer::from(self.key.serialize_der()).into())
            .map_err(io::Error::other)
    }
}
