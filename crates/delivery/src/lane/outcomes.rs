//! What the result of a call means for its events and for the whole integration.

use chrono::{DateTime, Utc};
use tidegate_sink::{Outcome, SinkError, SinkErrorKind};

use super::gate::{Gate, Payload};

/// The result of `Sink::deliver`, with exactly one outcome for each event.
#[derive(Debug)]
pub struct CallResult {
    result: Result<Vec<Outcome>, SinkError>,
    /// The number of outcomes before the first one that is not accepted.
    leading_accepted: usize,
    /// The number of events at the end for which the sink returned no outcome.
    missing: usize,
}

impl CallResult {
    /// Truncates or pads the outcomes to `events`. An event without an outcome has failed.
    pub fn new(mut result: Result<Vec<Outcome>, SinkError>, events: usize) -> Self {
        let Ok(outcomes) = &mut result else { return Self { result, leading_accepted: 0, missing: 0 } };
        let missing = events.saturating_sub(outcomes.len());
        let error = || SinkError::new(SinkErrorKind::Unconfirmed, "the sink returned no outcome for this event");
        outcomes.resize_with(events, || Outcome::Failed(error()));
        let leading_accepted = outcomes.iter().take_while(|outcome| matches!(outcome, Outcome::Accepted(_))).count();
        Self { result, leading_accepted, missing }
    }

    /// Returns the number of accepted events.
    pub fn accepted(&self) -> usize {
        self.leading_accepted + count_accepted(self.rest())
    }

    /// Returns whether all events were accepted.
    pub fn is_accepted(&self) -> bool {
        self.result.is_ok() && self.rest().is_empty()
    }

    /// Returns whether an event was rejected.
    pub fn has_rejection(&self) -> bool {
        self.rest().iter().any(|outcome| matches!(outcome, Outcome::Rejected(_)))
    }

    /// Returns the text of the last error or rejection. The sink's own errors take precedence over a missing outcome.
    pub fn last_error(&self) -> Option<String> {
        let describe = |outcome: &Outcome| match outcome {
            Outcome::Rejected(reason) => Some(format!("rejected: {reason}")),
            Outcome::Failed(error) => Some(error.words()),
            Outcome::Accepted(_) | Outcome::Untouched => None,
        };
        if let Err(error) = &self.result {
            return Some(error.words());
        }
        let (returned, missing) = self.rest().split_at(self.rest().len() - self.missing);
        returned.iter().rev().chain(missing).find_map(describe)
    }

    /// Returns the outcomes, for the `settle` method of a lane.
    ///
    /// # Errors
    /// If the whole call has failed.
    pub fn into_result(self) -> Result<Vec<Outcome>, SinkError> {
        self.result
    }

    /// Returns the outcomes from the first one that is not accepted. After most calls, there are none.
    fn rest(&self) -> &[Outcome] {
        &self.result.as_deref().unwrap_or_default()[self.leading_accepted..]
    }
}

/// The result of a call, after the gate has recorded it.
pub(super) struct Outcomes {
    /// One for each event.
    pub(super) all: Vec<Outcome>,
    /// The number of accepted events.
    pub(super) accepted: usize,
    /// Whether the service has accepted or rejected an event.
    pub(super) is_answered: bool,
    /// Whether that ends an outage.
    pub(super) is_recovery: bool,
}

impl Outcomes {
    /// Completes the outcomes of a call with `events`, and reports them to the gate. `is_rejection_final`: the rejected
    /// events become dead letters at once.
    pub(super) fn new(
        result: Result<Vec<Outcome>, SinkError>,
        events: usize,
        payload: Payload,
        is_rejection_final: bool,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) -> Self {
        gate.ended();
        let call = CallResult::new(result, events);
        let (accepted, has_rejection) = (call.accepted(), call.has_rejection());
        let all = call.result.unwrap_or_else(|error| vec![Outcome::Failed(error); events]);
        let is_answered = accepted > 0 || has_rejection;
        let works = accepted > 0 || (has_rejection && is_rejection_final);
        let is_recovery = works && gate.answered();
        gate.count_accepted(accepted);
        if has_rejection {
            gate.rejected(payload);
        }
        let errors = all[call.leading_accepted..].iter().rev().filter_map(|outcome| match outcome {
            Outcome::Failed(error) => Some(error),
            _ => None,
        });
        // The first one wins a tie.
        let weightiest = errors.max_by_key(|error| (concerns_gate(error), !error.is_of_item()));
        if let Some(error) = weightiest.filter(|error| !is_answered || concerns_gate(error)) {
            gate.call_failed(error, payload, now);
        }
        Self { all, accepted, is_answered, is_recovery }
    }
}

pub(super) fn count_accepted(outcomes: &[Outcome]) -> usize {
    outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Accepted(_))).count()
}

/// Returns whether an error concerns the whole integration, even if other events of the batch were accepted.
fn concerns_gate(error: &SinkError) -> bool {
    error.retry_after().is_some()
        || matches!(
            error.kind(),
            SinkErrorKind::Throttled | SinkErrorKind::Unauthorized | SinkErrorKind::Misconfigured | SinkErrorKind::Gone
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_outcome_does_not_hide_the_error_of_the_sink() {
        let error = SinkError::new(SinkErrorKind::Unauthorized, "the key has expired");
        let call = CallResult::new(Ok(vec![Outcome::Accepted(None), Outcome::Failed(error.clone())]), 5);
        assert_eq!((call.accepted(), call.is_accepted(), call.last_error()), (1, false, Some(error.words())));
    }
}
