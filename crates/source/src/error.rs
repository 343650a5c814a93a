use std::error::Error;
use std::sync::Arc;

/// A failure to start or read a source.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{context}: {kind}")]
pub struct SourceError {
    kind: SourceErrorKind,
    context: String,
    #[source]
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kinds of [`SourceError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum SourceErrorKind {
    /// The source cannot be reached, times out, or responds with 429 or 5xx. A retry may help.
    #[error("unreachable")]
    Unreachable,
    /// The source rejected the credentials.
    #[error("unauthorized")]
    Unauthorized,
    /// The configuration is invalid, or the machine does not support the source.
    #[error("misconfigured")]
    Misconfigured,
    /// The source returned invalid data.
    #[error("malformed")]
    Malformed,
}

impl SourceError {
    /// Creates an error. `context` names the operation that failed and must not contain a secret.
    pub fn new(kind: SourceErrorKind, context: impl Into<String>) -> Self {
        Self { kind, context: context.into(), source: None }
    }

    /// Sets the underlying error.
    pub fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Arc::new(source));
        self
    }

    /// Returns the operation that failed.
    pub fn context(&self) -> &str {
        &self.context
    }

    /// Returns the kind of failure.
    pub fn kind(&self) -> SourceErrorKind {
        self.kind
    }
}
