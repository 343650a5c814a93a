//! Joins the parts of a container's lines, and stack traces to their first line.
//!
//! The joiner keeps no state: it consumes lines only when their records are complete. So a cursor never points into a
//! record, and a restart reads all of its parts again.

use chrono::{DateTime, TimeDelta, Utc};
use smallvec::SmallVec;
use tidegate_event::{LogFlag, LogRecord};

use super::container::Part;
use super::stack_trace::is_stack_trace;
use super::{End, Line, Parsed, Parser, find_line, truncate};
use crate::clef::console;
use crate::decode::{LENGTH_LIMIT, decode, mark_truncated, with_flag};

/// The longest time for which a split line delays the lines of the other stream, by the clock of the runtime.
const DELAY_LIMIT: TimeDelta = TimeDelta::seconds(5);

/// Joins lines and passes them to the parser of their format.
pub(crate) struct Joiner {
    pub(super) format: Parser,
    pub(super) has_container_logs: bool,
    joins_stack_traces: bool,
}

/// The text of a record, as far as it was read.
struct Draft<'a> {
    joined: Part<'a>,
    /// The length of the first line, if others follow.
    first_line: Option<usize>,
}

impl Joiner {
    pub(crate) fn new(format: Parser, has_container_logs: bool, joins_stack_traces: bool) -> Self {
        Self { format, has_container_logs, joins_stack_traces }
    }

    /// Parses the first record as [`Parser::next`], and those of the other stream between its parts.
    pub(super) fn next(&mut self, bytes: &[u8], end: End, at: DateTime<Utc>) -> Option<Parsed> {
        let mut has_several_lines = self.joins_stack_traces || matches!(self.format, Parser::Text(_));
        let mut drafts = SmallVec::<[Draft<'_>; 1]>::new();
        let mut consumed = 0;
        let mut partial_lines = 0;
        let mut is_too_long = false;
        while consumed == 0 || partial_lines > 0 || has_several_lines {
            let rest = bytes.get(consumed..)?;
            let line = match find_line(rest, end != End::Open) {
                Some(Line::TooLong) if consumed == 0 => return Some(self.parse_start(bytes, at)),
                Some(Line::Complete(line)) if consumed == 0 || consumed + line.with_end <= LENGTH_LIMIT => line,
                None if bytes.len() <= LENGTH_LIMIT => {
                    let is_over = end == End::Abandoned || (end == End::Settled && partial_lines == 0);
                    if consumed > 0 && is_over {
                        break;
                    }
                    return None;
                }
                _ => {
                    is_too_long = true;
                    break;
                }
            };
            let part = self.part(rest.get(..line.length)?);
            let is_late = drafts.first().is_some_and(|first| first.is_long_before(&part));
            let is_partial = part.is_partial;
            match drafts.iter_mut().rfind(|draft| draft.joined.stream == part.stream) {
                _ if is_late => break,
                Some(draft) if draft.joined.is_partial => {
                    partial_lines -= 1;
                    draft.append(&part);
                }
                Some(draft) if self.continues(draft, &part.text) => draft.append_line(&part),
                _ if consumed > 0 && partial_lines == 0 => break,
                _ => drafts.push(Draft { joined: part, first_line: None }),
            }
            has_several_lines = has_several_lines || self.format.is_console(&drafts.first()?.joined.text);
            partial_lines += usize::from(is_partial);
            consumed += line.with_end;
        }
        // A single line can be sent again when it is complete. With others, these would be repeated too.
        let is_incomplete = partial_lines > 0 && consumed == bytes.len() && drafts.len() == 1;
        let mut records = drafts.iter().filter_map(|draft| {
            let record = self.parse(draft, at)?;
            Some(if is_too_long && draft.joined.is_partial { mark_truncated(record) } else { record })
        });
        let first = Parsed::new(consumed, records.next());
        Some(Parsed { others: records.collect(), is_incomplete, ..first })
    }

    fn part<'a>(&self, line: &'a [u8]) -> Part<'a> {
        let part = if self.has_container_logs { Part::parse(line) } else { None };
        part.unwrap_or_else(|| Part::plain(line))
    }

    /// Returns whether `line` belongs to the record before it.
    fn continues(&self, record: &Draft<'_>, line: &[u8]) -> bool {
        if self.format.is_console(&record.joined.text) {
            return console::continues(line);
        }
        matches!(&self.format, Parser::Text(text) if !text.is_first(line))
            || (self.joins_stack_traces && is_stack_trace(line))
    }

    /// Parses the start of a line that is too long.
    fn parse_start(&mut self, bytes: &[u8], at: DateTime<Utc>) -> Parsed {
        let start = truncate(bytes);
        let part = self.part(start);
        Parsed { bytes: start.len(), ..self.format.parse_start(&part.text, part.time.unwrap_or(at)) }
    }

    /// Returns the record, or `None` if it is blank or below the minimum level.
    fn parse(&mut self, draft: &Draft<'_>, at: DateTime<Utc>) -> Option<LogRecord> {
        let text = &*draft.joined.text;
        if text.trim_ascii().is_empty() {
            return None;
        }
        let at = draft.joined.time.unwrap_or(at);
        let is_console = self.format.is_console(text);
        let mut record = match draft.first_line {
            None => self.format.parse(text, at),
            Some(_) if is_console || matches!(self.format, Parser::Text(_)) => {
                self.format.parse(text.trim_ascii_end(), at)
            }
            Some(length) => {
                let (first, trace) = text.split_at_checked(length)?;
                self.parse_with_trace(first, trace.get(1..)?.trim_ascii_end(), at)
            }
        }?;
        if draft.joined.time.is_some() {
            record.flags.remove(&LogFlag::NoTime);
            if is_console {
                record.at = console::correct_zone(record.at, at);
            }
        }
        Some(record)
    }

    /// Parses a line of a JSON format, and adds the stack trace after it.
    fn parse_with_trace(&mut self, first: &[u8], trace: &[u8], at: DateTime<Utc>) -> Option<LogRecord> {
        let record = if first.trim_ascii().is_empty() { None } else { self.format.parse(first, at) };
        if trace.is_empty() {
            return record;
        }
        // The trace can be that of a crash, so it is not skipped with a line below the minimum level.
        let Some(mut record) = record else { return self.format.parse(trace, at) };
        let is_unparsed = record.flags.contains(&LogFlag::Unparsed);
        let text = if is_unparsed { &mut record.message } else { record.exception.get_or_insert_default() };
        if !text.is_empty() {
            text.push('\n');
        }
        let (trace, flag) = decode(trace);
        text.push_str(&trace);
        Some(with_flag(record, flag))
    }
}

impl Draft<'_> {
    fn append(&mut self, part: &Part<'_>) {
        self.joined.text.to_mut().extend_from_slice(&part.text);
        self.joined.is_partial = part.is_partial;
    }

    fn append_line(&mut self, part: &Part<'_>) {
        self.first_line.get_or_insert(self.joined.text.len());
        self.joined.text.to_mut().push(b'\n');
        self.append(part);
    }

    /// Returns whether `part` belongs to another stream and was written more than [`DELAY_LIMIT`] later.
    fn is_long_before(&self, part: &Part<'_>) -> bool {
        let delay = self.joined.time.zip(part.time).map(|(first, later)| later - first);
        part.stream != self.joined.stream && delay.is_some_and(|delay| delay > DELAY_LIMIT)
    }
}
