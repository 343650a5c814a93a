/// An error in the settings of [`Metrics`](crate::Metrics).
#[derive(Debug, Clone, thiserror::Error)]
#[error("{context}")]
pub struct MetricsError {
    kind: MetricsErrorKind,
    context: String,
}

/// The kinds of [`MetricsError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum MetricsErrorKind {
    /// A setting is too small or too large.
    OutOfRange,
}

impl MetricsError {
    pub(crate) fn new(kind: MetricsErrorKind, context: impl Into<String>) -> Self {
        Self { kind, context: context.into() }
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> MetricsErrorKind {
        self.kind
    }
}
