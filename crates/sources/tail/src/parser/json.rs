use chrono::{DateTime, Utc};
use tidegate_event::{LogFlag, LogLevel, LogRecord, Resource};

use super::journal;
use crate::JsonNames;
use crate::decode::{decode, with_flag};
use crate::json::{JsonStr, Member, Scanner, Token, fields};
use crate::level::{self, LevelFilter};
use crate::time::{self, Times};

/// Parses lines that are JSON objects with configurable field names.
pub(crate) struct JsonParser {
    resource: Resource,
    names: JsonNames,
    times: Times,
    pub(super) levels: LevelFilter,
}

#[derive(Default)]
struct Object<'a> {
    time: Option<DateTime<Utc>>,
    level: Option<LogLevel>,
    message: Option<JsonStr<'a>>,
    exception: Option<JsonStr<'a>>,
    /// The fields without a special meaning.
    fields: Vec<(JsonStr<'a>, Token<'a>)>,
}

impl JsonParser {
    pub(crate) fn new(resource: Resource, names: JsonNames, times: Times, levels: LevelFilter) -> Self {
        Self { resource, names, times, levels }
    }

    /// Parses a line. Returns `None` if it is below the minimum level.
    pub(super) fn parse(&self, line: &[u8], at: DateTime<Utc>) -> Option<LogRecord> {
        let (original, mut flag) = decode(line);
        let mut text: &str = &original;
        let decoded: String;
        let mut object = Object::default();
        let is_valid = self.parse_object(text, at, &mut object);
        // An incomplete record can be followed by another one with another level, such as after a crash.
        if !is_valid && repeats_its_start(text) {
            object.level = None;
        }
        if is_valid && !self.levels.includes(object.level) {
            return None;
        }
        if object.fields.iter().any(|(_, value)| matches!(value, Token::Nested(raw) if raw.starts_with('[')))
            && let Some(entry) = journal::with_texts(text, &self.names.message, &mut flag)
        {
            object = Object::default();
            decoded = entry;
            text = &decoded;
            self.parse_object(text, at, &mut object);
        }
        let time = object.time.unwrap_or(at);
        let mut record = match object.message.filter(|_| is_valid) {
            Some(message) => {
                let mut record = LogRecord::new(self.resource.clone(), message.decode(), time);
                record.exception = object.exception.map(|text| text.decode().into_owned());
                record.fields = fields(None, object.fields.into_iter());
                if object.time.is_none() { record.with_flag(LogFlag::NoTime) } else { record }
            }
            None => LogRecord::new(self.resource.clone(), text, time).with_flag(LogFlag::Unparsed),
        };
        record.level = object.level;
        Some(with_flag(record, flag))
    }

    /// Adds the members of `line` to `object`. Returns `false` if the line is not an object; the members before the error
    /// are kept.
    fn parse_object<'a>(&self, line: &'a str, at: DateTime<Utc>, object: &mut Object<'a>) -> bool {
        let mut scanner = Scanner::new(line);
        if !scanner.take(b'{') {
            return false;
        }
        let mut first = true;
        loop {
            match scanner.member(first) {
                Member::Next(name, value) => {
                    if !self.set(name, value, at, object) {
                        object.fields.push((name, value));
                    }
                }
                Member::End if scanner.is_at_end() => return true,
                Member::End => {
                    // The text after the object can have another level.
                    object.level = None;
                    return false;
                }
                Member::Invalid => return false,
            }
            first = false;
        }
    }

    /// Sets the property of the record for a name with a special meaning. Returns `false` for other names and for
    /// values of the wrong type.
    fn set<'a>(&self, name: JsonStr<'a>, value: Token<'a>, at: DateTime<Utc>, object: &mut Object<'a>) -> bool {
        if name.equals(&self.names.time) {
            let time = match value {
                Token::String(text) => self.times.parse(&text.decode(), at),
                Token::Number(number) => number.parse().ok().and_then(time::parse_number),
                _ => None,
            };
            object.time = time.or(object.time);
            return time.is_some();
        }
        if name.equals(&self.names.level) {
            let level = match value {
                Token::String(text) => level::parse(&text.decode()),
                Token::Number(number) => number.parse().ok().and_then(level::parse_number),
                _ => return false,
            };
            if level.is_none() {
                self.levels.report_unknown(value);
            }
            object.level = level.or(object.level);
            return level.is_some();
        }
        let Token::String(text) = value else { return false };
        let property = if name.equals(&self.names.message) {
            &mut object.message
        } else if name.equals(&self.names.exception) {
            &mut object.exception
        } else {
            return false;
        };
        *property = Some(text);
        true
    }
}

