//! Performs removals and retirements, which close an integration's alerts. The engine does this, so it needs no caller.
//!
//! [`Removal`] and [`Retirement`] make the decisions. This file collects the facts for their steps, and performs the actions.

mod drain;
mod removal;
mod retirement;
mod seen;

use chrono::{DateTime, Utc};
use tidegate_delivery::{BatchLane, ClosingLane, Health, RouterError, RouterErrorKind, Unsaved};
use tidegate_detect::Ledger;
use tidegate_event::IssueEvent;
use tidegate_store::Position;

use self::drain::{Lines, Queues};
use self::removal::{Cause, Removal};
use self::retirement::Retirement;
use self::seen::{Action, Closes, Seen, Service};
use super::state::{IntegrationState, Wake};
use crate::engine::storage::{LineCounts, Reply, Saves};

/// An integration or a former destination that opens no more alerts.
pub(super) struct Closing {
    pub(super) since: DateTime<Utc>,
    process: Process,
    /// `None` until the first calls have ended.
    pub(super) closes: Option<ClosingLane>,
    /// The closes start after this save, so that a restart opens their alerts again.
    closes_save: u64,
    /// The callers that wait for the result. Some may be gone.
    callers: Vec<Reply>,
}

enum Process {
    Removal {
        state: Removal,
        /// The end of the lines that are older than the removal.
        end: Position,
        /// The latest end of the drain, while the router stops.
        drain_limit: Option<DateTime<Utc>>,
    },
    Retirement {
        state: Retirement,
        /// The last events of its open issues and groups. They may close before the running calls end.
        open: Vec<IssueEvent>,
        /// The save of the replacement. The closes wait for it, because the new destination gets no alert before it.
        successor_save: u64,
    },
}

/// The state of the engine at a step.
#[derive(Clone, Copy)]
pub(in crate::engine) struct Surroundings<'a> {
    pub(in crate::engine) ledger: &'a Ledger,
    pub(in crate::engine) saves: Saves,
    pub(in crate::engine) lines: LineCounts,
    pub(in crate::engine) now: DateTime<Utc>,
}

/// The result of the steps that were due.
pub(super) struct Progress {
    /// Whether they have listed the closes, which wait for the next save.
    pub(super) has_listed_closes: bool,
    /// When the next step is due.
    pub(super) wake: Wake,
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
    /// Returns whether the router should keep running for it.
    pub(super) fn is_active(&self) -> bool {
        !self.removal().is_some_and(Removal::has_failed)
    }

    /// Returns whether the integration is to be removed now.
    pub(super) fn is_removable(&self, now: DateTime<Utc>) -> bool {
        self.removal().is_some_and(|removal| removal.is_removable(now))
    }

    /// Ends the drain at `end`, if it would last longer.
    pub(super) fn limit_drain(&mut self, end: DateTime<Utc>) {
        if let Process::Removal { drain_limit, .. } = &mut self.process {
            *drain_limit = Some(end);
        }
    }

    fn removal(&self) -> Option<Removal> {
        match self.process {
            Process::Removal { state, .. } => Some(state),
            Process::Retirement { .. } => None,
        }
    }

    fn has_caller(&self) -> bool {
        self.callers.iter().any(|caller| !caller.is_closed())
    }

    /// Sends the result to the callers. Returns whether one of them still waited.
    fn reply(&mut self, result: &Result<(), RouterError>) -> bool {
        self.callers.drain(..).filter_map(|caller| caller.send(result.clone()).ok()).count() > 0
    }
}

/// The calls of the handle, and their results.
impl IntegrationState {
    /// Starts the removal, or adds a caller to it.
    pub(super) fn begin_removal(&mut self, caller: Reply, lines: LineCounts, now: DateTime<Utc>) {
        let state = self.closing.as_ref().and_then(Closing::removal).unwrap_or(Removal::Closing { tried_at: now });
        let process = Process::Removal { state, end: lines.end, drain_limit: None };
        let closing = match self.closing.take() {
            Some(earlier) => Closing { process, ..earlier },
            None => Closing { since: now, process, closes: None, closes_save: 0, callers: Vec::new() },
        };
        let closing = self.closing.insert(closing);
        closing.callers.retain(|caller| !caller.is_closed());
        closing.callers.push(caller);
        let has_closes = closing.closes.is_some();
        self.step_removal(Cause::Request { has_closes }, None, now);
    }

    /// Ends a removal, because the integration was replaced.
    pub(super) fn revoke_removal(&mut self, now: DateTime<Utc>) {
        self.step_removal(Cause::Replacement, None, now);
    }

