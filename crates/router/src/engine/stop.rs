//! Stops the engine: closes the issues that no later run would close, and delivers for the grace period.

use std::time::Duration;

use tidegate_delivery::later;
use tidegate_store::Position;
use tokio::time::Instant;

use super::Engine;
use super::storage::{LAST_SAVE, store_issue};
use crate::{Leftover, RouterError, RouterErrorKind};

/// The longest time between two checks of the grace period.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Engine {
    /// Delivers until everything is sent or the grace period is over, and saves the rest.
    pub(super) async fn stop(&mut self, grace: Duration) -> Result<Leftover, RouterError> {
        self.finish_issues();
        let log_end = self.drain(grace).await;
        if !self.storage.is_saved() {
            let context = "the router was stopped while a store failed; unacknowledged events are not saved";
            return Err(self.stop_error(RouterErrorKind::Store, context));
        }
        Ok(self.integrations.leftover(log_end, |issue| self.issues.is_cleared(issue), self.clocks.steady.now()))
    }

    /// Closes the issues that must not outlast this run, and saves the progress of the others.
    fn finish_issues(&mut self) {
        if self.storage.begin_stop() {
            // The issue may have been sent without being saved. Nobody would close it later.
            let cause = self.storage.location().cause_of_stop();
            self.step(|engine| engine.issues.close_own(store_issue::key(), &cause));
        }
        if !self.integrations.is_handing_over() {
            // A short program may never run again.
            self.step(|engine| engine.issues.close_cleared());
            if self.is_volatile {
                self.prepare_last_stop();
            }
        }
        self.save_progress(true);
        self.storage.add(self.issues.take_unsaved_catalog());
        self.storage.add(self.history.take_review());
    }

    /// Delivers and saves until nothing is left, or the time is over. Returns the end of the bulk log.
    async fn drain(&mut self, grace: Duration) -> Option<Position> {
        let mut log_end = self.storage.end_of_bulk().await;
        let deadline = later(self.clocks.steady.now(), grace);
        self.integrations.begin_stop(later(self.clocks.steady.now(), grace / 2));
        let mut saving_since = None;
        loop {
            let wake = self.act_and_remove().await;
            let now = self.clocks.steady.now();
            log_end = log_end.map(|end| end.max(self.storage.written_to()));
            if now >= deadline || self.integrations.is_flushed(log_end, now) {
                let is_written = self.storage.is_saved() && !self.storage.has_unwritten_lines();
                if is_written || now >= later(*saving_since.get_or_insert(now), LAST_SAVE) {
                    return log_end;
                }
                self.storage.flush();
            }
            tokio::select! {
                biased;
                ended = self.storage.ended() => self.finish_write(ended),
                Some(finished) = self.integrations.finished() => self.finish_task(finished),
                () = tokio::time::sleep_until(wake.min(Instant::now() + CHECK_INTERVAL)) => {}
            }
        }
    }

    /// Sends what would otherwise wait for a later run, which will not have this state.
    fn prepare_last_stop(&mut self) {
        self.step(|engine| engine.issues.close_recovering());
        self.integrations.end_waits();
        // Their problems still exist, so a close would be false.
        let issues = self.issues.ledger().open().count();
        if issues > 0 && self.integrations.all().next().is_some() {
            tracing::warn!(issues, "stopping without a state folder; alerts that were sent for open issues stay open");
        }
    }
}
