//! The rule for a persistent subscription: it has messages, and acknowledges none. Times are in milliseconds.
//!
//! The server counts no acknowledgements, and a delivery is no progress, because messages are repeated. So the rule compares
//! the buffers in the details of the group. The source reads those only if the metrics leave a doubt.

use serde::{Deserialize, Serialize};

use super::parking::{Counts, Parking};
use super::round::SubscriptionRound;
use crate::consumer_reading::{Checkpoints, Details, GroupDetails, MIN_CHECKPOINT};

/// The rounds, or else the time, between two compared details. The parked count lags for up to a minute.
const COMPARE_AFTER: (u32, i64) = (4, 55_000);
/// The time after which the server repeats a message by default.
const DEFAULT_TIMEOUT: f64 = 30_000.0;
/// The parked messages in a row that make a stall. Fewer may just be bad messages.
const MIN_PARKED: f64 = 3.0;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Progress {
    /// Since when messages have certainly waited without progress.
    waiting_since: Option<i64>,
    /// Since when it has had work or has parked messages, and nothing has shown progress. This needs no details.
    busy_since: Option<i64>,
    /// The time without measurements by which the times were moved.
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

/// The details with which the next ones are compared.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Last {
    details: GroupDetails,
    at: i64,
    /// The rounds since then.
    age: u32,
    /// Whether a healthy group would have shown progress in them; `None` if they were not compared, or have shown it.
    is_overdue: Option<bool>,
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

    pub(super) fn add(&mut self, round: &SubscriptionRound) -> Step {
        self.record_work();
        self.count(round);
        let has_checkpoint = self.checkpoints.add(&round.current, &round.known);
        // The source leaves out the 0 that a new leader reports until it has counted the parked messages.
        if round.current.parked.is_none() && round.latest.parked > Some(0.0) {
            return Step { has_checkpoint: false, has_finished: false, is_drained: false };
        }
        let (mut has_finished, mut is_drained) = (self.metrics_show_progress(round, has_checkpoint), false);
        if has_finished {
            self.last = None;
            self.parking.restart(None);
        }
        match &round.details {
            Some(Details::Read(details)) => {
                has_finished |= self.compare(details, round);
                is_drained = details.is_drained();
            }
            Some(Details::Unread | Details::Missed) => self.has_details = true,
            Some(Details::Failed) => (self.has_details, self.last) = (false, None),
            None => {}
        }
        has_finished |= !self.has_details && has_finished_all(round);
        self.parking.unacknowledged.take_if(|_| has_finished);
        let step = Step { has_checkpoint, has_finished, is_drained };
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
            || self.idle_for(at) > Some(2 * COMPARE_AFTER.1)
    }

    /// Returns the time since it has parked its last message, if it has had none since.
    pub(super) fn idle_for(&self, at: i64) -> Option<i64> {
        self.parking.times.filter(|_| self.waiting_since.is_none()).map(|[_, last]| at - last)
    }

    /// Returns whether a drained group may have parked all of its last messages.
    pub(super) fn may_have_parked(&self) -> bool {
        self.details().is_some_and(|last| last.parked > 0 && Some(last.parked as f64) >= self.parking.unacknowledged)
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

    fn record_work(&mut self) {
        if let Some(details) = self.details().filter(|details| details.unfinished() > 0) {
            self.parking.unacknowledged = Some(details.unacknowledged() as f64);
        }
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
        // Old details of a drained group show less than the metrics.
        self.last.take_if(|last| last.details.is_drained() && last.age > 2 * COMPARE_AFTER.0);
        if self.last.is_none() && (round.has_restarted() || !self.has_parked()) {
            self.parking.restart(Counts::of_metrics(&round.known).filter(|_| !round.has_restarted()));
        }
        self.parking.add(round);
    }

    /// Returns whether the metrics show an acknowledgement. While messages are parked, current details decide instead.
    fn metrics_show_progress(&self, round: &SubscriptionRound, has_checkpoint: bool) -> bool {
        let acknowledges = || Counts::of_metrics(&round.current).is_some_and(|now| self.acknowledges(now));
        match &self.last {
            _ if !self.has_parked() => has_checkpoint,
            Some(last) => has_checkpoint && last.age > COMPARE_AFTER.0,
            None => has_checkpoint || (has_finished_all(round) && acknowledges()),
        }
    }

    fn acknowledges(&self, now: Counts) -> bool {
        self.parking.first.is_some_and(|first| now.acknowledges_since(first, self.checkpoints.attempts()))
    }

    /// Adds details. Returns whether they show that a message has finished.
    fn compare(&mut self, details: &GroupDetails, round: &SubscriptionRound) -> bool {
        self.has_details = true;
        self.checkpoints.configure(details);
        let (now, at) = (Counts::of_details(details), round.at);
        let first = *self.parking.first.get_or_insert(now);
        let acknowledges = self.acknowledges(now);
        let checkpoint_after = details.min_checkpoint.saturating_add(details.in_flight) as f64;
        let mut has_finished = details.is_drained() && acknowledges;
        let mut is_overdue = None;
        match self.last.as_deref() {
            // Until now, each delivery may have been progress.
            None if self.deliveries <= checkpoint_after => {
                self.waiting_since = self.waiting_since.max(self.delivered_at);
            }
            None => {}
            Some(last) if details.is_reloaded_since(&last.details) => {
                (has_finished, self.parking.first) = (false, Some(now));
            }
            Some(last) if details.is_drained() || last.age >= COMPARE_AFTER.0 || at - last.at >= COMPARE_AFTER.1 => {
                let before = &last.details;
                let acknowledges = acknowledges && !details.has_kept_all_events_since(before);
                let has_checkpoint = details.checkpoint > before.checkpoint && !now.has_passed_only_parked_since(first);
                has_finished |= details.has_finished_since(before) || (acknowledges && has_checkpoint);
                // A healthy group can keep its buffer full. Only its next checkpoint then shows progress.
                let is_refilled = !details.is_live || details.last_event > before.last_event;
                let may_work = details.delivered > before.delivered && acknowledges && is_refilled;
                is_overdue = (!has_finished).then_some(!may_work || now.ended_since(first) > checkpoint_after);
                self.waiting_since = self.waiting_since.filter(|_| details.unfinished() > 0);
            }
            Some(_) => return false,
        }
        if has_finished {
            self.parking.restart(Some(now));
        }
        let is_needed = !details.is_drained() || details.parked > 0;
        self.last = is_needed.then(|| Box::new(Last { details: *details, at, age: 0, is_overdue }));
        has_finished
    }

    fn update_times(&mut self, round: &SubscriptionRound, step: Step) {
        self.has_input &= !step.has_finished && !step.is_drained;
        let unfinished = self.details().filter(|details| !details.is_drained()).map(GroupDetails::unfinished);
        let by_metrics = self.has_input || round.in_flight() > 0.0 || round.current.has_abandoned_backlog();
        let has_work = !step.is_drained && unfinished.map_or(by_metrics, |count| count > 0);
        let is_idle = step.is_drained || unfinished.map_or_else(|| has_finished_all(round), |count| count == 0);
        let parks = self.has_parked();
        // A consumer that subscribes again after each error can be gone at each scrape.
        let may_throw = !is_idle && round.delivered() > 0.0;
        self.busy_since = self.busy_since().filter(|_| !step.has_finished && (parks || !is_idle));
        self.busy_since = self.busy_since.or((has_work || parks || may_throw).then_some(round.at));

        self.waiting_since.take_if(|_| step.has_finished || step.is_drained || (unfinished.is_none() && !has_work));
        if self.waiting_since.is_none() {
            (self.deliveries, self.delivered_at) = (0.0, None);
            self.skipped = if self.has_parked() { self.skipped } else { 0 };
            self.waiting_since = has_work.then_some(round.at);
        }
    }

    /// Returns since when messages have waited, if that has lasted for `delay`.
    fn waits_since(&self, round: &SubscriptionRound, delay: i64) -> Option<i64> {
        let mut since = self.waiting_since?;
        if self.has_details {
            let Last { details, is_overdue, .. } = self.current()?;
            if !is_overdue.unwrap_or(round.current.is_abandoned())
                || details.unfinished() == 0
                || is_long_job(details, round.at - since)
            {
                return None;
            }
        } else if !round.current.is_abandoned() && !self.fits_timeouts(round, round.at - since) {
            since = self.delivered_at.unwrap_or(since);
        }
        (round.at - since >= delay).then_some(since)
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
        self.last.as_deref().filter(|last| last.age < COMPARE_AFTER.0)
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

/// Returns whether the metrics show a consumer that has acknowledged all its messages.
fn has_finished_all(round: &SubscriptionRound) -> bool {
    let has_worked = round.delivered() > 0.0 || (round.change(|it| it.in_flight) < 0.0 && !round.has_restarted());
    has_worked && round.in_flight() == 0.0 && !round.current.is_abandoned()
}
