use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::{Fields, Resource, time};

/// The field with the pod of a container log. OpenTelemetry uses the same name.
pub const POD_FIELD: &str = "k8s.pod.name";
/// The field with the namespace of that pod.
pub const NAMESPACE_FIELD: &str = "k8s.namespace.name";

/// A log line.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LogRecord {
    /// The node that wrote the line.
    #[serde(default)]
    pub resource: Resource,
    /// The time at which it was written, by the clock of the writer.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// The log level, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<LogLevel>,
    /// The original message.
    pub message: String,
    /// The text of an exception, usually several lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exception: Option<String>,
    /// The structured fields.
    #[serde(default, skip_serializing_if = "Fields::is_empty")]
    pub fields: Fields,
    /// How the line was changed while it was read.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub flags: BTreeSet<LogFlag>,
}

/// Log levels, from lowest to highest. The names are those of Serilog, which KurrentDB uses, in lower case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    /// Every step of the program.
    Verbose,
    /// Details for debugging.
    Debug,
    /// Normal operation. `info` is accepted too.
    #[serde(alias = "info")]
    Information,
    /// Unexpected, but the program can continue.
    Warning,
    /// An operation failed.
    Error,
    /// The program must stop.
    Fatal,
}

/// How a log line was changed while it was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum LogFlag {
    /// The line was too long and was cut.
    Truncated,
    /// The line was not valid UTF-8; invalid bytes were replaced.
    InvalidUtf8,
    /// The line does not have the format of its file and was passed on as plain text.
    Unparsed,
    /// The line has no readable time; the record has the time at which it was read.
    NoTime,
}

impl LogRecord {
    /// Creates a record without a level, exception or fields.
    pub fn new(resource: Resource, message: impl Into<String>, at: DateTime<Utc>) -> Self {
        Self {
            resource,
            at: time::truncate(at),
            level: None,
            message: message.into(),
            exception: None,
            fields: Fields::new(),
            flags: BTreeSet::new(),
        }
    }

    /// Sets the level.
    pub fn with_level(mut self, level: LogLevel) -> Self {
        self.level = Some(level);
        self
    }

    /// Sets the text of an exception.
    pub fn with_exception(mut self, exception: impl Into<String>) -> Self {
        self.exception = Some(exception.into());
        self
    }

    /// Sets the structured fields.
    pub fn with_fields(mut self, fields: impl Into<Fields>) -> Self {
        self.fields = fields.into();
        self
    }

    /// Adds a flag.
    pub fn with_flag(mut self, flag: LogFlag) -> Self {
        self.flags.insert(flag);
        self
    }

    pub(crate) fn text_bytes(&self) -> usize {
        let exception = self.exception.as_ref().map_or(0, String::len);
        self.resource.text_bytes() + self.message.len() + exception + self.fields.text_bytes()
    }
}
