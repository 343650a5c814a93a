//! Decides whether a persistent subscription is stalled, and why. Times are in milliseconds.
//!
//! A delivery is no progress: the server repeats messages that are not acknowledged, and so does a new leader.

use serde::{Deserialize, Serialize};
use tidegate_event::Reading;

use super::acknowledgements::{Acknowledgements, Sign};
use super::backlog::{Backlog, Growth, Measurement};
use super::consumer::{PENDING_AFTER, Verdict};
use super::problem::{BACKLOG, Problem};
use super::round::SubscriptionRound;
use crate::consumer_reading::MIN_CHECKPOINT;

/// After this time without progress, a connected consumer is a pending issue. Until then, it may work on a message.
const CONNECTED_PENDING_AFTER: i64 = 120_000;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Subscription {
    /// Whether an event has arrived since the last delivery.
    has_input: bool,
    /// The first round with work and without a delivery.
    pub(super) waiting_since: Option<i64>,
    /// The time without measurements by which that was moved.
    skipped: i64,
    /// Whether the details have shown that no message waits, and no event has arrived since.
    is_drained: bool,
    acknowledgements: Acknowledgements,
    backlog: Backlog,
    /// The last low point of the backlog while it grew. The issue closes at half of it.
    low_point: f64,
    /// When the leader has logged a fault.
    pub(super) faulted_at: Option<i64>,
    /// The problem of the open issue, and its start if that is known.
    problem: Option<(Problem, Option<i64>)>,
}

impl Subscription {
    pub(super) fn reset(&mut self) {
        self.has_input = false;
        self.waiting_since = None;
        self.acknowledgements.reset();
        self.backlog = Backlog::default();
    }

    pub(super) fn skip(&mut self, pause: i64) {
        self.waiting_since = self.waiting_since.map(|since| since + pause);
        self.skipped += pause.max(0);
        self.acknowledgements.skip(pause);
        self.backlog.skip(pause);
    }

    pub(super) fn resume(&mut self, evidence: &[Reading]) {
        let backlog = evidence.iter().find(|reading| *reading.name == *BACKLOG);
        self.problem = backlog.map(|_| (Problem::FallsBehind, None));
        self.low_point = backlog.map_or(0.0, |backlog| backlog.value);
    }

    /// `began_at`: the start of the open issue, if there is one.
    pub(super) fn judge(&mut self, round: &SubscriptionRound, began_at: Option<i64>, open_after: i64) -> Verdict {
        let sign = self.acknowledgements.add(round);
        self.add(round, sign);
        let growth = self.measure_backlog(round, sign, open_after).map(|growth| (Problem::FallsBehind, growth.since));
        if let Some((problem, since)) = self.find_problem(round, open_after).or(growth) {
            // The timers start again after missing data, but the stall has gone on.
            let same = self
                .problem
                .filter(|(former, _)| former.headline() == problem.headline() && problem != Problem::Faulted);
            self.problem = Some((problem, same.and_then(|(_, since)| since).or(Some(since))));
        } else if began_at.is_none() {
            return Verdict::Same;
        } else if let Some(cause) = self.recovery(round, sign) {
            self.backlog = Backlog::default();
            self.problem = None;
            return Verdict::Recovered(cause);
        }
        let (problem, since) = self.problem.get_or_insert((why_waiting(round), None));
        if matches!(problem, Problem::NoConsumer | Problem::Hangs | Problem::NoDelivery) {
            *problem = why_waiting(round);
        }
        Verdict::Met(problem.describe(round, *since.get_or_insert(began_at.unwrap_or(round.at))))
    }

