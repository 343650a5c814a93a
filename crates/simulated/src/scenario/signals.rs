//! Converts reports and log lines to signals.

use chrono::{DateTime, Utc};
use tidegate_event::{LogRecord, Resource, Sample, Signal};
use tidegate_source_tail::Clef;

use super::Report;

impl Report {
    /// Returns the signal of a report about a node. Detectors compare expiry dates with the `simulated` time.
    pub(crate) fn of_node(
        self,
        resource: impl Fn(usize) -> Resource,
        now: DateTime<Utc>,
        simulated: DateTime<Utc>,
    ) -> Option<Signal> {
        match self {
            Self::ProvisionFailed => None,
            Self::Expiry { metric, node, after } => {
                let date = simulated.checked_add_signed(after)?;
                Sample::new(metric, resource(node), date.timestamp() as f64, "s", now).ok().map(Signal::from)
            }
            Self::Volume { node, is_missing } => {
                let volume = resource(node).with_part("/backup");
                Sample::new("system.filesystem.missing", volume, f64::from(is_missing), "1", now).ok().map(Signal::from)
            }
            Self::Log { node, line } => Some(log_signal(resource(node), line, now)),
        }
    }
}

/// Parses a log line of a node, and gives it the time `now`.
pub(crate) fn log_signal(node: Resource, line: &str, now: DateTime<Utc>) -> Signal {
    LogRecord { at: now, ..Clef::new(node).read(line.as_bytes(), now) }.into()
}
