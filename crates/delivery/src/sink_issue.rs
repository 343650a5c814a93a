//! The issues about an integration: the two problems that `sink-unavailable` reports, and `listener-unavailable`.

use tidegate_event::{IssueEvent, IssueKey, Name, Resource};

use crate::{LISTENER_UNAVAILABLE, SINK_UNAVAILABLE};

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

/// Returns the key of the issue about the listener of an integration.
pub fn listener_issue(integration: &Name) -> IssueKey {
    IssueKey::new(LISTENER_UNAVAILABLE, Resource::new().with_part(integration.clone()))
}
