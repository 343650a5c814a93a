//! What the result of a call means for its events and for the whole integration.

use chrono::{DateTime, Utc};
use tidegate_sink::{Outcome, SinkError, SinkErrorKind};

use super::gate::{Gate, Payload};

/// The result of a call.
pub(super) struct Outcomes {
    /// One for each event.
    pub(super) all: Vec<Outcome>,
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
        let missing = || SinkError::new(SinkErrorKind::Unconfirmed, "the sink returned no outcome for this event");
        let mut all = result.unwrap_or_else(|error| vec![Outcome::Failed(error); events]);
        all.resize_with(events, || Outcome::Failed(missing()));
        let leading = leading_accepted(&all);
        // This is empty after most calls.
        let rest = &all[leading..];
        let accepted = leading + count_accepted(rest);
        let has_rejection = rest.iter().any(|outcome| matches!(outcome, Outcome::Rejected(_)));
        let is_answered = accepted > 0 || has_rejection;
        let works = accepted > 0 || (has_rejection && is_rejection_final);
        let is_recovery = works && gate.answered();
        gate.count_accepted(accepted);
        if has_rejection {
            gate.end_pause();
        }
        let errors = rest.iter().rev().filter_map(|outcome| match outcome {
            Outcome::Failed(error) => Some(error),
            _ => None,
        });
        // The first one wins a tie.
        let weightiest = errors.max_by_key(|error| (concerns_gate(error), !error.is_of_item()));
        if let Some(error) = weightiest.filter(|error| !is_answered || concerns_gate(error)) {
            gate.call_failed(error, payload, now);
        }
        Self { all, is_answered, is_recovery }
    }
}

/// Returns the number of outcomes before the first one that is not accepted.
pub fn leading_accepted(outcomes: &[Outcome]) -> usize {
    outcomes.iter().take_while(|outcome| matches!(outcome, Outcome::Accepted(_))).count()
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
