//! Enlarges the batches of a lane that cannot keep up, if its sink [allows that](Profile::with_largest_batch).

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_sink::{Outcome, Profile, SinkError, SinkErrorKind};

use super::queue::Queue;

/// How long full batches must follow each other until they grow. A shorter backlog is a burst, such as one scrape.
const BEHIND: TimeDelta = TimeDelta::seconds(5);
/// The time between two doublings.
const STEP: TimeDelta = TimeDelta::seconds(1);
/// How long a size that has failed is avoided.
const AVOIDED: TimeDelta = TimeDelta::minutes(10);

/// The limits of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Size {
    pub(super) events: usize,
    pub(super) bytes: usize,
}

impl Size {
    /// Returns the usual size after some doublings.
    fn after(doublings: u32, profile: &Profile) -> Self {
        let (events, bytes) = profile.largest_batch();
        let grown = |usual: usize| usual.saturating_mul(2_usize.saturating_pow(doublings));
        Self { events: grown(profile.batch()).min(events), bytes: grown(profile.batch_bytes()).min(bytes) }
    }
}

#[derive(Debug, Default)]
pub(super) struct Growth {
    doublings: u32,
    /// The time of the next doubling, while the backlog lasts.
    due: Option<DateTime<Utc>>,
    /// The doublings of the last size that has failed, and the time until which it is avoided.
    failed: Option<(u32, DateTime<Utc>)>,
}

impl Growth {
    pub(super) fn size(&self, profile: &Profile) -> Size {
        Size::after(self.doublings, profile)
    }

    /// Returns the doublings that a batch needs. A single event always fits.
    pub(super) fn of_batch(&self, batch: &Queue, profile: &Profile) -> u32 {
        let fits = |size: Size| batch.len() <= 1 || (batch.len() <= size.events && batch.bytes() <= size.bytes);
        (0..self.doublings).find(|doublings| fits(Size::after(*doublings, profile))).unwrap_or(self.doublings)
    }

    /// Records that a batch is sent. `is_behind`: another full one is waiting.
    pub(super) fn record_start(&mut self, is_behind: bool, now: DateTime<Utc>) {
        self.due = is_behind.then(|| self.due.unwrap_or(now + BEHIND));
    }

    pub(super) fn record_success(&mut self, profile: &Profile, now: DateTime<Utc>) {
        let next = self.doublings + 1;
        let is_avoided = self.failed.is_some_and(|(failed, until)| next >= failed && now < until);
        if self.due.is_some_and(|due| due <= now) && !is_avoided && Size::after(next, profile) != self.size(profile) {
            (self.doublings, self.due) = (next, Some(now + STEP));
        }
    }

    /// Returns to the usual size after the failure of a batch with these `doublings`.
    pub(super) fn record_failure(&mut self, doublings: u32, now: DateTime<Utc>) {
        let failed = (doublings > 0).then_some((doublings, now + AVOIDED));
        *self = Self { failed: failed.or(self.failed), ..Self::default() };
    }
}

/// Turns the errors of a grown batch into untouched events. Its size may be their cause, so only a batch of the usual size
/// may pause the integration or make a dead letter. A request to wait still counts.
pub(super) fn errors_as_untouched(result: Result<Vec<Outcome>, SinkError>, events: usize) -> Vec<Outcome> {
    let lenient = |outcome| match outcome {
        Outcome::Accepted(_) => outcome,
        Outcome::Failed(ref error) if error.retry_after().is_some() || error.kind() == SinkErrorKind::Throttled => {
            outcome
        }
        Outcome::Failed(_) | Outcome::Rejected(_) | Outcome::Untouched => Outcome::Untouched,
    };
    result.unwrap_or_else(|error| vec![Outcome::Failed(error); events]).into_iter().map(lenient).collect()
}
