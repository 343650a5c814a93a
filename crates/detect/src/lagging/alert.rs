//! The texts of `consumer-lagging`.

use tidegate_event::{Reading, Resource, Severity};

use super::progress::Problem;
use super::{Lag, LagReading};
use crate::IssueDetails;
use crate::clock::to_ms;
use crate::figure::{capitalized, duration, elapsed};
use crate::kinds::metrics::CONSUMER_LAG;

pub(super) fn details(resource: &Resource, problem: Problem, reading: &LagReading) -> IssueDetails {
    let subject = capitalized(&resource.to_string());
    let age = elapsed(to_ms(reading.lag.age().unwrap_or_default()));
    let (severity, state, remedy) = match problem {
        Problem::Stopped => (
            Severity::Error,
            format!("has stopped and is {age} behind"),
            "Check that the consumer's service is running, and search its log for an error about that event. Then restart it.",
        ),
        Problem::FallingBehind => (
            Severity::Warning,
            format!("is {age} behind and not catching up"),
            "Find out what slows the consumer down, such as the database that it writes to, or give it more resources.",
        ),
        Problem::CatchingUp => (
            Severity::Warning,
            format!("is {age} behind and catching up"),
            "No action is needed while the consumer keeps catching up.",
        ),
        Problem::Ahead => (
            Severity::Error,
            if matches!(reading.lag, Lag::Lost { .. }) { "has lost its position" } else { "will skip events" }
                .to_owned(),
            "If the database was restored, stop the consumer, reset its checkpoint and rebuild its data. Otherwise check \
             that `stream` and `checkpoint` in tidegate's configuration belong together.",
        ),
    };
    let lag = |age: std::time::Duration| {
        Reading::new(CONSUMER_LAG, age.as_secs_f64().round(), "s").with_limit(reading.max_lag.as_secs_f64())
    };
    IssueDetails::new(severity, format!("{subject} {state}"))
        .with_cause(cause(problem, reading))
        .with_remedy(remedy)
        .with_evidence(reading.lag.age().map(lag))
}

fn cause(problem: Problem, reading: &LagReading) -> String {
    let stream = &reading.stream;
    match &reading.lag {
        Lag::Ahead { checkpoint, end } => {
            format!("Its checkpoint {checkpoint} is beyond the end of {stream}, which ends at {end}.")
        }
        Lag::Lost { checkpoint } if &**stream == "$all" => {
            format!("Its checkpoint {checkpoint} is no longer the position of an event in {stream}.")
        }
        Lag::Lost { checkpoint } => {
            format!(
                "Its checkpoint is {checkpoint}, but {stream} no longer exists. It was deleted, or lost in a restore."
            )
        }
        Lag::Behind { checkpoint, event, age, done_in } => {
            let progress = match (problem, checkpoint, done_in) {
                (Problem::Stopped, Some(at), _) => format!("The checkpoint in {stream} is stuck at {at}"),
                (Problem::Stopped, None, _) => format!("The consumer has saved no position in {stream}"),
                (_, _, Some(time)) => {
                    format!("At this rate, the consumer needs about {} to catch up", elapsed(to_ms(*time)))
                }
                _ => format!("The checkpoint in {stream} advances, but too slowly"),
            };
            let (age, threshold) = (elapsed(to_ms(*age)), duration(reading.max_lag));
            format!("Event {event} has waited for {age} (threshold {threshold}). {progress}.")
        }
        _ => String::new(),
    }
}

pub(super) fn resolution(problem: Option<Problem>, reading: &LagReading) -> String {
    if problem == Some(Problem::Ahead) {
        let stream = &reading.stream;
        format!("The checkpoint is within {stream} again. Unless someone reset it, the consumer has skipped events.")
    } else {
        format!("The consumer is {}.", reading.lag)
    }
}
