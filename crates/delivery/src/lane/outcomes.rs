//! What the result of a call means for its events and for the whole integration.

use std::iter;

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
    /// Completes the outcomes of a call with `events`, and reports them to the gate.
    pub(super) fn new(
        result: Result<Vec<Outcome>, SinkError>,
        events: usize,
        payload: Payload,
        gate: &mut Gate,
        now: DateTime<Utc>,
    ) -> Self {
        gate.ended();
        let missing = || SinkError::new(SinkErrorKind::Unconfirmed, "the sink returned no outcome for this event");
        let all: Vec<Outcome> = match result {
            Ok(all) => all.into_iter().chain(iter::repeat_with(|| Outcome::Failed(missing()))).take(events).collect(),
            Err(error) => vec![Outcome::Failed(error); events],
        };
        let is_answered = all.iter().any(|outcome| matches!(outcome, Outcome::Accepted(_) | Outcome::Rejected(_)));
        let is_recovery = is_answered && gate.answered();
        let errors = all.iter().rev().filter_map(|outcome| match outcome {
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

/// Returns whether an error concerns the whole integration, even if other events of the batch were accepted.
fn concerns_gate(error: &SinkError) -> bool {
    error.retry_after().is_some()
        || matches!(
            error.kind(),
            SinkErrorKind::Throttled | SinkErrorKind::Unauthorized | SinkErrorKind::Misconfigured | SinkErrorKind::Gone
        )
}
