//! Closes the alerts of an integration that is about to be removed, or those in its former destination.
//!
//! The engine does all of this, so it does not depend on the caller. The phases are the drain, which only a removal has, the
//! wait for running calls, and the closes.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::{BatchLane, ClosingLane, Health, RouterError, RouterErrorKind, Unsaved, later};
use tidegate_event::IssueEvent;
use tidegate_store::Position;

use super::state::{IntegrationState, Wake};
use crate::engine::storage::{LineCounts, Reply, Saves};

/// The longest drain.
const DRAIN_TIME: Duration = Duration::from_secs(30);
/// How long deliveries must fail to end the drain. A single failure is retried within this time.
const DRAIN_FAILURE: Duration = Duration::from_secs(3);
/// How long the service has to accept the next event. It outlasts a rate limit of one minute.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(90);
/// The time between two attempts to remove an integration while the store fails. Each can block the engine.
const REMOVAL_INTERVAL: Duration = Duration::from_mins(1);

/// The state of an integration that opens no more alerts.
pub(super) struct Closing {
    pub(super) since: DateTime<Utc>,
    goal: Goal,
    phase: Phase,
    /// `None` until the first calls have ended.
    pub(super) closes: Option<ClosingLane>,
    /// The end of the bulk log at the drain.
    end: Position,
    /// The callers that wait for the result. Some may be gone.
    callers: Vec<Reply>,
    /// The time of the last call, or of the start of the closes.
    tried_at: DateTime<Utc>,
    has_failed: bool,
}

/// What follows the closes.
pub(super) enum Goal {
    /// The removal.
    Remove,
    /// The removal, but only while a caller waits for it, because the integration was replaced since.
    RemoveIfAwaited,
    /// Nothing. The caller has received an error, and decides.
    Stay,
    /// The end of a former destination, with the last events of its open issues and groups.
    Retire(Vec<IssueEvent>),
}

#[derive(Clone, Copy)]
enum Phase {
    /// It delivers the notifications, and the first `lines` logs and metrics of this run. `lines` is `None` once they are written.
    Draining { until: DateTime<Utc>, lines: Option<u64> },
    /// A running call may open an alert, or return its receipt.
    AwaitingCalls,
    /// The closes start after this save, so that a restart opens their alerts again.
    Closes { save: u64 },
    /// The service has accepted all closes.
    Closed { remove_at: DateTime<Utc> },
}

/// The events that an integration sends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sending {
    Everything,
    /// Notifications, logs and metrics.
    Drain,
    Closes,
    Nothing,
}

impl Closing {
    pub(super) fn new(goal: Goal, now: DateTime<Utc>) -> Self {
        Self {
            since: now,
            goal,
            phase: Phase::AwaitingCalls,
            closes: None,
            end: Position::START,
            callers: Vec::new(),
            tried_at: now,
            has_failed: false,
        }
    }

    pub(super) fn add_caller(&mut self, caller: Reply) {
        self.callers.retain(|caller| !caller.is_closed());
        self.callers.push(caller);
    }

    /// Sends the result to the callers. Returns whether one of them still waited.
    pub(super) fn reply(&mut self, result: &Result<(), RouterError>) -> bool {
        self.callers.drain(..).filter_map(|caller| caller.send(result.clone()).ok()).count() > 0
    }

    /// Returns whether the router should keep running for it.
    pub(super) fn is_active(&self) -> bool {
        !self.has_failed
    }

    /// Returns whether the integration is to be removed now.
    pub(super) fn is_removable(&self, now: DateTime<Utc>) -> bool {
        let is_closed = matches!(self.phase, Phase::Closed { remove_at } if remove_at <= now);
        is_closed && matches!(self.goal, Goal::Remove | Goal::RemoveIfAwaited) && !self.is_revoked()
    }

    /// Returns whether a `replace` keeps the integration.
    fn is_revoked(&self) -> bool {
        matches!(self.goal, Goal::RemoveIfAwaited) && self.callers.iter().all(Reply::is_closed)
    }

