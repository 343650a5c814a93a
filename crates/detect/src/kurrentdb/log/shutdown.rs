//! Recognises the errors that an orderly shutdown causes: the node closes its files while other threads still use them.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{LogRecord, Resource};

use super::{is_interrupted, is_start};
use crate::pod::writer;

/// The time in which a shutdown ends.
const DURATION: TimeDelta = TimeDelta::minutes(1);
/// The time after a line in which the next process cannot have failed yet. In a container, it has the same ID.
const SAME_PROCESS: TimeDelta = TimeDelta::seconds(1);

/// The nodes that are shutting down.
#[derive(Debug, Default)]
pub(super) struct Shutdowns(BTreeMap<Resource, Shutdown>);

#[derive(Debug, Serialize, Deserialize)]
struct Shutdown {
    process: Option<u64>,
    /// The time of its last step, and of the last step or error.
    at: DateTime<Utc>,
    last_line_at: DateTime<Utc>,
}

impl Shutdown {
    fn covers(&self, line: &LogRecord) -> bool {
        self.process == process(line) && (TimeDelta::zero()..=DURATION).contains(&(line.at - self.at))
    }
}

impl Shutdowns {
    /// Returns the shutdowns as text, so that an error after a reload still counts as their consequence.
    pub(super) fn save(&self) -> Option<String> {
        if self.0.is_empty() { None } else { serde_json::to_string(&Vec::from_iter(&self.0)).ok() }
    }

    pub(super) fn restore(&mut self, text: &str) {
        self.0.extend(serde_json::from_str::<Vec<(Resource, Shutdown)>>(text).unwrap_or_default());
    }

    #[inline]
    pub(super) fn observe(&mut self, record: &LogRecord) {
        if record.message.starts_with("=====") && record.message.contains("] IS SHUT") {
            self.0.retain(|_, shutdown| (record.at - shutdown.at).abs() <= TimeDelta::days(1));
            self.0.insert(
                writer(record).into_owned(),
                Shutdown { process: process(record), at: record.at, last_line_at: record.at },
            );
        } else if !self.0.is_empty() && is_start(record) {
            self.0.remove(&writer(record));
        }
    }

    /// Returns whether the process that logs an error was already shutting down.
    pub(super) fn precedes(&self, error: &LogRecord) -> bool {
        self.0.get(&writer(error)).is_some_and(|shutdown| shutdown.covers(error))
    }

    /// Returns whether a shutdown has caused an error. One that causes the shutdown is logged before it.
    pub(super) fn explains(&mut self, error: &LogRecord) -> bool {
        let Some(shutdown) = self.0.get_mut(&writer(error)) else { return false };
        let is_explained =
            shutdown.covers(error) && (is_interrupted(error) || error.at - shutdown.last_line_at <= SAME_PROCESS);
        if is_explained {
            shutdown.last_line_at = error.at;
        }
        is_explained
    }
}

fn process(record: &LogRecord) -> Option<u64> {
    record.fields.get("ProcessId")?.as_u64()
}
