/// Invalid data for an event.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind}: {context}")]
pub struct EventError {
    kind: EventErrorKind,
    context: String,
}

impl EventError {
    pub(crate) fn new(kind: EventErrorKind, context: String) -> Self {
        Self { kind, context }
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> EventErrorKind {
        self.kind
    }
}

/// The kinds of [`EventError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EventErrorKind {
    /// A value is NaN or infinite.
    #[error("value is not a finite number")]
    NotFinite,
    /// A text is not a valid JSON object.
    #[error("not a valid JSON object")]
    NotAnObject,
    /// A text is not a valid URL for a link.
    #[error("invalid URL")]
    InvalidUrl,
}
