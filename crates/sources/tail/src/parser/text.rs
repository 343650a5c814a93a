use std::sync::LazyLock;

use chrono::{DateTime, Utc};
use regex::bytes::Regex;
use tidegate_event::{LogFlag, LogRecord, Resource};

use super::{Line, find_line, plain};
use crate::level::{self, LevelFilter};
use crate::time::Times;

/// The time at the start of a line, in the formats of most programs. Used without a configured expression.
static LEADING_TIME: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let date = r"\d{4}[-/]\d\d[-/]\d\d[T ]|\d\d\.\d\d\.\d{4} |\d\d[ -][A-Z][a-z]{2}[ -]\d{4} |[A-Z][a-z]{2} [ \d]\d ";
    let time = r"\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z| ?(?:UTC|GMT)| ?[+-]\d\d(?::?\d\d)?)?";
    Regex::new(&format!(r"^(?:\x1B\[[\d;]*m)*\[?(?<time>(?:{date})?{time})\b")).ok()
});

/// Parses text with one or more lines per record.
pub(crate) struct TextParser {
    resource: Resource,
    start: RecordStart,
    times: Times,
    levels: LevelFilter,
}

/// The rule that distinguishes the first line of a record from the following ones.
#[derive(Clone)]
pub(crate) enum RecordStart {
    /// The line is not empty and does not start with a space or tab.
    NotIndented,
    /// The line matches. The groups `time` and `level` set the properties of the record.
    Matches(Regex),
}

impl RecordStart {
    fn is_first(&self, line: &[u8]) -> bool {
        match self {
            Self::NotIndented => !matches!(line.first(), None | Some(b' ' | b'\t' | b'\r')),
            Self::Matches(regex) => regex.is_match(line),
        }
    }

    /// Returns whether records have a level.
    pub(crate) fn has_level(&self) -> bool {
        matches!(self, Self::Matches(regex) if regex.capture_names().flatten().any(|name| name == "level"))
    }
}

impl TextParser {
    pub(crate) fn new(resource: Resource, start: RecordStart, times: Times, levels: LevelFilter) -> Self {
        Self { resource, start, times, levels }
    }

    /// Returns whether `line` starts a record.
    pub(super) fn is_first(&self, line: &[u8]) -> bool {
        self.start.is_first(line)
    }

    /// Parses a record. Returns `None` if it is below the minimum level.
    pub(super) fn parse(&self, text: &[u8], at: DateTime<Utc>) -> Option<LogRecord> {
        let mut record = plain(&self.resource, text, at);
        if record.message.contains('\r') {
            record.message = record.message.replace("\r\n", "\n");
        }
        let regex = match &self.start {
            RecordStart::NotIndented if self.times.format.is_some() => {
                set_time(&mut record, self.times.parse_start(&String::from_utf8_lossy(text), at));
                None
            }
            RecordStart::NotIndented => LEADING_TIME.as_ref(),
            // The whole match counts as a group.
            RecordStart::Matches(regex) => Some(regex).filter(|regex| regex.captures_len() > 1),
        };
        // A `$` in the expression is the end of the first line.
        let first_line = || match find_line(text, false)? {
            Line::Complete(line) => text.get(..line.length),
            Line::TooLong => None,
        };
        if let Some(captures) = regex.and_then(|regex| regex.captures(text).or_else(|| regex.captures(first_line()?))) {
            let group = |name: &str| std::str::from_utf8(captures.name(name)?.as_bytes()).ok();
            if let Some(time) = group("time") {
                set_time(&mut record, self.times.parse(time, at));
            }
            if let Some(name) = group("level") {
                record.level = level::parse(name);
                if record.level.is_none() {
                    self.levels.report_unknown(name);
                }
            }
        }
        self.levels.includes(record.level).then_some(record)
    }
}

