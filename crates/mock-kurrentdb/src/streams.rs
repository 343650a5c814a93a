//! The events that the nodes serve over gRPC, and the read models that consume them.
//!
//! All nodes have the same events. Their positions are independent of those in the gossip.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};

pub use self::read_model::ReadModel;
use crate::Cluster;

mod read_model;

pub(crate) const ALL: &str = "$all";
/// The bytes of a record without its data.
const OVERHEAD: u64 = 120;

/// The event log of a [`Cluster`].
#[derive(Debug, Default)]
pub struct Streams {
    /// The time that a subscription takes for each window of old events.
    pub page_time: Duration,
    /// The error of the clock that stamps new events.
    pub clock_offset: TimeDelta,
    /// The number of events that subscriptions have examined.
    pub scanned: usize,
    /// The number of calls to each node.
    pub calls: BTreeMap<usize, usize>,
    pub(crate) log: Vec<Event>,
    pub(crate) by_name: BTreeMap<String, Stream>,
    pub(crate) denied: BTreeSet<String>,
    read_models: BTreeMap<String, ReadModel>,
    now: DateTime<Utc>,
    next_step: DateTime<Utc>,
}

#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) stream: String,
    pub(crate) kind: String,
    pub(crate) revision: u64,
    pub(crate) position: u64,
    pub(crate) created: DateTime<Utc>,
    pub(crate) data: Bytes,
}

#[derive(Debug, Default)]
pub(crate) struct Stream {
    /// The index in the log, by revision.
    pub(crate) events: BTreeMap<u64, usize>,
    /// The first revision that has not expired.
    pub(crate) first: u64,
    is_deleted: bool,
    pub(crate) has_tombstone: bool,
}

impl Cluster {
    /// Reads or changes the event log.
    pub fn streams<T>(&self, access: impl FnOnce(&mut Streams) -> T) -> T {
        let mut world = self.world();
        world.streams.now = world.now;
        let result = access(&mut world.streams);
        self.changed();
        result
    }
}

impl Streams {
    pub(crate) fn new(now: DateTime<Utc>) -> Self {
        Self { now, ..Self::default() }
    }

    /// Appends an event, and returns its commit position. A link has the type `$>` and the data `NUMBER@STREAM`.
    pub fn append(&mut self, stream: &str, event_type: &str, data: impl Into<Bytes>) -> u64 {
        let last = self.by_name.get(stream).and_then(|stream| stream.events.last_key_value());
        let position = self.log.last().map_or(0, |last| last.position + last.data.len() as u64) + OVERHEAD;
        self.insert(Event {
            stream: stream.to_owned(),
            kind: event_type.to_owned(),
            revision: last.map_or(0, |(revision, _)| revision + 1),
            position,
            created: self.now + self.clock_offset,
            data: data.into(),
        });
        position
    }

    /// Appends a checkpoint to the stream `checkpoint_NAME`, as Kurrent's samples do.
    pub fn save_checkpoint(&mut self, name: &str, position: Option<u64>) {
        let data = serde_json::json!({ "position": position }).to_string();
        self.append(&format!("checkpoint_{name}"), "CheckpointStored", data);
    }

    /// Hides the events before a revision from reads of their stream, as `$maxAge` does.
    pub fn expire(&mut self, stream: &str, first: u64) {
        self.stream(stream).first = first;
    }

    /// Deletes a stream until its next event.
    pub fn delete(&mut self, stream: &str) {
        let stream = self.stream(stream);
        stream.first = stream.last().map_or(stream.first, |last| last + 1);
        stream.is_deleted = true;
    }

    /// Deletes a stream permanently.
    pub fn tombstone(&mut self, stream: &str) {
        let stream = self.stream(stream);
        stream.first = u64::MAX;
        stream.has_tombstone = true;
    }

    /// Removes the events after a commit position, as the restore of a backup does.
    pub fn restore(&mut self, position: u64) {
        self.log.retain(|event| event.position <= position);
        for stream in self.by_name.values_mut() {
            stream.events.retain(|_, index| *index < self.log.len());
        }
    }

    /// Sets whether the user may read a stream or `$all`. Default: `true`.
    pub fn set_readable(&mut self, stream: &str, is_readable: bool) {
        self.denied.remove(stream);
        self.denied.extend((!is_readable).then(|| stream.to_owned()));
    }

    /// Returns a read model, and starts it if it is new.
    pub fn read_model(&mut self, name: &str) -> &mut ReadModel {
        self.read_models.entry(name.to_owned()).or_default()
    }

    pub(crate) fn insert(&mut self, event: Event) {
        let index = self.log.len();
        let stream = self.stream(&event.stream);
        stream.events.insert(event.revision, index);
        stream.is_deleted = false;
        self.log.push(event);
    }

    /// Returns the event that a link refers to, unless that has expired or was deleted.
    pub(crate) fn target(&self, link: &Event) -> Option<&Event> {
        let (revision, name) = str::from_utf8(&link.data).ok()?.split_once('@')?;
        let (revision, stream) = (revision.parse().ok()?, self.by_name.get(name)?);
        self.log.get(*stream.events.get(&revision).filter(|_| revision >= stream.first)?)
    }

    pub(crate) fn advance(&mut self, now: DateTime<Utc>) {
        self.now = now;
        if now < self.next_step || self.read_models.is_empty() {
            return;
        }
        self.next_step = now + read_model::STEP;
        let mut models = std::mem::take(&mut self.read_models);
        for (name, model) in &mut models {
            model.step(name, self);
        }
        self.read_models = models;
    }

    fn stream(&mut self, name: &str) -> &mut Stream {
        self.by_name.entry(name.to_owned()).or_default()
    }
}

impl Stream {
    pub(crate) fn last(&self) -> Option<u64> {
        self.events.last_key_value().filter(|_| !self.is_deleted).map(|(revision, _)| *revision)
    }
}

impl Event {
    pub(crate) fn is_link(&self) -> bool {
        self.kind == "$>"
    }
}
