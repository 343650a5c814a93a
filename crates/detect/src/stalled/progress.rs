//! The rule for a persistent subscription: messages are unfinished, and none finishes. Times are in milliseconds.
//!
//! The server counts no acknowledgements, and a delivery is no progress, because messages are repeated. So the rule compares
//! the buffers in the details of the group.

use serde::{Deserialize, Serialize};

use super::round::SubscriptionRound;
use crate::consumer_reading::{Checkpoints, Details, GroupDetails, MIN_CHECKPOINT};

/// The rounds, or else the time, between two compared details. The parked count lags for up to a minute.
const COMPARE_AFTER: (u32, i64) = (4, 55_000);
/// The time after which the server repeats a message by default.
const DEFAULT_TIMEOUT: f64 = 30_000.0;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Progress {
    /// The first round with work since the last progress.
    pub(super) waiting_since: Option<i64>,
    /// The time without measurements by which that was moved.
    skipped: i64,
    /// Whether an event has arrived since the last delivery.
    has_input: bool,
    /// The deliveries since that round or the last reload, and the time of the last one.
    deliveries: f64,
    delivered_at: Option<i64>,
    checkpoints: Checkpoints,
    /// Whether the source reads the details. Otherwise the metrics decide.
    has_details: bool,
    /// Boxed, because most groups have no unfinished messages.
    last: Option<Box<Last>>,
}

/// The details with which the next ones are compared.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Last {
    details: GroupDetails,
    at: i64,
    /// The rounds since then.
    age: u32,
    /// The deliveries since the details before them, if the comparison has shown no progress.
    futile_deliveries: Option<u64>,
}

/// The progress in a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Step {
    /// Whether a new checkpoint has passed acknowledged messages.
    pub(super) has_checkpoint: bool,
    /// Whether a message has finished.
    pub(super) has_finished: bool,
    /// Whether the details show that nothing is left to do.
    pub(super) is_drained: bool,
}

impl Progress {
    pub(super) fn reset(&mut self) {
        *self = Self { has_details: self.has_details, ..Self::default() };
    }

    pub(super) fn skip(&mut self, pause: i64) {
        let last = self.last.as_mut().map(|last| &mut last.at);
        for time in [self.waiting_since.as_mut(), self.delivered_at.as_mut(), last].into_iter().flatten() {
            *time += pause;
        }
        self.skipped += pause.max(0);
    }

    pub(super) fn add(&mut self, round: &SubscriptionRound) -> Step {
        self.count(round);
        let has_checkpoint = self.checkpoints.add(&round.current, &round.known);
        if has_checkpoint {
            self.last = None;
        }
        let (mut has_finished, mut is_drained) = (has_checkpoint, false);
        match &round.details {
            Some(Details::Read(details)) => {
                has_finished |= self.compare(details, round.at);
                is_drained = details.is_drained();
            }
            Some(Details::Unread | Details::Missed) => self.has_details = true,
            Some(Details::Failed) => (self.has_details, self.last) = (false, None),
            None => {}
        }
        has_finished |= !self.has_details && has_finished_all(round);
        if has_finished || is_drained || (self.last.is_none() && !self.has_work(round)) {
            (self.waiting_since, self.has_input) = (None, false);
        }
        if self.waiting_since.is_none() {
            (self.skipped, self.deliveries, self.delivered_at) = (0, 0.0, None);
            self.waiting_since = (!is_drained && self.has_work(round)).then_some(round.at);
        }
        Step { has_checkpoint, has_finished, is_drained }
    }

    /// Returns since when nothing has finished, if that is certain and has lasted for `delay`.
    pub(super) fn stalled_since(&self, round: &SubscriptionRound, delay: i64) -> Option<i64> {
        let mut since = self.waiting_since?;
        if self.has_details {
            self.last.as_ref().filter(|last| self.shows_stall(last, round, round.at - since))?;
        } else if !round.current.is_abandoned() && !self.fits_timeouts(round, round.at - since) {
            since = self.delivered_at.unwrap_or(since);
        }
        (round.at - since >= delay).then_some(since - self.skipped)
    }

