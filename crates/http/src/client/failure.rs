use std::error::Error;
use std::io;

use hyper_util::client::legacy;
use tidegate_base::error::root_cause;

use crate::{TransportError, TransportErrorKind as Kind, tls};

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
        let with_cause =
            |kind, context: String| TransportError::new(kind, context).with_source(Cause(root_cause(&self)));
        match &self {
            Self::Invalid(_) => with_cause(Kind::Invalid, format!("the request to {peer} is invalid")),
            Self::Request(error) if error.is_connect() => match tls::failure(error) {
                Some(rustls::Error::InvalidCertificate(_)) if has_authorities => {
                    with_cause(Kind::Certificate, format!("the certificate of {peer} is not trusted"))
                }
                Some(rustls::Error::InvalidCertificate(_)) => {
                    let cause = "this machine has no certificate authorities (install ca-certificates)";
                    TransportError::new(Kind::Certificate, format!("cannot verify the certificate of {peer}: {cause}"))
                }
                _ if is_timeout => TransportError::new(Kind::Unreachable, format!("no connection to {peer} in time")),
                Some(_) => with_cause(Kind::Unreachable, format!("the TLS handshake with {peer} failed")),
                None => with_cause(Kind::Unreachable, format!("no connection to {peer}")),
            },
            Self::Request(_) | Self::Body(_) if !is_timeout => {
                with_cause(Kind::Interrupted, format!("no complete response from {peer}"))
            }
            _ => TransportError::new(Kind::TimedOut, format!("no complete response from {peer} in time")),
        }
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
