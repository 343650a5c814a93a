//! The protobuf messages of `Read`. They are separate from the source's, so that an error there does not repeat here.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Flag {}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ReadRequest {
    #[prost(message, optional, tag = "1")]
    pub(super) options: Option<ReadOptions>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ReadOptions {
    #[prost(message, optional, tag = "1")]
    pub(super) stream: Option<StreamStart>,
    #[prost(message, optional, tag = "2")]
    pub(super) all: Option<LogStart>,
    #[prost(bool, tag = "3")]
    pub(super) backwards: bool,
    #[prost(bool, tag = "4")]
    pub(super) resolve_links: bool,
    #[prost(uint64, optional, tag = "5")]
    pub(super) count: Option<u64>,
    #[prost(message, optional, tag = "6")]
    pub(super) subscription: Option<Flag>,
    #[prost(message, optional, tag = "7")]
    pub(super) filter: Option<Filter>,
    #[prost(message, optional, tag = "8")]
    pub(super) no_filter: Option<Flag>,
    #[prost(message, optional, tag = "9")]
    pub(super) uuid_form: Option<Flag>,
    #[prost(message, optional, tag = "10")]
    pub(super) control: Option<Control>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct StreamStart {
    #[prost(message, optional, tag = "1")]
    pub(super) stream: Option<Identifier>,
    #[prost(uint64, optional, tag = "2")]
    pub(super) revision: Option<u64>,
    #[prost(message, optional, tag = "4")]
    pub(super) end: Option<Flag>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct LogStart {
    #[prost(message, optional, tag = "1")]
    pub(super) position: Option<Position>,
    #[prost(message, optional, tag = "3")]
    pub(super) end: Option<Flag>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Identifier {
    #[prost(string, tag = "3")]
    pub(super) name: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Position {
    #[prost(uint64, tag = "1")]
    pub(super) commit: u64,
    #[prost(uint64, tag = "2")]
    pub(super) prepare: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Filter {
    #[prost(message, optional, tag = "1")]
    pub(super) stream: Option<Expression>,
    #[prost(message, optional, tag = "2")]
    pub(super) event_type: Option<Expression>,
    #[prost(uint32, optional, tag = "3")]
    pub(super) window: Option<u32>,
    #[prost(uint32, tag = "5")]
    pub(super) multiplier: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Expression {
    #[prost(string, tag = "1")]
    pub(super) regex: String,
    #[prost(string, repeated, tag = "2")]
    pub(super) prefixes: Vec<String>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Control {
    #[prost(uint32, tag = "1")]
    pub(super) compatibility: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ReadResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) event: Option<ReadEvent>,
    #[prost(message, optional, tag = "2")]
    pub(super) confirmation: Option<Flag>,
    #[prost(message, optional, tag = "3")]
    pub(super) checkpoint: Option<Position>,
    #[prost(message, optional, tag = "4")]
    pub(super) not_found: Option<Flag>,
    #[prost(uint64, optional, tag = "5")]
    pub(super) first_revision: Option<u64>,
    #[prost(uint64, optional, tag = "6")]
    pub(super) last_revision: Option<u64>,
    #[prost(message, optional, tag = "8")]
    pub(super) caught_up: Option<Flag>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ReadEvent {
    #[prost(message, optional, tag = "1")]
    pub(super) event: Option<RecordedEvent>,
    #[prost(message, optional, tag = "2")]
    pub(super) link: Option<RecordedEvent>,
    #[prost(uint64, optional, tag = "3")]
    pub(super) commit: Option<u64>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct RecordedEvent {
    #[prost(message, optional, tag = "1")]
    pub(super) id: Option<Uuid>,
    #[prost(message, optional, tag = "2")]
    pub(super) stream: Option<Identifier>,
    #[prost(uint64, tag = "3")]
    pub(super) revision: u64,
    #[prost(uint64, tag = "4")]
    pub(super) prepare: u64,
    #[prost(uint64, tag = "5")]
    pub(super) commit: u64,
    #[prost(btree_map = "string, string", tag = "6")]
    pub(super) properties: BTreeMap<String, String>,
    #[prost(bytes = "bytes", tag = "8")]
    pub(super) data: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Uuid {
    #[prost(string, tag = "2")]
    pub(super) text: String,
}
