use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::CallResult;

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
    pub(super) fn add(&mut self, result: &CallResult, duration: Duration, now: DateTime<Utc>) -> bool {
        self.calls.add(result, duration);
        if let Some(error) = result.last_error() {
            self.last_error = Some((now, error));
        }
        let accepted = result.accepted();
        self.delivered += accepted as u64;
        if accepted > 0 {
            self.last_success = Some(now);
        }
        accepted > 0
    }
}
