use std::error::Error;
use std::fmt;
use std::time::Duration;

use rustls::{AlertDescription, CertificateError};
use tidegate_base::error::root_cause;
use tidegate_http::tls;

/// The reason why there is no response, for alerts. It contains neither the node's name nor a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RequestError {
    pub(crate) kind: RequestErrorKind,
    message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestErrorKind {
    /// There is no connection.
    Connection,
    /// The connection was closed before the response was complete.
    Closed,
    TimedOut,
    /// The TLS handshake failed, often because of a certificate.
    Tls,
    TooLarge,
    /// The password cannot be read.
    Secret,
}

impl RequestError {
    pub(crate) fn new(kind: RequestErrorKind, message: String) -> Self {
        Self { kind, message }
    }

    pub(super) fn from_reqwest(
        error: &reqwest::Error,
        has_authorities: bool,
        connect_timeout: Duration,
        timeout: Duration,
    ) -> Self {
        if let Some(error) = tls::failure(error) {
            return Self::new(RequestErrorKind::Tls, tls_message(error, has_authorities));
        }
        let cause = root_cause(error);
        let (kind, message) = match (error.is_connect(), error.is_timeout()) {
            (true, true) => {
                let seconds = connect_timeout.as_secs_f64();
                (
                    RequestErrorKind::TimedOut,
                    format!("no connection within {seconds} s; a firewall may drop the packets"),
                )
            }
            (true, false) => (RequestErrorKind::Connection, cause),
            (false, true) => {
                (RequestErrorKind::TimedOut, format!("no complete response within {} s", timeout.as_secs_f64()))
            }
            (false, false) if error.is_builder() => (RequestErrorKind::Connection, format!("invalid request: {cause}")),
            (false, false) if is_not_http(error) => (RequestErrorKind::Closed, "the response is not HTTP".to_owned()),
            (false, false) => {
                (RequestErrorKind::Closed, "the connection was closed before the response was complete".to_owned())
            }
        };
        Self::new(kind, message)
    }
}

fn tls_message(error: &rustls::Error, has_authorities: bool) -> String {
    match error {
        rustls::Error::InvalidCertificate(_) if !has_authorities => {
            "the node's certificate cannot be verified: this machine has no certificate authorities; set `ca_file` or \
             install ca-certificates"
                .to_owned()
        }
        rustls::Error::InvalidCertificate(error) => certificate_message(error),
        rustls::Error::AlertReceived(AlertDescription::CertificateRequired) => {
            "the node requires a client certificate; set `client_certificate` and `client_key`".to_owned()
        }
        rustls::Error::AlertReceived(
            alert @ (AlertDescription::BadCertificate
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateUnknown
            | AlertDescription::DecryptError
            | AlertDescription::UnknownCA
            | AlertDescription::UnsupportedCertificate),
        ) => format!("the node rejects the `client_certificate`: {alert:?}"),
        rustls::Error::InvalidMessage(_) => {
            "the node does not use TLS; if it runs in insecure mode, its URL must begin with http://".to_owned()
        }
        other => format!("the TLS handshake failed: {other}"),
    }
}

fn certificate_message(error: &CertificateError) -> String {
    let problem = match error {
        CertificateError::UnknownIssuer => {
            "signed by an unknown authority; set `ca_file` to the authority that signed the nodes' certificates"
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "expired",
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => "not valid yet",
        CertificateError::NotValidForName => "issued for another name than the one in the URL",
        CertificateError::NotValidForNameContext { presented, .. } => {
            &format!("issued for another name than the one in the URL: {}", presented.join(", "))
        }
        CertificateError::Revoked => "revoked",
        other => &format!("not trusted: {other}"),
    };
    format!("the node's certificate is {problem}")
}

fn is_not_http(error: &reqwest::Error) -> bool {
    let causes = std::iter::successors(error.source(), |&error| error.source());
    causes.filter_map(|cause| cause.downcast_ref::<hyper::Error>()).any(hyper::Error::is_parse)
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
