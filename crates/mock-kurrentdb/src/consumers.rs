//! The projections and persistent subscriptions of the cluster, which run on the leader.

use std::time::Duration;

use serde_json::{Value, json};

use super::figures::number;
use super::json::LAST_COMMIT;

/// The response of `/subscriptions`, without the figures.
pub(crate) const SUBSCRIPTIONS: &str =
    r#"[{"eventStreamId":"orders","groupName":"billing"},{"eventStreamId":"$all","groupName":"audit \"eu\""}]"#;
/// The number of new events in the stream `orders` per second.
const EVENTS: f64 = 12.5;
/// The number of events that the subscription has not checkpointed yet.
const IN_FLIGHT: f64 = 11.0;
/// The most events that the subscription reads ahead.
const BUFFER: i64 = 500;
/// The size of the projection's state from which on the server reports it: half of the limit.
const REPORTED_STATE: u64 = 8 << 20;

/// The projection `orders-by-customer` and the subscription `billing`, which read the stream `orders`. All others are
/// idle.
#[derive(Debug, Clone)]
pub(crate) struct Consumers {
    /// The number of the last event in the stream.
    last: f64,
    /// The number of the last event that the projection has processed, and of the first one since its start.
    projected: f64,
    first_projected: f64,
    /// The reason why the projection is faulted.
    pub(crate) fault: Option<String>,
    pub(crate) is_projection_stalled: bool,
    /// The size of the projection's state in bytes.
    pub(crate) state_size: u64,
    /// The number of the last event that the subscription has checkpointed.
    checkpointed: f64,
    pub(crate) is_subscription_stalled: bool,
    pub(crate) parked: u64,
    /// The age of the oldest parked message in seconds.
    parked_age: f64,
}

impl Consumers {
    pub(crate) fn new() -> Self {
        let last = 90_211.0;
        Self {
            last,
            projected: last,
            first_projected: 0.0,
            fault: None,
            is_projection_stalled: false,
            state_size: 0,
            checkpointed: last - IN_FLIGHT,
            is_subscription_stalled: false,
            parked: 0,
            parked_age: 0.0,
        }
    }

    /// Processes the events of `time`.
    pub(crate) fn advance(&mut self, time: Duration) {
        self.last += EVENTS * time.as_secs_f64();
        if self.fault.is_none() && !self.is_projection_stalled {
            self.projected = self.last;
        }
        if !self.is_subscription_stalled {
            self.checkpointed = self.last - IN_FLIGHT;
        }
        self.parked_age = if self.parked == 0 { 0.0 } else { self.parked_age + time.as_secs_f64() };
    }

    /// Starts the projection on another leader, which counts its events anew.
    pub(crate) fn restart(&mut self) {
        self.first_projected = self.projected;
    }

    /// Returns the status of the projection, as in the server's statistics.
    pub(crate) fn status(&self) -> &'static str {
        if self.fault.is_some() { "Faulted (Enabled)" } else { "Running" }
    }

    /// Returns the share of the events that the projection has processed.
    pub(crate) fn progress(&self) -> f64 {
        self.projected / self.last
    }

    /// Returns the number of events that the projection has processed since its start.
    pub(crate) fn processed(&self) -> f64 {
        (self.projected - self.first_projected).floor()
    }

    /// Returns the details of the group in `path`. `writer`: the size of the log.
    #[expect(clippy::cast_possible_truncation, reason = "the counts are whole numbers")]
    pub(crate) fn details(&self, path: &str, writer: i64) -> Option<Value> {
        let (position, in_flight, checkpoint, last, parked) = match path {
            "/subscriptions/orders/billing/info" => {
                ("", IN_FLIGHT as i64, self.checkpointed as i64, self.last as i64, self.parked)
            }
            "/subscriptions/$all/audit%20%22eu%22/info" => {
                let last = (writer - LAST_COMMIT).max(0);
                ("C:", 0, last, last, 0)
            }
            _ => return None,
        };
        let waiting = (last - checkpoint - in_flight).max(0);
        Some(json!({
            "status": if waiting < BUFFER { "Live" } else { "Behind" },
            "totalItemsProcessed": checkpoint,
            "lastCheckpointedEventPosition": format!("{position}{checkpoint}"),
            "lastKnownEventPosition": format!("{position}{last}"),
            "readBufferCount": waiting.min(BUFFER),
            "retryBufferCount": 0,
            "outstandingMessagesCount": in_flight,
            "parkedMessageCount": parked,
            "config": { "startFrom": 0, "messageTimeoutMilliseconds": 30_000, "maxRetryCount": 10, "minCheckPointCount": 10 },
        }))
    }

    /// Returns the values of a leader with a log of `writer` bytes, for the placeholders in the metrics table. An empty
    /// value is not reported.
    pub(crate) fn measured(&self, writer: i64) -> Vec<(&'static str, String)> {
        let flag = |flag: bool| u8::from(flag).to_string();
        let state_size = if self.state_size < REPORTED_STATE { String::new() } else { self.state_size.to_string() };
        vec![
            ("processed", number(self.processed())),
            ("progress", number((self.progress() * 1e7).round() / 1e7)),
            ("running", flag(self.fault.is_none())),
            ("faulted", flag(self.fault.is_some())),
            ("state_size", state_size),
            ("last_commit", (writer - LAST_COMMIT).max(0).to_string()),
            ("last_event", number(self.last.floor())),
            ("checkpointed", number(self.checkpointed.floor())),
            ("parked", self.parked.to_string()),
            ("parked_age", number(self.parked_age.floor())),
        ]
    }
}
