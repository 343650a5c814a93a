//! The log formats of KurrentDB.

pub(crate) mod console;
mod envelope;
mod recognition;
mod render;
mod template;
mod templates;
#[cfg(test)]
mod tests;

use chrono::{DateTime, Utc};
use tidegate_event::{LogFlag, LogLevel, LogRecord, Name, Resource};

use self::envelope::{Envelope, Outcome};
pub(crate) use self::recognition::Recognition;
use self::templates::Templates;
use crate::decode::{LENGTH_LIMIT, decode, truncate, with_flag};
use crate::level::is_included;
use crate::time::Times;

/// Parses KurrentDB's log lines: compact JSON with a message template, as written by Serilog (CLEF).
///
/// It also reads the plain console format. It caches up to 2,048 parsed templates and 4 MiB.
///
/// ```
/// use chrono::DateTime;
/// use tidegate_event::{LogLevel, Resource};
/// use tidegate_source_tail::Clef;
///
/// let mut clef = Clef::new(Resource::new().with_cluster("orders").with_node("10.0.0.1:2113"));
/// let line = r#"{"@t":"2026-07-25T00:00:08.3521000+00:00","@mt":"ELECTIONS: (V={view}) SHIFT TO LEADER ELECTION.","@l":"Information","@i":3874731227,"view":12,"ThreadId":9}"#;
/// let record = clef.read(line.as_bytes(), DateTime::UNIX_EPOCH);
/// assert_eq!(record.message, "ELECTIONS: (V=12) SHIFT TO LEADER ELECTION.");
/// assert_eq!(record.level, Some(LogLevel::Information));
/// assert_eq!(record.fields.get("view"), Some(12.into()));
///
/// // A line in another format is kept as it is, with the flag `Unparsed`.
/// let record = clef.read(b"Unhandled exception.", DateTime::UNIX_EPOCH);
/// assert_eq!(record.message, "Unhandled exception.");
/// assert_eq!(record.flags.len(), 1);
/// ```
#[derive(Debug)]
pub struct Clef {
    resource: Resource,
    /// The `@host` of the last line with one.
    host: Option<Name>,
    min_level: Option<LogLevel>,
    times: Times,
    templates: Templates,
    pub(crate) recognition: Recognition,
}

impl Clef {
    /// Creates a parser for lines written by `resource`. If it has no node, the property `@host` of a line is used.
    pub fn new(resource: Resource) -> Self {
        Self {
            resource,
            host: None,
            min_level: None,
            times: Times::default(),
            templates: Templates::default(),
            recognition: Recognition::default(),
        }
    }

    /// Sets the level below which [`read_wanted`](Clef::read_wanted) skips lines.
    pub fn with_min_level(mut self, level: LogLevel) -> Self {
        self.min_level = Some(level);
        self
    }

    pub(crate) fn with_times(mut self, times: Times) -> Self {
        self.times = times;
        self
    }

    /// Copies the shared names in the resource, so that the records of the next batch have reference counts of their
    /// own. If another thread drops records while this one creates them, both compete for the counts, which costs a
    /// tenth of the time for a line.
    pub(crate) fn renew_names(&mut self) {
        let Resource { cluster, node, part } = &mut self.resource;
        for name in [cluster, node, part, &mut self.host].into_iter().flatten() {
            *name = Name::from(&**name);
        }
    }

    /// Parses a line without its line end. `at` is the time for lines without one.
    pub fn read(&mut self, line: &[u8], at: DateTime<Utc>) -> LogRecord {
        let (line, flag) = decode(line);
        let mut envelope = Envelope::default();
        let outcome = envelope.read(&line, None, &self.times, at);
        with_flag(self.record(&envelope, outcome, &line, at), flag)
    }

    /// Parses a line like [`read`](Clef::read). Returns `None` if it is below the minimum level.
    pub fn read_wanted(&mut self, line: &[u8], at: DateTime<Utc>) -> Option<LogRecord> {
        let (line, flag) = decode(line);
        let mut envelope = Envelope::default();
        match envelope.read(&line, self.min_level, &self.times, at) {
            Outcome::Excluded => {
                self.recognition.count(true);
                None
            }
            outcome => {
                let record = with_flag(self.record(&envelope, outcome, &line, at), flag);
                self.recognition.count(!record.flags.contains(&LogFlag::Unparsed));
                is_included(record.level, self.min_level).then_some(record)
            }
        }
    }

    fn record(&mut self, envelope: &Envelope<'_>, outcome: Outcome, line: &str, at: DateTime<Utc>) -> LogRecord {
        if outcome != Outcome::Complete {
            if let Some(record) = console::parse(line, &self.resource, &self.times, at) {
                return record;
            }
            let mut record = LogRecord::new(self.node(envelope), line, envelope.time.unwrap_or(at));
            record.level = envelope.level;
            return record.with_flag(LogFlag::Unparsed);
        }
        let mut message = String::new();
        let mut is_complete = true;
        if let Some(rendered) = envelope.message {
            rendered.decode_into(&mut message);
        } else if let Some(raw) = envelope.template {
            // A message may be as long as its line.
            let limit = LENGTH_LIMIT.max(line.len());
            is_complete = self.templates.with(raw, |template| {
                message.reserve(template.text_bytes + 16 * template.pieces.len());
                render::render(template, &envelope.properties, envelope.rendered, limit, &mut message)
            });
        }
        let mut record = LogRecord::new(self.node(envelope), message, envelope.time.unwrap_or(at));
        record.level = envelope.level;
        record.exception = envelope.exception.map(|text| text.decode().into_owned());
        record.fields = envelope.fields(line);
        if is_complete { record } else { truncate(record) }
    }

    fn node(&mut self, envelope: &Envelope<'_>) -> Resource {
        let resource = self.resource.clone();
        let Some(host) = envelope.host.filter(|_| resource.node.is_none()) else { return resource };
        let host = host.decode();
        let known = self.host.take().filter(|known| **known == *host);
        let name = known.unwrap_or_else(|| Name::from(&*host));
        self.host = Some(name.clone());
        resource.with_node(name)
    }
}

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn render_without_properties(template: &str) -> String {
    let mut out = String::new();
    render::render(&template::Template::parse(template), &[], None, usize::MAX, &mut out);
    out
}
