//! Recognises the errors that an orderly shutdown causes: the node closes its files while other threads still use them.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{LogRecord, Resource};

use super::is_interrupted;

/// The time in which a shutdown ends.
const DURATION: TimeDelta = TimeDelta::minutes(1);
/// The time after a line in which the next process cannot have failed yet. In a container, it has the same ID.
const SAME_PROCESS: TimeDelta = TimeDelta::seconds(1);

/// The nodes that are shutting down, each with its process ID and the time of the last line of its shutdown.
#[derive(Debug, Default)]
pub(super) struct Shutdowns(BTreeMap<Resource, (Option<u64>, DateTime<Utc>)>);

impl Shutdowns {
    #[inline]
    pub(super) fn observe(&mut self, record: &LogRecord) {
        if record.message.starts_with("=====") && record.message.contains("] IS SHUT") {
            self.0.retain(|_, (_, at)| (record.at - *at).abs() <= TimeDelta::days(1));
            self.0.insert(record.resource.clone(), (process(record), record.at));
        }
    }

    /// Returns whether a shutdown has caused an error. One that causes the shutdown is logged before it.
    pub(super) fn explains(&mut self, error: &LogRecord) -> bool {
        let Some((id, last)) = self.0.get_mut(&error.resource) else { return false };
        let limit = if is_interrupted(error) { DURATION } else { SAME_PROCESS };
        let is_explained = *id == process(error) && (TimeDelta::zero()..=limit).contains(&(error.at - *last));
        if is_explained {
            *last = error.at;
        }
        is_explained
    }
}

fn process(record: &LogRecord) -> Option<u64> {
    record.fields.get("ProcessId")?.as_u64()
}
