use std::time::Duration;

use serde::{Serialize, Serializer};
use tidegate_delivery::CallResult;

/// The calls of a sink, by result and by duration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Calls {
    /// The number of calls whose events were all accepted.
    pub accepted: u64,
    /// The number of calls with a rejected event.
    pub rejected: u64,
    /// The number of other calls. Their events are sent again.
    pub failed: u64,
    /// The number of calls whose duration is between the previous one of the [`LIMITS`](Self::LIMITS) and this one.
    pub durations: [u64; Self::LIMITS.len()],
    /// The duration of all calls.
    #[serde(serialize_with = "seconds")]
    pub total_duration: Duration,
}

impl Calls {
    /// The upper limits of the durations, ascending. Longer calls are only included in [`count`](Self::count).
    pub const LIMITS: [Duration; 10] = [
        Duration::from_millis(10),
        Duration::from_millis(50),
        Duration::from_millis(100),
        Duration::from_millis(250),
        Duration::from_millis(500),
        Duration::from_secs(1),
        Duration::from_millis(2_500),
        Duration::from_secs(5),
        Duration::from_secs(10),
        Duration::from_secs(30),
    ];

    /// Returns the number of all calls.
    pub fn count(&self) -> u64 {
        self.accepted + self.rejected + self.failed
    }

    pub(crate) fn add(&mut self, result: &CallResult, duration: Duration) {
        if result.is_accepted() {
            self.accepted += 1;
        } else if result.has_rejection() {
            self.rejected += 1;
        } else {
            self.failed += 1;
        }
        let mut counts = self.durations.iter_mut().zip(Self::LIMITS);
        if let Some((count, _)) = counts.find(|(_, limit)| duration <= *limit) {
            *count += 1;
        }
        self.total_duration += duration;
    }
}

fn seconds<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(duration.as_secs_f64())
}
