//! Closes the alerts of an integration that is about to be removed, or those in its former destination.
//!
//! The engine does all of this, so it does not depend on the caller. The phases are the wait for running calls, the closes, and
//! the drain, which only a removal has. The drain is last, so that a caller who stops waiting for it loses no close.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::{ClosingLane, Health, RouterError, RouterErrorKind, Unsaved, later};
use tidegate_detect::Ledger;
use tidegate_event::IssueEvent;
use tidegate_store::Position;

use super::drain::Drain;
use super::state::{IntegrationState, Wake};
use crate::engine::storage::{LineCounts, Reply, Saves};

/// How long the service has to accept the next event. It outlasts a rate limit of one minute.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(90);
/// How long a removal without a caller retries its closes. It outlasts most outages, but a revoked key fails for good.
const RETRY_TIME: Duration = Duration::from_hours(6);
/// The time between two attempts to remove an integration while the store fails. Each can block the engine.
const REMOVAL_INTERVAL: Duration = Duration::from_mins(1);

/// The state of an integration that opens no more alerts.
pub(super) struct Closing {
    pub(super) since: DateTime<Utc>,
    goal: Goal,
    phase: Phase,
    /// `None` until the first calls have ended.
    pub(super) closes: Option<ClosingLane>,
    /// The closes start after this save, so that a restart opens their alerts again.
    save: u64,
    /// The end of the bulk log at the removal.
    end: Position,
    /// The latest end of the drain, while the router stops.
    drain_limit: Option<DateTime<Utc>>,
    /// The callers that wait for the result. Some may be gone.
    callers: Vec<Reply>,
    /// The time of the last call, or of the start of the closes.
    tried_at: DateTime<Utc>,
    has_failed: bool,
}

/// The step after the closes.
enum Goal {
    Remove,
    /// Nothing. The caller has received an error, and decides.
    Stay,
    /// The integration was replaced, and works again. A running close must end first, or it could overtake the new alert.
    Resume,
    /// The end of a former destination.
    Retire {
        /// The last events of its open issues and groups. They may close before the running calls end.
        open: Vec<IssueEvent>,
        /// The save that the new destination waits for. Until then, these are the only alerts.
        save: u64,
    },
}

#[derive(Clone, Copy)]
enum Phase {
    /// A running call may open an alert, or return its receipt.
    AwaitingCalls,
    Closes,
    Draining(Drain),
    /// The closes have succeeded or were given up, and the drain has ended.
    Ended {
        remove_at: DateTime<Utc>,
    },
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
    fn new(goal: Goal, now: DateTime<Utc>) -> Self {
        Self {
            since: now,
            goal,
            phase: Phase::AwaitingCalls,
            closes: None,
            save: 0,
            end: Position::START,
            drain_limit: None,
            callers: Vec::new(),
            tried_at: now,
            has_failed: false,
        }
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
        matches!((&self.goal, self.phase), (Goal::Remove, Phase::Ended { remove_at }) if remove_at <= now)
    }

    /// Ends the drain at `end`, if it would last longer.
    pub(super) fn limit_drain(&mut self, end: DateTime<Utc>) {
        self.drain_limit = Some(end);
    }

    /// Reports an error. Without a caller who can decide, a removal continues.
    fn fail(&mut self, error: &RouterError) {
        self.has_failed = true;
        if !self.reply(&Err(error.clone())) {
            let error = error as &dyn std::error::Error;
            tracing::warn!(error, "a change of an integration has failed after its caller left");
        } else if matches!(self.goal, Goal::Remove) {
            self.goal = Goal::Stay;
        }
    }

    /// Records that the store has failed during the removal.
    pub(super) fn fail_removal(&mut self, error: &RouterError, now: DateTime<Utc>) {
        self.phase = Phase::Ended { remove_at: later(now, REMOVAL_INTERVAL) };
        self.fail(error);
    }
}

