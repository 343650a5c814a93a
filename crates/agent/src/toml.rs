//! Writes the values of a configuration file.

use serde_json::Value;
use tidegate::sinks::console::escape_json;

/// Formats a string, number, boolean or array of them.
///
/// Their JSON is valid TOML once all control characters are escaped.
pub(crate) fn format_value(value: &Value) -> String {
    escape_json(value.to_string())
}

/// Quotes a string.
pub(crate) fn quote(text: &str) -> String {
    format_value(&text.into())
}
