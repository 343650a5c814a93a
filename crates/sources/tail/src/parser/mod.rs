//! Converts the bytes of a log file to records.

mod container;
mod joiner;
mod journal;
mod json;
mod stack_trace;
mod text;

use std::sync::LazyLock;

use chrono::{DateTime, Utc};
use memchr::memchr;
use memchr::memmem::Finder;
use serde::de::IgnoredAny;
use tidegate_event::{LogRecord, Resource};

pub(crate) use self::container::is_container_log;
pub(crate) use self::joiner::Joiner;
pub(crate) use self::json::JsonParser;
pub(crate) use self::text::{RecordStart, TextParser};
use crate::Clef;
use crate::clef::{Recognition, console};
use crate::decode::{LENGTH_LIMIT, decode, mark_truncated, with_flag};

pub(crate) enum Parser {
    KurrentDb(Box<Clef>),
    Json(JsonParser),
    Text(TextParser),
    /// One of the others, for the logs of containers or with stack traces.
    Joined(Box<Joiner>),
}

/// The state of a file after the bytes to parse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// More bytes follow, or may follow at any moment.
    Open,
    /// The last line is complete, and its record gets no more lines.
    Settled,
    /// Not even the rest of an incomplete line is expected.
    Abandoned,
}

/// The result of parsing the start of some bytes.
#[derive(Debug, PartialEq)]
pub(crate) struct Parsed {
    /// The number of bytes consumed, including the line end.
    pub(crate) bytes: usize,
    /// `None` for blank lines and those below the minimum level.
    pub(crate) record: Option<LogRecord>,
    /// The line is too long, and the rest of it must be skipped.
    pub(crate) is_truncated: bool,
    /// The records of a container's other stream between the parts of a split line.
    pub(crate) others: Vec<LogRecord>,
    /// The bytes end with a split line whose last part is missing.
    pub(crate) is_incomplete: bool,
}

impl Parsed {
    fn new(bytes: usize, record: Option<LogRecord>) -> Self {
        Self { bytes, record, is_truncated: false, others: Vec::new(), is_incomplete: false }
    }
}

impl Parser {
    /// Prepares the next batch.
    pub(crate) fn begin_batch(&mut self) {
        match self {
            Parser::KurrentDb(clef) => clef.renew_names(),
            Parser::Joined(joiner) => joiner.format.begin_batch(),
            Parser::Json(_) | Parser::Text(_) => {}
        }
    }

    pub(crate) fn has_container_logs(&self) -> bool {
        matches!(self, Parser::Joined(joiner) if joiner.has_container_logs)
    }

    /// Exchanges the state of KurrentDB's parser with that of a file.
    pub(crate) fn swap_recognition(&mut self, recognition: &mut Recognition) {
        match self {
            Parser::KurrentDb(clef) => std::mem::swap(&mut clef.recognition, recognition),
            Parser::Joined(joiner) => joiner.format.swap_recognition(recognition),
            Parser::Json(_) | Parser::Text(_) => {}
        }
    }

    /// Returns whether `text` starts with a record in KurrentDB's console format.
    fn is_console(&self, text: &[u8]) -> bool {
        matches!(self, Parser::KurrentDb(_)) && console::is_first_line(text)
    }

    /// Parses the first record in `bytes`, which start at a line. Returns `None` if the record may be incomplete.
    /// `at`: the time for lines without one.
    pub(crate) fn next(&mut self, bytes: &[u8], end: End, at: DateTime<Utc>) -> Option<Parsed> {
        if let Parser::Joined(joiner) = self {
            return joiner.next(bytes, end, at);
        }
        let is_final = end != End::Open;
        let line = match find_line(bytes, is_final)? {
            Line::TooLong => return Some(self.parse_start(truncate(bytes), at)),
            Line::Complete(line) => line,
        };
        let line = match self {
            Parser::Text(text) => find_record(bytes, line, is_final, |line| !text.is_first(line))?,
            _ if self.is_console(bytes) => find_record(bytes, line, is_final, console::continues)?,
            Parser::KurrentDb(_) => cut_line(bytes.get(..line.length)?).unwrap_or(line),
            _ => line,
        };
        let text = bytes.get(..line.length)?;
        let record = if text.trim_ascii().is_empty() { None } else { self.parse(text, at) };
        Some(Parsed::new(line.with_end, record))
    }