impl IntegrationState {
    /// Starts the removal, or adds a caller to it.
    pub(super) fn begin_removal(&mut self, caller: Reply, lines: LineCounts, now: DateTime<Utc>) {
        let phase = match &self.closing {
            Some(Closing { phase: draining @ Phase::Draining(_), .. }) => *draining,
            Some(Closing { goal: Goal::Remove, phase: ended @ Phase::Ended { .. }, has_failed: false, .. }) => *ended,
            // The remaining closes are sent again at once.
            _ => Phase::AwaitingCalls,
        };
        let mut closing = self.closing.take().unwrap_or_else(|| Closing::new(Goal::Remove, now));
        closing.callers.retain(|caller| !caller.is_closed());
        closing.callers.push(caller);
        closing.end = lines.end;
        self.closing = Some(Closing { goal: Goal::Remove, phase, tried_at: now, has_failed: false, ..closing });
    }

    /// Replies to the callers of a removal, because the integration is now removed.
    pub(super) fn end_removal(&mut self, now: DateTime<Utc>) {
        let Some(mut closing) = self.closing.take() else { return };
        let context = format!("`{}` was removed before its alerts were closed", self.integration.name());
        let too_early = RouterError::new(RouterErrorKind::NotFound, context);
        closing.reply(&if closing.is_removable(now) { Ok(()) } else { Err(too_early) });
    }

    /// Ends a removal, because the integration was replaced.
    pub(super) fn revoke_removal(&mut self) {
        let Some(closing) = &mut self.closing else { return };
        let context = format!("`{}` was replaced during its removal, and stays", self.integration.name());
        closing.reply(&Err(RouterError::new(RouterErrorKind::AlertsOpen, context)));
        (closing.goal, closing.phase) = (Goal::Resume, Phase::AwaitingCalls);
        Drain::end(self);
    }

    /// Starts to close the alerts of a former destination, or continues the closes of a removal there.
    pub(super) fn begin_retirement(&mut self, caller: Option<Reply>, ledger: &Ledger, save: u64, now: DateTime<Utc>) {
        self.revoke_removal();
        let open = ledger.open().chain(self.pipeline.open_groups());
        let open = open.filter(|issue| self.alerts.has_issue(&issue.key, issue.episode)).cloned().collect();
        let (closes, closes_save) = self.closing.take().map_or((None, 0), |closing| (closing.closes, closing.save));
        let callers = caller.into_iter().collect();
        self.closing =
            Some(Closing { closes, save: closes_save, callers, ..Closing::new(Goal::Retire { open, save }, now) });
    }

    pub(super) fn sending(&self, saves: Saves) -> Sending {
        let Some(closing) = &self.closing else { return Sending::Everything };
        match (closing.phase, &closing.goal) {
            (Phase::Draining(_), _) => Sending::Drain,
            (_, Goal::Retire { save, .. }) if *save > saves.durable => Sending::Nothing,
            (Phase::Closes, _) if closing.save <= saves.durable || saves.unsaved != Unsaved::Wait => Sending::Closes,
            (Phase::AwaitingCalls | Phase::Closes | Phase::Ended { .. }, _) => Sending::Nothing,
        }
    }

    /// Ends the drain if that is due. Returns its deadline otherwise.
    pub(super) fn check_drain(&mut self, lines: LineCounts, now: DateTime<Utc>) -> Wake {
        let Closing { phase: Phase::Draining(mut drain), drain_limit, .. } = *self.closing.as_ref()? else {
            return None;
        };
        drain.until = drain_limit.map_or(drain.until, |limit| limit.min(drain.until));
        let continues = drain.check(self, lines, now);
        if !continues {
            Drain::end(self);
        }
        let closing = self.closing.as_mut()?;
        closing.end = drain.end;
        closing.phase = if continues { Phase::Draining(drain) } else { Phase::Ended { remove_at: now } };
        continues.then_some(drain.until)
    }

