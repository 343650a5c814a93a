use std::error::Error;
use std::fmt;
use std::sync::Arc;

/// An error of a store.
#[derive(Debug, Clone, thiserror::Error)]
pub struct StoreError {
    kind: StoreErrorKind,
    context: String,
    may_have_applied: bool,
    #[source]
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kind of a [`StoreError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum StoreErrorKind {
    /// The disk is full, or the store has reached its size limit.
    #[error("storage full")]
    Full,
    /// The device or the network failed.
    #[error("I/O error")]
    Io,
    /// Stored data is missing or does not match its checksum.
    #[error("damaged")]
    Damaged,
    /// The storage is read-only, or the process lacks the permission.
    #[error("access denied")]
    Denied,
    /// The store is open in another process.
    #[error("in use")]
    InUse,
    /// The files of the store were deleted or replaced while it was open.
    #[error("deleted or replaced")]
    Replaced,
    /// The request or the stored format is not supported; a retry cannot succeed.
    #[error("invalid")]
    Invalid,
    /// Another agent has taken over a shared store, or the store has lost confirmed saves. The state must be loaded again.
    #[error("fenced")]
    Fenced,
}

impl StoreError {
    /// Creates an error. `context` names the operation that failed, such as "appending to the journal". For
    /// [`Invalid`](StoreErrorKind::Invalid), it describes the problem.
    pub fn new(kind: StoreErrorKind, context: impl Into<String>) -> Self {
        Self { kind, context: context.into(), may_have_applied: false, source: None }
    }

    /// Declares that a save may have taken effect, such as when the response to its commit was lost.
    pub fn with_unknown_result(self) -> Self {
        Self { may_have_applied: true, ..self }
    }

    /// Returns whether the [result is unknown](Self::with_unknown_result).
    pub fn may_have_applied(&self) -> bool {
        self.may_have_applied
    }

    /// Adds the cause.
    pub fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Arc::new(source));
        self
    }

    /// Returns the operation that failed.
    pub fn context(&self) -> &str {
        &self.context
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> StoreErrorKind {
        self.kind
    }
}

/// Omits the kind `Invalid`, whose context already describes the problem.
impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            StoreErrorKind::Invalid => f.write_str(&self.context),
            kind => write!(f, "{}: {kind}", self.context),
        }
    }
}
