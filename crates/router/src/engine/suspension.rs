//! Detects that the process of a router with a lease was frozen. Its sources and stores were not silent in that time.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::Unsaved;
use tokio::time::Instant;

use super::Engine;

/// The longest time between two ticks that is not a suspension.
const LONGEST_GAP: Duration = Duration::from_secs(5);
/// How long the sources may take to submit new data after a suspension.
const CATCH_UP: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Suspension {
    ticked_at: Option<DateTime<Utc>>,
    /// The end of the catch-up.
    until: Option<Instant>,
}

impl Engine {
    /// Records a tick. Returns whether the sources are catching up after a suspension, so that silence means nothing.
    pub(super) fn is_catching_up(&mut self, now: DateTime<Utc>) -> bool {
        let instant = Instant::now();
        let before = self.suspension.ticked_at.replace(now);
        let Some(at) = before.filter(|_| self.lease.is_required()) else { return false };
        let gap = (now - at).to_std().unwrap_or_default();
        // Another gap does not prolong it, or an overloaded machine would detect nothing.
        if gap > LONGEST_GAP && self.suspension.until.is_none() {
            self.suspension.until = Some(instant + CATCH_UP);
            if self.unsaved == Unsaved::Wait {
                self.state.restart_call_timer(now);
            }
            if self.bulk.fault().is_some_and(|fault| !fault.has_lasted(at)) {
                self.bulk.restart_call_timer(now);
            }
        }
        self.suspension.until.take_if(|until| *until <= instant);
        self.suspension.until.is_some()
    }
}
