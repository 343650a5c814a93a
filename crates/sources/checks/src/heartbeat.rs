//! The reports of a scheduled job.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Cursor, Name, Reading, figure, text, time};
use tidegate_source::{Ack, NotAcknowledged};
use tokio::sync::{Mutex, mpsc};

use crate::outcome::Outcome;

const AGE: &str = "tidegate.check.age";
/// The longest text of a failure, in characters.
const MAX_TEXT: usize = 1000;
/// The most reports that wait for the source. Further ones wait in their callers.
const MAX_WAITING: usize = 16;

const CHECK_SCHEDULE: &str = "Check that the job runs and can reach tidegate. Its next heartbeat closes the issue.";
const RUN_AGAIN: &str = "Read the log of the job, correct the cause and run it again.";

/// Submits the reports of a job to its heartbeat check. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Reporter {
    name: Name,
    sender: mpsc::Sender<(Report, Ack)>,
}

impl Reporter {
    /// Returns the name of the check.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Reports a success, or a failure with its text, which may be empty. Returns when the report is durable, so it waits
    /// while no router runs the check.
    ///
    /// # Errors
    /// If the router stops before the report is saved.
    pub async fn report(&self, failure: Option<&str>) -> Result<(), NotAcknowledged> {
        let report = failure.map_or(Report::Success, |cause| Report::Failure(text::line(cause.trim(), MAX_TEXT)));
        let (ack, saved) = Ack::new();
        self.sender.send((report, ack)).await.map_err(|_| NotAcknowledged)?;
        saved.await
    }
}

pub(crate) struct Heartbeat {
    pub(crate) period: TimeDelta,
    pub(crate) reporter: Reporter,
    pub(crate) reports: Arc<Mutex<mpsc::Receiver<(Report, Ack)>>>,
}

impl Heartbeat {
    pub(crate) fn new(name: Name, period: TimeDelta) -> Self {
        let (sender, receiver) = mpsc::channel(MAX_WAITING);
        Self { period, reporter: Reporter { name, sender }, reports: Arc::new(Mutex::new(receiver)) }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Report {
    /// The job has not reported since the first start of the check.
    Start,
    Success,
    Failure(String),
}

/// The last report of a job. It is the cursor of the source.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct LastReport {
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    pub(crate) report: Report,
}

impl LastReport {
    pub(crate) fn from_cursor(cursor: &Cursor) -> Option<Self> {
        serde_json::from_str(cursor.as_str()).ok()
    }

    pub(crate) fn to_cursor(&self) -> Cursor {
        // Serializing texts cannot fail.
        Cursor::new(serde_json::to_string(self).unwrap_or_default())
    }

    /// Returns the state of the job at `now`. Its texts change only with the state.
    pub(crate) fn outcome(&self, period: TimeDelta, now: DateTime<Utc>) -> Outcome {
        let (at, limit, age) = (figure::time(self.at), figure::span(period), now - self.at);
        let late = |cause| Outcome::failure(format!("no heartbeat for more than {limit}"), cause, CHECK_SCHEDULE);
        let outcome = match &self.report {
            Report::Failure(text) => {
                // The ledger reads its own notes from the end of a cause, so the job's text must not end it.
                let text = if text.is_empty() { String::new() } else { format!(": \"{text}\"") };
                let cause = format!("The job reported a failure at {at}{text}.");
                return Outcome::failure("the job has failed".to_owned(), cause, RUN_AGAIN);
            }
            Report::Start if age > period => {
                late(format!("No heartbeat has arrived since the check started at {at} (limit {limit})."))
            }
            Report::Start => Outcome::success(format!("The first heartbeat is due within {limit} after {at}.")),
            Report::Success if age > period => late(format!("The last heartbeat arrived at {at} (limit {limit}).")),
            Report::Success => Outcome::success(format!("A heartbeat arrived at {at}.")),
        };
        let seconds = |span: TimeDelta| span.num_milliseconds().max(0) as f64 / 1000.0;
        outcome.with_reading(Reading::new(AGE, seconds(age), "s").with_limit(seconds(period)))
    }
}
