//! Tells apart the two problems that `sink-unavailable` reports.

use tidegate_event::{IssueEvent, Name};

use crate::SINK_UNAVAILABLE;

/// The name of the reading in the issue of an integration that is available, but has dropped logs or metrics.
pub const DROPPED_EVENTS: &str = "tidegate.dropped_events";

/// Returns the number of events that an issue reports as dropped.
pub fn dropped_events(issue: &IssueEvent) -> Option<f64> {
    issue.evidence.iter().find(|reading| *reading.name == *DROPPED_EVENTS).map(|reading| reading.value)
}

/// Returns the integration that an issue reports as unable to deliver. One that has only dropped data still delivers alerts.
pub fn failed_integration(issue: &IssueEvent) -> Option<&Name> {
    let is_failure = **issue.key.kind() == *SINK_UNAVAILABLE && dropped_events(issue).is_none();
    issue.key.resource().part.as_ref().filter(|_| is_failure)
}
