//! Reads the certificate chain that a node presents to new connections.

use std::net::SocketAddr;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use tidegate_http::tls::{Authorities, Expiry, Tls};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::TIMEOUT;

/// The certificate chain of a node.
#[derive(Debug)]
pub(crate) struct Chain {
    /// The certificate that expires first.
    pub(crate) expiry: Expiry,
    /// Whether its CA has left the CA file.
    pub(crate) is_outdated: bool,
}

/// Opens TLS connections to read certificates. They carry no data, so any certificate is accepted, even an expired one.
#[derive(Debug)]
pub(super) struct CertificateReader {
    tls: Arc<ClientConfig>,
    authorities: Authorities,
}

impl CertificateReader {
    pub(super) fn new(tls: Tls) -> Self {
        let Tls { config: mut tls, authorities, .. } = tls;
        let verifier = AnyCertificate(Arc::clone(tls.crypto_provider()));
        tls.dangerous().set_certificate_verifier(Arc::new(verifier));
        // A resumed session has no certificate.
        tls.resumption = Resumption::disabled();
        Self { tls: Arc::new(tls), authorities }
    }

    /// Returns the chain; `None` if there is no TLS connection in time.
    pub(super) async fn read(&self, host: &str, addresses: &[SocketAddr]) -> Option<Chain> {
        let read = async {
            let name = ServerName::try_from(host.to_owned()).ok()?;
            let stream = TcpStream::connect(addresses).await.ok()?;
            let mut stream = TlsConnector::from(Arc::clone(&self.tls)).connect(name.clone(), stream).await.ok()?;
            let chain = stream.get_ref().1.peer_certificates()?;
            let (expiry, is_outdated) =
                (self.authorities.first_expiry(chain), self.authorities.is_outdated(chain, &name));
            // The node would log an error for a connection that ends without a closing message.
            let _ = stream.shutdown().await;
            Some(Chain { expiry: expiry?, is_outdated })
        };
        timeout(TIMEOUT / 3 * 2, read).await.ok()?
    }
}

/// Accepts any certificate, but checks that the node has its private key.
#[derive(Debug)]
struct AnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.0.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.0.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
