use memchr::memchr2;
use serde::de::IgnoredAny;
use serde_json::{Number, Value};

use super::{JsonStr, non_finite};

/// A scanner at a position in a JSON text. Its methods return `None` if the text is invalid.
///
/// It accepts the same texts as `serde_json`, and also control characters in strings, `NaN` and `Infinity`.
#[derive(Debug, Clone)]
pub(crate) struct Scanner<'a> {
    text: &'a str,
    at: usize,
}

/// The next member of an object.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Member<'a> {
    Next(JsonStr<'a>, Token<'a>),
    End,
    Invalid,
}

/// A value, as written in the text.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Token<'a> {
    String(JsonStr<'a>),
    Number(&'a str),
    Bool(bool),
    Null,
    /// An array or object, with its brackets.
    Nested(&'a str),
}

impl<'a> Scanner<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// Returns the position in bytes.
    pub(crate) fn at(&self) -> usize {
        self.at
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn skip_space(&mut self) {
        while matches!(self.peek(), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    /// Skips whitespace and then `byte`, if it is next.
    pub(crate) fn take(&mut self, byte: u8) -> bool {
        self.skip_space();
        let found = self.peek() == Some(byte);
        self.at += usize::from(found);
        found
    }

    pub(crate) fn is_at_end(&mut self) -> bool {
        self.skip_space();
        self.at == self.text.len()
    }

    /// Reads the next member of an object, after its `{`. `first`: no comma is expected.
    #[inline]
    pub(crate) fn member(&mut self, first: bool) -> Member<'a> {
        if self.take(b'}') {
            return Member::End;
        }
        if !first && !self.take(b',') {
            return Member::Invalid;
        }
        self.skip_space();
        let Some(name) = self.string() else { return Member::Invalid };
        if !self.take(b':') {
            return Member::Invalid;
        }
        self.value().map_or(Member::Invalid, |value| Member::Next(name, value))
    }

    #[inline]
    pub(crate) fn value(&mut self) -> Option<Token<'a>> {
        self.skip_space();
        match self.peek()? {
            b'"' => self.string().map(Token::String),
            b'-' | b'0'..=b'9' | b'N' | b'I' => self.number().map(Token::Number),
            b'{' | b'[' => self.nested().map(Token::Nested),
            b't' => self.word("true").then_some(Token::Bool(true)),
            b'f' => self.word("false").then_some(Token::Bool(false)),
            b'n' => self.word("null").then_some(Token::Null),
            _ => None,
        }
    }

    #[inline]
    pub(crate) fn string(&mut self) -> Option<JsonStr<'a>> {
        if self.peek() != Some(b'"') {
            return None;
        }
        let bytes = self.text.as_bytes();
        let start = self.at + 1;
        let mut end = start;
        let mut escaped = false;
        loop {
            end += memchr2(b'"', b'\\', bytes.get(end..)?)?;
            if bytes.get(end) == Some(&b'"') {
                break;
            }
            escaped = true;
            end += 2; // the escapes are validated below
        }
        let raw = self.text.get(start..end)?;
        self.at = end + 1;
        if escaped && !JsonStr::is_valid(raw) {
            return None;
        }
        Some(JsonStr::new(raw, escaped))
    }

    fn number(&mut self) -> Option<&'a str> {
        let start = self.at;
        self.at += usize::from(self.peek() == Some(b'-'));
        let first = self.peek()?;
        let digits = self.digits();
        if digits == 0 {
            let word = non_finite::word(self.text.get(start..)?)?;
            self.at = start + word.len();
            return Some(word);
        }
        if first == b'0' && digits > 1 {
            return None;
        }
        if self.peek() == Some(b'.') {
            self.at += 1;
            if self.digits() == 0 {
                return None;
            }
        }
        if matches!(self.peek(), Some(b'e' | b'E')) {
            self.at += 1;
            self.at += usize::from(matches!(self.peek(), Some(b'+' | b'-')));
            if self.digits() == 0 {
                return None;
            }
        }
        self.text.get(start..self.at)
    }

    fn digits(&mut self) -> usize {
        let start = self.at;
        while matches!(self.peek(), Some(b'0'..=b'9')) {
            self.at += 1;
        }
        self.at - start
    }

    fn word(&mut self, word: &str) -> bool {
        let found = self.text.get(self.at..).is_some_and(|rest| rest.starts_with(word));
        self.at += if found { word.len() } else { 0 };
        found
    }

    /// Reads an array or object with `serde_json`, which limits the depth. They are rare.
    fn nested(&mut self) -> Option<&'a str> {
        let rest = self.text.get(self.at..)?;
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
        let length = if values.next()?.is_ok() {
            values.byte_offset()
        } else {
            let (json, length) = non_finite::quote(rest)?;
            serde_json::from_str::<IgnoredAny>(&json).ok()?;
            length
        };
        self.at += length;
        rest.get(..length)
    }
}

