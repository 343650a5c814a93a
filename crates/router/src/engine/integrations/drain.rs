//! Delivers the notifications, logs and metrics that wait, before an integration is removed.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::{BatchLane, Health, later};
use tidegate_store::Position;

use super::results::Results;
use super::state::IntegrationState;
use crate::engine::storage::LineCounts;

/// The longest drain.
const DRAIN_TIME: Duration = Duration::from_secs(30);
/// How long deliveries must fail to end the drain. The first retry starts within this time.
const FAILURE_TIME: Duration = Duration::from_secs(3);

/// The progress of a drain.
#[derive(Clone, Copy)]
pub(super) struct Drain {
    pub(super) until: DateTime<Utc>,
    /// The number of logs and metrics that the router had taken at its start; `None` once they are written.
    unwritten: Option<u64>,
    /// The end of the bulk log after them.
    pub(super) end: Position,
    /// The accepted events and the unsuccessful calls at the last check.
    counts: (u64, u64),
    /// The first failure in the drain since the last accepted event.
    failing_since: Option<DateTime<Utc>>,
}

impl Drain {
    /// Starts at once, even if the integration is paused or backs off, because its service may work again.
    pub(super) fn begin(state: &mut IntegrationState, lines: LineCounts, now: DateTime<Utc>) -> Self {
        state.gate.end_backoff();
        state.alerts.begin_drain(now);
        if let Some(batch) = &mut state.batch {
            batch.end_backoff(now);
            batch.flush();
        }
        let (until, counts) = (later(now, DRAIN_TIME), counts(&state.results));
        Self { until, unwritten: Some(lines.taken), end: lines.end, counts, failing_since: None }
    }

    /// Returns whether it continues.
    pub(super) fn check(&mut self, state: &IntegrationState, lines: LineCounts, now: DateTime<Utc>) -> bool {
        if self.unwritten.is_some() {
            self.end = lines.end;
            self.unwritten.take_if(|taken| *taken <= lines.written);
        }
        let (accepted, failures) = counts(&state.results);
        let before = std::mem::replace(&mut self.counts, (accepted, failures));
        self.failing_since =
            self.failing_since.or((failures > before.1).then_some(now)).filter(|_| accepted == before.0);

        let has_lines = |batch: &BatchLane| self.unwritten.is_some() || !batch.has_delivered(self.end);
        let has_events = state.batch.as_ref().is_some_and(has_lines) || !state.alerts.is_drained();
        let may_accept = match (state.gate.health(), state.gate.requested_wait()) {
            (Health::Paused { .. } | Health::Stopped { .. }, _) => false,
            _ if state.gate.in_flight() > 0 => true,
            (_, Some(end)) => end < self.until,
            (_, None) => self.failing_since.is_none_or(|since| now < later(since, FAILURE_TIME)),
        };
        has_events && may_accept && now < self.until
    }

    /// Lets the lanes work as usual.
    pub(super) fn end(state: &mut IntegrationState) {
        state.alerts.end_drain();
        state.batch.iter_mut().for_each(BatchLane::end_flush);
    }
}

fn counts(results: &Results) -> (u64, u64) {
    (results.delivered, results.calls.failed + results.calls.rejected)
}
