//! The problems of a persistent subscription, and their texts.

use serde::{Deserialize, Serialize};
use tidegate_event::figure::{bytes, number};
use tidegate_event::{Reading, Severity};

use super::consumer::{Stall, time};
use super::metrics::Role;
use super::round::Round;
use crate::remedy::Target;

/// The name of the backlog in the evidence of [`Problem::FallsBehind`].
pub(super) const BACKLOG: &str = "tidegate.subscription_backlog";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Problem {
    NoConsumer,
    /// The consumer has messages, and gets no more.
    Hangs,
    /// The consumer gets its messages again and again.
    Retries,
    /// The consumer has no messages, and gets none.
    NoDelivery,
    FallsBehind,
    StreamDeleted,
    /// The first read of the stream does not end.
    Unread,
    /// The leader has logged a fault.
    Faulted,
}

impl Problem {
    /// Returns the texts for a problem that began at `since`.
    pub(super) fn describe(self, round: &Round, since: i64, backlog: Option<f64>) -> Stall {
        let mut evidence = round.evidence();
        if self == Self::FallsBehind {
            evidence.push(Reading::new(
                BACKLOG,
                backlog.unwrap_or_default(),
                if is_all(round) { "By" } else { "{event}" },
            ));
        }
        let cause = self.cause(round, &time(since), backlog.unwrap_or_default());
        // The consumer works, and may catch up after an import.
        let severity = if self == Self::FallsBehind { Severity::Warning } else { Severity::Error };
        Stall { problem: self.headline().to_owned(), severity, cause, remedy: self.remedy(), evidence }
    }

    pub(super) fn headline(self) -> &'static str {
        match self {
            Self::NoConsumer | Self::Hangs | Self::Retries | Self::NoDelivery => "has stopped making progress",
            Self::FallsBehind => "falls further and further behind",
            Self::StreamDeleted => "reads a deleted stream",
            Self::Unread => "cannot read its stream",
            Self::Faulted => "has faulted",
        }
    }

    fn cause(self, round: &Round, since: &str, backlog: f64) -> String {
        let stalled = format!("The subscription has made no progress since {since}, although there are more events.");
        match self {
            Self::NoConsumer => format!("{stalled} No consumer is connected."),
            Self::Hangs => format!("{stalled} Its consumer has received messages, but does not acknowledge them."),
            Self::Retries => {
                format!("{stalled} Its consumer does not acknowledge messages, so the server repeats them.")
            }
            Self::NoDelivery => stalled + &positions(round).unwrap_or_default(),
            Self::FallsBehind => {
                let backlog = if is_all(round) { bytes(backlog) } else { format!("{} events", number(backlog)) };
                format!("Its consumer has been slower than the new events since {since}, and is {backlog} behind.")
            }
            Self::StreamDeleted => {
                "Its stream was hard-deleted. The group faults when a leader loads it again.".to_owned()
            }
            Self::Unread => {
                format!("The first read of its stream has not ended since {since}. The group has probably faulted.")
            }
            Self::Faulted => {
                format!("The leader logged a non-recoverable error at {since}, and drops the consumers of the group.")
            }
        }
    }

    fn remedy(self) -> fn(&Target<'_>) -> String {
        match self {
            Self::NoConsumer | Self::Hangs | Self::Retries | Self::NoDelivery => check_consumer,
            Self::FallsBehind => |target| {
                let info = target.url(INFO);
                format!(
                    "Start more consumers, or find what slows them down. To see their rates: curl -u admin -f {info}"
                )
            },
            Self::StreamDeleted => |target| {
                let group = target.url("/subscriptions/{event_stream_id}/{group_name}");
                format!("Stop its consumers, and delete the group: curl -u admin -f -X DELETE {group}")
            },
            Self::Unread | Self::Faulted => |target| {
                let restart = target.post("/subscriptions/restart");
                format!(
                    "If its stream was deleted, delete the group. Otherwise read the leader's log, then restart all groups: {restart}"
                )
            },
        }
    }
}

const INFO: &str = "/subscriptions/{event_stream_id}/{group_name}/info";

pub(super) fn check_consumer(target: &Target<'_>) -> String {
    let info = target.url(INFO);
    format!(
        "Start the consumer, or restart it if it acknowledges no messages. To list the connections: curl -u admin -f {info}"
    )
}

fn is_all(round: &Round) -> bool {
    round.latest(Role::AllCheckpoint).is_some()
}

/// Returns a sentence on the checkpoint and the last event, with a leading space.
fn positions(round: &Round) -> Option<String> {
    let checkpoint = round.get(Role::Checkpoint).or(round.get(Role::AllCheckpoint))?;
    let end = round.get(Role::End).filter(|end| *end > checkpoint)?;
    Some(format!(" Its checkpoint is at {}, the last event at {}.", number(checkpoint), number(end)))
}
