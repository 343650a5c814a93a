//! The text of errors in issues and in the status.

use std::error::Error;

use tidegate_base::error::{describe, describe_as};

/// Describes an error whose message is `context` and its kind. A cause replaces the kind, which it would only repeat.
pub(super) fn error_text(context: &str, error: &dyn Error) -> String {
    if error.source().is_some() { describe_as(context, error) } else { describe(error) }
}

#[cfg(test)]
mod tests {
    use tidegate_store::{StoreError, StoreErrorKind};

    use super::*;

    #[test]
    fn a_cause_replaces_the_kind() {
        let error = StoreError::new(StoreErrorKind::Full, "writing /state");
        assert_eq!(error_text(error.context(), &error), "writing /state: storage full");
        let error = error.with_source(std::io::Error::other("No space left on device (os error 28)"));
        assert_eq!(error_text(error.context(), &error), "writing /state: no space left on device");
    }
}
