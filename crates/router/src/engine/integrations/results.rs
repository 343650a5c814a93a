use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::leading_accepted;
use tidegate_sink::{Outcome, SinkError};

use crate::Calls;

/// The results of the deliveries of an integration since the start.
#[derive(Default)]
pub(super) struct Results {
    pub(super) delivered: u64,
    pub(super) calls: Calls,
    pub(super) last_success: Option<DateTime<Utc>>,
    pub(super) last_error: Option<(DateTime<Utc>, String)>,
}

impl Results {
    /// Adds the result of a delivery. Returns whether the service has accepted an event.
    pub(super) fn add(
        &mut self,
        result: &Result<Vec<Outcome>, SinkError>,
        duration: Duration,
        now: DateTime<Utc>,
    ) -> bool {
        let outcomes = result.as_deref().unwrap_or_default();
        let leading = leading_accepted(outcomes);
        // This is empty after most calls.
        let rest = &outcomes[leading..];
        self.calls.add(result.is_ok().then_some(rest), duration);
        let error = result.as_ref().err().map(SinkError::words).or_else(|| rest.iter().rev().find_map(describe));
        if let Some(error) = error {
            self.last_error = Some((now, error));
        }
        let accepted = leading + rest.iter().filter(|outcome| matches!(outcome, Outcome::Accepted(_))).count();
        self.delivered += accepted as u64;
        if accepted > 0 {
            self.last_success = Some(now);
        }
        accepted > 0
    }
}

fn describe(outcome: &Outcome) -> Option<String> {
    match outcome {
        Outcome::Rejected(reason) => Some(format!("rejected: {reason}")),
        Outcome::Failed(error) => Some(error.words()),
        Outcome::Accepted(_) | Outcome::Untouched => None,
    }
}
