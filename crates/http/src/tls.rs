//! TLS configuration with private authorities and client certificates.

mod chain;
mod expiry;
mod files;
mod hints;
mod verified;
mod verifier;

use std::error::Error;
use std::io;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};

pub use self::chain::{Authorities, Expiry};
pub use self::expiry::not_after;
pub use self::files::from_files;
pub use self::hints::CertificateHints;
pub(crate) use self::hints::{Hints, is_about_client_certificate};
use self::verifier::SelfSigned;
use crate::{TransportError, TransportErrorKind};

/// The end of the error for a server that has never responded to plain HTTP.
#[doc(hidden)]
pub const TRY_HTTPS: &str = "; if the port uses TLS, the URL must begin with https://";

/// The ASCII bytes that UTF-16 and quoting add to a PEM file.
const NOT_IN_PEM: [u8; 3] = [0, b'"', b'\''];

/// A TLS client configuration.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Tls {
    /// The configuration for rustls, with ring as the cryptography provider.
    pub config: ClientConfig,
    /// Whether this machine has certificate authorities. Without any, no certificate is trusted.
    pub has_authorities: bool,
    /// The trusted authorities.
    pub authorities: Authorities,
}

/// A client certificate, in PEM.
#[derive(Clone, Copy)]
pub struct Identity<'a> {
    /// The certificate, followed by its intermediate certificates.
    pub certificates: &'a [u8],
    /// The private key.
    pub key: &'a [u8],
}

impl std::fmt::Debug for Identity<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Identity(***)")
    }
}

/// Configures TLS 1.2 and 1.3 with the machine's certificate authorities and those in `authorities` (PEM, may be empty).
/// A self-signed certificate among them is trusted for its own names, until it expires.
/// `identity` is presented to services that request a client certificate.
///
/// # Errors
/// [`Invalid`](TransportErrorKind::Invalid) if a certificate or key is invalid, or the two do not match.
pub fn configure(authorities: &[u8], identity: Option<Identity<'_>>) -> Result<Tls, TransportError> {
    build(authorities, identity, false)
}

/// Like [`configure`], but a certificate from `authorities` is valid for any name. One from the machine's is not.
///
/// # Errors
/// As for [`configure`].
pub fn configure_for_any_name(authorities: &[u8], identity: Option<Identity<'_>>) -> Result<Tls, TransportError> {
    build(authorities, identity, true)
}

fn build(authorities: &[u8], identity: Option<Identity<'_>>, any_name: bool) -> Result<Tls, TransportError> {
    let extra = certificates(authorities)?;
    let authorities = Authorities(chain::Configured::Fixed(extra.as_slice().into()));
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| invalid("cannot set up TLS").with_source(error))?;
    // Without authorities, plain HTTP to this machine still works, and HTTPS reports what is missing.
    let (builder, has_authorities) = if let Some(verifier) = SelfSigned::new(extra, any_name, &provider) {
        // rustls calls every verifier but its own `dangerous`; this one is based on the operating system's.
        (builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)), true)
    } else {
        (builder.with_root_certificates(RootCertStore::empty()), false)
    };
    let config = match identity {
        None => builder.with_no_client_auth(),
        Some(identity) => {
            let key = certified_key(identity, &provider)?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key)))
        }
    };
    Ok(Tls { config, has_authorities, authorities })
}

/// Reads a client certificate and its key. rustls's own check rejects X.509 version 1, which many servers accept.
fn certified_key(identity: Identity<'_>, provider: &CryptoProvider) -> Result<CertifiedKey, TransportError> {
    let key = provider.key_provider.load_private_key(private_key(identity.key)?);
    let key =
        key.map_err(|error| invalid("the private key is invalid or of an unsupported type").with_source(error))?;
    let chain = certificates(identity.certificates)?;
    let is_certified =
        |public: &[u8]| chain.first().is_some_and(|der| der.windows(public.len()).any(|it| it == public));
    if key.public_key().is_some_and(|public| !is_certified(&public)) {
        return Err(invalid("the certificate and its private key do not match"));
    }
    Ok(CertifiedKey::new(chain, key))
}

fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, TransportError> {
    PrivateKeyDer::from_pem_slice(&plain_pem(pem))
        .map_err(|_| invalid("there is no private key; expected PEM, with a line -----BEGIN PRIVATE KEY-----"))
}

/// Returns the TLS error among the causes of `error`. rustls reports errors inside an `io::Error`, whose `source` skips
/// the error it wraps.
pub fn failure<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    std::iter::successors(Some(error), |&error| error.source()).find_map(|error| {
        let mut error = error;
        while let Some(inner) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            error = inner;
        }
        error.downcast_ref::<rustls::Error>()
    })
}

/// Converts a PEM file in UTF-8 or UTF-16 to ASCII, without byte order marks, quotes and indentation.
///
/// It also separates files that were joined without a line break.
pub fn plain_pem(file: &[u8]) -> Vec<u8> {
    // PEM is ASCII, so this needs no decoder, and works for a bundle of files with different encodings.
    let ascii = file.iter().filter(|byte| byte.is_ascii() && !NOT_IN_PEM.contains(byte));
    let text: String = ascii.copied().map(char::from).collect();
    let mut plain = String::with_capacity(text.len());
    for line in text.split_inclusive(['\r', '\n']).map(|line| line.trim_start_matches([' ', '\t'])) {
        if line.starts_with("-----END ") {
            plain += &line.replacen("-----BEGIN ", "\n-----BEGIN ", 1);
        } else {
            plain += line;
        }
    }
    plain.into_bytes()
}

fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TransportError> {
    let mut certificates = Vec::new();
    let mut trial = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(&plain_pem(pem)) {
        let certificate = certificate.map_err(|_| invalid("the certificates are incomplete or not valid PEM"))?;
        trial
            .add(certificate.clone())
            .map_err(|error| invalid("one of the certificates is not a valid authority").with_source(error))?;
        certificates.push(certificate);
    }
    if certificates.is_empty() && !pem.is_empty() {
        return Err(invalid("there is no certificate; expected PEM, with a line -----BEGIN CERTIFICATE-----"));
    }
    Ok(certificates)
}

fn invalid(context: &str) -> TransportError {
    TransportError::new(TransportErrorKind::Invalid, context)
}

#[cfg(test)]
mod tests {
    #[test]
    fn reads_certificates_as_people_join_and_indent_them() {
        let pem = || rcgen::generate_simple_self_signed(["a".to_owned()]).expect("valid").cert.pem();
        let (first, second) = (pem(), pem());
        let prefixed = |prefix: &str| second.lines().flat_map(|line| [prefix, line, "\r\n"]).collect::<String>();
        for (file, count) in [
            (format!("{}{second}", first.trim_end()), 2),
            (format!("{}{}", first.trim_end(), prefixed("    ")), 2),
            (prefixed("\t"), 1),
            (first.clone() + &prefixed("# "), 1),
        ] {
            assert_eq!(super::certificates(file.as_bytes()).expect("valid").len(), count, "{file}");
        }
    }

    #[test]
    fn a_bundle_of_files_with_different_encodings_loses_no_certificate() {
        let pem = rcgen::generate_simple_self_signed(["a".to_owned()]).expect("valid").cert.pem();
        let marked = format!("\u{feff}{pem}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<_>>();
        let files =
            [pem.clone().into_bytes(), marked.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
        for first in &files {
            for second in &files {
                assert_eq!(super::certificates(&[&first[..], second].concat()).expect("valid").len(), 2);
            }
        }
    }
}
