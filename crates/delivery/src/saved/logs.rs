use std::sync::Arc;

use tidegate_event::Event;
use tidegate_store::{Append, EventLog, Position, StoreError};

/// The most bytes to read from a log at once.
pub const READ_BYTES: usize = 512 * 1024;

/// Returns the end of a log.
///
/// # Errors
/// When the log fails.
pub async fn end_of(log: &dyn EventLog) -> Result<Position, StoreError> {
    log.append(Append::new()).await
}

/// Passes the events between two positions to `look` until it returns `false`. Returns the number of lost events.
pub(crate) async fn look_through(
    log: &dyn EventLog,
    mut from: Position,
    to: Position,
    mut look: impl FnMut(Position, &Arc<Event>) -> bool,
) -> Result<u64, StoreError> {
    let mut lost = 0;
    while from < to {
        let chunk = log.read(from, READ_BYTES).await?;
        lost += chunk.lost;
        for (position, event) in chunk.events.iter().filter(|(position, _)| *position < to) {
            if !look(*position, event) {
                return Ok(lost);
            }
        }
        from = chunk.next;
    }
    Ok(lost)
}
