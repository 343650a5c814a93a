//! The requests, with only the fields of `ReadReq` that they need.

use bytes::Bytes;
use prost::Message;

use super::response::{Empty, Position, StreamName};

/// The number of events between two checkpoints of a scan. A cancelled scan repeats up to twice as many.
const WINDOW: u32 = 1_000;

pub(crate) enum Read<'a> {
    /// The last event of a stream.
    Last(&'a str),
    /// Events from a revision on, with resolved links, and then the last revision.
    Forwards { stream: &'a str, from: u64, count: u64 },
    /// Events from a revision backwards, with resolved links.
    Backwards { stream: &'a str, from: u64, count: u64 },
    /// The event of the log at a position, or else the next one.
    At(Position),
    /// Events of the log before a position, the latest first.
    Before(Position, u64),
    /// The last event of the log.
    LastOfAll,
    /// A subscription to the log after a position. A filtered read would return no position at its deadline.
    Scan(Position, &'a Filter),
}

/// The server's filter on the log.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Filter {
    NoSystemTypes,
    StreamPrefixes(Vec<String>),
    TypePrefixes(Vec<String>),
}

impl Read<'_> {
    /// Returns the body of the request.
    pub(crate) fn encode(&self) -> Bytes {
        let message = Request { options: Some(self.options()) }.encode_to_vec();
        let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
        [&[0], &length.to_be_bytes()[..], &message].concat().into()
    }

    fn options(&self) -> Options {
        let set = Some(Empty {});
        let name = |stream: &str| Some(StreamName { name: stream.as_bytes().to_vec() });
        let common = Options { no_filter: set, uuid: Some(UuidForm { text: set }), ..Options::default() };
        let last = Options { is_backwards: true, count: Some(1), ..common.clone() };
        match *self {
            Self::Last(stream) => {
                Options { stream: Some(InStream { name: name(stream), revision: None, end: set }), ..last }
            }
            Self::LastOfAll => Options { all: Some(InAll { position: None, start: None, end: set }), ..last },
            Self::Forwards { stream, from, count } => Options {
                stream: Some(InStream { name: name(stream), revision: Some(from), end: None }),
                resolves_links: true,
                count: Some(count),
                control: Some(Control { compatibility: 1 }),
                ..common
            },
            Self::Backwards { stream, from, count } => {
                Options { is_backwards: true, control: None, ..Self::Forwards { stream, from, count }.options() }
            }
            Self::At(position) => Options {
                all: Some(InAll { position: Some(position), start: None, end: None }),
                count: Some(1),
                ..common
            },
            Self::Before(position, count) => {
                Options { is_backwards: true, count: Some(count), ..Self::At(position).options() }
            }
            Self::Scan(after, filter) => {
                let position = Some(after).filter(|after| after.commit > 0);
                let all = InAll { position, start: set.filter(|_| position.is_none()), end: None };
                Options { all: Some(all), subscription: set, filter: Some(filter.options()), no_filter: None, ..common }
            }
        }
    }
}

impl Filter {
    fn options(&self) -> FilterOptions {
        let any_of = |prefixes: &[String]| Some(Expression { regex: String::new(), prefixes: prefixes.to_vec() });
        let (stream, event_type) = match self {
            Self::NoSystemTypes => (None, Some(Expression { regex: "^[^$]".to_owned(), prefixes: Vec::new() })),
            Self::StreamPrefixes(prefixes) => (any_of(prefixes), None),
            Self::TypePrefixes(prefixes) => (None, any_of(prefixes)),
        };
        FilterOptions { stream, event_type, window: WINDOW, windows_per_checkpoint: 1 }
    }
}

#[derive(Clone, Message)]
struct Request {
    #[prost(message, optional, tag = "1")]
    options: Option<Options>,
}

#[derive(Clone, Message)]
struct Options {
    #[prost(message, optional, tag = "1")]
    stream: Option<InStream>,
    #[prost(message, optional, tag = "2")]
    all: Option<InAll>,
    #[prost(bool, tag = "3")]
    is_backwards: bool,
    #[prost(bool, tag = "4")]
    resolves_links: bool,
    #[prost(uint64, optional, tag = "5")]
    count: Option<u64>,
    #[prost(message, optional, tag = "6")]
    subscription: Option<Empty>,
    #[prost(message, optional, tag = "7")]
    filter: Option<FilterOptions>,
    #[prost(message, optional, tag = "8")]
    no_filter: Option<Empty>,
    #[prost(message, optional, tag = "9")]
    uuid: Option<UuidForm>,
    #[prost(message, optional, tag = "10")]
    control: Option<Control>,
}

#[derive(Clone, Message)]
struct InStream {
    #[prost(message, optional, tag = "1")]
    name: Option<StreamName>,
    #[prost(uint64, optional, tag = "2")]
    revision: Option<u64>,
    #[prost(message, optional, tag = "4")]
    end: Option<Empty>,
}

#[derive(Clone, Message)]
struct InAll {
    #[prost(message, optional, tag = "1")]
    position: Option<Position>,
    #[prost(message, optional, tag = "2")]
    start: Option<Empty>,
    #[prost(message, optional, tag = "3")]
    end: Option<Empty>,
}

#[derive(Clone, Message)]
struct FilterOptions {
    #[prost(message, optional, tag = "1")]
    stream: Option<Expression>,
    #[prost(message, optional, tag = "2")]
    event_type: Option<Expression>,
    #[prost(uint32, tag = "3")]
    window: u32,
    #[prost(uint32, tag = "5")]
    windows_per_checkpoint: u32,
}

#[derive(Clone, Message)]
struct Expression {
    #[prost(string, tag = "1")]
    regex: String,
    #[prost(string, repeated, tag = "2")]
    prefixes: Vec<String>,
}

#[derive(Clone, Message)]
struct UuidForm {
    #[prost(message, optional, tag = "2")]
    text: Option<Empty>,
}

#[derive(Clone, Message)]
struct Control {
    #[prost(uint32, tag = "1")]
    compatibility: u32,
}
