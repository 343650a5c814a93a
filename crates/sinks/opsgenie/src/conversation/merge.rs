//! Detects that a creation has only raised the count of an older alert, and replaces that alert.
//!
//! The service adds a creation to the open alert with the same alias, and notifies nobody. Such an alert remains after a lost
//! state, and while the service has not yet applied its close.

use std::time::Duration;

use bytes::Bytes;
use chrono::TimeDelta;
use http::Response;
use tidegate_event::Onset;
use tidegate_sink::{Outcome, Reason, SinkError, SinkErrorKind};

use super::{Change, Conversation, MAX_WAIT, Next, Results, SLOW_POLLS};
use crate::fields;
use crate::response::{Lookup, ShownAlert};

/// The waits before a check that the service has answered with an error is repeated.
const CHECK_WAITS: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];
/// The most attempts whose check gets no response. The page was sent, so a broken lookup must not keep it failing.
pub(super) const MAX_FAILED_CHECKS: u8 = 2;
/// The largest expected difference between the clocks of the service and the machine.
const SKEW: TimeDelta = TimeDelta::minutes(1);

/// The progress of a delivery in replacing the alert that has absorbed its creation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Replacement {
    None,
    Closing,
    Created,
    /// The same alert has absorbed the second creation too.
    Failed,
    /// The lookups have failed, so it is unknown whether an alert has absorbed the creation.
    Unchecked,
}

/// The meaning of an alert with the alias of the issue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Found {
    /// It has paged for this problem, or nothing shows the opposite.
    Current,
    /// The sink has requested its close, in order to page again.
    Replaced,
    /// It has paged for an earlier problem or a lower priority.
    Older,
}

impl Conversation<'_> {
    /// Handles the lookup after a creation. An error never fails the delivery, because the page may have been sent.
    pub(super) fn handle_check(&mut self, checks: usize, response: &Response<Bytes>) -> Option<Outcome> {
        self.needs_check = false;
        match self.context.classifier.lookup(response) {
            Lookup::Open(alert) if self.starts_replacement(&alert) => return None,
            Lookup::Open(alert) => self.alert_id = alert.id.or(self.alert_id.take()),
            // The late close has followed the creation.
            Lookup::Closed(alert) if self.starts_replacement(&alert) => {
                self.create_replacement();
                return None;
            }
            Lookup::Failed(error) if error.kind() != SinkErrorKind::Unconfirmed => {
                let wait = CHECK_WAITS.get(checks).map(|own| error.retry_after().unwrap_or_default().max(*own));
                if let Some(wait) =
                    wait.filter(|wait| CHECK_WAITS.last() >= Some(wait) && self.waited + *wait <= MAX_WAIT)
                {
                    self.wait(wait);
                    self.next = Next::Check(checks + 1);
                    return None;
                }
                self.replacement = Replacement::Unchecked;
            }
            Lookup::Closed(_) | Lookup::Absent | Lookup::Refused | Lookup::Failed(_) => {}
        }
        self.finish()
    }

    /// Makes the close of `alert` the next request, if it swallows the page. Returns whether it does.
    pub(super) fn starts_replacement(&mut self, alert: &ShownAlert) -> bool {
        let Some(id) = alert.id.as_ref().or(self.alert_id.as_ref()).cloned() else { return false };
        match (self.judge(&id, alert), self.replacement) {
            (Found::Replaced, Replacement::None) => {}
            (Found::Replaced, _) => {
                self.replacement = Replacement::Failed;
                return false;
            }
            // Two agents must not replace each other's alerts for ever. An acknowledged issue needs no page.
            (Found::Older, Replacement::None) if !self.has_replaced_older && self.issue.acknowledgement().is_none() => {
                self.has_replaced_older = true;
            }
            (Found::Older | Found::Current, _) => return false,
        }
        (self.alert_id, self.replacing) = (Some(id.clone()), Some(id));
        self.replacement = Replacement::Closing;
        self.results = Results::default();
        self.next = Next::Change(Change::Close);
        true
    }

    fn judge(&self, id: &str, alert: &ShownAlert) -> Found {
        let checked = self.prior.as_ref().filter(|prior| prior.failed_checks.is_none());
        let is_known = checked.is_some_and(|prior| prior.alert_id.as_deref() == Some(id));
        match Some(id) {
            id if id == self.replacing.as_deref() => Found::Replaced,
            _ if is_known => Found::Current,
            // A crash may have lost the receipt of a later alert of this episode.
            _ if self.has_missed_close
                && (alert.is_acknowledged || self.has_lower_priority(alert))
                && alert.count > Some(1) =>
            {
                Found::Older
            }
            _ if !self.is_of_other_episode(alert) => Found::Current,
            _ if self.has_lower_priority(alert) || self.is_of_earlier_problem(alert) => Found::Older,
            _ => Found::Current,
        }
    }

    fn is_of_other_episode(&self, alert: &ShownAlert) -> bool {
        if let Some(episode) = &alert.episode {
            return *episode != self.issue.episode.to_string();
        }
        // The rules of an integration can remove the details. The count alone proves nothing after a retry.
        let is_first_attempt = self.prior.is_none() && !self.maybe_applied;
        let is_earlier = alert.created_at.is_some_and(|at| self.issue.opened_at - at > SKEW);
        alert.count.is_some_and(|count| count > 1) && (is_first_attempt || is_earlier)
    }

    /// Returns `false` for the alert of another agent or integration that has reported the same problem first.
    fn is_of_earlier_problem(&self, alert: &ShownAlert) -> bool {
        match (Onset::of(self.issue), alert.episode_opened_at()) {
            (Onset::BeforeFirstMeasurement, _) => false,
            (onset, Some(opened_at)) => onset.is_after(opened_at),
            (Onset::At(_), None) => true,
        }
    }

    /// P1 is the highest priority.
    fn has_lower_priority(&self, alert: &ShownAlert) -> bool {
        alert.priority.as_deref().is_some_and(|shown| *shown > *fields::priority(self.issue, self.fields))
    }

    /// Continues after the close of the alert that has absorbed the creation.
    pub(super) fn finish_replacing_close(&mut self) -> Option<Outcome> {
        if let Some((_, reason)) = self.results.rejected.first() {
            let message = format!("an older alert has absorbed the page, and cannot be closed: {}", reason.message);
            return Some(Outcome::Rejected(Reason { message, ..reason.clone() }));
        }
        if self.results.is_assumed {
            self.next = Next::AwaitClose(0);
        } else {
            self.create_replacement();
        }
        None
    }

    /// Handles a lookup that stands in for the status of the close. An earlier creation would be absorbed again.
    pub(super) fn handle_awaited_close(&mut self, lookups: usize, response: &Response<Bytes>) -> Result<(), SinkError> {
        let is_open = match self.context.classifier.lookup(response) {
            Lookup::Open(_) => true,
            Lookup::Closed(_) | Lookup::Absent | Lookup::Refused => false,
            Lookup::Failed(error) => return Err(error.of_edit()),
        };
        let wait = self.context.slow_poll();
        if is_open && lookups < SLOW_POLLS && self.waited + wait <= MAX_WAIT {
            self.wait(wait);
            self.next = Next::AwaitClose(lookups + 1);
        } else {
            self.create_replacement();
        }
        Ok(())
    }

    fn create_replacement(&mut self) {
        self.replacement = Replacement::Created;
        self.create_again();
    }
}
