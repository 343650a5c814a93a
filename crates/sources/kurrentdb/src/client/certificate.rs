//! Reads the expiry date of the certificate that a node presents to new connections.

use std::net::SocketAddr;
use std::sync::Arc;

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode as _, SliceReader, Tag};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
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
            let not_after = stream.get_ref().1.peer_certificates()?.first().and_then(|first| not_after(first).ok());
            // The node would log an error for a connection that ends without a closing message.
            let _ = stream.shutdown().await;
            not_after
        };
        timeout(TIMEOUT / 3 * 2, read).await.ok()?
    }
}

/// Returns the expiry date of an X.509 certificate in DER, in seconds since 1970.
fn not_after(certificate: &[u8]) -> der::Result<u64> {
    let mut certificate = open_sequence(&mut SliceReader::new(certificate)?)?;
    let mut fields = open_sequence(&mut certificate)?;
    // The version is optional.
    if Tag::peek(&fields)?.is_context_specific() {
        AnyRef::decode(&mut fields)?;
    }
    for _ in ["serial number", "signature algorithm", "issuer"] {
        AnyRef::decode(&mut fields)?;
    }
    let mut validity = open_sequence(&mut fields)?;
    let _not_before = AnyRef::decode(&mut validity)?;
    let not_after = match Tag::peek(&validity)? {
        Tag::UtcTime => UtcTime::decode(&mut validity)?.to_unix_duration(),
        _ => GeneralizedTime::decode(&mut validity)?.to_unix_duration(),
    };
    Ok(not_after.as_secs())
}

/// Returns a reader for the content of the next element.
fn open_sequence<'a>(reader: &mut SliceReader<'a>) -> der::Result<SliceReader<'a>> {
    SliceReader::new(AnyRef::decode(reader)?.value())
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

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn reads_the_expiry_date_in_both_notations() {
        // Certificates have years of two digits up to 2049.
        for (year, seconds) in [(2026, 1_797_897_600), (2049, 2_523_744_000), (2051, 2_586_816_000)] {
            let mut params = CertificateParams::new(["node1".to_owned()]).expect("parameters");
            params.not_after = date_time_ymd(year, 12, 22);
            let certificate = params.self_signed(&KeyPair::generate().expect("a key")).expect("a certificate");
            assert_eq!(not_after(certificate.der()), Ok(seconds), "{year}");
            assert!(not_after(&certificate.der()[..100]).is_err(), "truncated");
        }
        assert!(not_after(b"").is_err());
    }
}
