//! Follows the checkpoint of a consumer. Times are in milliseconds.
//!
//! Only observed time opens an issue. An old event proves nothing by itself: the consumer may be rebuilding its data.
//!
//! The source measures the lag (`sources/kurrentdb/src/lag.rs`). This module decides whether that lag is an issue.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidegate_event::internal::stated;
use tidegate_event::{IssueEvent, Name, Severity};

use super::{Lag, LagNote, LagReading};
use crate::clock::to_ms;
use crate::resources::State;

/// The longest time for which a consumer must fall behind.
const CONFIRM: i64 = 120_000;
/// The same for a checkpoint beyond the end. New events soon hide that problem.
const CONFIRM_AHEAD: i64 = 30_000;
/// The time that a consumer has after the last reading of a short outage. A long one resets all timers.
const RECONNECT: i64 = 45_000;
/// The variation in the time between two readings.
const JITTER: i64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Problem {
    #[serde(alias = "Ignoring")]
    Stopped,
    /// The checkpoint falls again and again, and does not pass its highest position.
    Repeating,
    FallingBehind,
    /// It only continues an open issue.
    CatchingUp,
    Ahead,
    /// Events wait after the last known checkpoint.
    Unreadable,
    /// The same, but none has arrived after the first failed read. The consumer may have handled them before it stopped.
    Paused,
    /// Events wait, and there has never been a checkpoint.
    Unsaved,
    /// Events wait, and the checkpoint shows that the consumer has never handled one.
    Unstarted,
    /// Its stream lacks new events, because a system projection does not run.
    Unlinked,
}

impl Problem {
    pub(super) fn severity(self) -> Severity {
        match self {
            Self::Stopped | Self::Repeating | Self::Ahead | Self::Unreadable | Self::Unlinked => Severity::Error,
            Self::FallingBehind | Self::CatchingUp | Self::Paused | Self::Unsaved | Self::Unstarted => {
                Severity::Warning
            }
        }
    }
}

