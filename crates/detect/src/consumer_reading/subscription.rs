use std::fmt;

use tidegate_event::figure::{bytes, number};

use super::ConsumerFigure;
use crate::kinds::charts::PARKED;
use crate::kinds::metrics::{DETAILS_MISSING, MAX_RETRIES, MESSAGE_TIMEOUT, RETRY_MESSAGES, WAITING_MESSAGES};

/// By default, the server writes a checkpoint after this number of acknowledged messages. Fewer look like a backlog for ever.
pub const MIN_CHECKPOINT: f64 = 10.0;
/// [`MIN_CHECKPOINT`] for a subscription to `$all`, whose positions are in bytes.
const MIN_CHECKPOINT_BYTES: f64 = (1 << 20) as f64;
/// From this number on, the last event stands for the end of a stream that is hard-deleted.
pub(super) const DELETED: f64 = 9e18;
pub(super) const PARK_REQUESTS: &str = "kurrentdb.persistent_sub_park_message_requests";

type Field = super::Field<SubscriptionReading>;

/// The saved progress depends on the order of these fields.
pub(super) static FIELDS: [Field; 15] = [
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
    Field::new(WAITING_MESSAGES, None, |it| &mut it.waiting),
    Field::new(RETRY_MESSAGES, None, |it| &mut it.retries),
    Field::new(MESSAGE_TIMEOUT, None, |it| &mut it.timeout),
    Field::new(MAX_RETRIES, None, |it| &mut it.max_retries),
    Field::new(DETAILS_MISSING, None, |it| &mut it.details_missing),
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
    pub(crate) all_checkpoint: Option<f64>,
    stream_end: Option<f64>,
    all_end: Option<f64>,
    /// The messages that were parked after their last retry.
    pub(crate) exhausted: Option<f64>,
    /// See [`WAITING_MESSAGES`].
    pub(crate) waiting: Option<f64>,
    /// See [`RETRY_MESSAGES`].
    pub(crate) retries: Option<f64>,
    /// See [`MESSAGE_TIMEOUT`].
    pub(crate) timeout: Option<f64>,
    /// See [`MAX_RETRIES`].
    pub(crate) max_retries: Option<f64>,
    unread: Option<f64>,
    details_missing: Option<f64>,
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

    /// Returns whether the checkpoint suggests that events wait. They may also have expired, which only the details show.
    pub fn has_waiting_events(&self) -> bool {
        match self.stream_checkpoint {
            // Without a checkpoint, a group that began at the end of its stream looks far behind.
            Some(0.0) => self.delivered == Some(0.0) && self.is_behind_by(MIN_CHECKPOINT),
            Some(_) if self.is_abandoned() => self.is_behind_by(MIN_CHECKPOINT),
            Some(_) => self.delivered.is_some_and(|delivered| self.is_behind_by(delivered + MIN_CHECKPOINT)),
            None => self.is_abandoned() && self.is_behind_by(MIN_CHECKPOINT_BYTES),
        }
    }

    /// Returns whether it certainly has unfinished work, which may be older than the agent.
    pub fn has_work(&self) -> bool {
        self.in_flight > Some(0.0) || self.is_unread() || self.is_deleted()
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
    pub(crate) fn lacks_checkpoint(&self) -> bool {
        self.all_checkpoint.is_some_and(|checkpoint| checkpoint <= 0.0) && self.end() > Some(0.0)
    }

    /// Returns whether it still waits for the first read of its stream.
    pub(crate) fn is_unread(&self) -> bool {
        self.unread.is_some()
    }

    /// See [`DETAILS_MISSING`].
    pub(crate) fn lacks_details(&self) -> bool {
        self.details_missing.is_some()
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
