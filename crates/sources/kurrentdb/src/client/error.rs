use std::fmt;

use tidegate_base::error::root_cause;
use tidegate_http::{TransportError, TransportErrorKind, TransportReason};

use super::Request;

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

    pub(super) fn from_transport(error: &TransportError, request: &Request<'_>) -> Self {
        use RequestErrorKind::{Closed, Connection, TimedOut, Tls, TooLarge};
        let (kind, message) = match (error.kind(), error.reason()) {
            (_, Some(TransportReason::Tls)) => (Tls, root_cause(error)),
            (_, Some(TransportReason::ConnectTimeout)) => {
                (TimedOut, "no connection in time; a firewall may drop the packets".to_owned())
            }
            (_, Some(TransportReason::NotHttp)) => (Closed, "the response is not HTTP".to_owned()),
            (TransportErrorKind::Interrupted, _) => {
                (Closed, "the connection was closed before the response was complete".to_owned())
            }
            (TransportErrorKind::TimedOut, _) => {
                (TimedOut, format!("no complete response within {} s", request.timeout.as_secs_f64()))
            }
            (TransportErrorKind::TooLarge, _) => {
                (TooLarge, format!("the response is larger than {} MiB", request.limit >> 20))
            }
            _ => (Connection, root_cause(error)),
        };
        Self::new(kind, message)
    }
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}
