//! The default secondary index of each node.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde_json::json;

use super::Cluster;
use super::figures::number;
use super::node::Node;
use super::world::World;

const EVENT_BYTES: i64 = 180;
/// The age of the first event of the database, in seconds.
const FIRST_EVENT_AGE: f64 = 90.0 * 86_400.0;

/// An event in a user's stream.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UserEvent {
    /// The bytes written since the start of the simulation.
    position: i64,
    at: DateTime<Utc>,
}

/// The last events in the users' streams.
#[derive(Debug)]
pub(crate) struct LastEvents {
    written: UserEvent,
    /// The last one whose type does not begin with `$`.
    indexable: UserEvent,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum SecondaryIndex {
    #[default]
    Live,
    /// An exception has ended the indexing after this event.
    Failed(UserEvent),
    Rebuilding {
        until: DateTime<Utc>,
        time: Duration,
    },
}

impl LastEvents {
    pub(crate) fn new(at: DateTime<Utc>) -> Self {
        let event = UserEvent { position: 0, at };
        Self { written: event, indexable: event }
    }

    pub(crate) fn append(&mut self, bytes: i64, at: DateTime<Utc>) {
        if bytes > 0 {
            self.append_unindexed(bytes, at);
            self.indexable = self.written;
        }
    }

    fn append_unindexed(&mut self, bytes: i64, at: DateTime<Utc>) {
        self.written.position += bytes;
        self.written.at = at;
    }

    /// Returns the bytes and the seconds from `indexed` to the last written event.
    fn distance(&self, indexed: UserEvent) -> (f64, f64) {
        let bytes = self.written.position - indexed.position;
        let time = self.written.at - indexed.at;
        (bytes as f64, time.as_seconds_f64())
    }
}

/// # The secondary index
///
/// Nodes of 26.1 report its gap and its lag. Both are 0 by default.
impl Cluster {
    /// Ends the indexing on a node with an exception, until the node restarts.
    pub fn fail_secondary_index(&self, node: usize) {
        let indexed = self.world().last_events.indexable;
        self.with(node, |node| node.secondary_index = SecondaryIndex::Failed(indexed));
        let properties = json!({
            "@l": "Error",
            "@x": "DuckDB.NET.Data.DuckDBException: Out of Memory Error",
            "eventType": "OrderPlaced",
            "SourceContext": "KurrentDB.SecondaryIndexing.Subscriptions.DefaultIndexSubscription",
        });
        self.world().log(node - 1, "Error while processing event {eventType}", properties);
    }

    /// Lets a node index its whole log within `time`, as after an upgrade.
    pub fn rebuild_secondary_index(&self, node: usize, time: Duration) {
        let until = self.now() + time;
        self.with(node, |node| node.secondary_index = SecondaryIndex::Rebuilding { until, time });
    }

    /// Appends an event whose type begins with `$` to a user's stream. The index has a gap until the next event.
    pub fn append_unindexed_event(&self) {
        let now = self.now();
        self.world().last_events.append_unindexed(EVENT_BYTES, now);
    }
}

/// Returns the values for the placeholders in the metrics table. An empty database has none.
pub(crate) fn measured(world: &World, node: &Node) -> Vec<(&'static str, String)> {
    if node.writer == 0 {
        return Vec::new();
    }
    let events = &world.last_events;
    let (bytes, seconds) = match node.secondary_index {
        SecondaryIndex::Failed(indexed) => events.distance(indexed),
        SecondaryIndex::Rebuilding { until, time } if world.now < until => {
            let remaining = (until - world.now).as_seconds_f64() / time.as_secs_f64();
            (remaining * node.writer as f64, remaining * FIRST_EVENT_AGE)
        }
        SecondaryIndex::Live | SecondaryIndex::Rebuilding { .. } => events.distance(events.indexable),
    };
    vec![("index_gap", number(bytes.ceil())), ("index_lag", number(seconds))]
}
