use std::io;
use std::path::Path;
use std::sync::Arc;

/// An error of the status server.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{context}")]
pub struct StatusError {
    kind: StatusErrorKind,
    context: String,
    #[source]
    source: Arc<io::Error>,
}

/// The kind of a [`StatusError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum StatusErrorKind {
    /// The port is in use.
    InUse,
    /// This machine does not have the address.
    NotOurs,
    /// The process lacks the permission to listen at the address.
    NotAllowed,
    /// Another I/O error.
    Io,
    /// The TLS certificate or its key is unreadable or invalid.
    Certificate,
    /// Another agent is unreachable, or has refused the request.
    Peer,
}

impl StatusError {
    pub(crate) fn new(address: impl std::fmt::Display, source: io::Error) -> Self {
        let (kind, why) = match source.kind() {
            io::ErrorKind::AddrInUse => (StatusErrorKind::InUse, "the port is in use; choose another one"),
            io::ErrorKind::AddrNotAvailable => {
                (StatusErrorKind::NotOurs, "this machine does not have that address; use one of its own, or 127.0.0.1")
            }
            io::ErrorKind::PermissionDenied => {
                (StatusErrorKind::NotAllowed, "permission denied; choose a port from 1024")
            }
            _ => (StatusErrorKind::Io, "I/O error"),
        };
        let context = format!("cannot listen at {address}: {why}");
        Self { kind, context, source: Arc::new(source) }
    }

    /// Creates the error for the file of a certificate or key.
    pub(crate) fn file(noun: &str, path: &Path, source: io::Error) -> Self {
        let context = format!("cannot use the TLS {noun} {}", path.display());
        Self { kind: StatusErrorKind::Certificate, context, source: Arc::new(source) }
    }

    /// Creates the error for the certificate authorities of other agents.
    pub(crate) fn authorities(source: impl std::error::Error + Send + Sync + 'static) -> Self {
        let context = "cannot use the certificate authorities for other agents".to_owned();
        Self { kind: StatusErrorKind::Certificate, context, source: Arc::new(io::Error::other(source)) }
    }

    pub(crate) fn peer(address: &str, cause: String) -> Self {
        let context = format!("cannot get the role of the agent at {address}");
        Self { kind: StatusErrorKind::Peer, context, source: Arc::new(io::Error::other(cause)) }
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> StatusErrorKind {
        self.kind
    }
}
