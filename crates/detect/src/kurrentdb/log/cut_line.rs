//! Reads the start of a fatal line that a full volume has cut off. The source cannot parse it, and passes it on as text.

use serde::de::IgnoredAny;
use tidegate_event::{LogLevel, LogRecord};

/// The start of each JSON line of the server.
const START: &str = r#"{"@t":"#;

/// Returns the record with the message and the exception that a cut fatal line still has; `None` for any other line.
pub(super) fn restore(record: &LogRecord) -> Option<LogRecord> {
    let line = &record.message;
    if !line.starts_with(START) {
        return None;
    }
    // A whole line that has stayed text is from another program.
    if text(line, "@l")? != "Fatal" || serde_json::from_str::<IgnoredAny>(line).is_ok() {
        return None;
    }
    let message = text(line, "@m").or_else(|| text(line, "@mt"))?;
    let mut restored = record.clone();
    (restored.message, restored.level) = (message, Some(LogLevel::Fatal));
    restored.exception = text(line, "@x");
    Some(restored)
}

/// Returns the string of a field, as far as the line has it. The quotes in a string are escaped, so none of it matches a key.
fn text(line: &str, key: &str) -> Option<String> {
    let (_, rest) = line.split_once(&format!(r#""{key}":"#))?;
    let first = |json: &str| serde_json::Deserializer::from_str(json).into_iter::<String>().next()?.ok();
    // The cut can be inside an escape, of which a surrogate pair is the longest.
    let ends = (rest.len().saturating_sub(12)..=rest.len()).rev();
    first(rest).or_else(|| ends.filter_map(|end| rest.get(..end)).find_map(|start| first(&format!("{start}\""))))
}
