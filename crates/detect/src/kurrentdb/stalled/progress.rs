//! The rule for a persistent subscription: it has messages, and acknowledges none. Times are in milliseconds.
//!
//! The server counts no acknowledgements, and a delivery is no progress, because messages are repeated. So the rule compares
//! the buffers in the details of the group. The source reads those only if the metrics leave a doubt. Without them, a new
//! checkpoint or an emptied consumer counts as progress.
//!
//! [`Progress::add`] processes a round in three steps:
//! 1. It checks whether the metrics show progress.
//! 2. It compares new details with the last ones. The result is a [`Comparison`].
//! 3. It starts or stops the timers, by the [`Evidence`] of work.
//!
//! In this example, a handler throws for each message until it is fixed in round 9. The group is behind its stream.
//!
//! | round | time | delivered | unfinished | checkpoint | comparison | waiting since |
//! |---|---|---|---|---|---|---|
//! | 0 | 0 s | 100 | 510 | 100 | `First` | 0 s |
//! | 1 to 3 | 15 to 45 s | 250 to 550 | 510 | 100 | `TooSoon` | 0 s |
//! | 4 | 60 s | 700 | 510 | 100 | `Overdue`: 600 deliveries, and no checkpoint | 0 s |
//! | 8 | 120 s | 1,300 | 510 | 100 | `Overdue` | 0 s |
//! | 9 | 135 s | 1,450 | 510 | 250 | `First`: the checkpoint is progress, and discards the last details | 135 s |
//!
//! From round 4 to 8, [`Progress::stalled_since`] returns 0 s for each delay that has passed.

mod comparison;
mod evidence;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use self::comparison::{COMPARE_AFTER_ROUNDS, COMPARE_AFTER_TIME, Comparison, Last, checkpoint_after};
use self::evidence::{Evidence, has_finished_all};
use super::parking::{Counts, Parking};
use super::round::SubscriptionRound;
use crate::kurrentdb::consumer_reading::{Checkpoints, Details, GroupDetails, MIN_CHECKPOINT};

