//! Delivers events as a lane does, to a dialect or to a whole sink.

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use http::Response;
use serde_json::Value;
use tidegate_event::IssueEvent;
use tidegate_http::{Dialect, Step};
use tidegate_sink::{Delivery, Outcome, Sink, SinkError, SinkErrorKind};
pub use tidegate_testkit::acceptance::{deliver, deliver_until_accepted};
use tidegate_testkit::sample::{self, Episode};

/// Two minutes after the time of the sample events.
pub fn now() -> DateTime<Utc> {
    sample::at() + TimeDelta::minutes(2)
}

/// Creates a response. A `body` that is a JSON string is sent as plain text.
pub fn response(status: u16, body: &Value) -> Response<Bytes> {
    let body = body.as_str().map_or_else(|| body.to_string(), str::to_owned);
    Response::builder().status(status).body(body.into()).expect("a response")
}

pub fn step(dialect: &impl Dialect, delivery: &Delivery, responses: &[Response<Bytes>]) -> Result<Step, SinkError> {
    dialect.step(delivery, responses, now())
}

/// Returns the outcome after `responses`. An error counts as a failed outcome.
#[track_caller]
pub fn outcome(dialect: &impl Dialect, delivery: &Delivery, responses: &[Response<Bytes>]) -> Outcome {
    match step(dialect, delivery, responses) {
        Ok(Step::Done(outcome)) => outcome,
        Err(error) => Outcome::Failed(error),
        Ok(other) => panic!("not done: {other:?}"),
    }
}

/// Returns the kind of a failure.
pub fn kind(outcome: &Outcome) -> Option<SinkErrorKind> {
    match outcome {
        Outcome::Failed(error) => Some(error.kind()),
        _ => None,
    }
}

/// Returns the message of a failure or rejection.
pub fn message(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Failed(error) => error.to_string(),
        Outcome::Rejected(reason) => reason.to_string(),
        other => panic!("neither failed nor rejected: {other:?}"),
    }
}

/// Delivers a whole episode: open, update and close. Returns the last event.
pub async fn deliver_episode(sink: &impl Sink, episode: &Episode) -> IssueEvent {
    let receipt = deliver_until_accepted(sink, episode.open(), None).await;
    let receipt = deliver_until_accepted(sink, episode.update(), receipt).await;
    let closed = episode.close();
    deliver_until_accepted(sink, closed.clone(), receipt).await;
    closed
}
