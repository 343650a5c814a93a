//! The metrics of projections and persistent subscriptions.

use serde::{Deserialize, Serialize};

use crate::kinds::metrics::{
    DETAILS_MISSING, MAX_RETRIES, MESSAGE_TIMEOUT, MISSED_WRITE, RETRY_MESSAGES, WAITING_MESSAGES,
};

/// What a metric shows about a consumer. A consumer has at most one metric of each role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// The processed or delivered events. A new leader counts from 0.
    Processed,
    /// How far a projection has read.
    Position,
    /// The share of the log that a projection has read. It is negative until the server has computed it.
    Share,
    /// 0 if a projection is not running.
    Running,
    /// 1 if it is in a status that should last for seconds, such as `Starting`.
    Transition,
    /// See [`MISSED_WRITE`].
    MissedWrite,
    /// The events that a projection has read, but not processed.
    Buffered,
    /// The events that a projection has emitted, but not written.
    PendingWrites,
    /// The checkpoint of a subscription to a stream.
    Checkpoint,
    /// The checkpoint of a subscription to `$all`. The server also advances it over events that the filter excludes, even
    /// without a consumer.
    AllCheckpoint,
    /// The last event for a subscription. A new leader reports 0 until it has read one.
    End,
    Connections,
    /// The messages that a subscription has delivered, and that are not acknowledged.
    InFlight,
    /// 1 if a subscription still waits for the first read of its stream.
    Unread,
    Parked,
    /// The messages that were parked after their last retry.
    Exhausted,
    /// See [`WAITING_MESSAGES`].
    Waiting,
    /// See [`RETRY_MESSAGES`].
    Retry,
    /// See [`MESSAGE_TIMEOUT`].
    Timeout,
    /// See [`MAX_RETRIES`].
    MaxRetries,
    /// See [`DETAILS_MISSING`].
    DetailsMissing,
}

/// The metrics of all consumers, with the unit of their values. The saved progress depends on their order.
pub(super) const METRICS: [(&str, Role, &str); 23] = [
    ("kurrentdb.projection_events_processed_after_restart", Role::Processed, "{event}"),
    ("kurrentdb.projection_progress", Role::Share, "1"),
    ("kurrentdb.projection_running", Role::Running, "1"),
    ("kurrentdb.projection_transition", Role::Transition, "1"),
    (MISSED_WRITE, Role::MissedWrite, "1"),
    ("kurrentdb.projection_position", Role::Position, "1"),
    ("kurrentdb.projection_buffered_events", Role::Buffered, "{event}"),
    ("kurrentdb.projection_pending_writes", Role::PendingWrites, "{event}"),
    ("kurrentdb.persistent_sub_items_processed", Role::Processed, "{message}"),
    ("kurrentdb.persistent_sub_checkpointed_event_number", Role::Checkpoint, "1"),
    ("kurrentdb.persistent_sub_last_known_event_number", Role::End, "1"),
    ("kurrentdb.persistent_sub_checkpointed_event_commit_position", Role::AllCheckpoint, "By"),
    ("kurrentdb.persistent_sub_last_known_event_commit_position", Role::End, "By"),
    ("kurrentdb.persistent_sub_connections", Role::Connections, "{connection}"),
    ("kurrentdb.persistent_sub_in_flight_messages", Role::InFlight, "{message}"),
    ("kurrentdb.persistent_sub_unread", Role::Unread, "1"),
    ("kurrentdb.persistent_sub_parked_messages", Role::Parked, "{message}"),
    ("kurrentdb.persistent_sub_park_message_requests", Role::Exhausted, "{message}"),
    (WAITING_MESSAGES, Role::Waiting, "{message}"),
    (RETRY_MESSAGES, Role::Retry, "{message}"),
    (MESSAGE_TIMEOUT, Role::Timeout, "s"),
    (MAX_RETRIES, Role::MaxRetries, "1"),
    (DETAILS_MISSING, Role::DetailsMissing, "1"),
];

/// From this number on, the last event of a subscription stands for the end of a stream that is hard-deleted.
pub(crate) const DELETED: f64 = 9e18;

/// Returns the index of a metric in [`METRICS`].
pub(super) fn index(name: &str) -> Option<usize> {
    METRICS.iter().position(|(metric, ..)| *metric == name)
}

pub(crate) fn role(name: &str) -> Option<Role> {
    index(name).map(|index| METRICS[index].1)
}

/// A value of each metric. A missing one is NaN, because `Option` would double the size.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(from = "Vec<Option<f64>>", into = "Vec<Option<f64>>")]
pub(super) struct Values([f64; METRICS.len()]);

impl Default for Values {
    fn default() -> Self {
        Self([f64::NAN; METRICS.len()])
    }
}

impl From<Vec<Option<f64>>> for Values {
    fn from(saved: Vec<Option<f64>>) -> Self {
        Self(std::array::from_fn(|index| saved.get(index).copied().flatten().unwrap_or(f64::NAN)))
    }
}

/// The saved form leaves out the missing values at the end.
impl From<Values> for Vec<Option<f64>> {
    fn from(values: Values) -> Self {
        let length = values.0.iter().rposition(|value| !value.is_nan()).map_or(0, |last| last + 1);
        values.iter().take(length).collect()
    }
}

impl Values {
    /// Sets the value of a metric, by its index in [`METRICS`].
    pub(super) fn set(&mut self, metric: usize, value: Option<f64>) {
        self.0[metric] = value.unwrap_or(f64::NAN);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Option<f64>> {
        self.0.iter().map(|value| (!value.is_nan()).then_some(*value))
    }

    /// Fills the missing values with `earlier` ones.
    pub(super) fn or(&self, earlier: &Self) -> Self {
        Self(std::array::from_fn(|index| if self.0[index].is_nan() { earlier.0[index] } else { self.0[index] }))
    }

    pub(super) fn get(&self, role: Role) -> Option<f64> {
        METRICS.iter().zip(self.iter()).filter(|((_, other, _), _)| *other == role).find_map(|(_, value)| value)
    }

    /// Returns the events that wait in a projection; `None` if the source has not read its statistics.
    pub(super) fn backlog(&self) -> Option<f64> {
        [Role::Buffered, Role::PendingWrites].into_iter().filter_map(|role| self.get(role)).reduce(|a, b| a + b)
    }

    /// Returns the share of the log that a projection has read, if the server measures it. Projections of the engine V2
    /// always report 0, and no position.
    pub(super) fn share(&self) -> Option<f64> {
        self.get(Role::Share).filter(|share| *share > 0.0 || (*share == 0.0 && self.get(Role::Position).is_some()))
    }
}
