//! The messages of a response, with only the fields of `ReadResp` that the source needs.

use std::collections::BTreeMap;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use prost::{Message, decode_length_delimiter};
use serde::{Deserialize, Serialize};

#[expect(clippy::large_enum_variant, reason = "a call holds one at a time")]
pub(crate) enum Item {
    /// A link to a deleted event has no `event`.
    Event {
        event: Option<Record>,
        link: Option<Record>,
    },
    /// A scan has passed this position.
    Checkpoint(Position),
    StreamNotFound,
    FirstRevision(u64),
    LastRevision(u64),
    CaughtUp,
    Other,
}

/// An event. It has no `Debug`, so that its data cannot reach a log.
pub(crate) struct Record {
    pub(crate) stream: String,
    pub(crate) event_type: String,
    pub(crate) revision: u64,
    pub(crate) position: Position,
    /// By the leader's clock.
    pub(crate) created: DateTime<Utc>,
    /// `None` if the event is too large.
    pub(crate) data: Option<Bytes>,
}

impl Item {
    pub(super) fn decode(message: Bytes) -> Option<Self> {
        Some(match Response::decode(message).ok()? {
            Response { event: Some(Resolved { event, link }), .. } => {
                Self::Event { event: event.map(Record::from), link: link.map(Record::from) }
            }
            Response { checkpoint: Some(position), .. } => Self::Checkpoint(position),
            Response { not_found: Some(_), .. } => Self::StreamNotFound,
            Response { first_revision: Some(revision), .. } => Self::FirstRevision(revision),
            Response { last_revision: Some(revision), .. } => Self::LastRevision(revision),
            Response { caught_up: Some(_), .. } => Self::CaughtUp,
            _ => Self::Other,
        })
    }

    /// Decodes the start of a large event. Only its metadata, its data and its link come later.
    pub(super) fn decode_start(mut start: &[u8]) -> Option<Self> {
        /// The key of field 1 with a nested message.
        const FIRST_FIELD: &[u8] = &[0x0a];
        for _ in 0..2 {
            start = start.strip_prefix(FIRST_FIELD)?;
            decode_length_delimiter(&mut start).ok()?;
        }
        let mut event = Recorded::default();
        // This fails at the field that is cut off, and keeps the fields before it.
        let _ = event.merge(start);
        let is_usable = event.properties.contains_key("created");
        is_usable.then(|| Self::Event { event: Some(Record { data: None, ..event.into() }), link: None })
    }
}

impl Record {
    pub(crate) fn is_cut(&self) -> bool {
        self.data.is_none()
    }
}

impl From<Recorded> for Record {
    fn from(mut event: Recorded) -> Self {
        let ticks = event.properties.get("created").and_then(|text| text.parse::<i64>().ok());
        Self {
            stream: String::from_utf8_lossy(&event.stream.unwrap_or_default().name).into_owned(),
            event_type: event.properties.remove("type").unwrap_or_default(),
            revision: event.revision,
            position: Position { commit: event.commit, prepare: event.prepare },
            created: ticks.and_then(|ticks| DateTime::from_timestamp_micros(ticks / 10)).unwrap_or_default(),
            data: Some(event.data),
        }
    }
}

impl Position {
    /// Returns the position of the event with this commit position.
    pub(crate) fn at(commit: u64) -> Self {
        Self { commit, prepare: commit }
    }
}

#[derive(Clone, Copy, Message)]
pub(super) struct Empty {}

/// A position in the log. A checkpoint of a scan can have the `prepare` 0, and then precedes the event at `commit`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message, Serialize, Deserialize)]
pub(crate) struct Position {
    #[prost(uint64, tag = "1")]
    pub(crate) commit: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) prepare: u64,
}

#[derive(Clone, Message)]
pub(super) struct StreamName {
    #[prost(bytes = "vec", tag = "3")]
    pub(super) name: Vec<u8>,
}

#[derive(Clone, Message)]
struct Response {
    #[prost(message, optional, tag = "1")]
    event: Option<Resolved>,
    #[prost(message, optional, tag = "3")]
    checkpoint: Option<Position>,
    #[prost(message, optional, tag = "4")]
    not_found: Option<Empty>,
    #[prost(uint64, optional, tag = "5")]
    first_revision: Option<u64>,
    #[prost(uint64, optional, tag = "6")]
    last_revision: Option<u64>,
    #[prost(message, optional, tag = "8")]
    caught_up: Option<Empty>,
}

#[derive(Clone, Message)]
struct Resolved {
    #[prost(message, optional, tag = "1")]
    event: Option<Recorded>,
    #[prost(message, optional, tag = "2")]
    link: Option<Recorded>,
}

#[derive(Clone, Message)]
struct Recorded {
    #[prost(message, optional, tag = "2")]
    stream: Option<StreamName>,
    #[prost(uint64, tag = "3")]
    revision: u64,
    #[prost(uint64, tag = "4")]
    prepare: u64,
    #[prost(uint64, tag = "5")]
    commit: u64,
    #[prost(btree_map = "string, string", tag = "6")]
    properties: BTreeMap<String, String>,
    #[prost(bytes = "bytes", tag = "8")]
    data: Bytes,
}