    /// Returns the problem that opens an issue if it lasts.
    pub(super) fn pending(&self, round: &SubscriptionRound) -> Option<&'static str> {
        match self.find_problem(round, PENDING_AFTER)?.0 {
            Problem::NoConsumer => Some("has waiting events, but no consumer"),
            Problem::StreamDeleted => Some(Problem::StreamDeleted.headline()),
            _ => self.find_problem(round, CONNECTED_PENDING_AFTER).map(|(problem, _)| problem.headline()),
        }
    }

    /// Returns whether its consumer has stopped, also before the issue opens.
    pub(super) fn has_stopped(&self, round: &SubscriptionRound, open_after: i64) -> bool {
        let is_connected = why_waiting(round) != Problem::NoConsumer;
        let delay = if is_connected { CONNECTED_PENDING_AFTER.min(open_after / 4) } else { 0 };
        let problem = self.problem.map(|(problem, _)| problem).or_else(|| Some(self.find_problem(round, delay)?.0));
        matches!(problem, Some(Problem::NoConsumer | Problem::Hangs | Problem::Retries | Problem::NoDelivery))
    }

    fn add(&mut self, round: &SubscriptionRound, sign: Sign) {
        let has_moved = round.delivered() > 0.0 || sign != Sign::None;
        let was_drained = self.is_drained && round.new_events() <= 0.0 && round.change(|it| it.connections) == 0.0;
        self.is_drained = round.current.waiting.map_or(was_drained, |waiting| waiting == 0.0);
        self.has_input = !has_moved && (self.has_input || round.new_events() > 0.0);
        if has_moved || round.is_serving() {
            self.faulted_at = self.faulted_at.filter(|at| *at >= round.at);
        }

        let has_work = self.has_input || round.current.has_work() || round.latest.is_deleted();
        let is_waiting = !has_moved && (has_work || (round.current.has_waiting_events() && !self.is_drained));
        if self.waiting_since.is_none() {
            self.skipped = 0;
        }
        self.waiting_since = is_waiting.then(|| self.waiting_since.unwrap_or(round.at));
    }

    /// Measures the backlog after a checkpoint. At other times, the consumer may be far ahead of the last one.
    fn measure_backlog(&mut self, round: &SubscriptionRound, sign: Sign, open_after: i64) -> Option<Growth> {
        let backlog = round.backlog().filter(|backlog| sign == Sign::Checkpoint || *backlog < MIN_CHECKPOINT)?;
        let growth = self.backlog.add(Measurement { at: round.at, backlog, end: round.current.end()? }, open_after)?;
        self.low_point = growth.low;
        Some(growth)
    }

    /// Returns the problem that has lasted for long enough, with its start.
    fn find_problem(&self, round: &SubscriptionRound, open_after: i64) -> Option<(Problem, i64)> {
        let has_lasted = |since: i64| round.at - since >= open_after;
        if let Some(at) = self.faulted_at {
            return Some((if round.latest.is_deleted() { Problem::StreamDeleted } else { Problem::Faulted }, at));
        }
        // The backlog may have expired, or the group may allow long jobs.
        let is_certain = self.has_input || round.current.is_unread() || round.latest.is_deleted();
        if round.current.lacks_details() && !is_certain {
            return None;
        }
        // A job may take 90 % of the group's timeout, if it holds up no other.
        let allowed = round.latest.timeout.filter(|_| self.is_drained && round.in_flight() > 0.0);
        let is_long_job =
            |since: i64| allowed.is_some_and(|seconds| (round.at - since) as f64 / 1_000.0 < seconds * 0.9);
        if let Some(since) = self.waiting_since.filter(|since| has_lasted(*since) && !is_long_job(*since)) {
            return Some((why_waiting(round), since - self.skipped));
        }
        self.acknowledgements
            .missing_since(round)
            .filter(|since| has_lasted(*since))
            .map(|since| (Problem::Retries, since))
    }

    /// Returns why the issue closes, if no problem is found in this round.
    fn recovery(&self, round: &SubscriptionRound, sign: Sign) -> Option<&'static str> {
        match self.problem {
            Some((Problem::FallsBehind, _)) => {
                let has_shrunk =
                    round.backlog().is_some_and(|backlog| backlog < MIN_CHECKPOINT.max(self.low_point / 2.0));
                (has_shrunk || self.is_drained).then_some("The backlog of the subscription has shrunk.")
            }
            _ if sign != Sign::None => Some("The subscription makes progress again."),
            Some((Problem::NoDelivery, _)) if self.is_drained && self.waiting_since.is_none() => {
                Some("No message waits in the subscription.")
            }
            Some((Problem::Faulted | Problem::Unread, _)) if round.is_serving() => {
                Some("The subscription accepts its consumers again.")
            }
            _ => None,
        }
    }
}

/// Returns why a subscription with work delivers nothing.
fn why_waiting(round: &SubscriptionRound) -> Problem {
    if round.latest.is_deleted() {
        Problem::StreamDeleted
    } else if round.current.is_unread() {
        Problem::Unread
    } else if round.current.is_abandoned() {
        Problem::NoConsumer
    } else if round.in_flight() > 0.0 {
        Problem::Hangs
    } else {
        Problem::NoDelivery
    }
}
