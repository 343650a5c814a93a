//! The output of `journalctl -o json`, which has a list of bytes for a text with control characters or invalid UTF-8,
//! and a list of values for a repeated field.

use serde_json::{Map, Value};
use tidegate_event::LogFlag;

use crate::decode::decode;

/// Returns `line` with strings for its lists of bytes, and one string in the field `message`.
///
/// Returns `None` for other programs' lines, whose lists of numbers are not texts.
pub(super) fn with_texts(line: &str, message: &str, flag: &mut Option<LogFlag>) -> Option<String> {
    if message != "MESSAGE" && !line.contains("\"__REALTIME_TIMESTAMP\"") {
        return None;
    }
    let mut entry: Map<String, Value> = serde_json::from_str(line).ok()?;
    for value in entry.values_mut() {
        decode_bytes(value, flag);
    }
    if let Some(value) = entry.get_mut(message)
        && let Some(lines) = value.as_array().and_then(|all| all.iter().map(Value::as_str).collect::<Option<Vec<_>>>())
    {
        *value = Value::String(lines.join("\n"));
    }
    Some(Value::Object(entry).to_string())
}

fn decode_bytes(value: &mut Value, flag: &mut Option<LogFlag>) {
    let Value::Array(items) = value else { return };
    let bytes: Option<Vec<u8>> = items.iter().map(|item| u8::try_from(item.as_u64()?).ok()).collect();
    if let Some(bytes) = bytes {
        let (text, invalid) = decode(&bytes);
        *flag = flag.take().or(invalid);
        // A terminal ends each line with CRLF, and the journal removes only the LF.
        *value = Value::from(text.trim_end_matches(['\r', '\n']));
    } else {
        for item in items {
            decode_bytes(item, flag);
        }
    }
}
