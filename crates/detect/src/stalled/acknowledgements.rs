//! Finds out whether the consumer of a subscription acknowledges its messages. Times are in milliseconds.
//!
//! The server counts no acknowledgements. The checkpoint does not advance during a replay or a long job, and also passes parked
//! messages. But timeouts alone cause at most one delivery for each message in flight and each timeout.

use serde::{Deserialize, Serialize};

use super::round::SubscriptionRound;
use crate::consumer_reading::MIN_CHECKPOINT;

/// The server's default timeout of a message, in seconds.
const DEFAULT_TIMEOUT: f64 = 30.0;
const DEFAULT_MAX_RETRIES: f64 = 10.0;
/// The least size of an event in the log. The backlog in `$all` is in bytes.
const EVENT_BYTES: f64 = 100.0;

/// A sign in one round that the consumer has acknowledged a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sign {
    None,
    /// The checkpoint has passed messages that were not parked.
    Checkpoint,
    /// It has finished all its messages, or receives more than timeouts explain.
    Deliveries,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Acknowledgements {
    /// The parked messages that the checkpoint has not passed yet.
    parked: f64,
    /// The deliveries and the replayed messages since the last checkpoint.
    deliveries: f64,
    replayed: f64,
    unacknowledged: Option<Unacknowledged>,
}

/// A time with messages in flight, and without a sign of an acknowledgement.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Unacknowledged {
    since: i64,
    last: i64,
    deliveries: f64,
    new_events: f64,
    /// The sum of the times that messages were in flight, in seconds.
    flight_time: f64,
    most_in_flight: f64,
    /// The messages that were parked after their last retry.
    exhausted: f64,
}

impl Acknowledgements {
    pub(super) fn reset(&mut self) {
        self.unacknowledged = None;
    }

    pub(super) fn skip(&mut self, pause: i64) {
        if let Some(period) = &mut self.unacknowledged {
            period.since += pause;
            period.last += pause;
        }
    }

    /// Adds a round, and returns its sign.
    pub(super) fn add(&mut self, round: &SubscriptionRound) -> Sign {
        let exhausted = exhausted(round);
        self.parked += exhausted;
        self.deliveries = if round.has_restarted() { 0.0 } else { self.deliveries + round.delivered() };
        self.replayed += (-round.change(|it| it.parked)).max(0.0);
        // A replay may have begun before the agent. Without one, only the messages that were in flight are repeated.
        if let Some(retries) =
            round.current.retries.filter(|retries| *retries > round.in_flight() && round.in_flight() > 0.0)
        {
            self.replayed = self.replayed.max(self.deliveries + retries);
        }
        if let Some(period) = &mut self.unacknowledged {
            period.add(round, exhausted);
        }
        let sign = self.sign(round, exhausted);
        // A consumer that crashes at a message can be gone at each scrape.
        let is_crashing = round.current.is_abandoned() && (round.delivered() > 0.0 || self.unacknowledged.is_some());
        let has_parked = exhausted > 0.0 || self.unacknowledged.as_ref().is_some_and(|period| period.exhausted > 0.0);
        if sign == Sign::None && (round.in_flight() > 0.0 || is_crashing || has_parked) {
            self.unacknowledged.get_or_insert(Unacknowledged {
                since: round.at,
                last: round.at,
                exhausted,
                ..Unacknowledged::default()
            });
        } else {
            self.unacknowledged = None;
        }
        sign
    }

    /// Returns since when the server has been repeating messages without an acknowledgement.
    pub(super) fn missing_since(&self, round: &SubscriptionRound) -> Option<i64> {
        // After the last message was parked, nothing is repeated, and nothing waits.
        if round.delivered() <= round.change(|it| it.in_flight).max(0.0) && !round.current.is_abandoned() {
            return None;
        }
        // A slow consumer would have caused a checkpoint by now.
        let period = self.unacknowledged.as_ref().filter(|period| period.deliveries >= 2.0 * MIN_CHECKPOINT)?;
        let fits_timeouts = match round.latest.timeout {
            Some(timeout) => period.deliveries <= period.timeouts(timeout),
            None => period.deliveries >= period.timeouts(DEFAULT_TIMEOUT) / 2.0,
        };
        (fits_timeouts || round.current.is_abandoned() || self.is_repeating(round, period)).then_some(period.since)
    }

