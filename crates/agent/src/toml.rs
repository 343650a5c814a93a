//! Writes the values of a configuration file.

use serde_json::Value;
use tidegate::sinks::console::escape_json;

/// Formats a value on one line.
pub(crate) fn format_value(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(format_value).collect::<Vec<_>>().join(",")),
        Value::Object(table) => {
            let entries: Vec<_> =
                table.iter().map(|(key, value)| format!("{} = {}", quote(key), format_value(value))).collect();
            format!("{{ {} }}", entries.join(", "))
        }
        // This JSON is valid TOML once all control characters are escaped.
        _ => escape_json(value.to_string()),
    }
}

/// Quotes a string.
pub(crate) fn quote(text: &str) -> String {
    format_value(&text.into())
}