    /// Records that the store has failed when the engine tried to remove the integration.
    pub(super) fn fail_removal(&mut self, error: &RouterError, now: DateTime<Utc>) {
        let has_caller = self.closing.as_ref().is_some_and(Closing::has_caller);
        self.step_removal(Cause::StoreFailure { has_caller }, Some(error), now);
    }

    /// Replies to the callers of a removal, because the integration is now removed. Logs the events that this drops.
    pub(super) fn end_removal(&mut self, now: DateTime<Utc>) {
        let Some(mut closing) = self.closing.take() else { return };
        let name = self.integration.name();
        if let Process::Removal { end, .. } = closing.process {
            let notifications = self.alerts.waiting_notifications();
            let lines = self.batch.as_ref().map_or(0, |batch| batch.waiting() as u64 + batch.unread(end));
            if notifications > 0 || lines > 0 {
                tracing::warn!(integration = %name, notifications, lines,
                    "the removal drops undelivered events; the number of log lines and samples is an upper bound");
            }
        }
        let context = format!("`{name}` was removed before its alerts were closed");
        let too_early = RouterError::new(RouterErrorKind::NotFound, context);
        closing.reply(&if closing.is_removable(now) { Ok(()) } else { Err(too_early) });
    }

    /// Starts to close the alerts of a former destination, or continues the closes of a removal there.
    pub(super) fn begin_retirement(&mut self, caller: Option<Reply>, ledger: &Ledger, save: u64, now: DateTime<Utc>) {
        self.revoke_removal(now);
        let open = ledger.open().chain(self.pipeline.open_groups());
        let open = open.filter(|issue| self.alerts.has_issue(&issue.key, issue.episode)).cloned().collect();
        let process =
            Process::Retirement { state: Retirement::AwaitingCalls { since: now }, open, successor_save: save };
        let (closes, closes_save) = self.closing.take().map_or((None, 0), |it| (it.closes, it.closes_save));
        self.closing = Some(Closing { since: now, process, closes, closes_save, callers: Vec::from_iter(caller) });
    }

    pub(super) fn sending(&self, saves: Saves) -> Sending {
        let Some(closing) = &self.closing else { return Sending::Everything };
        let may_close =
            closing.closes.is_some() && (closing.closes_save <= saves.durable || saves.unsaved != Unsaved::Wait);
        match closing.process {
            Process::Removal { state: Removal::Draining { .. }, .. } => Sending::Drain,
            Process::Removal {
                state: Removal::Closing { .. } | Removal::Retrying { .. } | Removal::Failed, ..
            } if may_close => Sending::Closes,
            Process::Retirement { state: Retirement::Closing { .. }, successor_save, .. }
                if may_close && successor_save <= saves.durable =>
            {
                Sending::Closes
            }
            Process::Removal { .. } | Process::Retirement { .. } => Sending::Nothing,
        }
    }
}

/// The steps.
impl IntegrationState {
    /// Takes the steps that are due.
    pub(super) fn advance_closing(&mut self, around: Surroundings<'_>) -> Progress {
        let mut has_listed_closes = false;
        while let Some(seen) = self.observe(around.lines)
            && let Some(closing) = &mut self.closing
        {
            let (actions, wake, has_ended) = match &mut closing.process {
                Process::Removal { state, end, .. } => {
                    if let Removal::Draining { drain, .. } = state {
                        *end = drain.end(around.lines);
                    }
                    let (next, actions) = state.step(Cause::Progress(&seen), around.now);
                    *state = next.unwrap_or(*state);
                    (actions, state.due_at(&seen), next.is_none())
                }
                Process::Retirement { state, .. } => {
                    let (next, actions) = state.step(&seen, around.now);
                    *state = next.unwrap_or(*state);
                    (actions, Some(state.due_at(&seen)), next.is_none())
                }
            };
            if seen.closes == Closes::CanStart && actions.contains(&Action::SendCloses) {
                self.list_closes(around);
                has_listed_closes = true;
            }
            let error = actions.contains(&Action::ReportFailure).then(|| self.closing_error(around.saves));
            self.perform(actions, error.as_ref(), around.now);
            if has_ended {
                self.closing = None;
            } else if !actions.iter().any(|action| action.changes_lanes()) {
                return Progress { has_listed_closes, wake };
            }
        }
        Progress { has_listed_closes, wake: None }
    }

    /// Takes a step of a removal that cannot end it.
    fn step_removal(&mut self, cause: Cause<'_>, error: Option<&RouterError>, now: DateTime<Utc>) {
        let Some(Closing { process: Process::Removal { state, .. }, .. }) = &mut self.closing else { return };
        let (next, actions) = state.step(cause, now);
        *state = next.unwrap_or(*state);
        self.perform(actions, error, now);
    }

