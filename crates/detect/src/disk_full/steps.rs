//! Recognises the end of a growth. A database takes its space in steps, so a pause alone is no end.

use serde::{Deserialize, Serialize};

use super::CHUNK;

/// The growth in bytes that counts as a step. Less is the noise of log files.
const STEP: f64 = CHUNK / 4.0;

/// The last step of a volume. Times are in milliseconds.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Steps {
    /// Its time and the used space after it, or less if space was freed since.
    last: Option<(i64, f64)>,
    /// The time between it and the step before.
    pause: Option<i64>,
}

impl Steps {
    #[inline]
    pub(super) fn add(&mut self, at: i64, used: f64) {
        let (last_at, last_used) = self.last.get_or_insert((at, used));
        *last_used = last_used.min(used);
        if used >= *last_used + STEP {
            self.pause = Some(at - *last_at);
            self.last = Some((at, used));
        }
    }

    pub(super) fn rewind(&mut self, step: i64) {
        self.last = self.last.map(|(at, used)| (at + step, used));
    }

    /// Returns whether two steps are overdue, and the last one is older than `least`.
    pub(super) fn has_ended(&self, now: i64, least: i64) -> bool {
        self.last.zip(self.pause).is_some_and(|((at, _), pause)| now - at > least.max(pause.saturating_mul(2)))
    }
}