    /// Records that the integration has new settings, which may have a valid key.
    pub(super) fn set_replaced(&mut self) {
        self.goal = Goal::RemoveIfAwaited;
        self.retry();
    }

    /// Turns it into the closing of a former destination. Returns that of the new destination, if callers wait for the removal.
    pub(super) fn retire(&mut self, open: Vec<IssueEvent>, now: DateTime<Utc>) -> Option<Self> {
        let callers: Vec<_> = self.callers.drain(..).filter(|caller| !caller.is_closed()).collect();
        *self = Self { closes: self.closes.take(), ..Self::new(Goal::Retire(open), now) };
        (!callers.is_empty()).then(|| Self { callers, ..Self::new(Goal::RemoveIfAwaited, now) })
    }

    /// Sends the remaining closes again as soon as no call is running.
    fn retry(&mut self) {
        if matches!(self.phase, Phase::Closes { .. } | Phase::Closed { .. }) {
            self.phase = Phase::AwaitingCalls;
        }
    }

    /// Reports an error. Without a caller who can decide, the removal continues.
    fn fail(&mut self, error: RouterError) {
        self.has_failed = true;
        let result = Err(error);
        if self.reply(&result) {
            if matches!(self.goal, Goal::Remove) {
                self.goal = Goal::Stay;
            }
        } else if let Err(error) = &result {
            tracing::warn!(
                error = error as &dyn std::error::Error,
                "a change of an integration has failed after its caller left"
            );
        }
    }

    /// Records that the store has failed during the removal.
    pub(super) fn fail_removal(&mut self, error: RouterError, now: DateTime<Utc>) {
        self.phase = Phase::Closed { remove_at: later(now, REMOVAL_INTERVAL) };
        self.fail(error);
    }
}

impl IntegrationState {
    /// Starts the removal, or adds a caller to it.
    pub(super) fn begin_removal(&mut self, caller: Reply, lines: LineCounts, now: DateTime<Utc>) {
        let needs_drain = self.closing.as_ref().is_none_or(|closing| closing.has_failed);
        let closing = self.closing.get_or_insert_with(|| Closing::new(Goal::Remove, now));
        closing.add_caller(caller);
        closing.goal = Goal::Remove;
        closing.tried_at = now;
        closing.has_failed = false;
        closing.retry();
        if needs_drain {
            closing.phase = Phase::Draining { until: later(now, DRAIN_TIME), lines: Some(lines.taken) };
            self.alerts.begin_drain(&mut self.gate, now);
            self.batch.iter_mut().for_each(BatchLane::flush);
        }
    }

    pub(super) fn sending(&self, saves: Saves) -> Sending {
        let Some(closing) = &self.closing else { return Sending::Everything };
        match closing.phase {
            _ if closing.is_revoked() => Sending::Nothing,
            Phase::Draining { .. } => Sending::Drain,
            Phase::Closes { save } if save <= saves.durable || saves.unsaved != Unsaved::Wait => Sending::Closes,
            Phase::AwaitingCalls | Phase::Closes { .. } | Phase::Closed { .. } => Sending::Nothing,
        }
    }

    /// Ends the drain if that is due. Returns its deadline otherwise.
    pub(super) fn check_drain(&mut self, counts: LineCounts, now: DateTime<Utc>) -> Wake {
        let closing = self.closing.as_mut()?;
        let Phase::Draining { until, lines } = &mut closing.phase else { return None };
        if lines.is_some() {
            closing.end = counts.end;
            lines.take_if(|lines| *lines <= counts.written);
        }
        let has_lines = self.batch.as_ref().is_some_and(|batch| lines.is_some() || !batch.has_delivered(closing.end));
        let has_events = has_lines || !self.alerts.is_drained();
        let until = *until;
        if has_events && now < until && !self.gate.has_failed_for(DRAIN_FAILURE, now) && !closing.is_revoked() {
            return Some(until);
        }
        closing.phase = Phase::AwaitingCalls;
        self.end_drain();
        None
    }

    fn end_drain(&mut self) {
        self.alerts.end_drain();
        self.batch.iter_mut().for_each(BatchLane::end_flush);
    }

