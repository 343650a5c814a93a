//! Reads the expiry date of the certificate that a node presents to new connections.

use std::net::SocketAddr;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use tidegate_http::tls::not_after;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::TIMEOUT;

/// Opens TLS connections to read certificates. They carry no data, so any certificate is accepted, even an expired one.
#[derive(Debug)]
pub(super) struct CertificateReader {
    tls: Arc<ClientConfig>,
}

impl CertificateReader {
    pub(super) fn new(mut tls: ClientConfig) -> Self {
        let verifier = AnyCertificate(Arc::clone(tls.crypto_provider()));
        tls.dangerous().set_certificate_verifier(Arc::new(verifier));
        // A resumed session has no certificate.
        tls.resumption = Resumption::disabled();
        Self { tls: Arc::new(tls) }
    }

    /// Returns the expiry date, in seconds since 1970; `None` if there is no TLS connection in time.
    pub(super) async fn not_after(&self, host: &str, addresses: &[SocketAddr]) -> Option<u64> {
        let read = async {
            let name = ServerName::try_from(host.to_owned()).ok()?;
            let stream = TcpStream::connect(addresses).await.ok()?;
            let mut stream = TlsConnector::from(Arc::clone(&self.tls)).connect(name, stream).await.ok()?;
            let not_after = stream.get_ref().1.peer_certificates()?.first().and_then(|first| not_after(first));
            // The node would log an error for a connection that ends without a closing message.
            let _ = stream.shutdown().await;
            not_after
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