    fn sign(&mut self, round: &SubscriptionRound, exhausted: f64) -> Sign {
        if self.has_checkpoint(round) {
            self.deliveries = 0.0;
            self.replayed = (-round.change(|it| it.parked)).max(0.0);
            return Sign::Checkpoint;
        }
        let may_be_behind = round.current.is_behind_by(MIN_CHECKPOINT) || round.current.lacks_checkpoint();
        let may_have_crashed = round.current.is_abandoned() && may_be_behind;
        let has_delivered = round.delivered() > 0.0 && !may_have_crashed;
        let has_finished = round.change(|it| it.in_flight) < 0.0 && round.is_serving() && !round.has_restarted();
        let is_idle = round.in_flight() == 0.0 && exhausted == 0.0 && (has_delivered || has_finished);
        if is_idle || self.is_responding(round) { Sign::Deliveries } else { Sign::None }
    }

    fn has_checkpoint(&mut self, round: &SubscriptionRound) -> bool {
        // The checkpoint of `$all` also moves without a consumer.
        if round.has_risen(|it| it.all_checkpoint) {
            let has_delivered = round.current.delivered.is_none() || round.has_risen(|it| it.delivered);
            let parked = std::mem::take(&mut self.parked);
            let deliveries = std::mem::take(&mut self.deliveries);
            return has_delivered && (parked == 0.0 || deliveries > attempts(round) * (parked + round.in_flight()));
        }
        let passed = round.change(|it| it.stream_checkpoint).max(0.0);
        // It also passes the messages that were acknowledged before, and were too few for a checkpoint.
        let explained = if self.parked > 0.0 { self.parked + MIN_CHECKPOINT - 1.0 } else { 0.0 };
        self.parked = (self.parked - passed).max(0.0);
        passed > explained
    }

    /// Returns whether the consumer receives further messages, although the checkpoint does not advance.
    fn is_responding(&self, round: &SubscriptionRound) -> bool {
        let Some(period) = self.unacknowledged.as_ref().filter(|_| round.is_serving()) else { return false };
        let margin = period.most_in_flight + MIN_CHECKPOINT;
        let timeout = round.latest.timeout;
        let exceeds_timeouts = period.deliveries > period.timeouts(timeout.unwrap_or(DEFAULT_TIMEOUT)) + margin;
        // Without the details, the timeout may be shorter. Then a replay or new events must explain the deliveries.
        let is_explained = self.replayed > 0.0 || (period.deliveries - period.new_events).abs() <= MIN_CHECKPOINT / 2.0;
        exceeds_timeouts && (timeout.is_some() || is_explained) && !self.is_repeating(round, period)
    }

    /// Returns whether most deliveries are certain to be repetitions, such as for a consumer that rejects each message.
    fn is_repeating(&self, round: &SubscriptionRound, period: &Unacknowledged) -> bool {
        let unit = if round.current.is_of_all() { EVENT_BYTES } else { 1.0 };
        // Before the first checkpoint, the whole log may be waiting.
        let backlog = if round.current.lacks_checkpoint() { round.current.end() } else { round.backlog() };
        let messages = backlog.map(|backlog| backlog / unit + self.replayed + period.most_in_flight);
        let is_parking =
            period.exhausted > 1.0 && period.deliveries <= attempts(round) * (period.exhausted + period.most_in_flight);
        is_parking || messages.is_some_and(|messages| self.deliveries > 2.0 * messages)
    }
}

impl Unacknowledged {
    fn add(&mut self, round: &SubscriptionRound, exhausted: f64) {
        // A new leader or connection fills the free slots, which shows nothing.
        if !round.has_restarted() {
            self.deliveries += (round.delivered() - round.change(|it| it.in_flight).max(0.0)).max(0.0);
        }
        self.new_events += round.new_events();
        self.flight_time += round.in_flight() * (round.at - self.last) as f64 / 1_000.0;
        self.most_in_flight = self.most_in_flight.max(round.in_flight());
        self.exhausted += exhausted;
        self.last = round.at;
    }

    /// Returns the most deliveries that timeouts can have caused.
    fn timeouts(&self, timeout: f64) -> f64 {
        if timeout > 0.0 { self.flight_time / timeout * 1.05 + self.most_in_flight } else { 0.0 }
    }
}

/// Returns the messages that were parked after their last retry in a round. Older servers do not report the reason.
fn exhausted(round: &SubscriptionRound) -> f64 {
    round.change(if round.current.exhausted.is_some() { |it| it.exhausted } else { |it| it.parked }).max(0.0)
}

/// Returns how often the server delivers a message at most.
fn attempts(round: &SubscriptionRound) -> f64 {
    round.latest.max_retries.unwrap_or(DEFAULT_MAX_RETRIES) + 1.0
}
