//! The texts of `consumer-lagging`.

use tidegate_event::{Reading, Resource};

use super::progress::Problem;
use super::{Lag, LagNote, LagReading};
use crate::IssueDetails;
use crate::clock::to_ms;
use crate::figure::{capitalized, duration, elapsed};
use crate::kinds::metrics::CONSUMER_LAG;

/// The remedy for a system projection that does not write its streams.
pub(crate) const CHECK_PROJECTION: &str = "Check the projection in KurrentDB's admin UI. Enable it if it is stopped, or disable \
    and enable it if it hangs. Do not reset it, because its consumers would then receive all events again.";
pub(super) const STORE_HAS_RETURNED: &str =
    "Replaced by a new issue: the checkpoint is readable again, but the consumer makes no progress.";

/// `highest`: the highest position since the start of a rebuild.
pub(super) fn details(
    resource: &Resource,
    problem: Problem,
    reading: &LagReading,
    highest: Option<u64>,
) -> IssueDetails {
    let subject = capitalized(&resource.to_string());
    let age = elapsed(to_ms(reading.lag.age().unwrap_or_default()));
    let (state, remedy) = match problem {
        Problem::Stopped => (
            format!("has stopped and is {age} behind"),
            "Check that the consumer's service is running, and search its log for an error about that event. Then restart it. \
             If it does not handle that type of event, list the types that it handles in `type_prefixes` of its [[source.consumer]].",
        ),
        Problem::Repeating => (
            format!("has started again and is {age} behind"),
            "Check whether the consumer's service keeps restarting, and search its log for an error. If someone has restarted a \
             rebuild, wait until it passes that position.",
        ),
        Problem::Unreadable => (
            format!("has an unreadable checkpoint and may be {age} behind"),
            "Check that the consumer's service and its checkpoint store are running, and that tidegate can reach the store. \
             If the service keeps restarting, search its log for an error about that event. A checkpoint metric must be set when \
             the service starts.",
        ),
        Problem::Unsaved => (
            "has no known checkpoint, although events arrive".to_owned(),
            "Check that the consumer's service is running. If it is, correct `checkpoint` in its [[source.consumer]], and run \
             `tidegate check --probe`.",
        ),
        Problem::Unstarted => (
            "has handled no event yet, although events arrive".to_owned(),
            "Check that the consumer's service is running, and search its log for an error about that event. If it does not handle \
             that type of event, list the types that it handles in `type_prefixes` of its [[source.consumer]].",
        ),
        Problem::Paused => (
            "has an unreadable checkpoint, but no new events".to_owned(),
            "If the consumer's service should be running, check it and its checkpoint store, and that tidegate can reach the store.",
        ),
        Problem::Unlinked => {
            (format!("gets no new events, because {} is not advancing", projection(reading)), CHECK_PROJECTION)
        }
        Problem::FallingBehind => (
            format!("is {age} behind and not catching up"),
            "Find out what slows the consumer down, such as the database that it writes to, or give it more resources.",
        ),
        Problem::CatchingUp => {
            (format!("is {age} behind and catching up"), "No action is needed while the consumer keeps catching up.")
        }
        Problem::Ahead => (
            if matches!(reading.lag, Lag::Lost { .. }) { "has lost its position" } else { "will skip events" }
                .to_owned(),
            "If the database was restored, stop the consumer and back up its data, which may be the last copy of lost events. \
             Rebuild it only if the events that it needs still exist. If there was no restore, check that \
             `stream` and `checkpoint` in tidegate's configuration belong together.",
        ),
    };
    let lag = |age: std::time::Duration| {
        Reading::new(CONSUMER_LAG, age.as_secs_f64().round(), "s").with_limit(reading.max_lag.as_secs_f64())
    };
    let cause = cause(problem, reading, highest);
    IssueDetails::new(problem.severity(), format!("{subject} {state}"))
        .with_cause(reading.incident.iter().fold(cause, |cause, shared| format!("{cause} {}", shared.text)))
        .with_remedy(remedy)
        .with_evidence(if problem == Problem::Unreadable { reading.lag.age() } else { reading.age() }.map(lag))
}

fn projection(reading: &LagReading) -> &str {
    if let Some(LagNote::Unlinked { projection, .. }) = &reading.note { projection } else { "its projection" }
}

fn cause(problem: Problem, reading: &LagReading, highest: Option<u64>) -> String {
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
            let event =
                reading.event_type.as_ref().map_or_else(|| event.to_string(), |name| format!("{event} ({name})"));
            let progress = match (&reading.note, problem, checkpoint, done_in) {
                (Some(LagNote::Unreadable { reason, .. }), ..) => {
                    let since = if problem == Problem::Paused {
                        " No event has arrived since the first failed read."
                    } else {
                        ""
                    };
                    return format!(
                        "The checkpoint is unreadable, so the real lag is unknown: {reason}. Event {event} follows the last \
                         known position, and is {age} old (threshold {threshold}).{since}"
                    );
                }
                (Some(LagNote::Unsaved(reason)), ..) => {
                    return format!(
                        "tidegate has never read a checkpoint: {reason}. Event {event} is {age} old (threshold {threshold})."
                    );
                }
                (_, Problem::Repeating, ..) => format!(
                    "The checkpoint in {stream} has fallen more than once, and has not passed {}",
                    highest.unwrap_or_default()
                ),
                (_, Problem::Stopped, Some(at), _) => format!("The checkpoint in {stream} is stuck at {at}"),
                (_, Problem::Unstarted, ..) => {
                    format!("The checkpoint is readable, and still at the start of {stream}")
                }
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
    } else if reading.note.is_some() && matches!(problem, Some(Problem::Unreadable | Problem::Paused)) {
        format!("The checkpoint is readable again ({reading}).")
    } else if reading.note.is_some() {
        format!("No event is overdue ({reading}).")
    } else {
        format!("The consumer is {}.", reading.lag)
    }
}
