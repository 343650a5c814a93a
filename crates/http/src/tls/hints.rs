//! Describes TLS errors as sentences with a next step.

use rustls::{AlertDescription as Alert, CertificateError, Error};

use super::verifier::webpki_error;

/// The most names of a certificate in a message.
const MAX_NAMES: usize = 8;

/// The facts about a client that the next step depends on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Hints {
    /// The word for the server, if the client has the settings `ca_file`, `client_certificate` and `client_key`.
    pub(crate) peer: Option<&'static str>,
    pub(crate) has_authorities: bool,
}

/// Returns whether the server has ended the handshake because of a missing or invalid client certificate.
pub(crate) fn is_about_client_certificate(error: &Error) -> bool {
    matches!(
        error,
        Error::AlertReceived(
            Alert::BadCertificate
                | Alert::CertificateExpired
                | Alert::CertificateRequired
                | Alert::CertificateRevoked
                | Alert::CertificateUnknown
                | Alert::UnknownCA
                | Alert::UnsupportedCertificate
        )
    )
}

impl Hints {
    pub(crate) fn explain(self, error: &Error) -> String {
        let peer = self.peer.unwrap_or("server");
        let identity = self.choose("the `client_certificate`", "the client certificate");
        let problem = match error {
            Error::InvalidCertificate(error) => {
                let ca_setting = self.peer.map(|_| "`ca_file`");
                let hints =
                    CertificateHints { ca_setting, host_setting: "the URL", has_authorities: self.has_authorities };
                return format!("the {peer}'s certificate {}", hints.explain(error));
            }
            Error::AlertReceived(Alert::CertificateRequired) => self.choose(
                "requires a client certificate; set `client_certificate` and `client_key`",
                "requires a client certificate; use an address that needs none",
            ),
            Error::AlertReceived(Alert::CertificateExpired) => &format!("rejects {identity} as expired; renew it"),
            _ if is_about_client_certificate(error) || matches!(error, Error::AlertReceived(Alert::DecryptError)) => {
                &format!("rejects {identity}; use a valid one from an authority that the {peer} trusts")
            }
            Error::InvalidMessage(_) => self.choose(
                "does not use TLS; if it runs in insecure mode, its URL must begin with http://",
                "does not use TLS; check the port, or use http://",
            ),
            Error::AlertReceived(Alert::UnrecognisedName) => "has no certificate for this host name; check the URL",
            Error::AlertReceived(Alert::HandshakeFailure) => {
                "refuses the handshake; enable TLS 1.3, or TLS 1.2 with ECDHE and AES-GCM, and check whether it requires \
                 a client certificate"
            }
            Error::AlertReceived(Alert::ProtocolVersion | Alert::InsufficientSecurity) | Error::PeerIncompatible(_) => {
                "supports no secure TLS version or cipher; enable TLS 1.3, or TLS 1.2 with ECDHE and AES-GCM"
            }
            Error::AlertReceived(alert) => {
                &format!("ended the connection with TLS alert {}; check its log", u8::from(*alert))
            }
            _ => "sent invalid TLS data; check its log, and any firewall that inspects TLS",
        };
        format!("the {peer} {problem}")
    }

    fn choose(self, with_settings: &'static str, without: &'static str) -> &'static str {
        if self.peer.is_some() { with_settings } else { without }
    }
}

/// The settings that a client's certificate errors refer to.
#[derive(Debug, Clone, Copy)]
pub struct CertificateHints {
    /// The setting for CA certificates, if the client has one.
    pub ca_setting: Option<&'static str>,
    /// The setting that contains the host name.
    pub host_setting: &'static str,
    /// Whether the client trusts any CA.
    pub has_authorities: bool,
}

impl CertificateHints {
    /// Returns the problem and the next step, to follow a subject such as "the certificate".
    pub fn explain(self, error: &CertificateError) -> String {
        let host = self.host_setting;
        let set_ca = |rest: &str, otherwise: &str| {
            self.ca_setting.map_or_else(|| otherwise.to_owned(), |setting| format!("set {setting} {rest}"))
        };
        let problem: &str = match (error, webpki_error(error)) {
            _ if !self.has_authorities => &format!(
                "cannot be verified: this machine has no certificate authorities; {}",
                set_ca("or install ca-certificates", "install ca-certificates")
            ),
            (CertificateError::UnknownIssuer, _) => &format!(
                "is signed by an unknown authority; {}",
                set_ca("to the authority that signed it", "add that authority to those of this machine")
            ),
            (CertificateError::BadSignature, _) => &format!(
                "has a signature that does not match its authority; {}",
                set_ca("to the current authority", "add the current authority to those of this machine")
            ),
            (_, Some(webpki::Error::CaUsedAsEndEntity)) => &format!(
                "is self-signed or that of an authority; {}",
                set_ca("to this certificate", "add it to the authorities of this machine")
            ),
            (CertificateError::Expired | CertificateError::ExpiredContext { .. }, _) => {
                "is expired; renew it or the expired certificate in its chain, or correct this machine's clock"
            }
            (CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. }, _) => {
                "is not valid yet; check the clocks of this machine and of the issuer"
            }
            (CertificateError::NotValidForNameContext { presented, .. }, _) if presented.is_empty() => {
                "has no subject alternative name; reissue it with the host name in `subjectAltName`"
            }
            (CertificateError::NotValidForNameContext { presented, .. }, _) => &format!(
                "is issued for another name than the one in {host}: {}; use one of these, or reissue it",
                names(presented)
            ),
            (CertificateError::NotValidForName, _) => {
                &format!("is issued for another name than the one in {host}; correct {host}, or reissue it")
            }
            (CertificateError::Revoked, _) => "is revoked; replace it",
            (
                CertificateError::UnsupportedSignatureAlgorithmContext { .. }
                | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
                _,
            ) => "uses an unsupported algorithm; reissue it with SHA-256, and RSA 2048 or ECDSA P-256",
            (_, Some(webpki::Error::UnsupportedCertVersion)) => {
                "is not X.509 version 3; reissue it with the host name in `subjectAltName`"
            }
            _ => {
                "is not valid for a TLS server; check its chain and its key usage (`serverAuth`) with `openssl verify \
                 -purpose sslserver`"
            }
        };
        problem.to_owned()
    }
}

/// Lists the names of a certificate, which webpki formats as `DnsName("a")` and `IpAddress(10.0.0.1)`.
fn names(presented: &[String]) -> String {
    let bare = |name: &String| {
        let name = name.split_once('(').map_or(name.as_str(), |(_, name)| name);
        name.trim_matches(['"', ')']).escape_debug().to_string()
    };
    presented.iter().take(MAX_NAMES).map(bare).collect::<Vec<_>>().join(", ")
}
