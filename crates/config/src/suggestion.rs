//! Suggests the valid name for a misspelt one.

use tidegate_event::text::nearest;

/// Returns `; did you mean `NAME`?` if one of `valid` is similar to `found`.
pub(crate) fn suggestion<'a>(found: &str, valid: impl IntoIterator<Item = &'a str>) -> String {
    nearest(found, valid).map(|name| format!("; did you mean `{name}`?")).unwrap_or_default()
}
