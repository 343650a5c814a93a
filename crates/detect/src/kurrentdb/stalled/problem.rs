//! The problems of a persistent subscription, and their texts.

use serde::{Deserialize, Serialize};
use tidegate_event::figure::number;
use tidegate_event::{Reading, Severity};

use super::consumer::{Stall, time};
use super::round::SubscriptionRound;
use crate::kinds::charts::{self, STALL_BACKLOG};
use crate::kurrentdb::consumer_reading::GroupDetails;
use crate::kurrentdb::lagging::CHECK_PROJECTION;
use crate::remedy::{Form, Target};

/// The name of the backlog in the evidence of [`Problem::FallsBehind`].
pub(super) const BACKLOG: &str = charts::BACKLOG;
/// The name of a value that only the evidence of [`Problem::Unlinked`] has.
pub(super) const UNLINKED: &str = "tidegate.projection_misses_writes";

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
    /// Its stream lacks new events, because a system projection does not run.
    Unlinked,
}

impl Problem {
    /// Returns the texts for a problem that began at `since`. `details`: the last ones.
    pub(super) fn describe(self, round: &SubscriptionRound, since: i64, details: Option<&GroupDetails>) -> Stall {
        let mut evidence = round.evidence();
        let name = if self == Self::FallsBehind { BACKLOG } else { STALL_BACKLOG };
        evidence.extend(round.latest.backlog().map(|backlog| Reading::new(name, backlog.size, backlog.unit())));
        let unlinked = round.unlinked.as_ref().filter(|_| self == Self::Unlinked);
        evidence.extend(unlinked.map(|_| Reading::new(UNLINKED, 1.0, "1")));
        let shared = unlinked.filter(|unlinked| unlinked.groups.is_some());
        let incident = shared.map(|unlinked| format!("{}@{}", unlinked.projection, since / 1_000).into());
        let cause = self.cause(round, &time(since), details);
        // The consumer works, and may catch up after an import.
        let severity = if self == Self::FallsBehind { Severity::Warning } else { Severity::Error };
        Stall { problem: self.summary(round), since, severity, cause, remedy: self.remedy(), evidence, incident }
    }

    /// Returns whether the consumer finishes nothing, although the group can read its stream.
    pub(super) fn is_stop(self) -> bool {
        matches!(self, Self::NoConsumer | Self::Hangs | Self::Retries | Self::NoDelivery)
    }

    /// Returns the summary after the name of the subscription.
    pub(super) fn summary(self, round: &SubscriptionRound) -> String {
        match self {
            Self::Unlinked => format!("{}, because {} is not advancing", self.headline(), projection(round)),
            _ => self.headline().to_owned(),
        }
    }

    pub(super) fn headline(self) -> &'static str {
        match self {
            Self::NoConsumer | Self::Hangs | Self::Retries | Self::NoDelivery => "has stopped making progress",
            Self::FallsBehind => "falls further and further behind",
            Self::StreamDeleted => "reads a deleted stream",
            Self::Unread => "cannot read its stream",
            Self::Faulted => "has faulted",
            Self::Unlinked => "gets no new events",
        }
    }

    fn cause(self, round: &SubscriptionRound, since: &str, details: Option<&GroupDetails>) -> String {
        let backlog = round.latest.backlog().filter(|backlog| backlog.size > 0.0);
        let work = match (backlog, details.map_or(0, GroupDetails::unfinished)) {
            (Some(backlog), _) => format!("it has a known backlog of {backlog}"),
            (None, 0) => "there are more events".to_owned(),
            (None, 1) => "1 message is unfinished".to_owned(),
            (None, count) => format!("at least {} messages are unfinished", number(count as f64)),
        };
        let drained = details.filter(|details| details.is_drained());
        let state = drained.map_or_else(|| format!("although {work}"), |_| "and has parked messages".to_owned());
        let stalled = format!("The subscription has made no progress since {since}, {state}.");
        match self {
            Self::NoConsumer => format!("{stalled} No consumer is connected."),
            Self::Hangs => format!("{stalled} Its consumer has received messages, but does not acknowledge them."),
            Self::Retries => {
                format!("{stalled} Its consumer does not acknowledge messages, so the server repeats or parks them.")
            }
            Self::NoDelivery if drained.is_some() => format!("{stalled} No other message waits."),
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
            Self::Unlinked => {
                let groups = round.unlinked.as_ref().and_then(|unlinked| unlinked.groups.as_ref());
                format!(
                    "The system projection {} writes its stream. It has not run since {since}, while applications have \
                     written events.{}",
                    projection(round),
                    groups.map(|groups| format!(" {groups}")).unwrap_or_default()
                )
            }
        }
    }

    fn remedy(self) -> fn(&Target<'_>) -> String {
        match self {
            Self::NoConsumer | Self::Hangs | Self::NoDelivery => check_consumer,
            Self::Retries => |target| {
                let info = target.url(INFO);
                format!(
                    "Search the consumer's log for errors, and check the services that it uses. To list the connections: \
                     `curl -u admin -f {info}`"
                )
            },
            Self::Unlinked => |_| CHECK_PROJECTION.to_owned(),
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
                Form::numbered()
                    .line("If its stream was deleted, only delete the group. If the stream exists:")
                    .action("Read the leader's log.")
                    .action(target.check_reload("A restart of the groups"))
                    .action(format!("Only if no messages are at risk, restart all groups: `{restart}`"))
                    .finish()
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

fn projection(round: &SubscriptionRound) -> &str {
    round.unlinked.as_ref().map_or("its projection", |unlinked| &unlinked.projection)
}

/// Returns a sentence on the checkpoint and the last event, with a leading space.
fn positions(round: &SubscriptionRound) -> Option<String> {
    let checkpoint = round.current.checkpoint()?;
    let end = round.current.end().filter(|end| *end > checkpoint)?;
    Some(format!(" Its checkpoint is at {}, the last event at {}.", number(checkpoint), number(end)))
}