/// The time after which the server repeats a message by default.
const DEFAULT_TIMEOUT: f64 = 30_000.0;
/// The parked messages in a row that make a stall. Fewer may just be bad messages.
const MIN_PARKED: f64 = 3.0;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Progress {
    /// Since when messages have certainly waited without progress.
    waiting_since: Option<i64>,
    /// Since when the group has had work or has been parking messages, and nothing has shown progress. This needs no details.
    busy_since: Option<i64>,
    /// The length of the pauses without measurements. The times above were moved forward by it.
    skipped: i64,
    /// Whether an event has arrived since the last delivery.
    has_input: bool,
    /// The deliveries since `waiting_since` or the last reload, and the time of the last one.
    deliveries: f64,
    delivered_at: Option<i64>,
    checkpoints: Checkpoints,
    parking: Parking,
    /// Whether the source reads the details. Otherwise the metrics decide.
    has_details: bool,
    /// Boxed, because most groups have neither unfinished nor parked messages.
    last: Option<Box<Last>>,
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
        self.record_work();
        self.parking.restart(None);
        *self = Self { has_details: self.has_details, parking: std::mem::take(&mut self.parking), ..Self::default() };
    }

    pub(super) fn skip(&mut self, pause: i64) {
        let last = self.last.as_mut().map(|last| &mut last.at);
        let times = [self.waiting_since.as_mut(), self.busy_since.as_mut(), self.delivered_at.as_mut(), last];
        for time in times.into_iter().flatten().chain(self.parking.times.iter_mut().flatten()) {
            *time += pause;
        }
        self.skipped += pause.max(0);
    }

    /// Adds a round, and returns its progress.
    pub(super) fn add(&mut self, round: &SubscriptionRound) -> Step {
        self.record_work();
        self.count(round);
        let has_checkpoint = self.checkpoints.add(&round.current, &round.known);
        // The source leaves out the 0 that a new leader reports until it has counted the parked messages.
        if round.current.parked.is_none() && round.latest.parked.is_some_and(|parked| parked > 0.0) {
            return Step { has_checkpoint: false, has_finished: false, is_drained: false };
        }
        let has_finished = self.metrics_show_progress(round, has_checkpoint);
        let mut step = Step { has_checkpoint, has_finished, is_drained: false };
        if step.has_finished {
            self.last = None;
            self.parking.restart(None);
        }
        match &round.details {
            Some(Details::Read(details)) => {
                step.has_finished |= self.add_details(details, round.at).has_finished();
                step.is_drained = details.is_drained();
            }
            Some(Details::Unread | Details::Missed) => self.has_details = true,
            Some(Details::Failed) => {
                self.has_details = false;
                self.last = None;
            }
            None => {}
        }
        if !self.has_details && has_finished_all(round) {
            step.has_finished = true;
        }
        if step.has_finished {
            self.parking.unacknowledged = None;
        }
        self.update_times(round, step);
        step
    }

    /// Returns since when nothing has finished, if that is certain and has lasted for `delay`.
    pub(super) fn stalled_since(&self, round: &SubscriptionRound, delay: i64) -> Option<i64> {
        self.waits_since(round, delay).or_else(|| self.parks_since(delay)).map(|since| since - self.skipped)
    }

    /// Returns since when it has had work, and nothing has shown progress.
    pub(super) fn busy_since(&self) -> Option<i64> {
        self.busy_since.or(self.waiting_since)
    }

    /// Returns whether it has been busy for `delay`, and only details can confirm a stall.
    pub(super) fn is_suspect(&self, round: &SubscriptionRound, delay: i64) -> bool {
        self.has_details && self.busy_since.is_some_and(|since| round.at - since >= delay)
    }

    /// Returns whether a healthy consumer could show no progress now: it has no message, or a job within its timeout.
    pub(super) fn is_inconclusive(&self, at: i64) -> bool {
        let job = self.waiting_since.zip(self.details());
        job.is_some_and(|(since, details)| is_long_job(details, at - since))
            || self.idle_for(at).is_some_and(|idle| idle > 2 * COMPARE_AFTER_TIME)
    }

    /// Returns the time since it has parked its last message, if it has had none since.
    pub(super) fn idle_for(&self, at: i64) -> Option<i64> {
        match (self.parking.times, self.waiting_since) {
            (Some([_, last]), None) => Some(at - last),
            _ => None,
        }
    }

    /// Returns whether a drained group may have parked all of its last messages.
    pub(super) fn may_have_parked(&self) -> bool {
        let parked = self.details().map_or(0, |details| details.parked);
        parked > 0 && self.parking.unacknowledged.is_none_or(|unacknowledged| parked as f64 >= unacknowledged)
    }

    /// Returns the time of the last delivery that has led to no progress.
    pub(super) fn delivered_at(&self) -> Option<i64> {
        self.delivered_at
    }

    /// Returns whether it has parked a message since its last progress.
    pub(super) fn has_parked(&self) -> bool {
        self.parking.times.is_some()
    }

    /// Returns the last details, unless they had neither work nor parked messages.
    pub(super) fn details(&self) -> Option<&GroupDetails> {
        self.last.as_ref().map(|last| &last.details)
    }

    /// Remembers how many messages the last details had, before those are discarded.
    fn record_work(&mut self) {
        if let Some(details) = self.details().filter(|details| details.unfinished() > 0) {
            self.parking.unacknowledged = Some(details.unacknowledged() as f64);
        }
    }

    /// Adds the deliveries, the new events and the parked messages of a round.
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
        // Old details of a drained group show less than the metrics.
        self.last.take_if(|last| last.details.is_drained() && last.age > 2 * COMPARE_AFTER_ROUNDS);
        if self.last.is_none() {
            if round.has_restarted() {
                self.parking.restart(None);
            } else if !self.has_parked() {
                self.parking.restart(Counts::of_metrics(&round.known));
            }
        }
        self.parking.add(round);
    }

    /// Returns whether the metrics show an acknowledgement. While messages are parked, current details decide instead.
    fn metrics_show_progress(&self, round: &SubscriptionRound, has_checkpoint: bool) -> bool {
        let acknowledges = || Counts::of_metrics(&round.current).is_some_and(|now| self.acknowledges(now));
        match &self.last {
            _ if !self.has_parked() => has_checkpoint,
            Some(last) => has_checkpoint && last.age > COMPARE_AFTER_ROUNDS,
            None => has_checkpoint || (has_finished_all(round) && acknowledges()),
        }
    }

    fn acknowledges(&self, now: Counts) -> bool {
        self.parking.first.is_some_and(|first| now.acknowledges_since(first, self.checkpoints.attempts()))
    }

    /// Compares details with the last ones, and applies the result.
    fn add_details(&mut self, details: &GroupDetails, at: i64) -> Comparison {
        self.has_details = true;
        self.checkpoints.configure(details);
        let first = *self.parking.first.get_or_insert(Counts::of_details(details));
        let comparison = Comparison::of(details, at, self.last.as_deref(), first, self.checkpoints.attempts());
        self.apply(comparison, details, at);
        comparison
    }

    fn apply(&mut self, comparison: Comparison, details: &GroupDetails, at: i64) {
        let now = Counts::of_details(details);
        match comparison {
            Comparison::TooSoon => return,
            Comparison::First { .. } => {
                // Until now, each delivery may have been progress, unless they were enough for a checkpoint.
                if let Some(delivered_at) = self.delivered_at
                    && self.deliveries <= checkpoint_after(details)
                {
                    self.waiting_since = Some(self.waiting_since.map_or(delivered_at, |since| since.max(delivered_at)));
                }
            }
            // The counters have started again. A reload is no progress, so only a drained group stops the timers afterwards.
            Comparison::Reloaded => self.parking.first = Some(now),
            Comparison::Finished | Comparison::Overdue | Comparison::MayBeWorking => {
                if details.unfinished() == 0 {
                    self.waiting_since = None;
                }
            }
        }
        if comparison.has_finished() {
            self.parking.restart(Some(now));
        }
        let is_needed = !details.is_drained() || details.parked > 0;
        self.last = is_needed.then(|| Box::new(Last::new(*details, at, comparison)));
    }

    fn update_times(&mut self, round: &SubscriptionRound, step: Step) {
        if step.has_finished || step.is_drained {
            self.has_input = false;
        }
        let evidence = match self.details() {
            _ if step.is_drained => Evidence::Drained,
            Some(details) if !details.is_drained() => Evidence::Unfinished(details.unfinished()),
            _ => Evidence::of_metrics(round, self.has_input),
        };
        self.update_busy_since(round, evidence, step.has_finished);
        self.update_waiting_since(round.at, evidence, step.has_finished);
    }

    /// Stops the timer at progress or without work. Then starts a stopped timer at any sign of work.
    fn update_busy_since(&mut self, round: &SubscriptionRound, evidence: Evidence, has_finished: bool) {
        let has_ended = has_finished || (evidence.is_idle() && !self.has_parked());
        self.busy_since = if has_ended { None } else { self.busy_since() };
        // A consumer that subscribes again after each error can be gone at each scrape.
        let may_throw = !evidence.is_idle() && round.delivered() > 0.0;
        if self.busy_since.is_none() && (evidence.has_work() || self.has_parked() || may_throw) {
            self.busy_since = Some(round.at);
        }
    }

    /// Stops the timer at progress or without work. Then starts a stopped timer if messages wait.
    fn update_waiting_since(&mut self, at: i64, evidence: Evidence, has_finished: bool) {
        let has_ended = match evidence {
            _ if has_finished => true,
            Evidence::Drained => true,
            // With a count of 0, only a comparison stops the timer.
            Evidence::Unfinished(_) => false,
            Evidence::OnlyMetrics { has_work, .. } => !has_work,
        };
        if has_ended || self.waiting_since.is_none() {
            self.waiting_since = evidence.has_work().then_some(at);
            self.deliveries = 0.0;
            self.delivered_at = None;
            if !self.has_parked() {
                self.skipped = 0;
            }
        }
    }

    /// Returns since when messages have waited, if that has lasted for `delay`.
    fn waits_since(&self, round: &SubscriptionRound, delay: i64) -> Option<i64> {
        let waiting_since = self.waiting_since?;
        let lasted = round.at - waiting_since;
        let since = if self.has_details {
            self.details_confirm_stall(round, lasted).then_some(waiting_since)?
        } else if round.current.is_abandoned() || self.fits_timeouts(round, lasted) {
            waiting_since
        } else {
            // Only the metrics are known, and each delivery may have been progress.
            self.delivered_at.unwrap_or(waiting_since)
        };
        (round.at - since >= delay).then_some(since)
    }

    /// Returns whether recent details have messages that a healthy consumer would have finished in the time `lasted`.
    fn details_confirm_stall(&self, round: &SubscriptionRound, lasted: i64) -> bool {
        let Some(Last { details, is_overdue, .. }) = self.current() else { return false };
        // A group without a consumer needs no comparison.
        let is_overdue = is_overdue.unwrap_or(round.current.is_abandoned());
        is_overdue && details.unfinished() > 0 && !is_long_job(details, lasted)
    }

    /// Returns since when it has parked each message, if it has gone on doing so for `delay`.
    fn parks_since(&self, delay: i64) -> Option<i64> {
        let ([since, until], last) = (self.parking.times?, self.current()?);
        let parked = last.details.parked as f64 - self.parking.first?.parked;
        (last.details.is_drained() && last.at >= until && parked >= MIN_PARKED && until - since >= delay)
            .then_some(since)
    }

    /// Returns the last details if they are recent. Old ones open nothing.
    fn current(&self) -> Option<&Last> {
        self.last.as_deref().filter(|last| last.age < COMPARE_AFTER_ROUNDS)
    }

    /// Returns whether the deliveries are those of messages that time out. Without details, others count as progress.
    fn fits_timeouts(&self, round: &SubscriptionRound, lasted: i64) -> bool {
        let timeouts = round.in_flight() * lasted as f64 / DEFAULT_TIMEOUT;
        // A slow consumer would have caused a checkpoint by now.
        self.deliveries >= 2.0 * MIN_CHECKPOINT && (timeouts / 2.0..=timeouts * 1.5).contains(&self.deliveries)
    }
}

/// Returns whether all unfinished messages are in flight, and have not timed out.
fn is_long_job(details: &GroupDetails, lasted: i64) -> bool {
    details.unfinished() == details.in_flight && lasted < details.timeout
}
