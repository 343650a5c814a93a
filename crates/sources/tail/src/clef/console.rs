//! KurrentDB's plain console format: `[ 4022, 3,06:28:54.215,FTL] Context    Message`, followed by an exception.

use std::borrow::Cow;
use std::sync::LazyLock;

use chrono::{DateTime, TimeDelta, Utc};
use regex::Regex;
use serde_json::{Map, Value};
use tidegate_event::{LogRecord, Resource};

use crate::level;
use crate::time::Times;

/// The width of the column with the logger's name. Versions up to 23.10 do not have it.
const CONTEXT_WIDTH: usize = 30;
/// The most bytes of the part in brackets, including colours.
const LONGEST_HEAD: usize = 256;
/// The offset of each time zone is a multiple of this, in seconds.
const ZONE_STEP: i64 = 15 * 60;

static HEAD: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?-u)^\[ *(\d+), *(\d+),(\d\d:\d\d:\d\d\.\d{3}),([A-Z]{3})\] ?").ok());
/// The server uses colours on a terminal.
static COLOUR: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"(?-u)\x1B\[[\d;]*m").ok());
static EXCEPTION: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?m-u)\n\w+\.[\w.+`]*(?:Exception|Error)[\w.+`\[\],]*(?::| \(|$)").ok());
/// The properties that detectors read. Up to 23.10, texts have quotes.
static PROPERTIES: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let messages = [
        r"^Retrying \S+ Attempt (?<Attempt>[0-9]+)/",
        r#"^Checkpoint size for the Projection "?(?<projectionName>.+?)"? is greater .* is (?<stateSize>[0-9.,]+) MB"#,
        r#"^A non-recoverable error has occurred in persistent subscription "?(?<subscriptionId>.+?::.+?)"? : "#,
    ];
    messages.into_iter().filter_map(|message| Regex::new(message).ok()).collect()
});
const NUMBERS: [&str; 2] = ["Attempt", "stateSize"];

/// Returns whether `line` starts a record in this format.
#[inline]
pub(crate) fn is_first_line(line: &[u8]) -> bool {
    let start = || String::from_utf8_lossy(line.get(..LONGEST_HEAD).unwrap_or(line));
    matches!(line.first(), Some(b'[' | 0x1B))
        && HEAD.as_ref().is_some_and(|head| head.is_match(&without_colours(&start())))
}

/// Returns whether `line` belongs to the console record before it.
pub(crate) fn continues(line: &[u8]) -> bool {
    // .NET itself reports a crash. `min_level` must not skip that together with the last record.
    let other_starts = ["{\"@t\"", "Unhandled exception", "Out of memory", "Stack overflow", "Fatal error"];
    !is_first_line(line) && !other_starts.iter().any(|start| line.starts_with(start.as_bytes()))
}

/// Parses the lines of a record. Its date follows from `at`, the time of reading.
pub(super) fn parse(text: &str, resource: &Resource, times: &Times, at: DateTime<Utc>) -> Option<LogRecord> {
    let text = without_colours(text).replace("\r\n", "\n");
    let (head, [process, thread, time, level]) = HEAD.as_ref()?.captures(&text)?.extract();
    let (context, rest) = split_context(text.get(head.len()..)?);
    let exception_start = EXCEPTION.as_ref()?.find(rest).map_or(rest.len(), |found| found.start());
    let (message, exception) = rest.split_at_checked(exception_start)?;

    let mut fields = properties(message);
    fields.insert("ProcessId".to_owned(), Value::Number(process.parse().ok()?));
    fields.insert("ThreadId".to_owned(), Value::Number(thread.parse().ok()?));
    if !context.is_empty() {
        fields.insert("SourceContext".to_owned(), context.into());
    }
    let mut record = LogRecord::new(resource.clone(), message.trim_end(), times.parse_time_of_day(time, at)?);
    record.level = level::parse(level);
    record.exception = (!exception.is_empty()).then(|| exception.trim().to_owned());
    Some(record.with_fields(fields))
}

/// Corrects the time zone of a record, given the time at which the container runtime received it.
pub(crate) fn correct_zone(logged: DateTime<Utc>, received: DateTime<Utc>) -> DateTime<Utc> {
    let steps = ((received - logged).num_seconds() + ZONE_STEP / 2).div_euclid(ZONE_STEP);
    logged.checked_add_signed(TimeDelta::seconds(steps * ZONE_STEP)).unwrap_or(received)
}

fn without_colours(text: &str) -> Cow<'_, str> {
    COLOUR.as_ref().map_or(Cow::Borrowed(text), |colour| colour.replace_all(text, ""))
}

/// Returns the logger's name, which can be empty, and the text after it.
fn split_context(text: &str) -> (&str, &str) {
    let is_in_name = |letter: char| letter.is_ascii_alphanumeric() || "_-+`<>[]".contains(letter);
    let name = text.split(|letter| !is_in_name(letter)).next().unwrap_or_default();
    match text.split_at_checked(name.len().max(CONTEXT_WIDTH) + 1) {
        Some((column, rest)) if column.trim_end() == name => (name, rest),
        _ => ("", text.trim_start_matches(' ')),
    }
}

fn properties(message: &str) -> Map<String, Value> {
    let Some((regex, captures)) = PROPERTIES.iter().find_map(|regex| Some((regex, regex.captures(message)?))) else {
        return Map::new();
    };
    let property = |name: &str| {
        let text = captures.name(name)?.as_str();
        // The server formats numbers by its locale.
        let value =
            if NUMBERS.contains(&name) { Value::Number(text.replace(',', ".").parse().ok()?) } else { text.into() };
        Some((name.to_owned(), value))
    };
    regex.capture_names().flatten().filter_map(property).collect()
}
