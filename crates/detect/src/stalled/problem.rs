//! The problems of a persistent subscription, and their texts.

use serde::{Deserialize, Serialize};
use tidegate_event::figure::number;
use tidegate_event::{Reading, Severity};

use super::consumer::{Stall, time};
use super::round::SubscriptionRound;
use crate::kinds::charts::{self, STALL_BACKLOG};
use crate::remedy::Target;

/// The name of the backlog in the evidence of [`Problem::FallsBehind`].
pub(super) const BACKLOG: &str = charts::BACKLOG;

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
    pub(super) fn describe(self, round: &SubscriptionRound, since: i64) -> Stall {
        let mut evidence = round.evidence();
        let name = if self == Self::FallsBehind { BACKLOG } else { STALL_BACKLOG };
        evidence.extend(round.latest.backlog().map(|backlog| Reading::new(name, backlog.size, backlog.unit())));
        let cause = self.cause(round, &time(since));
        // The consumer works, and may catch up after an import.
        let severity = if self == Self::FallsBehind { Severity::Warning } else { Severity::Error };
        Stall { problem: self.headline().to_owned(), since, severity, cause, remedy: self.remedy(), evidence }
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

    fn cause(self, round: &SubscriptionRound, since: &str) -> String {
        let backlog = round.latest.backlog().filter(|backlog| backlog.size > 0.0);
        let work = backlog
            .map_or("there are more events".to_owned(), |backlog| format!("it has a known backlog of {backlog}"));
        let stalled = format!("The subscription has made no progress since {since}, although {work}.");
        match self {
            Self::NoConsumer => format!("{stalled} No consumer is connected."),
            Self::Hangs => format!("{stalled} Its consumer has received messages, but does not acknowledge them."),
            Self::Retries => {
                format!("{stalled} Its consumer does not acknowledge messages, so the server repeats them.")
            }
            Self::NoDelivery => stalled + &positions(round).unwrap_or_default(),
            Self::FallsBehind => {
                let distance = backlog.map(|backlog| format!(", and is {backlog} behind")).unwrap_or_default();
                format!("Its consumer has been slower than the new events since {since}{distance}.")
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
                    "Start more consumers, or find what slows them down. To see their rates: `curl -u admin -f {info}`"
                )
            },
            Self::StreamDeleted => |target| {
                let group = target.url("/subscriptions/{event_stream_id}/{group_name}");
                format!("Stop its consumers, and delete the group: `curl -u admin -f -X DELETE {group}`")
            },
            Self::Unread | Self::Faulted => |target| {
                let restart = target.post("/subscriptions/restart");
                format!(
                    "If its stream was deleted, delete the group. Otherwise read the leader's log, then restart all groups: `{restart}`"
                )
            },
        }
    }
}

const INFO: &str = "/subscriptions/{event_stream_id}/{group_name}/info";

pub(super) fn check_consumer(target: &Target<'_>) -> String {
    let info = target.url(INFO);
    format!(
        "Start the consumer, or restart it if it acknowledges no messages. To list the connections: `curl -u admin -f {info}`"
    )
}

/// Returns a sentence on the checkpoint and the last event, with a leading space.
fn positions(round: &SubscriptionRound) -> Option<String> {
    let checkpoint = round.current.checkpoint()?;
    let end = round.current.end().filter(|end| *end > checkpoint)?;
    Some(format!(" Its checkpoint is at {}, the last event at {}.", number(checkpoint), number(end)))
}