impl Token<'_> {
    /// Returns the number of bytes that [`write`](Self::write) adds.
    pub(super) fn len(self) -> usize {
        match self {
            Token::String(text) => text.raw.len() + 2,
            Token::Number(raw) | Token::Nested(raw) => raw.len(),
            Token::Bool(false) => 5,
            Token::Bool(true) | Token::Null => 4,
        }
    }

    /// Returns whether any JSON parser accepts the value for sure. Escapes can be unpaired surrogates, numbers with
    /// letters can be out of range or not finite, and nesting can be too deep.
    pub(super) fn is_plain(self) -> bool {
        match self {
            Token::String(text) => !text.is_escaped(),
            Token::Number(raw) => raw.len() < 300 && raw.bytes().all(|byte| byte <= b'9'),
            Token::Bool(_) | Token::Null => true,
            Token::Nested(_) => false,
        }
    }

    /// Writes the value as in the text.
    pub(super) fn write(self, out: &mut String) {
        match self {
            Token::String(text) => {
                out.push('"');
                out.push_str(text.raw);
                out.push('"');
            }
            Token::Number(raw) | Token::Nested(raw) => out.push_str(raw),
            Token::Bool(value) => out.push_str(if value { "true" } else { "false" }),
            Token::Null => out.push_str("null"),
        }
    }

    /// Converts the value. A number that is not a finite `f64` and a value nested too deep for `serde_json` become
    /// strings.
    pub(crate) fn to_value(self) -> Value {
        match self {
            Token::String(text) => Value::String(text.decode().into_owned()),
            Token::Number(token) => match parse_integer(token) {
                Some(number) => Value::Number(number),
                None => parse(token),
            },
            Token::Bool(value) => Value::Bool(value),
            Token::Null => Value::Null,
            Token::Nested(raw) => parse(raw),
        }
    }
}

/// Parses a short whole number, which is faster than `serde_json`.
fn parse_integer(token: &str) -> Option<Number> {
    if token.len() > 18 {
        return None;
    }
    let mut value = 0_u64;
    for byte in token.bytes() {
        if !byte.is_ascii_digit() {
            return None;
        }
        value = value * 10 + u64::from(byte - b'0');
    }
    Some(value.into())
}

fn parse(raw: &str) -> Value {
    let with_quotes =
        || serde_json::from_str(&non_finite::quote(raw).filter(|(_, length)| *length == raw.len())?.0).ok();
    serde_json::from_str(raw).ok().or_else(with_quotes).unwrap_or_else(|| Value::String(raw.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_the_same_values_as_serde_json() {
        let valid = [
            "0",
            "-0",
            "12",
            "-12.50",
            "1E-07",
            "1e+9",
            "9223372036854775807",
            "18446744073709551615",
            "1e400",
            "true",
            "false",
            "null",
            r#""""#,
            r#""a\"b\\c\/d\b\f\n\r\t\u00e4\ud83d\ude00""#,
            "[]",
            r#"{"a":[1,{"b":"]}"}]}"#,
        ];
        for text in valid {
            let mut scanner = Scanner::new(text);
            let value = scanner.value().unwrap_or_else(|| panic!("{text}"));
            assert!(scanner.is_at_end(), "{text}");
            let expected = serde_json::from_str(text).unwrap_or_else(|_| Value::String(text.to_owned()));
            assert_eq!(value.to_value(), expected, "{text}");
        }
    }

    #[test]
    fn rejects_invalid_json() {
        let invalid = [
            "",
            "-",
            "01",
            "1.",
            ".5",
            "1e",
            "+1",
            "tru",
            "Na",
            "-NaN",
            "[NaN,]",
            "[NaN",
            "nul",
            "'a'",
            r#""a"#,
            r#""a\""#,
            r#""a\"#,
            r#""\x""#,
            r#""\u12""#,
            r#""\u12G4""#,
            "[1",
            "[1,]",
            r#"{"a"}"#,
            "}",
        ];
        for text in invalid {
            let mut scanner = Scanner::new(text);
            let accepted = scanner.value().is_some() && scanner.is_at_end();
            assert!(!accepted, "{text}");
        }
    }
}
