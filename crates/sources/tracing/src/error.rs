/// An error in the settings of [`Tracing`](crate::Tracing).
#[derive(Debug, Clone, thiserror::Error)]
#[error("{context}")]
pub struct TracingError {
    kind: TracingErrorKind,
    context: String,
}

/// The kinds of [`TracingError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum TracingErrorKind {
    /// A setting is too small or too large.
    OutOfRange,
    /// The layer does not forward the events that a rule selects.
    UnreachableRule,
}

impl TracingError {
    pub(crate) fn new(kind: TracingErrorKind, context: impl Into<String>) -> Self {
        Self { kind, context: context.into() }
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> TracingErrorKind {
        self.kind
    }
}
