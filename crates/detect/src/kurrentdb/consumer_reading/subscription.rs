use std::fmt;

use tidegate_event::figure::{bytes, number};

use super::ConsumerFigure;
use crate::kinds::charts::PARKED;

/// By default, the server writes a checkpoint after this number of acknowledged messages. Fewer look like a backlog for ever.
pub const MIN_CHECKPOINT: f64 = 10.0;
/// [`MIN_CHECKPOINT`] for a subscription to `$all`, whose positions are in bytes.
const MIN_CHECKPOINT_BYTES: f64 = (1 << 20) as f64;
/// From this number on, the last event stands for the end of a stream that is hard-deleted.
pub(super) const DELETED: f64 = 9e18;
pub(super) const PARK_REQUESTS: &str = "kurrentdb.persistent_sub_park_message_requests";

type Field = super::Field<SubscriptionReading>;

/// The saved progress depends on the order of these fields. Earlier versions saved five more, which are ignored.
pub(super) static FIELDS: [Field; 10] = [
    Field::new("kurrentdb.persistent_sub_items_processed", Some("{message}"), |it| &mut it.delivered),
    Field::new("kurrentdb.persistent_sub_checkpointed_event_number", Some("1"), |it| &mut it.stream_checkpoint)
        .with_figure(backlog),
    Field::new("kurrentdb.persistent_sub_last_known_event_number", Some("1"), |it| &mut it.stream_end)
        .with_figure(backlog),
    Field::new("kurrentdb.persistent_sub_checkpointed_event_commit_position", Some("By"), |it| &mut it.all_checkpoint)
        .with_figure(backlog),
    Field::new("kurrentdb.persistent_sub_last_known_event_commit_position", Some("By"), |it| &mut it.all_end)
        .with_figure(backlog),
    Field::new("kurrentdb.persistent_sub_connections", Some("{connection}"), |it| &mut it.connections)
        .with_figure(|it| it.connections.map(ConsumerFigure::Connections)),
    Field::new("kurrentdb.persistent_sub_in_flight_messages", Some("{message}"), |it| &mut it.in_flight),
    Field::new("kurrentdb.persistent_sub_unread", None, |it| &mut it.unread),
    Field::new(PARKED, Some("{message}"), |it| &mut it.parked).with_figure(|it| it.parked.map(ConsumerFigure::Parked)),
    Field::new(PARK_REQUESTS, Some("{message}"), |it| &mut it.exhausted),
];

/// The values of a persistent subscription.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct SubscriptionReading {
    /// The delivered messages. A new leader counts from 0.
    pub delivered: Option<f64>,
    /// The number of clients.
    pub connections: Option<f64>,
    /// The delivered messages that are not acknowledged.
    pub in_flight: Option<f64>,
    /// The parked messages.
    pub parked: Option<f64>,
    /// The checkpoint in a stream.
    pub stream_checkpoint: Option<f64>,
    /// The checkpoint in `$all`. The server also advances it over events that the filter excludes, even without a consumer.
    all_checkpoint: Option<f64>,
    stream_end: Option<f64>,
    all_end: Option<f64>,
    /// The messages that were parked after their last retry.
    pub(super) exhausted: Option<f64>,
    unread: Option<f64>,
}

/// The distance from the checkpoint of a subscription to its last known event.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Backlog {
    /// The number of events or bytes.
    pub size: f64,
    /// Whether it is in bytes of the log, as for `$all`.
    pub is_in_bytes: bool,
}

fn backlog(reading: &SubscriptionReading) -> Option<ConsumerFigure> {
    reading.checkpoint().and(reading.end()).map(|_| ConsumerFigure::Backlog(reading.backlog()))
}

/// Returns the difference of two values; 0 if one is missing.
fn rise(now: Option<f64>, before: Option<f64>) -> f64 {
    now.zip(before).map_or(0.0, |(now, before)| now - before)
}