    /// Continues once the running calls have ended. Returns whether it has created the closes. `save`: the number of the next save.
    pub(super) fn check_calls(&mut self, ledger: &Ledger, save: u64, now: DateTime<Utc>) -> bool {
        let awaits_calls = |closing: &&mut Closing| matches!(closing.phase, Phase::AwaitingCalls);
        let Some(closing) = self.closing.as_mut().filter(awaits_calls) else { return false };
        let is_new = closing.closes.is_none();
        let closes = match (&closing.goal, &mut closing.closes) {
            (Goal::Resume, closes) => {
                if !closes.as_ref().is_some_and(ClosingLane::is_sending) {
                    self.closing = None;
                }
                return false;
            }
            (_, Some(closes)) => closes,
            _ if self.alerts.is_sending_issues() => return false,
            (Goal::Retire { open, .. }, closes) => closes.insert(ClosingLane::new(&self.alerts, open.iter(), now)),
            (Goal::Remove | Goal::Stay, closes) => {
                closes.insert(ClosingLane::new(&self.alerts, ledger.open().chain(self.pipeline.open_groups()), now))
            }
        };
        closes.retry(&mut self.gate, now);
        if is_new {
            closing.save = save;
        }
        closing.phase = Phase::Closes;
        closing.tried_at = now;
        is_new
    }

    /// Records the success or the failure of the closes. Returns when they time out.
    pub(super) fn check_closes(&mut self, saves: Saves, lines: LineCounts, now: DateTime<Utc>) -> Wake {
        let closing = self.closing.as_ref()?;
        let progress_at = self.results.last_success.map_or(closing.tried_at, |at| at.max(closing.tried_at));
        let deadline = later(progress_at, CLOSE_TIMEOUT);
        let health = self.gate.health();
        let is_refused = matches!(health, Health::Paused { .. } | Health::Stopped { .. });
        let has_failed = match (&closing.goal, closing.phase, &closing.closes) {
            (Goal::Resume, ..) | (_, Phase::Draining(_) | Phase::Ended { .. }, _) => return None,
            (_, Phase::Closes, Some(closes)) if closes.open_alerts() == 0 => return self.end_closes(lines, now),
            (Goal::Remove, _, closes) if closing.has_failed => {
                let is_final =
                    matches!(health, Health::Stopped { .. }) || closes.as_ref().is_some_and(ClosingLane::is_finished);
                if !is_final && now < later(progress_at, RETRY_TIME) {
                    return None;
                }
                tracing::warn!(integration = %self.integration.name(), "removing the integration, although it has open alerts");
                return self.end_closes(lines, now);
            }
            _ if closing.has_failed => return None,
            // A new key must not wait for the retries of a rejected close.
            (Goal::Retire { .. }, Phase::Closes, Some(closes)) => is_refused || closes.has_tried_all(),
            (_, Phase::Closes, Some(closes)) => is_refused || closes.is_finished(),
            (_, Phase::AwaitingCalls | Phase::Closes, _) => false,
        };
        if !has_failed && now < deadline {
            return Some(deadline);
        }
        let error = self.closing_error(saves);
        self.closing.as_mut()?.fail(&error);
        None
    }

    fn end_closes(&mut self, lines: LineCounts, now: DateTime<Utc>) -> Wake {
        let next = match self.closing.as_ref()?.goal {
            Goal::Remove => Phase::Draining(Drain::begin(self, lines, now)),
            Goal::Stay | Goal::Resume | Goal::Retire { .. } => Phase::Ended { remove_at: now },
        };
        self.closing.as_mut()?.phase = next;
        None
    }

    fn closing_error(&self, saves: Saves) -> RouterError {
        let reason = self.delivery_error().or_else(|| self.results.last_error.clone().map(|(_, why)| why));
        let reason = reason.as_deref().unwrap_or("the service does not respond");
        let name = self.integration.name();
        let context = match self.closing.as_ref().map(|closing| &closing.goal) {
            Some(Goal::Retire { save, .. }) if *save > saves.durable => {
                format!("replaced `{name}`, but the store fails, so its new destination receives no alerts yet")
            }
            Some(Goal::Retire { .. }) => {
                format!("replaced `{name}`, but cannot close the alerts in its former destination ({reason})")
            }
            _ => format!("cannot close the alerts of `{name}` ({reason})"),
        };
        RouterError::new(RouterErrorKind::AlertsOpen, context)
    }

    /// Ends the closing of a former destination after its success or failure. Later closes could end the new alerts.
    pub(super) fn end_retirement(&mut self) {
        let has_ended = |closing: &mut Closing| closing.has_failed || matches!(closing.phase, Phase::Ended { .. });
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
