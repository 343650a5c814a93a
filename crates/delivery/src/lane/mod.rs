//! The delivery queues of an integration: state machines without I/O and without a clock.
//!
//! [`AlertLane`] delivers issues and notifications, [`BatchLane`] logs and metrics. Both share a [`Gate`], which limits
//! the calls of the sink. A lane only sends: the [`Pipeline`](crate::Pipeline) decides what is sent, and when.

mod again;
mod alerts;
mod batch;
mod closing;
mod dead;
#[cfg(test)]
pub(crate) mod fixture;
mod gate;
mod outbox;
mod outcomes;
mod record;
mod subject;

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_sink::Delivery;
use tidegate_store::Change;

pub use alerts::AlertLane;
pub use batch::{BatchLane, log_position};
pub use closing::ClosingLane;
pub use dead::DeadLetter;
pub(crate) use gate::Admission;
pub use gate::{Gate, Health};
pub(crate) use outbox::{
    Delivered, Fingerprint, Outbox, Plan, Progress, Purpose, Received, Waiting, closed_by_hand, read_episode,
};
pub use outbox::{LaneTimers, Next, Unsaved};
pub use outcomes::CallResult;
pub(crate) use record::{LaneRecord, alerts_key, batch_key, shared_batch_key};
pub(crate) use subject::{ISSUES, NOTIFICATIONS, Stamp, Subject, hash};

/// The next step of a lane, for its driver.
#[derive(Debug)]
#[doc(hidden)]
pub enum Action {
    /// Save these changes, then call `saved`. A lane requests one save at a time.
    Save(Vec<Change>),
    /// Pass these deliveries to the sink, then call `settle` with the ticket.
    Deliver(Ticket, Vec<Delivery>),
    /// Nothing until this time.
    SleepUntil(DateTime<Utc>),
    /// Nothing until an event is offered, or a save or delivery is complete.
    Idle,
}

/// Identifies a batch that is being delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(hidden)]
pub struct Ticket(u64);

/// Returns `at` plus `after`, or the latest possible time.
pub fn later(at: DateTime<Utc>, after: Duration) -> DateTime<Utc> {
    TimeDelta::from_std(after).ok().and_then(|after| at.checked_add_signed(after)).unwrap_or(DateTime::<Utc>::MAX_UTC)
}

/// Returns the earlier of two times.
pub fn sooner(a: Option<DateTime<Utc>>, b: Option<DateTime<Utc>>) -> Option<DateTime<Utc>> {
    match (a, b) {
        (Some(a), Some(b)) => Some(a.min(b)),
        (a, b) => a.or(b),
    }
}

/// Returns the size of a change in memory.
pub fn size(change: &Change) -> usize {
    change.key.len() + change.value.as_ref().map_or(0, bytes::Bytes::len)
}
