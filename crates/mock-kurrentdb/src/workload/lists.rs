//! The lists of projections and groups, and the details of each group.

use serde_json::{Value, json};

use super::group::{RETRIES, SLOTS};
use super::projection::{CUSTOM, Projection};
use super::{Group, Workload};
use crate::consumers::Consumers;

impl Workload {
    /// Returns the body for `path`; `None` if the path is not one of the workload.
    pub(crate) fn page(&self, path: &str, faults: &Consumers) -> Option<Value> {
        if path == "/projections/any" {
            let mut list: Vec<Value> = self.projections.iter().map(|one| projection(one, faults)).collect();
            list.push(json!({ "name": "$by_correlation_id", "mode": "Continuous", "status": "Stopped" }));
            return Some(json!({ "projections": list }));
        }
        if path == "/subscriptions" {
            return Some(self.groups.iter().map(summary).collect());
        }
        let names = path.strip_prefix("/subscriptions/")?.strip_suffix("/info")?.split_once('/')?;
        self.groups.iter().find(|group| (group.stream, group.name) == names).map(details)
    }
}

fn projection(projection: &Projection, faults: &Consumers) -> Value {
    let fault = faults.fault.as_deref().filter(|_| projection.name == CUSTOM);
    json!({
        "name": projection.name,
        "effectiveName": projection.name,
        "mode": "Continuous",
        "status": if fault.is_some() { faults.status() } else { "Running" },
        "stateReason": fault.unwrap_or_default(),
        "position": projection.position(),
        "progress": projection.progress * 100.0,
        "eventsProcessedAfterRestart": projection.processed(),
        "bufferedEvents": 0,
        "writePendingEventsBeforeCheckpoint": 0,
    })
}

fn summary(group: &Group) -> Value {
    let text = |position| if group.is_of_all() { format!("C:{position}/P:{position}") } else { format!("{position}") };
    let last = |count: u32| group.position(count).map(text);
    json!({
        "eventStreamId": group.stream,
        "groupName": group.name,
        "status": if group.is_live() { "Live" } else { "Behind" },
        "totalItemsProcessed": group.counters.deliveries,
        "lastCheckpointedEventPosition": last(group.checkpointed),
        "lastKnownEventPosition": last(group.written),
        "connectionCount": u8::from(group.is_connected),
        "totalInFlightMessages": group.in_flight.len(),
    })
}

fn details(group: &Group) -> Value {
    let in_flight = group.in_flight.len();
    let connection = json!({ "availableSlots": SLOTS - in_flight, "inFlightMessages": in_flight });
    let mut details = summary(group);
    details["readBufferCount"] = group.buffered().into();
    details["retryBufferCount"] = group.retries.len().into();
    details["outstandingMessagesCount"] = in_flight.into();
    details["parkedMessageCount"] = group.parked.into();
    details["connections"] = group.is_connected.then_some(connection).into_iter().collect();
    let start = -i32::from(group.starts_at_end);
    details["config"] = json!({
        "startFrom": if group.is_of_all() { 0 } else { start },
        "startPosition": if group.is_of_all() { format!("C:{start}/P:{start}") } else { start.to_string() },
        "messageTimeoutMilliseconds": group.timeout * 1_000,
        "maxRetryCount": RETRIES,
        "minCheckPointCount": group.min_checkpoint,
    });
    details
}