    fn parse(&mut self, line: &[u8], at: DateTime<Utc>) -> Option<LogRecord> {
        match self {
            Parser::KurrentDb(clef) => clef.read_wanted(line, at),
            Parser::Json(json) => json.parse(line, at),
            Parser::Text(text) => text.parse(line, at),
            Parser::Joined(joiner) => joiner.format.parse(line, at),
        }
    }

    /// Parses the start of a line that is too long.
    fn parse_start(&mut self, start: &[u8], at: DateTime<Utc>) -> Parsed {
        let mut record = self.parse(start, at).map(mark_truncated);
        // The JSON parser keeps incomplete lines of any level.
        if let Parser::Json(json) = self {
            record = record.filter(|record| json.levels.includes(record.level));
        }
        Parsed { is_truncated: true, ..Parsed::new(start.len(), record) }
    }
}

enum Line {
    Complete(LineLength),
    /// The line exceeds [`LENGTH_LIMIT`].
    TooLong,
}

/// The length of a line in bytes.
#[derive(Clone, Copy)]
struct LineLength {
    length: usize,
    /// The length with the line end.
    with_end: usize,
}

fn find_line(bytes: &[u8], is_final: bool) -> Option<Line> {
    let searched = bytes.get(..=LENGTH_LIMIT).unwrap_or(bytes);
    match memchr(b'\n', searched) {
        Some(end) => {
            let length = end - usize::from(end > 0 && bytes.get(end - 1) == Some(&b'\r'));
            Some(Line::Complete(LineLength { length, with_end: end + 1 }))
        }
        None if bytes.len() > LENGTH_LIMIT => Some(Line::TooLong),
        None if is_final && !bytes.is_empty() => {
            Some(Line::Complete(LineLength { length: bytes.len(), with_end: bytes.len() }))
        }
        None => None,
    }
}

/// Returns the first part of a line in which KurrentDB has begun another record. It does so after a write to a full volume.
fn cut_line(line: &[u8]) -> Option<LineLength> {
    static START: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(br#"{"@t":"#));
    let length = START.find(line.strip_prefix(b"{")?)? + 1;
    // A property of a whole record can begin in the same way.
    serde_json::from_slice::<IgnoredAny>(line).is_err().then_some(LineLength { length, with_end: length })
}

/// Returns the length of a record with several lines; `None` if it may be incomplete.
fn find_record(
    bytes: &[u8],
    first: LineLength,
    is_final: bool,
    continues: impl Fn(&[u8]) -> bool,
) -> Option<LineLength> {
    let LineLength { mut length, mut with_end } = first;
    loop {
        let rest = bytes.get(with_end..)?;
        if rest.is_empty() && is_final {
            break;
        }
        // A record beyond the limit is split into several.
        match find_line(rest, is_final) {
            // An incomplete line that starts a record completes this one.
            None if with_end + rest.len() <= LENGTH_LIMIT && continues(rest) => return None,
            None | Some(Line::TooLong) => break,
            Some(Line::Complete(line)) => {
                if with_end + line.with_end > LENGTH_LIMIT || !continues(rest.get(..line.length)?) {
                    break;
                }
                // Blank lines at the end of a record are dropped.
                if !rest.get(..line.length)?.trim_ascii().is_empty() {
                    length = with_end + line.length;
                }
                with_end += line.with_end;
            }
        }
    }
    Some(LineLength { length, with_end })
}

/// Returns the start of a long line, without a partial UTF-8 character at the end.
fn truncate(bytes: &[u8]) -> &[u8] {
    let cut = bytes.get(..LENGTH_LIMIT).unwrap_or(bytes);
    let last = cut.iter().rev().take(4).position(|byte| byte & 0xC0 != 0x80);
    match last {
        // The last character has several bytes and may be incomplete.
        Some(back) if cut.len() > back + 1 && cut[cut.len() - 1 - back] >= 0xC0 => &cut[..cut.len() - 1 - back],
        _ => cut,
    }
}

/// Creates the record of an unstructured line.
fn plain(resource: &Resource, line: &[u8], at: DateTime<Utc>) -> LogRecord {
    let (text, flag) = decode(line);
    with_flag(LogRecord::new(resource.clone(), text, at), flag)
}
