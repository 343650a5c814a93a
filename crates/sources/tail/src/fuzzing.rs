//! The checks of the fuzzers `clef`, `container` and `template`.
#![allow(clippy::expect_used, reason = "a failed check panics")]

use chrono::DateTime;
use serde_json::Value;
use tidegate_event::{LogFlag, LogRecord, Resource};

use crate::clef::render_without_properties;
use crate::parser::{End, Parser};
use crate::{Clef, Format, JsonNames, Tail};

/// Parses a line of KurrentDB's log.
///
/// # Panics
/// If a valid line loses a field, or an invalid one changes.
pub fn clef(bytes: &[u8]) {
    let record = Clef::new(Resource::new()).read(bytes, DateTime::UNIX_EPOCH);
    let text = String::from_utf8_lossy(bytes);
    if record.flags.contains(&LogFlag::Unparsed) {
        assert_eq!(record.message, text);
    } else if let Ok(Value::Object(object)) = serde_json::from_str(&text) {
        for (name, value) in &record.fields.to_map() {
            // A number beyond an `f64` becomes text. A name with `@` can occur twice: once with its special meaning,
            // and once with a value of another type, which becomes a field.
            let is_expected = object.get(name) == Some(value) || value.is_string() || name.starts_with('@');
            assert!(is_expected, "{name}: {value}");
        }
    }
    let json = serde_json::to_string(&record).expect("a record is JSON");
    assert_eq!(serde_json::from_str::<LogRecord>(&json).expect("a record"), record);
}

/// Parses the log of a container in each format, with and without stack traces.
///
/// # Panics
/// If bytes are left over, a record is not valid, or the records depend on how much of the file was written when it
/// was first read.
pub fn container(bytes: &[u8]) {
    for format in [Format::KurrentDb, Format::Json(JsonNames::default()), Format::Text { start: None }] {
        for joins in [false, true] {
            let tail = Tail::builder().with_path("0.log").with_time_zone("+00:00").with_format(format.clone());
            let tail = tail.with_container_logs(true).with_join_stack_traces(joins).build().expect("valid settings");
            let mut parser = tail.settings().parser();
            let records = read_in_two_steps(&mut parser, bytes, 0);
            assert_eq!(read_in_two_steps(&mut parser, bytes, bytes.len() / 2), records);
            let json = serde_json::to_string(&records).expect("records are JSON");
            serde_json::from_str::<serde::de::IgnoredAny>(&json).expect("valid JSON");
        }
    }
}

/// Reads the first `written` bytes as a file that grows, and then the rest.
fn read_in_two_steps(parser: &mut Parser, bytes: &[u8], written: usize) -> Vec<LogRecord> {
    let mut records = Vec::new();
    let mut consumed = 0;
    for (length, end) in [(written, End::Open), (bytes.len(), End::Abandoned)] {
        while let Some(parsed) = parser.next(&bytes[consumed..length], end, DateTime::UNIX_EPOCH) {
            assert!(parsed.bytes > 0);
            consumed += parsed.bytes;
            records.extend(parsed.record.into_iter().chain(parsed.others));
        }
    }
    assert_eq!(consumed, bytes.len());
    records
}

/// Parses a message template and renders it without properties.
///
/// # Panics
/// If the result differs from the template, except for doubled braces.
pub fn template(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let rendered = render_without_properties(&text);
    if !text.contains("{{") && !text.contains("}}") {
        assert_eq!(rendered, text);
    }
}
