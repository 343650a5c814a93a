use std::error::Error;
use std::sync::Arc;

use tidegate_store::{StoreError, StoreErrorKind};

/// An error of the router.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{context}: {kind}")]
pub struct RouterError {
    kind: RouterErrorKind,
    context: String,
    #[source]
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kind of a [`RouterError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum RouterErrorKind {
    /// The name is invalid or already in use.
    #[error("invalid name")]
    InvalidName,
    /// The mute has no criteria, or its times are invalid.
    #[error("invalid mute")]
    InvalidMute,
    /// An issue was published, or an alert has no labels.
    #[error("invalid event")]
    InvalidEvent,
    /// The sink accepts none of the events to which the integration subscribes.
    #[error("invalid subscription")]
    InvalidSubscription,
    /// There is no such integration, resource, issue, mute or record.
    #[error("not found")]
    NotFound,
    /// The integration was removed and still finishes its deliveries; try again.
    #[error("deliveries are still running")]
    Busy,
    /// Stored data cannot be read.
    #[error("the state cannot be read")]
    Unreadable,
    /// A store failed.
    #[error("the store failed")]
    Store,
    /// The router does not run.
    #[error("the router does not run")]
    Stopped,
    /// The handle was used, but the router was not started.
    #[error("the router does not run")]
    NotStarted,
    /// There are too many alerts or mutes.
    #[error("the limit is reached")]
    Full,
    /// The acknowledgement has no author, or has ended.
    #[error("invalid acknowledgement")]
    InvalidAcknowledgement,
    /// The router has lost its lease on a shared state, and has stopped without delivering or saving.
    #[error("the lease is lost")]
    Fenced,
    /// The issue is still measured or reported, so a person cannot close it.
    #[error("nothing was closed")]
    NotStale,
    /// The router has stopped, and an integration has not delivered all its events.
    #[error("not everything was delivered")]
    Undelivered,
    /// A service has not accepted the close of an alert.
    #[error("alerts are still open")]
    AlertsOpen,
}

impl RouterError {
    #[doc(hidden)]
    pub fn new(kind: RouterErrorKind, context: impl Into<String>) -> Self {
        Self { kind, context: context.into(), source: None }
    }

    pub(crate) fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Arc::new(source));
        self
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> RouterErrorKind {
        self.kind
    }
}

/// Converts the error of a store.
pub fn store_error(context: impl Into<String>, error: StoreError) -> RouterError {
    let kind = match error.kind() {
        StoreErrorKind::Damaged => RouterErrorKind::Unreadable,
        StoreErrorKind::Fenced => RouterErrorKind::Fenced,
        _ => RouterErrorKind::Store,
    };
    RouterError::new(kind, context).with_source(error)
}