    /// Lets it work again if a `replace` keeps it. A running close must end first, or it could overtake the new alert.
    pub(super) fn check_revocation(&mut self) {
        let is_idle = self.gate.in_flight() == 0;
        if self.closing.take_if(|closing| closing.is_revoked() && (is_idle || closing.closes.is_none())).is_some() {
            self.end_drain();
        }
    }

    /// Starts the closes once no call is running. Returns whether they are new. `save`: the number of the next save.
    pub(super) fn start_closes<'a>(
        &mut self,
        open: impl Iterator<Item = &'a IssueEvent>,
        save: u64,
        now: DateTime<Utc>,
    ) -> Option<bool> {
        let closing = self.closing.as_mut().filter(|closing| matches!(closing.phase, Phase::AwaitingCalls))?;
        if self.gate.in_flight() > 0 {
            return None;
        }
        let is_new = closing.closes.is_none();
        let closes = closing.closes.get_or_insert_with(|| match &closing.goal {
            Goal::Retire(open) => ClosingLane::new(&self.alerts, open.iter(), now),
            _ => {
                // Unifies the lifetimes.
                let open: Vec<&IssueEvent> = open.collect();
                ClosingLane::new(&self.alerts, open.into_iter().chain(self.pipeline.open_groups()), now)
            }
        });
        closes.retry(&mut self.gate, now);
        closing.phase = Phase::Closes { save };
        closing.tried_at = now;
        Some(is_new)
    }

    /// Records the success or the failure of the closes. Returns when they time out.
    pub(super) fn check_closes(&mut self, now: DateTime<Utc>) -> Wake {
        let closing = self.closing.as_ref()?;
        let deadline =
            later(self.results.last_success.map_or(closing.tried_at, |at| at.max(closing.tried_at)), CLOSE_TIMEOUT);
        let is_paused = matches!(self.gate.health(), Health::Paused { .. } | Health::Stopped { .. });
        let has_failed = match (closing.phase, &closing.closes) {
            (Phase::Draining { .. } | Phase::Closed { .. }, _) => return None,
            (Phase::Closes { .. }, Some(closes)) if closes.open_alerts() == 0 => {
                self.closing.as_mut()?.phase = Phase::Closed { remove_at: now };
                return None;
            }
            _ if closing.has_failed => return None,
            (Phase::Closes { .. }, Some(closes)) => is_paused || closes.is_finished() || now >= deadline,
            (Phase::AwaitingCalls | Phase::Closes { .. }, _) => now >= deadline,
        };
        if !has_failed {
            return Some(deadline);
        }
        let reason = self.delivery_error().or_else(|| self.results.last_error.clone().map(|(_, why)| why));
        let reason = reason.as_deref().unwrap_or("the service does not respond");
        let name = self.integration.name();
        let context = match closing.goal {
            Goal::Retire(_) => {
                format!("replaced `{name}`, but cannot close the alerts in its former destination ({reason})")
            }
            _ => format!("cannot close the alerts of `{name}` ({reason})"),
        };
        self.closing.as_mut()?.fail(RouterError::new(RouterErrorKind::AlertsOpen, context));
        None
    }

    /// Ends the closing of a former destination after its success or failure. Later closes could end the new alerts.
    pub(super) fn end_retirement(&mut self) {
        let has_ended = |closing: &mut Closing| closing.has_failed || matches!(closing.phase, Phase::Closed { .. });
        if let Some(mut closing) = self.closing.take_if(has_ended) {
            closing.reply(&Ok(()));
        }
    }

    /// Logs the events that its removal drops.
    pub(super) fn log_dropped(&self) {
        let Some(closing) = &self.closing else { return };
        let notifications = self.alerts.waiting_notifications();
        let lines = self.batch.as_ref().map_or(0, |batch| batch.waiting() as u64 + batch.unread(closing.end));
        if notifications > 0 || lines > 0 {
            tracing::warn!(integration = %self.integration.name(), notifications, lines,
                "the removal drops undelivered events; the number of log lines and samples is an upper bound");
        }
    }
}
