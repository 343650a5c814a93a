//! Reads the bulk log for an integration, and counts the events that it has lost.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::READ_BYTES;
use tidegate_event::Name;
use tidegate_store::{BatchChunk, EventLog, Position, StoreError};

use super::IntegrationState;
use super::tasks::{TaskResult, Tasks};
use crate::engine::storage::{Store, StoreFault};

impl IntegrationState {
    /// Reads logs and metrics if there is room.
    pub(in crate::engine::integrations) fn read_lines(&mut self, tasks: &mut Tasks, bulk: &Arc<dyn EventLog>) {
        let Some(batch) = &self.batch else { return };
        if self.reading.is_some() || batch.room() == 0 || batch.has_read_ahead() || self.has_read_all() {
            return;
        }
        let bulk = Arc::clone(bulk);
        let (from, selection) = (batch.position(), Arc::clone(batch.selection()));
        let max_bytes = batch.room().min(READ_BYTES);
        self.reading = Some(self.spawn(tasks, async move {
            let chunk = bulk.read_selected(from, max_bytes, selection).await;
            if chunk.is_err() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            TaskResult::Read(from, chunk)
        }));
    }

    /// Counts its waiting events that the bulk log has dropped since the last call.
    pub(in crate::engine::integrations) fn count_losses(&mut self, bulk: &dyn EventLog, now: DateTime<Utc>) {
        let name = self.integration.name();
        log_loss(name, self.batch.as_mut().map_or(0, |batch| batch.count_losses(bulk.losses(name), now)));
    }

    /// Skips the events before the `oldest` one in the bulk log. A lane with a full buffer does not read, and would not notice
    /// that they are lost.
    pub(in crate::engine::integrations) fn skip_dropped(&mut self, oldest: Position, written_to: Position) {
        self.skip_to(oldest.min(written_to));
        if self.has_read_all() {
            return;
        }
        let (Some(batch), None) = (&mut self.batch, &self.reading) else { return };
        let lost = batch.unread_before(oldest);
        batch.advance(oldest, lost);
        log_loss(self.integration.name(), lost);
    }

    pub(super) fn finish_read(&mut self, from: Position, chunk: Result<BatchChunk, StoreError>, now: DateTime<Utc>) {
        self.reading = None;
        let name = self.integration.name();
        // A replay may have moved the lane meanwhile.
        let Some(batch) = self.batch.as_mut().filter(|batch| batch.position() == from) else { return };
        match chunk {
            Ok(chunk) => {
                for (first, events) in chunk.batches {
                    batch.offer_batch(first, events, now);
                }
                batch.advance(chunk.next, chunk.lost);
                log_loss(name, chunk.lost);
                self.read_fault = None;
            }
            Err(error) => {
                let since = self.read_fault.as_ref().map_or(now, |fault| fault.since);
                if self.read_fault.replace(StoreFault::new(Store::Bulk, &error, since)).is_none() {
                    tracing::warn!(integration = %name, error = &error as &dyn std::error::Error,
                        "cannot read the log of logs and metrics; trying again");
                }
            }
        }
    }
}

fn log_loss(integration: &Name, lost: u64) {
    if lost > 0 {
        tracing::error!(%integration, lost, "log records or samples were lost before they were delivered");
    }
}
