//! Polls the status of the queued changes until the service has applied them.

use std::time::Duration;

use bytes::Bytes;
use http::Response;
use tidegate_sink::{Outcome, SinkError, SinkErrorKind};

use super::merge::Replacement;
use super::{Change, Conversation, MAX_WAIT, Next, QUICK_POLLS, SLOW_POLLS};
use crate::response::ChangeStatus;
use crate::service::Flavor;

impl Conversation<'_> {
    pub(super) fn handle_poll(
        &mut self,
        round: usize,
        index: usize,
        response: &Response<Bytes>,
    ) -> Result<Option<Outcome>, SinkError> {
        // The entry exists: its status was requested.
        let change = self.queued.get(index).map_or(Change::Create, |(change, _)| *change);
        match self.context.classifier.change_status(change == Change::Create, response) {
            ChangeStatus::Pending => return self.poll(round, index + 1),
            ChangeStatus::Failed(error) => return self.retry_poll(round, error),
            // The next attempt may close the alert. An update in its place would page nobody.
            ChangeStatus::NotApplied(reason) if change == Change::Close && self.replacement != Replacement::Closing => {
                return Ok(Some(Outcome::Rejected(reason)));
            }
            ChangeStatus::NotApplied(reason) => self.results.rejected.push((change, reason)),
            ChangeStatus::Applied(alert_id) => {
                self.has_status = true;
                self.alert_id = alert_id.or(self.alert_id.take());
                self.results.applied.push(change);
            }
            ChangeStatus::NotOpen => self.results.not_open = true,
            ChangeStatus::Declined(reason) => self.decline(change, reason),
            ChangeStatus::Unknown => self.assume_applied(),
        }
        if index < self.queued.len() {
            self.queued.remove(index);
        }
        self.poll(round, index)
    }

    /// Polls the queued change at `index`, or starts the next round after the last one.
    fn poll(&mut self, round: usize, index: usize) -> Result<Option<Outcome>, SinkError> {
        if index >= self.queued.len() {
            return self.start_round(round + 1);
        }
        self.next = Next::Poll { round, index };
        Ok(None)
    }

    /// Counts the queued changes as applied, because the service does not report their status.
    fn assume_applied(&mut self) {
        self.results.is_assumed = true;
        self.results.applied.extend(self.queued.drain(..).map(|(change, _)| change));
    }

    /// Polls all queued changes after the wait of `round`, or finishes if none is queued.
    pub(super) fn start_round(&mut self, round: usize) -> Result<Option<Outcome>, SinkError> {
        if self.queued.is_empty() {
            return Ok(self.finish());
        }
        let Some(wait) = self.wait_before(round).filter(|wait| self.waited + *wait <= MAX_WAIT) else {
            if self.context.classifier.flavor == Flavor::Jsm {
                self.assume_applied();
                return Ok(self.finish());
            }
            let context = format!("Opsgenie did not process a queued request within {:?}; retrying", self.waited);
            return Err(self.poll_error(SinkError::new(SinkErrorKind::Unconfirmed, context)));
        };
        self.wait(wait);
        self.next = Next::Poll { round, index: 0 };
        Ok(None)
    }

    /// Returns the wait before a round of status requests; `None` after the last round.
    fn wait_before(&self, round: usize) -> Option<Duration> {
        // The next creation must not overtake a close. If this key gets statuses, a missing one means that it is still queued.
        let awaits_close = self.context.classifier.flavor == Flavor::Jsm
            && self.has_status
            && self.queued.iter().any(|(change, _)| *change == Change::Close);
        let is_slow_poll = awaits_close && round < QUICK_POLLS + SLOW_POLLS;
        self.context.polls.get(round).copied().or_else(|| is_slow_poll.then(|| self.context.slow_poll()))
    }

    /// Limits the error to this event if only edits are queued, unless the service discards all requests.
    fn poll_error(&self, error: SinkError) -> SinkError {
        let has_only_edits = self.queued.iter().all(|(change, _)| change.is_edit());
        if has_only_edits && !error.is_unapplied() { error.of_edit() } else { error }
    }

    /// Retries a failed status request in the next round, as failing the delivery would repeat all its changes. An
    /// error with a `Retry-After` does fail it: the wait applies to all deliveries, and only an outcome passes it on.
    fn retry_poll(&mut self, round: usize, error: SinkError) -> Result<Option<Outcome>, SinkError> {
        let is_temporary = error.kind() == SinkErrorKind::Unavailable && error.retry_after().is_none();
        if is_temporary && self.wait_before(round + 1).is_some() {
            self.start_round(round + 1)
        } else {
            Err(self.poll_error(error))
        }
    }
}