    /// Returns the time of the last delivery that has led to no progress.
    pub(super) fn delivered_at(&self) -> Option<i64> {
        self.delivered_at
    }

    /// Returns the unfinished messages in the last details.
    pub(super) fn unfinished(&self) -> u64 {
        self.last.as_ref().map_or(0, |last| last.details.unfinished())
    }

    fn count(&mut self, round: &SubscriptionRound) {
        let deliveries = round.current.further_deliveries(&round.known);
        self.deliveries = if round.has_restarted() { 0.0 } else { self.deliveries + deliveries };
        if deliveries > 0.0 {
            self.delivered_at = Some(round.at);
        }
        self.has_input = round.delivered() <= 0.0 && (self.has_input || round.new_events() > 0.0);
        if let Some(last) = &mut self.last {
            last.age = last.age.saturating_add(1);
        }
    }

    /// Adds details. Returns whether they show that a message has finished.
    fn compare(&mut self, details: &GroupDetails, at: i64) -> bool {
        self.has_details = true;
        self.checkpoints.configure(details);
        let mut next = Last { details: *details, at, age: 0, futile_deliveries: None };
        let mut has_finished = false;
        match self.last.as_deref() {
            // Until now, each delivery may have been progress.
            None => self.waiting_since = self.waiting_since.max(self.delivered_at),
            Some(last) if details.is_reloaded_since(&last.details) => {}
            Some(last) if details.is_drained() || last.age >= COMPARE_AFTER.0 || at - last.at >= COMPARE_AFTER.1 => {
                has_finished = details.has_finished_since(&last.details);
                next.futile_deliveries = (!has_finished).then(|| details.delivered - last.details.delivered);
                self.waiting_since = self.waiting_since.filter(|_| details.unfinished() > 0);
            }
            Some(_) => return false,
        }
        self.last = (!details.is_drained()).then(|| Box::new(next));
        has_finished
    }

    fn has_work(&self, round: &SubscriptionRound) -> bool {
        match &self.last {
            Some(last) => last.details.unfinished() > 0,
            None => self.has_input || round.in_flight() > 0.0 || round.current.has_abandoned_backlog(),
        }
    }

    /// Returns whether current details show a stall, and the settings of the group do not explain it.
    fn shows_stall(&self, last: &Last, round: &SubscriptionRound, lasted: i64) -> bool {
        let details = &last.details;
        let Some(deliveries) = last.futile_deliveries.or(round.current.is_abandoned().then_some(0)) else {
            return false;
        };
        let is_long_job = details.unfinished() == details.in_flight && lasted < details.timeout;
        // A healthy group can keep its buffer full. Only its next checkpoint then shows progress.
        let checkpoint_after = details.min_checkpoint.saturating_add(details.in_flight) as f64;
        let awaits_checkpoint = !details.is_live && deliveries > 0 && self.deliveries <= checkpoint_after;
        last.age < COMPARE_AFTER.0 && details.unfinished() > 0 && !is_long_job && !awaits_checkpoint
    }

    /// Returns whether the deliveries are those of messages that time out. Without details, others count as progress.
    fn fits_timeouts(&self, round: &SubscriptionRound, lasted: i64) -> bool {
        let timeouts = round.in_flight() * lasted as f64 / DEFAULT_TIMEOUT;
        // A slow consumer would have caused a checkpoint by now.
        self.deliveries >= 2.0 * MIN_CHECKPOINT && (timeouts / 2.0..=timeouts * 1.5).contains(&self.deliveries)
    }
}

/// Returns whether the metrics show a consumer that has acknowledged all its messages.
fn has_finished_all(round: &SubscriptionRound) -> bool {
    let has_worked = round.delivered() > 0.0 || (round.change(|it| it.in_flight) < 0.0 && !round.has_restarted());
    has_worked && round.in_flight() == 0.0 && !round.current.is_abandoned()
}
