//! The certificate of the server, and the TLS handshake.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use tidegate_base::renewal::{self, Build, Renewed};
use tidegate_base::{Clock as _, SystemClock};
use tidegate_http::tls::{not_after, plain_pem};
use tidegate_router::RefusalCause;
use tokio::io::{AsyncWriteExt as _, copy, sink};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::StatusError;
use crate::opening::Opening;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const USE_HTTPS: &[u8] = b"HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\n\
                           this port requires TLS; use https:// instead of http://\n";

/// A certificate with its private key, for [`Status::with_tls`](crate::Status::with_tls).
///
/// Two values are equal if they have the same certificates.
#[derive(Clone)]
pub struct Tls {
    current: Arc<Renewed<Certificate, StatusError>>,
    /// The certificates that were read first.
    chain: Arc<[CertificateDer<'static>]>,
}

#[derive(Clone)]
struct Certificate {
    config: Arc<ServerConfig>,
    chain: Arc<[CertificateDer<'static>]>,
}

impl Certificate {
    fn read(certificate: &Path, key: &Path, build: Build) -> Result<Self, StatusError> {
        let unusable = |error| StatusError::file("certificate", certificate, error);
        let chain = read_chain(certificate).map_err(unusable)?;
        if build == Build::Renewal && expiry(&chain).is_some_and(|end| end < SystemClock::new().now()) {
            return Err(unusable(invalid("it has expired")));
        }
        let config = read_key(key).and_then(|key| configure(chain.clone(), key, certificate));
        let config = config.map_err(|error| StatusError::file("key", key, error))?;
        Ok(Self { config: Arc::new(config), chain: chain.into() })
    }
}

impl Tls {
    /// Reads two PEM files, which may be the same: the certificate of the server followed by its intermediate
    /// certificates, and its RSA, ECDSA or Ed25519 key without a password.
    ///
    /// Each new connection uses the current files, unless they have become invalid or have an expired certificate.
    ///
    /// # Errors
    /// [`Certificate`](crate::StatusErrorKind::Certificate) if a file is unreadable or invalid, or if the key does not
    /// belong to the certificate. An [expired](Self::expires_at) certificate is accepted.
    pub fn from_files(certificate: impl AsRef<Path>, key: impl AsRef<Path>) -> Result<Self, StatusError> {
        let (certificate, key) = (certificate.as_ref().to_owned(), key.as_ref().to_owned());
        let paths = vec![certificate.clone(), key.clone()];
        let current = Renewed::new(paths, move |build| Certificate::read(&certificate, &key, build))?;
        Ok(Self { chain: current.last().chain, current: Arc::new(current) })
    }

    /// Returns the end of the validity of the certificate in use; `None` if its dates are invalid.
    pub fn expires_at(&self) -> Option<DateTime<Utc>> {
        expiry(&self.current.last().chain)
    }

    /// Returns whether the certificate has this host name or IP address.
    #[doc(hidden)]
    pub fn is_for_host(&self, host: &str) -> bool {
        let own = self.chain.first().and_then(|own| ParsedCertificate::try_from(own).ok());
        own.zip(ServerName::try_from(host).ok()).is_some_and(|(own, name)| verify_server_name(&own, &name).is_ok())
    }

    /// Performs the handshake; `None` if it fails or takes too long. Calls `report` if the client may have sent alerts.
    pub(crate) async fn accept(
        &self,
        mut stream: TcpStream,
        report: impl Fn(Option<RefusalCause>),
    ) -> Option<TlsStream<TcpStream>> {
        let handshake = async {
            // The handshake has several small writes, which must not wait for acknowledgements.
            stream.set_nodelay(true)?;
            let opening = Opening::peek(&stream).await?;
            if opening.is_tls() {
                let accepted = TlsAcceptor::from(self.current.current().config).accept(stream).await;
                return accepted.inspect_err(|_| report(opening.refusal_with_tls()));
            }
            report(opening.refusal_with_tls());
            stream.write_all(USE_HTTPS).await?;
            stream.shutdown().await?;
            // Closing with an unread request would reset the connection, and discard the response.
            copy(&mut stream, &mut sink()).await?;
            Err(invalid("the client does not use TLS"))
        };
        let result = timeout(HANDSHAKE_TIMEOUT, handshake).await.unwrap_or_else(|late| Err(late.into()));
        result.inspect_err(|error| tracing::debug!(%error, "a TLS handshake failed")).ok()
    }
}

impl PartialEq for Tls {
    fn eq(&self, other: &Self) -> bool {
        self.chain == other.chain
    }
}

impl Eq for Tls {}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("expires_at", &self.expires_at()).finish_non_exhaustive()
    }
}

fn expiry(chain: &[CertificateDer<'_>]) -> Option<DateTime<Utc>> {
    DateTime::from_timestamp(not_after(chain.first()?)?.try_into().ok()?, 0)
}

fn read_chain(path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let pem = read(path)?;
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&pem).collect();
    let chain = chain.map_err(|_| invalid("the file is incomplete or not valid PEM"))?;
    if chain.is_empty() {
        return Err(invalid("the file has no certificate; expected PEM, with a line -----BEGIN CERTIFICATE-----"));
    }
    if chain.first().is_some_and(|own| ParsedCertificate::try_from(own).is_err()) {
        return Err(invalid("the first certificate in the file is not a valid X.509 certificate of version 3"));
    }
    Ok(chain)
}

fn read_key(path: &Path) -> io::Result<PrivateKeyDer<'static>> {
    let pem = read(path)?;
    // The error of the parser can quote a line of the key.
    PrivateKeyDer::from_pem_slice(&pem).map_err(|_| {
        if String::from_utf8_lossy(&pem).contains("ENCRYPTED") {
            invalid("the key has a password; remove it with `openssl pkey`")
        } else {
            invalid("the file has no private key; expected PEM, with a line -----BEGIN PRIVATE KEY-----")
        }
    })
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    Ok(plain_pem(&renewal::read(path)?))
}

fn configure(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    certificate: &Path,
) -> io::Result<ServerConfig> {
    let builder = ServerConfig::builder_with_provider(Arc::new(default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?;
    let mut config = builder.with_no_client_auth().with_single_cert(chain, key).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => {
            invalid(&format!("it does not belong to the first certificate in {}", certificate.display()))
        }
        _ => invalid("the key is not supported; use RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"),
    })?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

fn invalid(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}
