use memchr::{memchr, memrchr};

use crate::bytes::{is_in_metric_name, metric_name_end, skip_blanks, token_end};
use crate::comment::{Comment, Topic};
use crate::family::{Family, Kind, Part};
use crate::{Format, Labels, Limits, LineError, LineErrorKind, Sample, labels, number};

/// An iterator over the samples of a body. An invalid line is an error, and parsing continues with the next line.
///
/// Comments apply to the samples after them. A family may appear again with other comments.
#[derive(Debug, Clone)]
pub struct Samples<'a> {
    format: Format,
    limits: Limits,
    rest: &'a [u8],
    line: usize,
    skipped: usize,
    has_ended: bool,
    is_complete: bool,
    /// The family of the last comments.
    family: Option<Family<'a>>,
    /// Name, family and timestamp of the previous sample, cached because the next one often has the same.
    name: &'a str,
    named: (Family<'a>, Part),
    timestamp: (&'a str, i64),
    /// Whether `name` had no quotes.
    is_plain: bool,
}

/// An error and its index in the line.
type Fault = (LineErrorKind, usize);

impl<'a> Samples<'a> {
    /// Creates an iterator over the samples of `body`.
    pub fn new(body: &'a [u8], format: Format) -> Self {
        Self {
            format,
            limits: Limits::default(),
            rest: body,
            line: 0,
            skipped: 0,
            has_ended: false,
            is_complete: false,
            family: None,
            name: "",
            named: (Family::new(""), Part::Value),
            timestamp: ("", 0),
            is_plain: true,
        }
    }

    /// Sets the size limits. Default: [`Limits::default`].
    pub fn with_limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// Declares that the body is complete, so that its last sample needs no line feed.
    pub fn with_complete_body(mut self) -> Self {
        self.is_complete = true;
        self
    }

    /// Returns the number of the last parsed line, starting at 1, or 0 at the start.
    pub fn line(&self) -> usize {
        self.line
    }

    /// Returns the number of ignored lines so far: empty lines and comments without a meaning for programs.
    pub fn skipped(&self) -> usize {
        self.skipped
    }

    /// Returns whether `# EOF` was found. If the server normally sends it, a body without it is incomplete.
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Skips the next lines with labels that have the name of the last sample, without checking them.
    pub fn skip_same_name(&mut self) {
        while let Some(labels) = self.rest.strip_prefix(self.name.as_bytes()).filter(|_| !self.name.is_empty())
            && labels.starts_with(b"{")
            && let Some(length) = memchr(b'\n', labels)
        {
            self.rest = labels.get(length + 1..).unwrap_or_default();
            self.line += 1;
        }
    }

    /// Skips the next families while `is_unneeded` accepts their name and type, without checking their lines.
    ///
    /// It does nothing unless the next line is a `# TYPE` comment, or empty. Returns the number of skipped samples.
    pub fn skip_families(&mut self, mut is_unneeded: impl FnMut(&str, Kind) -> bool) -> usize {
        let mut unneeded: Option<Family<'_>> = None;
        let mut samples = 0;
        while (unneeded.is_some() || matches!(self.rest.first(), Some(b'#' | b'\n' | b'\r')))
            && let Some(length) = memchr(b'\n', self.rest).filter(|length| *length <= self.limits.line_bytes)
        {
            let line = self.rest[..length].trim_ascii_end();
            if line.starts_with(b"# TYPE ") {
                self.comment(line);
                unneeded = self.family.filter(|family| is_unneeded(family.name, family.kind));
            } else if line.is_empty() {
                self.skipped += 1;
            } else {
                let comment = line.strip_prefix(b"# HELP ").or_else(|| line.strip_prefix(b"# UNIT "));
                if !unneeded.is_some_and(|family| family.begins(comment.unwrap_or(line))) {
                    break;
                }
                samples += usize::from(comment.is_none());
            }
            self.rest = &self.rest[length + 1..];
            self.line += 1;
        }
        samples
    }

    /// Like [`next`](Iterator::next), but faster for labels that an earlier sample had.
    ///
    /// `find` looks up the [text](Labels::as_str) of such labels. If it has a result, the parser does not check the labels again,
    /// and returns the result with the sample.
    pub fn next_with<T>(
        &mut self,
        mut find: impl FnMut(&str) -> Option<T>,
    ) -> Option<Result<(Sample<'a>, Option<T>), LineError>> {
        while !self.rest.is_empty() {
            let length = memchr(b'\n', self.rest);
            let (line, rest) = self.rest.split_at(length.unwrap_or(self.rest.len()));
            self.rest = rest.get(1..).unwrap_or_default();
            self.line += 1;
            let line = line.strip_suffix(b"\r").unwrap_or(line);
            let start = skip_blanks(line, 0);
            let fault = match line.get(start) {
                None => {
                    self.skipped += 1;
                    continue;
                }
                Some(b'#') => {
                    let comment = line.get(start..).filter(|line| line.len() <= self.limits.line_bytes);
                    self.comment(comment.unwrap_or(b"#"));
                    continue;
                }
                Some(_) if line.len() > self.limits.line_bytes => (LineErrorKind::LineTooLong, 0),
                Some(_) if length.is_none() && !self.is_complete => (LineErrorKind::CutOff, line.len()),
                Some(_) => match self.sample(line, start, &mut find) {
                    Ok(sample) => return Some(Ok(sample)),
                    Err(fault) => fault,
                },
            };
            return Some(Err(LineError::new(fault.0, self.line, line, fault.1)));
        }
        None
    }

    fn comment(&mut self, line: &'a [u8]) {
        match str::from_utf8(line).ok().and_then(Comment::parse) {
            Some(Comment::Metric(topic, name, text)) => {
                let mut family = self.family.filter(|family| family.name == name).unwrap_or_else(|| Family::new(name));
                match topic {
                    Topic::Type => family.kind = Kind::parse(text.trim_end()),
                    Topic::Unit => family.unit = Some(text.trim_end()).filter(|unit| !unit.is_empty()),
                    Topic::Help => family.help = Some(text),
                }
                self.family = Some(family);
                // The next sample may have the same name but another family.
                self.name = "";
            }
            Some(Comment::End) => self.has_ended = true,
            None => self.skipped += 1,
        }
    }

    fn sample<T>(
        &mut self,
        line: &'a [u8],
        start: usize,
        find: impl FnOnce(&str) -> Option<T>,
    ) -> Result<(Sample<'a>, Option<T>), Fault> {
        let text = str::from_utf8(line).map_err(|error| (LineErrorKind::NotUtf8, error.valid_up_to()))?;
        let name_end = self.name_end(line, start);
        let mut name = text.get(start..name_end).filter(|name| !name.is_empty());
        let mut at = skip_blanks(line, name_end);
        let mut labels = Labels::default();
        let mut found = None;
        if line.get(at) == Some(&b'{') {
            // The last brace ends the labels, unless the line has an exemplar. Then `find` has no result.
            let last_brace = memrchr(b'}', line).filter(|_| name.is_some());
            found = last_brace.and_then(|end| text.get(at + 1..end)).and_then(find);
            let end = match last_brace {
                Some(end) if found.is_some() => Ok(end),
                _ => labels::scan(text, at + 1, &self.limits, &mut name),
            };
            // Without a name, the line is probably JSON, and an error about its labels would mislead.
            let end = end.map_err(|fault| if name.is_some() { fault } else { (LineErrorKind::Name, start) })?;
            labels = Labels::new(text.get(at + 1..end).unwrap_or_default());
            at = skip_blanks(line, end + 1);
        } else if name.is_some() && at == name_end && at < line.len() {
            return Err((LineErrorKind::AfterName, at));
        }
        self.set_name(name.ok_or((LineErrorKind::Name, start))?, name_end > start);
        let end = token_end(line, at);
        let value = text.get(at..end).and_then(number::value).ok_or((LineErrorKind::Value, at))?;
        let timestamp = self.timestamp(text, skip_blanks(line, end))?;
        let (family, part) = self.named;
        Ok((Sample { name: self.name, part, labels, value, timestamp, family }, found))
    }

    /// Returns the end of the name without quotes at `start`, or `start` if there is none.
    fn name_end(&self, line: &[u8], start: usize) -> usize {
        let end = start + self.name.len();
        // Comparing an empty text is slow in glibc: its address is not mapped, so the processor must suppress a fault.
        let repeats = self.is_plain && !self.name.is_empty() && line.get(start..end) == Some(self.name.as_bytes());
        if repeats && line.get(end).is_none_or(|byte| !is_in_metric_name(*byte)) {
            return end;
        }
        metric_name_end(line, start)
    }

    /// Caches the name of a sample with its family.
    fn set_name(&mut self, name: &'a str, is_plain: bool) {
        if name != self.name {
            let family = self.family.and_then(|family| Some((family, family.part(name)?)));
            self.name = name;
            self.is_plain = is_plain;
            self.named = family.unwrap_or_else(|| (Family::new(name), Part::Value));
        }
    }

    /// Parses the optional timestamp at `start`. Only an exemplar of OpenMetrics may follow it.
    fn timestamp(&mut self, text: &'a str, start: usize) -> Result<Option<i64>, Fault> {
        let bytes = text.as_bytes();
        let is_end = |at| match bytes.get(at) {
            None => true,
            Some(byte) => *byte == b'#' && self.format == Format::OpenMetrics,
        };
        if is_end(start) {
            return Ok(None);
        }
        let end = token_end(bytes, start);
        let after = skip_blanks(bytes, end);
        if !is_end(after) {
            return Err((LineErrorKind::Trailing, after));
        }
        let token = text.get(start..end).unwrap_or_default();
        if token != self.timestamp.0 {
            let millis = match self.format {
                Format::Text => number::millis(token),
                Format::OpenMetrics => number::millis_of_seconds(token),
            };
            self.timestamp = (token, millis.ok_or((LineErrorKind::Timestamp, start))?);
        }
        Ok(Some(self.timestamp.1))
    }
}

impl<'a> Iterator for Samples<'a> {
    type Item = Result<Sample<'a>, LineError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_with(|_| None::<()>).map(|item| item.map(|(sample, _)| sample))
    }
}
