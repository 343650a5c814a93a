//! Trusts self-signed certificates that are marked as authorities, as `openssl req -x509` creates them.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_platform_verifier::Verifier;
use tokio::time::Instant;

/// The time for which new clients share a verifier. It is short, so that a reload reads the machine's authorities again.
const SHARING_TIME: Duration = Duration::from_secs(1);

static RECENT: Mutex<Vec<Recent>> = Mutex::new(Vec::new());

struct Recent {
    verifier: Arc<Verifier>,
    extra: Vec<CertificateDer<'static>>,
    created: Instant,
    /// The last change of the file in `SSL_CERT_FILE`.
    modified: Option<SystemTime>,
}

/// Returns the system's verifier with `extra` authorities; `None` if there is no authority.
///
/// Reading the machine's authorities takes about 8 ms, and a configuration can have hundreds of clients.
pub(super) fn shared(extra: &[CertificateDer<'static>], provider: &Arc<CryptoProvider>) -> Option<Arc<Verifier>> {
    let modified = std::env::var_os("SSL_CERT_FILE").and_then(|path| std::fs::metadata(path).ok()?.modified().ok());
    let mut recent = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
    recent.retain(|one| one.created.elapsed() < SHARING_TIME && one.modified == modified);
    if let Some(one) = recent.iter().find(|one| one.extra == extra) {
        return Some(Arc::clone(&one.verifier));
    }
    let extra = extra.to_vec();
    let roots = [extra.clone(), encoded_authorities()].concat();
    let verifier = Arc::new(Verifier::new_with_extra_roots(roots, Arc::clone(provider)).ok()?);
    recent.push(Recent { verifier: Arc::clone(&verifier), extra, created: Instant::now(), modified });
    Some(verifier)
}

/// Reads the machine's authorities.
pub(super) fn system_authorities() -> Vec<CertificateDer<'static>> {
    [rustls_native_certs::load_native_certs().certs, encoded_authorities()].concat()
}

/// Reads the authorities in `SSL_CERT_FILE` that rustls skips because of their encoding or layout.
fn encoded_authorities() -> Vec<CertificateDer<'static>> {
    let path = std::env::var_os("SSL_CERT_FILE").filter(|path| std::path::Path::new(path).is_file());
    let file = path.and_then(|path| std::fs::read(path).ok()).unwrap_or_default();
    let pem = super::plain_pem(&file);
    if pem == file {
        return Vec::new();
    }
    let known: Vec<_> = CertificateDer::pem_slice_iter(&file).map_while(Result::ok).collect();
    let all = CertificateDer::pem_slice_iter(&pem).map_while(Result::ok);
    all.filter(|one| !known.contains(one) && webpki::anchor_from_trusted_cert(one).is_ok()).collect()
}

/// The system's verifier, which also accepts a server certificate that is itself a trusted authority.
#[derive(Debug)]
pub(super) struct SelfSigned {
    inner: Arc<Verifier>,
    pub(super) configured: Vec<CertificateDer<'static>>,
    /// Whether a certificate from a `configured` authority is valid for any name.
    any_name: bool,
    /// The machine's authorities. Few servers need them here, so they are read on first use.
    system: OnceLock<Vec<CertificateDer<'static>>>,
}

impl SelfSigned {
    pub(super) fn new(inner: Arc<Verifier>, configured: Vec<CertificateDer<'static>>, any_name: bool) -> Self {
        Self { inner, configured, any_name, system: OnceLock::new() }
    }

    /// Verifies a certificate with the configured authorities alone, without its name.
    fn verify_issuer(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(self.configured.iter().cloned());
        let algorithms = rustls::crypto::ring::default_provider().signature_verification_algorithms.all;
        let parsed = ParsedCertificate::try_from(certificate)?;
        match verify_server_cert_signed_by_trust_anchor(&parsed, &roots, intermediates, now, algorithms) {
            Err(Error::InvalidCertificate(error))
                if matches!(webpki_error(&error), Some(webpki::Error::CaUsedAsEndEntity))
                    && self.configured.iter().any(|one| one[..] == certificate[..]) =>
            {
                Ok(())
            }
            result => result,
        }
    }

    fn is_trusted(&self, certificate: &CertificateDer<'_>) -> bool {
        let contains = |trusted: &[CertificateDer<'_>]| trusted.iter().any(|one| one[..] == certificate[..]);
        contains(&self.configured) || contains(self.system.get_or_init(system_authorities))
    }
}

/// Returns the error of webpki for which rustls has no variant.
pub(super) fn webpki_error(error: &CertificateError) -> Option<&webpki::Error> {
    match error {
        CertificateError::Other(other) => other.0.downcast_ref(),
        _ => None,
    }
}

impl ServerCertVerifier for SelfSigned {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.any_name && self.verify_issuer(certificate, intermediates, now).is_ok() {
            return Ok(ServerCertVerified::assertion());
        }
        match self.inner.verify_server_cert(certificate, intermediates, name, ocsp_response, now) {
            // webpki checks the validity period before it reports this error, and the name after it.
            Err(Error::InvalidCertificate(error))
                if matches!(webpki_error(&error), Some(webpki::Error::CaUsedAsEndEntity))
                    && self.is_trusted(certificate) =>
            {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}
