//! The lines that container runtimes write around the output of a program.

use std::borrow::Cow;

use chrono::{DateTime, Utc};

use crate::decode::decode;
use crate::json::{Member, Scanner, Token};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

impl Stream {
    fn parse(name: &[u8]) -> Option<Self> {
        match name {
            b"stdout" => Some(Self::Stdout),
            b"stderr" => Some(Self::Stderr),
            _ => None,
        }
    }
}

/// A line of a program, or a part of one: runtimes split long lines.
#[derive(Debug, PartialEq)]
pub(super) struct Part<'a> {
    /// The text without a line end.
    pub(super) text: Cow<'a, [u8]>,
    /// `None` for a line that no runtime has written.
    pub(super) stream: Option<Stream>,
    /// The time at which the runtime received the text.
    pub(super) time: Option<DateTime<Utc>>,
    /// The line continues in the next part of the stream.
    pub(super) is_partial: bool,
}

impl<'a> Part<'a> {
    /// Creates the part for a line that no runtime has written.
    pub(super) fn plain(line: &'a [u8]) -> Self {
        Self { text: Cow::Borrowed(line), stream: None, time: None, is_partial: false }
    }

    /// Parses a line in the format of Docker or CRI.
    pub(super) fn parse(line: &'a [u8]) -> Option<Self> {
        if line.starts_with(b"{") { Self::parse_docker(line) } else { Self::parse_cri(line) }
    }

    /// Parses `2026-07-25T00:00:01.5Z stdout F text`. The tag is `P` if the line continues.
    fn parse_cri(line: &'a [u8]) -> Option<Self> {
        let mut words = line.splitn(4, |byte| *byte == b' ');
        let time = words.next()?;
        let stream = Stream::parse(words.next()?)?;
        let is_partial = match words.next()?.split(|byte| *byte == b':').next()? {
            b"P" => true,
            b"F" => false,
            _ => return None,
        };
        let time = parse_time(std::str::from_utf8(time).ok()?)?;
        let text = Cow::Borrowed(words.next().unwrap_or_default());
        Some(Self { text, stream: Some(stream), time: Some(time), is_partial })
    }

    /// Parses `{"log":"text\n","stream":"stdout","time":"2026-07-25T00:00:01.5Z"}`. The text has no line end if the line
    /// continues.
    fn parse_docker(line: &[u8]) -> Option<Self> {
        let (line, _) = decode(line);
        let mut scanner = Scanner::new(&line);
        scanner.take(b'{');
        let mut log = None;
        let mut stream = None;
        let mut time = None;
        let mut is_first = true;
        loop {
            match scanner.member(is_first) {
                Member::Next(name, Token::String(value)) => match name.raw {
                    "log" => log = Some(value),
                    "stream" => stream = Stream::parse(value.raw.as_bytes()),
                    "time" => time = parse_time(value.raw),
                    _ => {}
                },
                Member::Next(..) => {}
                Member::End if scanner.is_at_end() => break,
                Member::End | Member::Invalid => return None,
            }
            is_first = false;
        }
        let mut text = log?.decode().into_owned().into_bytes();
        let is_partial = text.pop_if(|byte| *byte == b'\n').is_none();
        if !is_partial {
            text.pop_if(|byte| *byte == b'\r');
        }
        Some(Self { text: Cow::Owned(text), stream: Some(stream?), time: Some(time?), is_partial })
    }
}

fn parse_time(text: &str) -> Option<DateTime<Utc>> {
    DateTime::parse_from_rfc3339(text).ok().map(|time| time.to_utc())
}

/// Returns whether the first line in `bytes` has the format of Docker or CRI.
pub(crate) fn is_container_log(bytes: &[u8]) -> bool {
    bytes.split(|byte| *byte == b'\n').next().and_then(Part::parse).is_some()
}
