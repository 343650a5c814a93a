//! The text of errors in issues and in the status.

use std::error::Error;

use tidegate_base::error::{describe, describe_as};
use tidegate_source::SourceError;
use tidegate_store::{StoreError, StoreErrorKind};

/// Describes an error of a store. The system's error says the same as some kinds, so it replaces them.
pub(super) fn store_error_text(error: &StoreError) -> String {
    match error.kind() {
        StoreErrorKind::Full | StoreErrorKind::Io | StoreErrorKind::Denied => {
            with_cause_or_kind(error.context(), error)
        }
        _ => describe(error),
    }
}

/// Describes an error of a source. A cause is more exact than any of its kinds.
pub(super) fn source_error_text(error: &SourceError) -> String {
    with_cause_or_kind(error.context(), error)
}

fn with_cause_or_kind(context: &str, error: &dyn Error) -> String {
    if error.source().is_some() { describe_as(context, error) } else { describe(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_replaces_the_kind() {
        let error = StoreError::new(StoreErrorKind::Full, "writing /state");
        assert_eq!(store_error_text(&error), "writing /state: storage full");
        let error = error.with_source(std::io::Error::other("No space left on device (os error 28)"));
        assert_eq!(store_error_text(&error), "writing /state: no space left on device");
    }
}
