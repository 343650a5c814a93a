//! Detects that the process was frozen. Its sources and stores were not silent in that time.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio::time::Instant;

/// The longest time between two ticks that is not a freeze.
const LONGEST_GAP: Duration = Duration::from_secs(5);
/// How long the sources may take to submit new data after a freeze.
const CATCH_UP: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Freezes {
    ticked_at: Option<DateTime<Utc>>,
    /// The end of the catch-up.
    until: Option<Instant>,
}

impl Freezes {
    /// Records a tick. Returns the start of the freeze that it has ended, if there was one.
    pub(super) fn tick(&mut self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let before = self.ticked_at.replace(now)?;
        let gap = (now - before).to_std().unwrap_or_default();
        // Another gap does not prolong the catch-up, or an overloaded machine would detect nothing.
        let is_new = gap > LONGEST_GAP && self.until.is_none();
        if is_new {
            self.until = Some(Instant::now() + CATCH_UP);
        }
        self.until.take_if(|until| *until <= Instant::now());
        is_new.then_some(before)
    }

    /// Returns whether the sources are catching up after a freeze, so that silence means nothing.
    pub(super) fn is_catching_up(&self) -> bool {
        self.until.is_some()
    }
}
