//! Converts the bytes of a log file to records.

mod container;
mod joiner;
mod journal;
mod json;
mod stack_trace;
mod text;

use chrono::{DateTime, Utc};
use memchr::memchr;
use tidegate_event::{LogRecord, Resource};

pub(crate) use self::container::is_container_log;
pub(crate) use self::joiner::Joiner;
pub(crate) use self::json::JsonParser;
pub(crate) use self::text::{RecordStart, TextParser};
use crate::Clef;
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
        if let Parser::Text(text) = self {
            return text.next(bytes, line, is_final, at);
        }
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
