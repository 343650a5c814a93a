use std::sync::Arc;
use std::time::Duration;

use tidegate_base::{Clock, Random};
use tidegate_event::Cursor;
use tidegate_store::{EventLog, Mark, StateStore, StoreError};

/// The mark that identifies a bulk log. No source can have this name.
pub(crate) const MARK: &str = "router/log";

/// The mark with the issues that log lines have opened, and that are not saved yet.
pub(crate) const ISSUES_MARK: &str = "router/issues";

/// The stores and the clock.
#[derive(Clone)]
pub(crate) struct Stores {
    pub(crate) bulk: Arc<dyn EventLog>,
    /// Identifies the bulk log in the ids of deliveries.
    pub(crate) bulk_number: u64,
    pub(crate) state: Arc<dyn StateStore>,
    pub(crate) clock: Arc<dyn Clock>,
}

/// Returns the wait after a failure of a store: 100 ms, doubling to `longest`.
pub(crate) fn pause(failures: u32, longest: Duration) -> Duration {
    Duration::from_millis(100 << failures.min(9)).min(longest)
}

impl Stores {
    /// Returns the mark with the number of the bulk log. Every append contains it.
    pub(crate) fn bulk_mark(&self) -> Mark {
        Mark { name: MARK.into(), number: self.bulk_number, cursor: Cursor::new("") }
    }

    /// Returns the bulk log with its number.
    pub(crate) fn numbered_bulk(&self) -> (&dyn EventLog, u64) {
        (&*self.bulk, self.bulk_number)
    }
}

/// Returns the number of a bulk log, and a new one if the log is empty.
pub(crate) async fn number_of(bulk: &dyn EventLog, random: &Random, clock: &dyn Clock) -> Result<u64, StoreError> {
    let known = bulk.marks().await?.into_iter().find(|mark| *mark.name == *MARK);
    Ok(known.map_or_else(|| unique_number(random, clock), |mark| mark.number))
}

/// Returns a number that differs after each start. It includes the time, because a program can have a fixed seed.
///
/// It does not use up random numbers.
pub(crate) fn unique_number(random: &Random, clock: &dyn Clock) -> u64 {
    random.clone().below(u64::MAX) ^ clock.now().timestamp_micros().unsigned_abs()
}
