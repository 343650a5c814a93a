//! Tells apart the two problems that `sink-unavailable` reports.

use tidegate_event::{IssueEvent, Name};

use crate::SINK_UNAVAILABLE;

/// The name of the reading in the issue of an integration that is available, but has dropped logs or metrics.
pub const DROPPED_EVENTS: &str = "tidegate.dropped_events";

/// Returns the integration that an issue reports as unable to deliver. One that has only dropped data still delivers alerts.
pub fn failed_integration(issue: &IssueEvent) -> Option<&Name> {
    let is_failure = **issue.key.kind() == *SINK_UNAVAILABLE
        && issue.evidence.iter().all(|reading| *reading.name != *DROPPED_EVENTS);
    issue.key.resource().part.as_ref().filter(|_| is_failure)
}