fn set_time(record: &mut LogRecord, time: Option<DateTime<Utc>>) {
    match time {
        Some(time) => record.at = tidegate_event::time::truncate(time),
        None => record.flags.extend([LogFlag::NoTime]),
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::LogLevel;

    use super::super::{End, Parser};
    use super::*;
    use crate::decode::LENGTH_LIMIT;
    use crate::time::Zone;

    fn parser(start: RecordStart) -> Parser {
        let times = Times { zone: Zone::parse("+01:00").expect("a zone"), format: None };
        Parser::Text(TextParser::new(Resource::new(), start, times, LevelFilter::new(None)))
    }

    fn parse_all(start: RecordStart, text: &str, is_final: bool) -> (Vec<String>, usize) {
        let mut parser = parser(start);
        let (mut at, mut messages) = (0, Vec::new());
        let end = if is_final { End::Settled } else { End::Open };
        while let Some(parsed) = parser.next(&text.as_bytes()[at..], end, DateTime::UNIX_EPOCH) {
            at += parsed.bytes;
            messages.extend(parsed.record.map(|record| record.message));
        }
        (messages, at)
    }

    #[test]
    fn indented_lines_continue_a_record() {
        let text = "one\n  at x\n\n\tat y\ntwo\r\n at z\r\n\r\nthree\n";
        let (messages, at) = parse_all(RecordStart::NotIndented, text, true);
        assert_eq!(messages, ["one\n  at x\n\n\tat y", "two\n at z", "three"]);
        assert_eq!(at, text.len());

        let (messages, at) = parse_all(RecordStart::NotIndented, text, false);
        assert_eq!(messages.len(), 2, "the last one may be incomplete");
        assert_eq!(&text[at..], "three\n");
    }

    #[test]
    fn regular_expression_finds_the_start_time_and_level() {
        let regex = Regex::new(r"^\[(?<time>\S+) (?<level>\w+)\]").expect("a regex");
        let mut parser = parser(RecordStart::Matches(regex.clone()));
        let text = "[2026-07-25T00:00:01.5Z WARN] a\nb\n[2026-07-25T00:00:02Z INF] c\n";
        let parsed = parser.next(text.as_bytes(), End::Open, DateTime::UNIX_EPOCH).expect("a record");
        let record = parsed.record.expect("not blank");
        assert_eq!(record.message, "[2026-07-25T00:00:01.5Z WARN] a\nb");
        assert_eq!(record.at.to_rfc3339(), "2026-07-25T00:00:01.500+00:00");
        assert_eq!(record.level, Some(LogLevel::Warning));
        let (messages, _) = parse_all(RecordStart::Matches(regex), "lost start\n[x y] a\n", true);
        assert_eq!(messages, ["lost start", "[x y] a"]);
    }

    #[test]
    fn start_can_match_the_end_of_the_first_line() {
        let mut parser = parser(RecordStart::Matches(Regex::new(r"^(?<level>\w+): \w+$").expect("a regex")));
        for text in ["WARN: a\n at x\n", "WARN: a\r\n at x\r\n"] {
            let parsed = parser.next(text.as_bytes(), End::Settled, DateTime::UNIX_EPOCH).expect("a record");
            assert_eq!(parsed.record.expect("not blank").level, Some(LogLevel::Warning));
        }
    }

    #[test]
    fn finds_the_time_at_the_start_of_a_line() {
        let lines = [
            ("2026-12-21 03:00:00,123 - app - ERROR - no room\n", "02:00:00.123"),
            ("[2026-12-21T03:00:00.5Z] no room\n", "03:00:00.500"),
            ("Dec 21 03:00:00 host app[1]: no room\n", "02:00:00"),
            ("03:00:00.123 [main] INFO no room\n", "02:00:00.123"),
            ("\x1B[32m2026-12-21 03:00:00 INFO\x1B[0m done\n", "02:00:00"),
            ("2026-12-21 and later\n", "12:00:00"),
            ("2026-12-21 03:00:00.123 +03 [7] LOG: no room\n", "00:00:00.123"),
            ("2026-12-21 03:00:00.123 GMT [7] LOG: no room\n", "03:00:00.123"),
        ];
        let now = "2026-12-21T12:00:00Z".parse().expect("a time");
        for (line, expected) in lines {
            let parsed = parser(RecordStart::NotIndented).next(line.as_bytes(), End::Settled, now).expect("a record");
            let record = parsed.record.expect("not blank");
            assert_eq!(record.at.to_rfc3339(), format!("2026-12-21T{expected}+00:00"), "{line}");
            assert!(record.flags.is_empty());
        }
    }

    #[test]
    fn reads_the_time_at_the_start_of_a_line_in_a_configured_format() {
        let times =
            Times { zone: Zone::parse("+01:00").expect("a zone"), format: Some("%m/%d/%Y %H:%M:%S".to_owned()) };
        let parser = TextParser::new(Resource::new(), RecordStart::NotIndented, times, LevelFilter::new(None));
        let parse = |line: &str| parser.parse(line.as_bytes(), DateTime::UNIX_EPOCH).expect("a record");
        for line in ["07/25/2026 02:00:00 no room", "[07/25/2026 02:00:00] no room\n  at x", "07/25/2026 02:00:00"] {
            let record = parse(line);
            assert_eq!(
                (record.at.to_rfc3339().as_str(), record.flags.len()),
                ("2026-07-25T01:00:00+00:00", 0),
                "{line}"
            );
        }
        let record = parse("no room");
        assert_eq!((record.at, record.flags.first()), (DateTime::UNIX_EPOCH, Some(&LogFlag::NoTime)));
    }

    #[test]
    fn ignores_blank_lines() {
        assert_eq!(parse_all(RecordStart::NotIndented, "\n \n\r\n", true), (vec![], 5));
    }

    #[test]
    fn splits_records_beyond_the_limit() {
        let text = format!("first\n{}", " continued\n".repeat(300_000));
        let (messages, at) = parse_all(RecordStart::NotIndented, &text, true);
        assert_eq!(at, text.len());
        assert!(messages.iter().all(|message| message.len() <= LENGTH_LIMIT));
        assert_eq!(messages.join("\n") + "\n", text);
    }
}
