//! The delivery queues of an integration: state machines without I/O and without a clock.
//!
//! [`AlertLane`] delivers issues and notifications, [`BatchLane`] logs and metrics. Both share a [`Gate`], which limits
//! the calls of the sink.

mod again;
mod alerts;
mod batch;
mod dead;
mod entry;
#[cfg(test)]
mod fixture;
mod gate;
mod issue_lane;
mod outcomes;
mod queue;
mod record;
mod subject;

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_sink::Delivery;
use tidegate_store::Change;

pub(crate) use alerts::Progress;
pub use alerts::{AlertLane, Next, Unsaved};
pub use batch::{BatchLane, log_position};
pub use dead::DeadLetter;
pub(crate) use entry::{Delivered, Waiting, read_episode};
pub(crate) use gate::Admission;
pub use gate::{Gate, Health};
#[allow(deprecated)]
pub use issue_lane::{IssueLane, Openings};
pub(crate) use record::{LaneRecord, alerts_key, batch_key, shared_batch_key};
pub(crate) use subject::{ISSUES, NOTIFICATIONS, Step, Subject, digest};

/// The next step of a lane, for its driver.
#[derive(Debug)]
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