/// Returns whether the start of a line, such as `{"time":`, occurs in it again.
fn repeats_its_start(line: &str) -> bool {
    let start = line.split_inclusive(':').next().filter(|start| start.starts_with('{'));
    start.is_some_and(|start| line.get(start.len()..).is_some_and(|rest| rest.contains(start)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::{End, Parser};
    use super::*;
    use crate::decode::LENGTH_LIMIT;

    fn parse(line: &str) -> LogRecord {
        let (resource, levels) = (Resource::new().with_node("a"), LevelFilter::new(None));
        let parser = JsonParser::new(resource, JsonNames::default(), Times::default(), levels);
        parser.parse(line.as_bytes(), DateTime::UNIX_EPOCH).expect("a record")
    }

    #[test]
    fn fields_with_special_names_become_properties() {
        let record = parse(
            r#"{"time":"2026-07-25T00:00:01.5+02:00","level":"warn","message":"a\tb","exception":"x\ny","user":{"id":7},"ok":true}"#,
        );
        assert_eq!(record.at.to_rfc3339(), "2026-07-24T22:00:01.500+00:00");
        assert_eq!(record.level, Some(LogLevel::Warning));
        assert_eq!((record.message.as_str(), record.exception.as_deref()), ("a\tb", Some("x\ny")));
        assert_eq!(Value::Object(record.fields.to_map()), json!({"user": {"id": 7}, "ok": true}));
    }

    #[test]
    fn only_the_journal_has_texts_as_lists_of_bytes() {
        let entry = |members: &str| parse(&format!(r#"{{"__REALTIME_TIMESTAMP":"1",{members}}}"#));
        let record = entry(r#""message" : [ 195, 169, 13 ],"A":[97,255],"B":["a",[98]],"C":[256]"#);
        assert_eq!(record.message, "é");
        let expected = json!({"__REALTIME_TIMESTAMP": "1", "A": "a\u{fffd}", "B": ["a", "b"], "C": [256]});
        assert_eq!(Value::Object(record.fields.to_map()), expected);
        assert!(record.flags.contains(&LogFlag::InvalidUtf8));
        assert_eq!(entry(r#""message":["a",[98]]"#).message, "a\nb");
        assert_eq!(parse(r#"{"message":"m","ids":[97]}"#).fields.get("ids"), Some(json!([97])));
    }

    #[test]
    fn accepts_numeric_times() {
        let at = |time: &str| parse(&format!(r#"{{"time":{time},"message":"m"}}"#)).at.to_rfc3339();
        assert_eq!(at("1784937601"), "2026-07-25T00:00:01+00:00");
        assert_eq!(at("1784937601.25"), "2026-07-25T00:00:01.250+00:00");
        assert_eq!(at("1784937601250"), "2026-07-25T00:00:01.250+00:00");
        assert_eq!(at("1784937601250000000"), "2026-07-25T00:00:01.250+00:00");
        assert_eq!(at("-1e300"), "1970-01-01T00:00:00+00:00");
    }

    #[test]
    fn values_of_the_wrong_type_stay_fields() {
        let record = parse(r#"{"time":"soon","level":"loud","message":"m","exception":null}"#);
        assert_eq!(record.message, "m");
        assert_eq!(Value::Object(record.fields.to_map()), json!({"time": "soon", "level": "loud", "exception": null}));
        assert_eq!(record.flags.into_iter().collect::<Vec<_>>(), [LogFlag::NoTime]);
    }

    #[test]
    fn numbers_that_are_not_finite_become_strings() {
        let record = parse(r#"{"a":NaN,"b":-Infinity,"c":{"d":[Infinity,"NaN]",1]},"e":2,"time":NaN,"message":"m"}"#);
        let expected =
            json!({"a": "NaN", "b": "-Infinity", "c": {"d": ["Infinity", "NaN]", 1]}, "e": 2, "time": "NaN"});
        assert_eq!((record.message.as_str(), Value::Object(record.fields.to_map())), ("m", expected));
        assert_eq!(parse(r#"{"a":NaN,"message":"m"}"#).fields.as_json(), r#"{"a":"NaN"}"#);
    }

    #[test]
    fn accepts_numeric_levels() {
        let level = |level: &str| parse(&format!(r#"{{"level":{level},"message":"m"}}"#)).level;
        assert_eq!((level("50"), level("\"30\"")), (Some(LogLevel::Error), Some(LogLevel::Information)));
        assert_eq!((level("35"), level("-1")), (None, None));
    }

    #[test]
    fn unparsed_line_keeps_its_time_and_level() {
        let line = r#"{"time":"2026-07-25T00:00:01Z","level":"error","ratio":nan,"message":"m"}"#;
        for line in [line, &line[..60], &line.replace("message", "text").replace("nan", "1")] {
            let record = parse(line);
            assert_eq!((record.message.as_str(), record.level), (line, Some(LogLevel::Error)));
            assert_eq!(record.at.to_rfc3339(), "2026-07-25T00:00:01+00:00");
        }
    }

    #[test]
    fn line_with_a_second_record_is_kept() {
        let levels = LevelFilter::new(Some(LogLevel::Warning));
        let parser = JsonParser::new(Resource::new(), JsonNames::default(), Times::default(), levels);
        let info = r#"{"level":"info","message":"a"}"#;
        assert_eq!(parser.parse(info.as_bytes(), DateTime::UNIX_EPOCH), None);
        for first in [info, &info[..info.len() - 3]] {
            let line = format!(r#"{first}{{"level":"error","message":"b"}}"#);
            let record = parser.parse(line.as_bytes(), DateTime::UNIX_EPOCH).expect("a record");
            assert_eq!((record.message, record.level), (line, None));
        }
    }

    #[test]
    fn long_line_below_the_minimum_level_is_skipped() {
        let levels = LevelFilter::new(Some(LogLevel::Warning));
        let mut parser = Parser::Json(JsonParser::new(Resource::new(), JsonNames::default(), Times::default(), levels));
        for (level, is_kept) in [("info", false), ("error", true)] {
            let line = format!(r#"{{"level":"{level}","message":"{}"#, "x".repeat(2 * LENGTH_LIMIT));
            let parsed = parser.next(line.as_bytes(), End::Open, DateTime::UNIX_EPOCH).expect("a record");
            assert_eq!((parsed.is_truncated, parsed.record.is_some()), (true, is_kept));
        }
    }

    #[test]
    fn line_without_a_message_is_unparsed() {
        for line in [r#"{"msg":"m"}"#, r#"{"message":7}"#, "plain", r#"{"message":"m""#] {
            let record = parse(line);
            assert_eq!(record.message, line);
            assert!(record.flags.contains(&LogFlag::Unparsed), "{line}");
        }
    }
}
