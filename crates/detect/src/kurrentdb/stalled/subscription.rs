//! Decides which problem a persistent subscription has. Times are in milliseconds.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use tidegate_event::Reading;

use super::backlog::{Backlog, Growth, Measurement};
use super::consumer::{PENDING_AFTER, StallChange};
use super::problem::{BACKLOG, Problem, UNLINKED};
use super::progress::{Progress, Step};
use super::round::SubscriptionRound;
use super::services::Activity;
use crate::kurrentdb::consumer_reading::MIN_CHECKPOINT;

/// After this time without progress, a connected consumer is a pending issue. Until then, it may work on a message.
const CONNECTED_PENDING_AFTER: i64 = 120_000;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Subscription {
    #[serde(flatten, skip_deserializing)]
    pub(super) progress: Progress,
    backlog: Backlog,
    /// The last low point of the backlog while it grew. The issue closes at half of it.
    low_point: f64,
    /// Since when its stream is deleted, or the first read of it has not ended.
    unreadable_since: Option<i64>,
    /// Since when applications have written while the projection of its stream does not run.
    unlinked_since: Option<i64>,
    /// When the leader has logged a fault.
    pub(super) faulted_at: Option<i64>,
    /// The problem of the open issue, and its start if that is known.
    pub(super) problem: Option<(Problem, Option<i64>)>,
}