/// The conclusion from a reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ConsumerHealth {
    Healthy,
    /// The lag is below the threshold, but not for long enough.
    Settling,
    Undecided,
    Pending(Problem),
    Confirmed(Problem),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Progress {
    timers: Timers,
    /// The problem and the lag in the open issue.
    pub(super) reported: Option<(Problem, i64)>,
    /// The waiting event and its age in the last reading.
    waiting: Option<(Name, Duration)>,
    /// Since when applications have written while the projection of its stream does not run.
    #[serde(default)]
    unlinked_since: Option<i64>,
    /// The incident of the open issue.
    #[serde(default)]
    pub(super) incident: Option<Name>,
    /// Whether the open issue only waits to close.
    #[serde(default)]
    pub(super) is_settling: bool,
    /// Whether the issue has so far been an error about an unreadable checkpoint.
    #[serde(default)]
    pub(super) blames_store: bool,
    /// The severity of an issue from before a restart.
    #[serde(skip)]
    resumed_severity: Option<Severity>,
    #[serde(skip)]
    pub(super) pending: Option<(Problem, LagReading)>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Timers {
    checkpoint: Option<u64>,
    #[serde(default)]
    rebuild: Rebuild,
    /// The first reading since the checkpoint was last unreadable.
    #[serde(default)]
    readable_since: Option<i64>,
    /// The last reading, if no event waited then.
    idle_at: Option<i64>,
    /// Since when an event has waited without progress.
    waiting_since: Option<i64>,
    /// The first new checkpoint at which the lag was too high and not falling.
    losing_since: Option<i64>,
    within_since: Option<i64>,
    ahead_since: Option<i64>,
    /// Whether the checkpoint was seen to change.
    has_moved: bool,
}

/// The falls of the checkpoint since the consumer was last up to date. Only a new highest position is progress.
#[derive(Debug, Default, Clone, Copy, Serialize, Deserialize)]
struct Rebuild {
    has_begun: bool,
    /// The highest position since the first fall, and the time of the last further one.
    highest: Option<u64>,
    fell_at: Option<i64>,
}

impl Progress {
    /// Keeps the age of a waiting event from falling. After a restart, the source has only the leader's clock, which may be wrong.
    pub(super) fn correct_age(&mut self, lag: &mut Lag) {
        let last = self.waiting.take();
        if let Lag::Behind { event, age, .. } = lag {
            *age = last.filter(|(last, _)| last == event).map_or(*age, |(_, earlier)| earlier.max(*age));
            self.waiting = Some((event.clone(), *age));
        }
    }

    pub(super) fn assess(&mut self, reading: &LagReading, at: i64) -> ConsumerHealth {
        let own = self.assess_lag(reading, at);
        if reading.lag.age().is_none() {
            return own;
        }
        let lacks_events = matches!(reading.note, Some(LagNote::Unlinked { has_writes: true, .. }));
        self.unlinked_since = lacks_events.then(|| self.unlinked_since.unwrap_or(at));
        let is_unreadable = matches!(reading.note, Some(LagNote::Unreadable { .. } | LagNote::Unsaved(_)));
        self.timers.readable_since = (!is_unreadable).then(|| self.timers.readable_since.unwrap_or(at));
        let max_lag = to_ms(reading.max_lag);
        let stop = match reading.note {
            _ if is_unreadable && self.is_error() => Problem::Unreadable,
            Some(LagNote::Unreadable { has_new_events: true, .. }) => Problem::Unreadable,
            Some(LagNote::Unreadable { .. }) => Problem::Paused,
            Some(LagNote::Unsaved(_)) => Problem::Unsaved,
            Some(LagNote::Unstarted) if !self.is_error() => Problem::Unstarted,
            _ if self.timers.rebuild.fell_at > self.timers.waiting_since => Problem::Repeating,
            _ => Problem::Stopped,
        };
        // A reading can catch a crash loop slightly further on than all readings before it.
        let is_looping = self.reported.is_some_and(|(problem, _)| problem == Problem::Repeating)
            && self.timers.rebuild.fell_at.is_some_and(|fell_at| at - fell_at < max_lag);
        match (own, self.unlinked_since) {
            (_, Some(since)) => verdict(Problem::Unlinked, at - since, max_lag),
            (ConsumerHealth::Confirmed(Problem::Stopped), _) => ConsumerHealth::Confirmed(stop),
            (ConsumerHealth::Pending(Problem::Stopped), _) => ConsumerHealth::Pending(stop),
            (ConsumerHealth::Confirmed(_) | ConsumerHealth::Pending(_), _) if is_looping && !is_unreadable => {
                ConsumerHealth::Confirmed(Problem::Repeating)
            }
            // A recovery needs a current checkpoint.
            (ConsumerHealth::Healthy | ConsumerHealth::Settling, _)
                if matches!(stop, Problem::Unreadable | Problem::Paused) =>
            {
                ConsumerHealth::Undecided
            }
            _ => own,
        }
    }

    fn is_error(&self) -> bool {
        self.reported.map(|(problem, _)| problem.severity()).or(self.resumed_severity) >= Some(Severity::Error)
    }

    /// Forgets the issue.
    pub(super) fn close(&mut self) {
        (self.reported, self.resumed_severity, self.blames_store) = (None, None, false);
    }

    /// Returns whether the consumer has had time to continue since its store has returned.
    pub(super) fn has_outlasted_store(&self, reading: &LagReading, at: i64) -> bool {
        self.timers.readable_since.is_some_and(|since| at - since + JITTER >= to_ms(reading.max_lag).min(CONFIRM))
    }

    /// Returns the highest position since the start of a rebuild.
    pub(super) fn highest(&self) -> Option<u64> {
        self.timers.rebuild.highest
    }

    /// Returns when a confirmed problem began.
    pub(super) fn start(&self, problem: Problem) -> Option<i64> {
        match problem {
            Problem::FallingBehind | Problem::CatchingUp => self.timers.losing_since,
            Problem::Ahead => self.timers.ahead_since,
            Problem::Unlinked => self.unlinked_since,
            Problem::Stopped
            | Problem::Repeating
            | Problem::Unreadable
            | Problem::Paused
            | Problem::Unsaved
            | Problem::Unstarted => self.timers.waiting_since,
        }
    }

    fn assess_lag(&mut self, reading: &LagReading, at: i64) -> ConsumerHealth {
        let max_lag = to_ms(reading.max_lag);
        match reading.lag {
            Lag::None => {
                self.timers = Timers { idle_at: Some(at), ..Timers::default() };
                ConsumerHealth::Healthy
            }
            Lag::Behind { checkpoint, age, done_in, .. } => {
                let gains = done_in.is_some() || reading.note == Some(LagNote::CatchingUp);
                self.timers.behind(checkpoint, to_ms(age), gains, max_lag, at)
            }
            Lag::Ahead { .. } | Lag::Lost { .. } => {
                let since = self.timers.ahead_since.unwrap_or(at);
                self.timers = Timers { ahead_since: Some(since), ..Timers::default() };
                verdict(Problem::Ahead, at - since, max_lag.min(CONFIRM_AHEAD))
            }
            Lag::Outage => {
                let waiting_since = self.timers.waiting_since.map(|since| since.max(at + RECONNECT - max_lag));
                let Timers { checkpoint, rebuild, .. } = self.timers;
                self.timers = Timers { checkpoint, rebuild, waiting_since, ..Timers::default() };
                self.pending = None;
                ConsumerHealth::Undecided
            }
            Lag::Scanning { .. } | Lag::Unreadable => ConsumerHealth::Undecided,
        }
    }
}

impl Timers {
    fn behind(&mut self, checkpoint: Option<u64>, age: i64, gains: bool, max_lag: i64, at: i64) -> ConsumerHealth {
        let is_first = self.waiting_since.is_none();
        // An event that is older than the last reading is due to a fall of the checkpoint.
        let idle_at = self.idle_at.take();
        let arrival = if idle_at.is_some_and(|idle_at| at - age >= idle_at) { Some(at - age) } else { None };
        let last = std::mem::replace(&mut self.checkpoint, checkpoint);
        let has_fallen = checkpoint < last || (idle_at.is_some() && arrival.is_none());
        let moves = self.rebuild.add(checkpoint, last, has_fallen, at) && !is_first;
        if is_first || moves {
            self.waiting_since = arrival.or(Some(at));
        }
        self.has_moved |= moves;
        self.ahead_since = None;
        if age <= max_lag {
            self.losing_since = None;
            let is_settled = age <= max_lag / 2 || at - *self.within_since.get_or_insert(at) >= max_lag.min(CONFIRM);
            if !is_settled {
                return ConsumerHealth::Settling;
            }
            self.rebuild = Rebuild::default();
            return ConsumerHealth::Healthy;
        }
        self.within_since = None;
        let waited = at - self.waiting_since.unwrap_or(at);
        if is_first {
            ConsumerHealth::Pending(Problem::Stopped)
        } else if !self.has_moved || (!moves && waited + JITTER >= max_lag) {
            if waited + JITTER >= max_lag {
                self.losing_since = None;
            }
            verdict(Problem::Stopped, waited, max_lag)
        } else if gains {
            self.losing_since = None;
            ConsumerHealth::Confirmed(Problem::CatchingUp)
        } else if moves {
            verdict(Problem::FallingBehind, at - *self.losing_since.get_or_insert(at), max_lag.min(CONFIRM))
        } else {
            ConsumerHealth::Pending(Problem::FallingBehind)
        }
    }
}

impl Rebuild {
    /// Adds a checkpoint. Returns whether it is progress.
    fn add(&mut self, checkpoint: Option<u64>, last: Option<u64>, has_fallen: bool, at: i64) -> bool {
        if !self.has_begun {
            (self.has_begun, self.highest) = (has_fallen, checkpoint);
            return checkpoint != last;
        }
        if has_fallen {
            self.fell_at = Some(at);
        }
        let is_highest = checkpoint > self.highest;
        self.highest = self.highest.max(checkpoint);
        is_highest
    }
}

fn verdict(problem: Problem, lasted: i64, required: i64) -> ConsumerHealth {
    if lasted > 0 && lasted + JITTER >= required {
        ConsumerHealth::Confirmed(problem)
    } else {
        ConsumerHealth::Pending(problem)
    }
}

impl State for Progress {
    fn reset(&mut self) {
        self.timers = Timers::default();
        self.unlinked_since = None;
        self.pending = None;
    }

    fn resume(&mut self, issue: &IssueEvent) {
        self.is_settling = issue.waits_to_close();
        self.resumed_severity = Some(issue.severity);
        self.incident.clone_from(&stated(&issue.key).incident);
    }

    fn skip(&mut self, pause: i64) {
        let Timers { idle_at, waiting_since, losing_since, within_since, ahead_since, readable_since, rebuild, .. } =
            &mut self.timers;
        let others = [readable_since, &mut rebuild.fell_at, &mut self.unlinked_since];
        for time in
            [idle_at, waiting_since, losing_since, within_since, ahead_since].into_iter().chain(others).flatten()
        {
            *time += pause;
        }
    }

    fn has_progress(&self) -> bool {
        self.timers.idle_at.is_none() || self.unlinked_since.is_some()
    }
}
