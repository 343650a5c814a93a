//! The status of an integration, and its report at the stop.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{BatchLane, Health};
use tidegate_event::{IssueKey, Name};
use tidegate_store::Position;

use super::closing::Closing;
use super::results::Results;
use super::state::IntegrationState;
use crate::status::IntegrationStatus;

impl IntegrationState {
    /// Returns its health for people. `former`: the former key whose closes it waits for.
    fn health(&self, former: Option<&Self>) -> Health {
        let (state, what) = match former {
            Some(former) if self.closing.is_none() => {
                (former, "it opens no alerts until those of its former key are closed")
            }
            _ => (self, "it is being removed, and opens no alerts; to keep it, replace it"),
        };
        let Some(Closing { since, .. }) = state.closing else { return self.delivery_health() };
        let error = state.delivery_error().map(|error| format!(" ({error})")).unwrap_or_default();
        Health::Failing { since, why: format!("{what}{error}") }
    }

    /// Returns the health of its deliveries. A dead letter does not close the gate, but the alert is lost all the same.
    fn delivery_health(&self) -> Health {
        let health = self.gate.health();
        if let (Health::Working, Some(since)) = (&health, self.batch.as_ref().and_then(BatchLane::unsaved_since)) {
            let why =
                "the central agent cannot save the lines, so they wait here; its detectors still get them".to_owned();
            return Health::Failing { since, why };
        }
        let Results { last_success, last_error, .. } = &self.results;
        if health != Health::Working || (self.alerts.rejected() == 0 && self.retention.dead_letters() == 0) {
            return health;
        }
        let is_current = |at: &DateTime<Utc>| self.alerts.lacks_proof() || last_success.is_none_or(|last| last < *at);
        let Some(since) = self.alerts.last_rejection().filter(is_current) else {
            return health;
        };
        let why = last_error.as_ref().map_or("rejected an open alert, which is a dead letter now", |(_, why)| why);
        Health::Failing { since, why: why.to_owned() }
    }

    /// Returns why it does not work; `None` if it does.
    pub(super) fn error(&self) -> Option<String> {
        cause(self.health(None))
    }

    /// Returns why its deliveries fail; `None` if they succeed.
    pub(super) fn delivery_error(&self) -> Option<String> {
        cause(self.delivery_health())
    }

    /// Returns the number of events that became dead letters after a rejection.
    pub(super) fn rejected(&self) -> u64 {
        self.earlier_rejections + self.alerts.rejected() + self.batch.as_ref().map_or(0, BatchLane::rejected)
    }

    /// Returns the name and the numbers of undelivered alerts and lines; `None` if nothing is left.
    pub(super) fn leftover(&self, end: Option<Position>, now: DateTime<Utc>) -> Option<(Name, usize, usize)> {
        let alerts = self.alerts.waiting() + self.pipeline.lost_escalations(&self.alerts);
        let lines = self.batch.as_ref().map_or(0, BatchLane::waiting);
        (alerts + lines > 0 || !self.is_flushed(end, now)).then(|| (self.integration.name().clone(), alerts, lines))
    }

    /// Describes the delivery problem at shutdown. Counts dropped events, and ignores edits that are not due.
    pub(super) fn undelivered(
        &self,
        end: Option<Position>,
        is_cleared: impl Fn(&IssueKey) -> bool,
        now: DateTime<Utc>,
    ) -> Option<String> {
        let status = self.status(None, now);
        let dropped = self.retention.undelivered() as u64 + status.lost + status.given_up;
        let problem = if self.pipeline.undelivered(&self.alerts, now) > 0 || self.has_undelivered_lines(end) {
            "has events that still wait"
        } else if self.pipeline.unsent_ends().any(is_cleared) {
            "still shows a cleared issue in a group; run for longer than its `group_interval`, or shorten that"
        } else if dropped > 0 {
            "has rejected or dropped events"
        } else {
            // Nothing waits for a failing pager once its issues have closed.
            self.error().map(|_| "is failing")?
        };
        let last_error = if dropped > 0 { status.last_error.map(|(_, why)| why) } else { None };
        let cause = self.error().or(last_error).map(|error| format!(" ({error})")).unwrap_or_default();
        Some(format!("the integration `{}` {problem}{cause}", status.name))
    }

    /// `now` is on the machine's clock, like the timestamps of events.
    pub(super) fn status(&self, former: Option<&Self>, now: DateTime<Utc>) -> IntegrationStatus {
        let alerts = &self.alerts;
        let batch = self.batch.as_ref();
        let results = &self.results;
        let health = self.health(former);
        let is_closing = self.closing.is_some() || former.is_some_and(|former| former.closing.is_some());
        let is_stuck = is_closing || batch.and_then(BatchLane::unsaved_since).is_some();
        let can_deliver = !is_stuck && self.gate.is_reachable() && !alerts.lacks_proof();
        IntegrationStatus {
            name: self.integration.name().clone(),
            health,
            can_deliver,
            isolated_tenant: self.integration.subscription().isolated_tenant().cloned(),
            issues_waiting: alerts.waiting(),
            escalations: self.pipeline.escalations(),
            batch_waiting: batch.map_or(0, BatchLane::waiting),
            batch_delay: batch.and_then(BatchLane::oldest_waiting).map(|at| (now - at).max(TimeDelta::zero())),
            waiting_bytes: alerts.waiting_bytes() + batch.map_or(0, BatchLane::waiting_bytes),
            series: self.series.get(),
            delivered: results.delivered,
            rejected: self.rejected(),
            lost: batch.map_or(0, BatchLane::lost),
            given_up: alerts.given_up(),
            dead_letters: self.retention.dead_letters(),
            calls: results.calls.clone(),
            last_success: results.last_success,
            last_error: results.last_error.clone(),
        }
    }
}

fn cause(health: Health) -> Option<String> {
    match health {
        Health::Working => None,
        Health::Failing { why, .. } | Health::Paused { why, .. } | Health::Stopped { why, .. } => Some(why),
    }
}