impl Subscription {
    /// Reads the saved form. With `serde_json`'s feature `arbitrary_precision`, `flatten` cannot read fractions.
    pub(super) fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let saved = serde_json::Value::deserialize(deserializer)?;
        let progress = Progress::deserialize(&saved).map_err(D::Error::custom)?;
        Ok(Self { progress, ..Self::deserialize(&saved).map_err(D::Error::custom)? })
    }

    pub(super) fn reset(&mut self) {
        self.progress.reset();
        self.backlog = Backlog::default();
        (self.unreadable_since, self.unlinked_since) = (None, None);
    }

    pub(super) fn skip(&mut self, pause: i64) {
        self.progress.skip(pause);
        self.backlog.skip(pause);
        for since in [&mut self.unreadable_since, &mut self.unlinked_since].into_iter().flatten() {
            *since += pause;
        }
    }

    pub(super) fn resume(&mut self, evidence: &[Reading]) {
        let find = |name: &str| evidence.iter().find(|reading| *reading.name == *name);
        let problem = find(BACKLOG).map(|_| Problem::FallsBehind).or(find(UNLINKED).map(|_| Problem::Unlinked));
        self.problem = problem.map(|problem| (problem, None));
        self.low_point = find(BACKLOG).map_or(0.0, |backlog| backlog.value);
    }

    /// `began_at`: the start of the open issue, if there is one.
    pub(super) fn judge(&mut self, round: &SubscriptionRound, began_at: Option<i64>, open_after: i64) -> StallChange {
        let step = self.progress.add(round);
        self.add(round);
        let growth = self.measure_backlog(round, step, open_after).map(|growth| (Problem::FallsBehind, growth.since));
        if let Some((problem, since)) = self.find_problem(round, open_after, open_after).or(growth) {
            // The timers start again after missing data, but the stall has gone on.
            let same = self
                .problem
                .filter(|(former, _)| former.headline() == problem.headline() && problem != Problem::Faulted);
            self.problem = Some((problem, same.map_or(Some(since), |(_, since)| since)));
        } else if began_at.is_none() {
            return StallChange::Same;
        } else if let Some(cause) = self.recovery(round, step) {
            self.backlog = Backlog::default();
            self.problem = None;
            return StallChange::Recovered(cause);
        }
        let current = unreadable(round).unwrap_or_else(|| self.why_waiting(round, open_after));
        let (problem, since) = self.problem.get_or_insert((current, None));
        if problem.is_stop() {
            *problem = current;
        }
        let since = *since.get_or_insert(began_at.unwrap_or(round.at));
        let mut stall = problem.describe(round, since, self.progress.details());
        // An older issue stays out of an incident. Its alert may be acknowledged, and would hide the other groups.
        stall.incident.take_if(|_| began_at.is_some_and(|began_at| began_at != since));
        StallChange::Met(stall)
    }

    /// Returns the problem that opens an issue if it lasts.
    pub(super) fn pending(&self, round: &SubscriptionRound, open_after: i64) -> Option<String> {
        match self.find_problem(round, PENDING_AFTER, open_after)?.0 {
            Problem::NoConsumer => Some("has waiting events, but no consumer".to_owned()),
            problem @ (Problem::StreamDeleted | Problem::Unlinked) => Some(problem.summary(round)),
            _ => Some(self.find_problem(round, CONNECTED_PENDING_AFTER, open_after)?.0.summary(round)),
        }
    }

    /// Returns the state of its consumer, also before the issue opens.
    pub(super) fn activity(&self, round: &SubscriptionRound, open_after: i64) -> Activity {
        if !self.has_stopped(round, open_after) {
            Activity::Working
        } else if self.problem.is_none() && self.progress.idle_for(round.at) > Some(open_after.saturating_mul(2)) {
            Activity::Dormant
        } else if self.progress.is_inconclusive(round.at) {
            Activity::Inconclusive
        } else {
            Activity::Stopped
        }
    }

    fn has_stopped(&self, round: &SubscriptionRound, open_after: i64) -> bool {
        let delay = if round.current.is_abandoned() { 0 } else { CONNECTED_PENDING_AFTER.min(open_after / 4) };
        let found = || Some(self.find_problem(round, delay, open_after)?.0);
        // The details of a large service cannot all be read before its first issue opens.
        let is_suspect = || unreadable(round).is_none() && self.progress.is_suspect(round, delay);
        self.problem.map(|(problem, _)| problem).or_else(found).map_or_else(is_suspect, Problem::is_stop)
    }

    fn add(&mut self, round: &SubscriptionRound) {
        if round.delivered() > 0.0 || round.is_serving() {
            self.faulted_at = self.faulted_at.filter(|at| *at >= round.at);
        }
        self.unreadable_since = unreadable(round).map(|_| self.unreadable_since.unwrap_or(round.at));
        let unlinked = round.unlinked.as_ref();
        self.unlinked_since =
            unlinked.and_then(|one| self.unlinked_since.or(one.has_missed_writes.then_some(round.at)));
    }

    /// Measures the backlog after a checkpoint. At other times, the consumer may be far ahead of the last one.
    fn measure_backlog(&mut self, round: &SubscriptionRound, step: Step, open_after: i64) -> Option<Growth> {
        let backlog = round.backlog().filter(|backlog| step.has_checkpoint || *backlog < MIN_CHECKPOINT)?;
        let growth = self.backlog.add(Measurement { at: round.at, backlog, end: round.current.end()? }, open_after)?;
        self.low_point = growth.low;
        Some(growth)
    }

    /// Returns the problem that has lasted for `delay`, with its start.
    fn find_problem(&self, round: &SubscriptionRound, delay: i64, open_after: i64) -> Option<(Problem, i64)> {
        let lasting = |since: Option<i64>| since.filter(|since| round.at - since >= delay);
        if let Some(at) = self.faulted_at {
            return Some((if round.latest.is_deleted() { Problem::StreamDeleted } else { Problem::Faulted }, at));
        }
        if let Some(problem) = unreadable(round) {
            return Some((problem, lasting(self.unreadable_since)?));
        }
        let stop = self.progress.stalled_since(round, delay).map(|since| (self.why_waiting(round, open_after), since));
        stop.or(lasting(self.unlinked_since).map(|since| (Problem::Unlinked, since)))
    }

    /// Returns why the issue closes, if no problem is found in this round.
    fn recovery(&self, round: &SubscriptionRound, step: Step) -> Option<&'static str> {
        match self.problem.map(|(problem, _)| problem) {
            _ if unreadable(round).is_some() => None,
            Some(Problem::FallsBehind) => {
                let has_shrunk =
                    round.backlog().is_some_and(|backlog| backlog < MIN_CHECKPOINT.max(self.low_point / 2.0));
                (has_shrunk || step.is_drained).then_some("The backlog of the subscription has shrunk.")
            }
            Some(Problem::Unlinked) => round.unlinked.is_none().then_some("The system projection runs again."),
            _ if step.has_finished => Some("The subscription makes progress again."),
            Some(Problem::Faulted | Problem::Unread) => {
                round.is_serving().then_some("The subscription accepts its consumers again.")
            }
            _ if self.progress.may_have_parked() => None,
            _ => step.is_drained.then_some("No message waits in the subscription."),
        }
    }

    /// Returns why nothing finishes. A consumer that subscribes again after each error can be gone at each scrape.
    fn why_waiting(&self, round: &SubscriptionRound, open_after: i64) -> Problem {
        if self.progress.delivered_at().is_some_and(|at| round.at - at <= open_after / 5) {
            Problem::Retries
        } else if round.current.is_abandoned() {
            Problem::NoConsumer
        } else if round.in_flight() > 0.0 {
            Problem::Hangs
        } else if self.progress.has_parked() {
            Problem::Retries
        } else {
            Problem::NoDelivery
        }
    }
}

/// Returns why the group cannot read its stream.
fn unreadable(round: &SubscriptionRound) -> Option<Problem> {
    let deleted = round.latest.is_deleted().then_some(Problem::StreamDeleted);
    deleted.or(round.current.is_unread().then_some(Problem::Unread))
}
