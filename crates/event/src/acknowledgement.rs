use std::fmt;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::{IssueEvent, Name, time};

/// A person's acknowledgement of an issue. It stops reminders and escalation.
///
/// It belongs to one episode, and ends when the severity rises.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Acknowledgement {
    /// The name of the person.
    pub author: String,
    /// A note for the others; empty if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// When the issue was acknowledged.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// When it ends by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<DateTime<Utc>>,
    /// The destination where the person has acknowledged, such as `slack:C0123456789`; `None` for tidegate itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Name>,
}

impl Acknowledgement {
    /// Creates an acknowledgement without a note or an end.
    pub fn new(author: impl Into<String>, at: DateTime<Utc>) -> Self {
        Self { author: author.into(), note: String::new(), at: time::truncate(at), until: None, origin: None }
    }

    /// Sets the note.
    pub fn with_note(mut self, note: impl Into<String>) -> Self {
        self.note = note.into();
        self
    }

    /// Sets the end.
    pub fn with_until(mut self, until: DateTime<Utc>) -> Self {
        self.until = Some(time::truncate(until));
        self
    }

    /// Sets the destination where the person has acknowledged.
    pub fn with_origin(mut self, destination: impl Into<Name>) -> Self {
        self.origin = Some(destination.into());
        self
    }
}

/// Writes one line for people: `Acknowledged by anna: restarting the node`.
impl fmt::Display for Acknowledgement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Acknowledged by {}", self.author)?;
        if !self.note.is_empty() {
            write!(f, ": {}", self.note)?;
        }
        Ok(())
    }
}

impl IssueEvent {
    /// Sets or removes the acknowledgement. The router does this; tests of sinks need it.
    pub fn with_acknowledgement(mut self, acknowledgement: Option<Acknowledgement>) -> Self {
        if self.acknowledgement() != acknowledgement.as_ref() {
            self.facts.published_mut().acknowledgement = acknowledgement.map(Arc::new);
        }
        self
    }

    /// Returns the acknowledgement in effect. A group has one while all its open alerts are acknowledged.
    pub fn acknowledgement(&self) -> Option<&Acknowledgement> {
        self.facts.published().acknowledgement.as_deref()
    }
}
