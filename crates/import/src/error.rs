//! The error type.

use crate::toml::printable;

pub(crate) type Result<T> = std::result::Result<T, ImportError>;

/// An error in the file to import. The message contains no secrets.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct ImportError {
    kind: ImportErrorKind,
    message: String,
}

/// The kind of an [`ImportError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ImportErrorKind {
    /// The file is not one YAML document in UTF-8 or UTF-16.
    Syntax,
    /// A key is missing or has an invalid value.
    Invalid,
    /// The file or the result is too large.
    Limit,
}

impl ImportError {
    pub(crate) fn new(kind: ImportErrorKind, message: &str) -> Self {
        Self { kind, message: printable(message) }
    }

    pub(crate) fn at(kind: ImportErrorKind, line: usize, message: &str) -> Self {
        Self::new(kind, &format!("line {line}: {message}"))
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> ImportErrorKind {
        self.kind
    }
}

/// Shortens a text from the file for use in a message.
pub(crate) fn excerpt(text: &str) -> String {
    text.char_indices().nth(200).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}
