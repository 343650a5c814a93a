//! The texts of `consumer-lagging`.

use tidegate_event::{Reading, Resource, Severity};

use super::progress::Problem;
use super::{Lag, LagNote, LagReading};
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
        Problem::Unreadable => (
            Severity::Error,
            format!("has an unreadable checkpoint and may be {age} behind"),
            "Check that the consumer's service and its checkpoint store are running, and that tidegate can reach the store. \
             If the service keeps restarting, search its log for an error about that event. A checkpoint metric must be set when \
             the service starts.",
        ),
        Problem::Unsaved => (
            Severity::Warning,
            "has no known checkpoint, although events arrive".to_owned(),
            "Check that the consumer's service is running. If it is, correct `checkpoint` in its [[source.consumer]], and run \
             `tidegate check --probe`.",
        ),
        Problem::Ignoring => (
            Severity::Warning,
            format!("is {age} behind, unless it ignores these events"),
            "Set `type_prefixes` in its [[source.consumer]] to the event types that it handles. If it handles this type, \
             check that its service is running.",
        ),
        Problem::Unlinked => (
            Severity::Error,
            format!("gets no new events, because {} is not advancing", projection(reading)),
            "Check the projection in KurrentDB's admin UI. Enable it if it is stopped, or disable and enable it if it hangs. \
             Do not reset it, because its consumers would then receive all events again.",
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
        .with_cause(
            reading.incident.iter().fold(cause(problem, reading), |cause, shared| format!("{cause} {}", shared.text)),
        )
        .with_remedy(remedy)
        .with_evidence(reading.age().map(lag))
}

fn projection(reading: &LagReading) -> &str {
    if let Some(LagNote::Unlinked { projection, .. }) = &reading.note { projection } else { "its projection" }
}

fn cause(problem: Problem, reading: &LagReading) -> String {
    let (stream, threshold) = (&reading.stream, duration(reading.max_lag));
    match &reading.lag {
        _ if problem == Problem::Unlinked => format!(
            "The system projection {} writes {stream}. It has not run for at least {threshold}, while applications have \
             written events.",
            projection(reading)
        ),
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
            let age = elapsed(to_ms(*age));
            let progress = match (&reading.note, problem, checkpoint, done_in) {
                (Some(LagNote::Unreadable(reason)), ..) => {
                    return format!(
                        "The checkpoint is unreadable, so the real lag is unknown: {reason}. Event {event} follows the last \
                         known position, and is {age} old (threshold {threshold})."
                    );
                }
                (Some(LagNote::Unsaved(reason)), ..) => {
                    return format!(
                        "tidegate has never read a checkpoint: {reason}. Event {event} is {age} old (threshold {threshold})."
                    );
                }
                (Some(LagNote::Ignored(name)), ..) => format!(
                    "The checkpoint has passed the waiting event types before, such as {name}, and tidegate has never seen it stop at one"
                ),
                (_, Problem::Stopped, Some(at), _) => format!("The checkpoint in {stream} is stuck at {at}"),
                (_, Problem::Stopped, None, _) => format!("The consumer has saved no position in {stream}"),
                (.., Some(time)) => {
                    format!("At this rate, the consumer needs about {} to catch up", elapsed(to_ms(*time)))
                }
                (_, Problem::CatchingUp, ..) => format!("The checkpoint in {stream} advances"),
                _ => format!("The checkpoint in {stream} advances, but too slowly"),
            };
            format!("Event {event} has waited for {age} (threshold {threshold}). {progress}.")
        }
        _ => String::new(),
    }
}

pub(super) fn resolution(problem: Option<Problem>, reading: &LagReading) -> String {
    if problem == Some(Problem::Ahead) {
        let stream = &reading.stream;
        format!("The checkpoint is within {stream} again. Unless someone reset it, the consumer has skipped events.")
    } else if reading.note.is_some() && problem == Some(Problem::Unreadable) {
        format!("The checkpoint is readable again ({reading}).")
    } else if reading.note.is_some() {
        format!("No event is overdue ({reading}).")
    } else {
        format!("The consumer is {}.", reading.lag)
    }
}
