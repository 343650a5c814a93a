//! The facts about a persistent subscription that its metrics lack. Their samples have the labels of those metrics.

use std::fmt;

use serde::{Deserialize, Serialize};
use tidegate_event::Name;

/// The result of the requests for the details of a group.
///
/// The source repeats a response for as long as the metrics show no change. It sends nothing while no request is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Details {
    /// The current details.
    Read(GroupDetails),
    /// The first request is still due, or a later one has failed and is repeated.
    Unread,
    /// A later request has had no turn. The group may have changed unnoticed.
    Missed,
    /// The server does not return them.
    Failed,
}

/// The response of `/subscriptions/STREAM/GROUP/info`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupDetails {
    /// When the source saw this process become the leader, in milliseconds; 0 if that was before the source was opened.
    pub leader_since: i64,
    /// A hash of the leader's name and process ID. It shows a change of the leader while the source was closed.
    pub leader_process: u64,
    /// Whether the group has read its stream up to the end.
    pub is_live: bool,
    /// Whether it reads `$all`.
    pub is_of_all: bool,
    /// Whether it starts at the end of its stream while it has no checkpoint.
    pub starts_at_end: bool,
    /// The messages that were read, and never delivered.
    pub buffered: u64,
    /// The repeated or replayed messages that wait for a consumer.
    pub retries: u64,
    /// The delivered messages that are not acknowledged.
    pub in_flight: u64,
    /// The parked messages. This count lags behind the others.
    pub parked: u64,
    /// The deliveries since the group was loaded, including repeated ones.
    pub delivered: u64,
    /// The checkpoint: an event number, or a commit position in `$all`.
    pub checkpoint: Option<u64>,
    /// The prepare position of a checkpoint in `$all`.
    pub checkpoint_prepare: Option<u64>,
    /// The last event that it has read: its number or its commit position.
    pub last_event: Option<u64>,
    /// The commit position of the last event in the leader's log, at the time of the request.
    #[serde(skip)]
    pub log_end: Option<u64>,
    /// The milliseconds after which a message is repeated; 0 for never.
    pub timeout: i64,
    /// How often a message is repeated before it is parked.
    pub max_retries: u64,
    /// The number of finished messages that a checkpoint requires.
    pub min_checkpoint: u64,
}

/// The reason why a group can lose its unfinished messages when the server loads it again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Exposure {
    /// Messages of a group on `$all` wait. Each event that a filter drops moves the checkpoint past them, and no route for a
    /// plain user shows whether there is a filter.
    Filter,
    /// The group starts at the end, and has no checkpoint yet.
    NoCheckpoint,
    /// More messages are unfinished than follow the checkpoint: after a replay, or in a pinned group of some server versions.
    BeforeCheckpoint,
}

/// A position in `$all`. `Display` writes the server's notation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogPosition {
    pub(crate) commit: u64,
    pub(crate) prepare: u64,
}

/// The system projection that writes the stream of a group, unless that is known to work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unlinked {
    /// The name of the projection.
    pub projection: Name,
    /// Whether the source has seen it stand while applications wrote. Otherwise it has only seen no recovery.
    pub has_missed_writes: bool,
    /// The sentence that lists the groups that depend on it, if there are several.
    pub groups: Option<Name>,
}

impl Details {
    /// The name of its sample.
    pub const METRIC: &str = "kurrentdb.persistent_sub_details";
}

impl Exposure {
    fn explanation(self) -> &'static str {
        match self {
            Self::Filter => "A new leader skips waiting messages if the group has a filter.",
            Self::NoCheckpoint => {
                "A new leader skips waiting messages while a group that starts at the end has no checkpoint."
            }
            Self::BeforeCheckpoint => "A new leader skips unfinished messages that the checkpoint has already passed.",
        }
    }
}

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "C:{}/P:{}", self.commit, self.prepare)
    }
}

impl Unlinked {
    /// The name of its sample.
    pub const METRIC: &str = "kurrentdb.persistent_sub_unlinked";
}

impl GroupDetails {
    /// Returns the messages that are neither acknowledged nor parked. The server reads only some hundred ahead.
    pub fn unfinished(&self) -> u64 {
        self.waiting().saturating_add(self.in_flight)
    }

    /// Returns the unfinished and the parked messages.
    pub(crate) fn unacknowledged(&self) -> u64 {
        self.unfinished().saturating_add(self.parked)
    }

    /// Returns the unfinished messages that are not in flight.
    pub(crate) fn waiting(&self) -> u64 {
        self.buffered.saturating_add(self.retries)
    }

    /// Returns whether the group has finished all events of its stream.
    pub fn is_drained(&self) -> bool {
        self.is_live && self.unfinished() == 0
    }

    /// Returns whether the server has loaded the group again, which empties its buffers.
    pub fn is_reloaded_since(&self, earlier: &Self) -> bool {
        let has_new_term = self.leader_since != 0 && self.leader_since != earlier.leader_since;
        has_new_term || self.leader_process != earlier.leader_process || self.delivered < earlier.delivered
    }

    /// Returns why a reload can skip unfinished messages; `None` if it cannot.
    pub fn exposure(&self) -> Option<Exposure> {
        let count = |position: Option<u64>| position.map_or(0, |position| position.saturating_add(1));
        if self.unfinished() == 0 {
            None
        } else if self.lacks_start() {
            Some(Exposure::NoCheckpoint)
        } else if self.is_of_all {
            (self.waiting() > 0).then_some(Exposure::Filter)
        } else {
            let after_checkpoint = count(self.last_event).saturating_sub(count(self.checkpoint));
            (self.unfinished() > after_checkpoint).then_some(Exposure::BeforeCheckpoint)
        }
    }

    /// Returns whether some of the messages may be replayed ones. The details do not mark those.
    pub(crate) fn may_replay(&self) -> bool {
        self.retries > 0 || self.exposure() == Some(Exposure::BeforeCheckpoint)
    }

    /// Returns the sentences that explain the risk; `None` if it is not exposed.
    pub fn explain_exposure(&self) -> Option<String> {
        let replay = if self.retries > 0 {
            " If someone has replayed parked messages, it skips those in any group."
        } else {
            ""
        };
        Some(format!("{}{replay}", self.exposure()?.explanation()))
    }

    /// Returns whether a reload would start at the end of its stream.
    pub fn lacks_start(&self) -> bool {
        self.starts_at_end && self.checkpoint.is_none()
    }

    pub(crate) fn checkpoint_in_all(&self) -> Option<LogPosition> {
        Some(LogPosition { commit: self.checkpoint?, prepare: self.checkpoint_prepare? })
    }

    /// Returns whether the buffers show that a message was acknowledged. Parking one is no progress.
    pub(crate) fn has_finished_since(&self, earlier: &Self) -> bool {
        let [now, before] = [self, earlier].map(Self::unacknowledged);
        now < before || (now == before && self.is_live && self.last_event > earlier.last_event)
    }

    /// Returns whether a live group still has each new event of its stream. Its deliveries were then repeats.
    pub(crate) fn has_kept_all_events_since(&self, earlier: &Self) -> bool {
        let events = self.last_event.zip(earlier.last_event).map_or(0, |(now, before)| now.saturating_sub(before));
        // The positions in `$all` do not count events.
        let is_countable = self.is_live && earlier.is_live && !self.is_of_all;
        is_countable && events > 0 && self.unacknowledged() >= earlier.unacknowledged().saturating_add(events)
    }
}