    fn observe(&self, log: LineCounts) -> Option<Seen> {
        let closing = self.closing.as_ref()?;
        let closes = match &closing.closes {
            None if self.alerts.is_sending_issues() => Closes::AwaitingCalls,
            None => Closes::CanStart,
            Some(lane) if lane.open_alerts() == 0 => Closes::Accepted,
            Some(lane) if lane.is_finished() => Closes::GivenUp,
            Some(lane) if lane.has_tried_all() => Closes::Rejected,
            Some(_) => Closes::Sending,
        };
        let service = match self.gate.health() {
            Health::Working | Health::Failing { .. } => Service::Usable,
            Health::Paused { .. } => Service::Paused,
            Health::Stopped { .. } => Service::Stopped,
        };
        let lines = match &self.batch {
            None => Lines::NoLane,
            Some(batch) if batch.has_delivered(batch.cursor()) => Lines::DeliveredTo(batch.cursor()),
            Some(_) => Lines::Behind,
        };
        let queues = Queues {
            log,
            lines,
            has_notifications: !self.alerts.is_drained(),
            accepted: self.results.delivered,
            failures: self.results.calls.failed + self.results.calls.rejected,
            has_running_call: self.gate.in_flight() > 0,
            requested_wait: self.gate.requested_wait(),
            limit: if let Process::Removal { drain_limit, .. } = closing.process { drain_limit } else { None },
        };
        let is_sending_close = closing.closes.as_ref().is_some_and(ClosingLane::is_sending);
        let (last_success, has_caller) = (self.results.last_success, closing.has_caller());
        Some(Seen { closes, is_sending_close, service, last_success, has_caller, queues })
    }

    fn list_closes(&mut self, Surroundings { ledger, saves, now, .. }: Surroundings<'_>) {
        let Some(closing) = &mut self.closing else { return };
        closing.closes_save = saves.next;
        let open: Vec<&IssueEvent> = match &closing.process {
            Process::Removal { .. } => ledger.open().chain(self.pipeline.open_groups()).collect(),
            Process::Retirement { open, .. } => open.iter().collect(),
        };
        let views: Vec<_> = open.into_iter().map(|issue| self.integration.view(issue)).collect();
        closing.closes = Some(ClosingLane::new(&self.alerts, views.iter().map(AsRef::as_ref), now));
    }

    /// `error` is the one for [`Action::ReportFailure`].
    fn perform(&mut self, actions: &[Action], error: Option<&RouterError>, now: DateTime<Utc>) {
        let Some(closing) = &mut self.closing else { return };
        let name = self.integration.name();
        for action in actions {
            match action {
                Action::SendCloses => closing.closes.iter_mut().for_each(|closes| closes.retry(&mut self.gate, now)),
                // Even if the integration is paused or backs off, because its service may work again.
                Action::BeginDrain => {
                    self.gate.end_backoff();
                    self.alerts.begin_drain(now);
                    if let Some(batch) = &mut self.batch {
                        batch.end_backoff(now);
                        batch.flush();
                    }
                }
                Action::EndDrain => {
                    self.alerts.end_drain();
                    self.batch.iter_mut().for_each(BatchLane::end_flush);
                }
                Action::ReportSuccess => _ = closing.reply(&Ok(())),
                Action::ReportFailure => {
                    if let Some(error) = error
                        && !closing.reply(&Err(error.clone()))
                    {
                        let error = error as &dyn std::error::Error;
                        tracing::warn!(error, "a change of an integration has failed after its caller left");
                    }
                }
                Action::ReportReplacement => {
                    let context = format!("`{name}` was replaced during its removal, and stays");
                    closing.reply(&Err(RouterError::new(RouterErrorKind::AlertsOpen, context)));
                }
                Action::WarnOfOpenAlerts => {
                    tracing::warn!(integration = %name, "removing the integration, although it has open alerts");
                }
            }
        }
    }

    fn closing_error(&self, saves: Saves) -> RouterError {
        let reason = self.delivery_error().or_else(|| self.results.last_error.clone().map(|(_, why)| why));
        let reason = reason.as_deref().unwrap_or("the service does not respond");
        let name = self.integration.name();
        let context = match self.closing.as_ref().map(|closing| &closing.process) {
            Some(Process::Retirement { successor_save, .. }) if *successor_save > saves.durable => {
                format!("replaced `{name}`, but the store fails, so its new destination receives no alerts yet")
            }
            Some(Process::Retirement { .. }) => {
                format!("replaced `{name}`, but cannot close the alerts in its former destination ({reason})")
            }
            Some(Process::Removal { .. }) | None => format!("cannot close the alerts of `{name}` ({reason})"),
        };
        RouterError::new(RouterErrorKind::AlertsOpen, context)
    }
}
