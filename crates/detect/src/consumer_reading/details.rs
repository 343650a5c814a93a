//! The facts about a persistent subscription that its metrics lack. Their samples have the labels of those metrics.

use serde::{Deserialize, Serialize};
use tidegate_event::Name;

/// The result of the requests for the details of a group.
///
/// The source repeats a response for as long as the metrics show no change. It sends nothing while no request is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Details {
    /// The current details.
    Read(GroupDetails),
    /// A request is due, but has had no turn, or has failed for the first times.
    Unread,
    /// The server does not return them.
    Failed,
}

/// The response of `/subscriptions/STREAM/GROUP/info`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupDetails {
    /// When the source first saw this process as the leader, in milliseconds.
    pub leader_since: i64,
    /// Whether the group has read its stream up to the end.
    pub is_live: bool,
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
    /// The last event that it has read, in the same unit.
    pub last_event: Option<u64>,
    /// The milliseconds after which a message is repeated; 0 for never.
    pub timeout: i64,
    /// How often a message is repeated before it is parked.
    pub max_retries: u64,
    /// The number of finished messages that a checkpoint requires.
    pub min_checkpoint: u64,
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

impl Unlinked {
    /// The name of its sample.
    pub const METRIC: &str = "kurrentdb.persistent_sub_unlinked";
}

impl GroupDetails {
    /// Returns the messages that are neither acknowledged nor parked. The server reads only some hundred ahead.
    pub fn unfinished(&self) -> u64 {
        self.buffered.saturating_add(self.retries).saturating_add(self.in_flight)
    }

    /// Returns whether the group has finished all events of its stream.
    pub fn is_drained(&self) -> bool {
        self.is_live && self.unfinished() == 0
    }

    /// Returns whether the server has loaded the group again, which empties its buffers.
    pub fn is_reloaded_since(&self, earlier: &Self) -> bool {
        self.leader_since != earlier.leader_since || self.delivered < earlier.delivered
    }

    /// Returns whether the buffers show that a message was acknowledged. Parking one is no progress.
    pub(crate) fn has_finished_since(&self, earlier: &Self) -> bool {
        let [now, before] = [self, earlier].map(|details| details.unfinished().saturating_add(details.parked));
        now < before || (now == before && self.is_live && self.last_event > earlier.last_event)
    }
}