impl SubscriptionReading {
    /// Returns the checkpoint in the stream or in `$all`.
    pub fn checkpoint(&self) -> Option<f64> {
        self.stream_checkpoint.or(self.all_checkpoint)
    }

    /// Returns the position of the last known event. A new leader reports 0 until it has read one.
    pub fn end(&self) -> Option<f64> {
        self.stream_end.or(self.all_end)
    }

    /// Returns the backlog; `None` if the server reports a position as unknown, or the stream is deleted.
    pub fn backlog(&self) -> Option<Backlog> {
        let (checkpoint, end) = self.checkpoint().zip(self.end())?;
        let lacks_end = end == 0.0 && checkpoint > 0.0;
        let is_known = !lacks_end && !self.lacks_checkpoint() && !self.is_deleted();
        is_known.then(|| Backlog { size: (end - checkpoint).max(0.0), is_in_bytes: self.is_of_all() })
    }

    /// Returns whether the backlog is at least `size`.
    pub fn is_behind_by(&self, size: f64) -> bool {
        self.backlog().is_some_and(|backlog| backlog.size >= size)
    }

    /// Returns whether it has no consumer, and the checkpoint suggests that events wait. They may also have expired.
    pub(crate) fn has_abandoned_backlog(&self) -> bool {
        let is_behind = match self.stream_checkpoint {
            // Without a checkpoint, a group that began at the end of its stream looks far behind.
            Some(0.0) => self.delivered == Some(0.0) && self.is_behind_by(MIN_CHECKPOINT),
            Some(_) => self.is_behind_by(MIN_CHECKPOINT),
            None => self.is_behind_by(MIN_CHECKPOINT_BYTES),
        };
        is_behind && self.is_abandoned()
    }

    /// Returns whether the counters have started again, as on a new leader.
    pub fn has_restarted(&self, before: &Self) -> bool {
        rise(self.delivered, before.delivered) < 0.0
    }

    /// Returns the deliveries since `before`, without those that only filled the free slots of a consumer.
    pub(crate) fn further_deliveries(&self, before: &Self) -> f64 {
        (rise(self.delivered, before.delivered) - rise(self.in_flight, before.in_flight).max(0.0)).max(0.0)
    }

    /// Returns the messages that were parked since `before`. The counter of newer servers does not lag, but has only one reason.
    pub(crate) fn parked_since(&self, before: &Self) -> f64 {
        rise(self.parked, before.parked).max(rise(self.exhausted, before.exhausted)).max(0.0)
    }

    /// Returns whether it has no consumer.
    pub fn is_abandoned(&self) -> bool {
        self.connections == Some(0.0)
    }

    /// Returns whether its stream is hard-deleted.
    pub fn is_deleted(&self) -> bool {
        self.end() >= Some(DELETED)
    }

    pub(crate) fn is_of_all(&self) -> bool {
        self.all_checkpoint.is_some()
    }

    /// Returns whether a subscription to `$all` has seen events, but has written no checkpoint yet.
    fn lacks_checkpoint(&self) -> bool {
        self.all_checkpoint.is_some_and(|checkpoint| checkpoint <= 0.0) && self.end() > Some(0.0)
    }

    /// Returns whether it still waits for the first read of its stream.
    pub(crate) fn is_unread(&self) -> bool {
        self.unread.is_some()
    }

    /// Drops the end that a new leader reports before it has read an event.
    pub(crate) fn drop_unknown_end(&mut self) {
        self.stream_end.take_if(|end| *end <= 0.0);
        self.all_end.take_if(|end| *end <= 0.0);
    }
}

impl Backlog {
    /// Returns the unit in UCUM notation.
    pub fn unit(self) -> &'static str {
        if self.is_in_bytes { "By" } else { "{event}" }
    }
}

impl fmt::Display for Backlog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match number(self.size).as_str() {
            _ if self.is_in_bytes => f.write_str(&bytes(self.size)),
            "1" => f.write_str("1 event"),
            count => write!(f, "{count} events"),
        }
    }
}
