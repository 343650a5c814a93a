use std::error::Error;
use std::io;

use hyper_util::client::legacy;

use crate::{TransportError, TransportErrorKind, tls};

/// The reason why a request has no complete response.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error(transparent)]
    Invalid(#[from] http::Error),
    #[error(transparent)]
    Request(#[from] legacy::Error),
    #[error(transparent)]
    Body(#[from] hyper::Error),
    #[error("operation timed out")]
    Timeout,
}

impl Failure {
    /// Converts the failure of a request to `peer`.
    pub(super) fn into_error(self, peer: &str, has_authorities: bool) -> TransportError {
        let is_timeout = self
            .causes()
            .filter_map(|cause| cause.downcast_ref::<io::Error>())
            .any(|cause| cause.kind() == io::ErrorKind::TimedOut);
        let (kind, context) = match &self {
            Self::Invalid(_) => (TransportErrorKind::Invalid, format!("the request to {peer} is invalid")),
            Self::Request(error) if error.is_connect() => match tls::failure(error) {
                Some(rustls::Error::InvalidCertificate(_)) if has_authorities => {
                    (TransportErrorKind::Certificate, format!("the certificate of {peer} is not trusted"))
                }
                Some(rustls::Error::InvalidCertificate(_)) => {
                    let cause = "this machine has no certificate authorities (install ca-certificates)";
                    (TransportErrorKind::Certificate, format!("cannot verify the certificate of {peer}: {cause}"))
                }
                _ if is_timeout => (TransportErrorKind::Unreachable, format!("no connection to {peer} in time")),
                Some(_) => (TransportErrorKind::Unreachable, format!("the TLS handshake with {peer} failed")),
                None => (TransportErrorKind::Unreachable, format!("no connection to {peer}")),
            },
            Self::Request(_) | Self::Body(_) if !is_timeout => {
                (TransportErrorKind::Interrupted, format!("no complete response from {peer}"))
            }
            _ => (TransportErrorKind::TimedOut, format!("no complete response from {peer} in time")),
        };
        let cause = self.causes().last().map(ToString::to_string).unwrap_or_default();
        TransportError::new(kind, context).with_source(Cause(cause))
    }

    /// Returns this error and its sources.
    fn causes(&self) -> impl Iterator<Item = &(dyn Error + 'static)> {
        std::iter::successors(Some(self as &dyn Error), |&error| error.source())
    }
}

/// The message of the innermost error. The others only add that a request failed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Cause(String);
