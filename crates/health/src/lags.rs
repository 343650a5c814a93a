//! The consumers that keep their own checkpoints.

use chrono::{DateTime, TimeDelta, Utc};
use serde::Serialize;
use tidegate_detect::{Lag, LagReading};
use tidegate_event::{IssueEvent, Name, time};
use tidegate_router::Readings;

use crate::cluster::rank;
use crate::consumers::{OpenIssue, issues_by_part};

/// The source measures at least four times in this time.
const CURRENT_FOR: TimeDelta = TimeDelta::minutes(1);

/// The last measurement of a configured consumer.
#[derive(Debug, Serialize)]
pub struct ConsumerLag {
    pub name: Name,
    pub stream: Name,
    /// The state in a few words.
    pub text: String,
    /// `None` if it is unknown.
    pub lag_seconds: Option<u64>,
    pub max_lag_seconds: u64,
    /// The estimate for a consumer that is catching up.
    pub done_in_seconds: Option<u64>,
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    pub issues: Vec<OpenIssue>,
}

/// Returns the consumers: those with an issue first, then those with an unknown or a high lag.
pub(crate) fn list(
    readings: &Readings,
    cluster: Option<&Name>,
    issues: &[&IssueEvent],
    now: DateTime<Utc>,
) -> Vec<ConsumerLag> {
    let mut open = issues_by_part(issues);
    let convert = |(at, reading): (DateTime<Utc>, LagReading)| {
        let current = Some(&reading).filter(|_| now - at <= CURRENT_FOR);
        let lag = current.map(|reading| &reading.lag);
        let done_in = if let Some(Lag::Behind { done_in, .. }) = lag { *done_in } else { None };
        ConsumerLag {
            issues: open.remove(&*reading.part()).unwrap_or_default(),
            text: current.map_or_else(|| "no current data".to_owned(), LagReading::to_string),
            lag_seconds: current.and_then(LagReading::age).map(|age| age.as_secs()),
            max_lag_seconds: reading.max_lag.as_secs(),
            done_in_seconds: done_in.map(|time| time.as_secs()),
            name: reading.name,
            stream: reading.stream,
            at,
        }
    };
    let mut consumers: Vec<ConsumerLag> = readings.consumer_lags(cluster).into_iter().map(convert).collect();
    consumers.sort_by_key(|one| (rank(one.issues.first().map(|issue| issue.severity)), one.is_within_threshold()));
    consumers
}

impl ConsumerLag {
    pub fn is_within_threshold(&self) -> bool {
        self.lag_seconds.is_some_and(|lag| lag <= self.max_lag_seconds)
    }
}
