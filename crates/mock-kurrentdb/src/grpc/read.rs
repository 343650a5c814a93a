//! Selects the events of a read or a subscription.

use super::messages::{
    Expression, Flag, Identifier, Position, ReadEvent, ReadOptions, ReadResponse, RecordedEvent, Uuid,
};
use crate::streams::{ALL, Event, Streams};

/// The gRPC status, the exception and the message.
#[derive(Debug, Clone, Copy)]
pub(super) struct Refusal(pub(super) &'static str, pub(super) &'static str, pub(super) &'static str);

pub(super) const OK: Refusal = Refusal("0", "", "");
const INVALID_POSITION: Refusal = Refusal("2", "", "Unexpected ReadAllResult: InvalidPosition");
const INVALID_START: Refusal = Refusal("3", "", "Trying to read from an invalid position.");
pub(super) const INVALID: Refusal = Refusal("3", "", "The request is invalid.");
pub(super) const DENIED: Refusal = Refusal("7", "access-denied", "Access Denied");
const DELETED: Refusal = Refusal("9", "stream-deleted", "The event stream is deleted.");
pub(super) const UNIMPLEMENTED: Refusal = Refusal("12", "", "The mock does not support this request.");
pub(super) const NOT_READY: Refusal = Refusal("14", "", "Server Is Not Ready");
pub(super) const UNAUTHENTICATED: Refusal = Refusal("16", "", "Unauthenticated");

/// The only supported regular expression. It excludes system events.
const NO_DOLLAR: &str = "^[^$]";

pub(super) struct Reader {
    options: ReadOptions,
    name: String,
    /// The index of the next event in the log.
    next: usize,
    is_confirmed: bool,
    pub(super) is_live: bool,
}

impl Reader {
    pub(super) fn new(options: ReadOptions, streams: &Streams) -> Result<Self, Refusal> {
        let ReadOptions { stream, all, count, subscription, filter, no_filter, uuid_form, .. } = &options;
        let has_choices = count.is_some() != subscription.is_some() && filter.is_some() != no_filter.is_some();
        let lacks_multiplier = subscription.is_some() && filter.as_ref().is_some_and(|filter| filter.multiplier == 0);
        if uuid_form.is_none() || !has_choices || lacks_multiplier || (stream.is_some() && filter.is_some()) {
            return Err(INVALID);
        }
        let mut expressions = filter.iter().flat_map(|filter| filter.stream.iter().chain(&filter.event_type));
        if expressions.any(|one| !matches!(&*one.regex, "" | NO_DOLLAR)) || (stream.is_some() && subscription.is_some())
        {
            return Err(UNIMPLEMENTED);
        }
        // The mock has no secondary indexes.
        let mut prefixes = filter.iter().flat_map(|filter| &filter.stream).flat_map(|one| &one.prefixes);
        if prefixes.any(|prefix| prefix.starts_with("$idx-")) {
            return Err(INVALID);
        }
        let name = stream.as_ref().and_then(|start| start.stream.clone()).map_or(ALL.to_owned(), |stream| stream.name);
        if streams.denied.contains(&name) {
            return Err(DENIED);
        }
        if streams.by_name.get(&name).is_some_and(|stream| stream.has_tombstone) {
            return Err(DELETED);
        }
        let start = all.clone().unwrap_or_default();
        let Position { commit, prepare } = start.position.unwrap_or_default();
        let next = match streams.log.binary_search_by_key(&commit, |event| event.position) {
            _ if start.end.is_some() => streams.log.len(),
            // A subscription begins after its start.
            Ok(index) => index + usize::from(subscription.is_some() && prepare >= commit),
            Err(index) if commit == 0 || index == streams.log.len() => index,
            Err(_) if subscription.is_some() => return Err(INVALID_START),
            Err(_) => return Err(INVALID_POSITION),
        };
        Ok(Self { options, name, next, is_confirmed: false, is_live: false })
    }

    pub(super) fn is_subscription(&self) -> bool {
        self.options.subscription.is_some()
    }

    /// Returns all messages of a read, or those of one window of a subscription.
    pub(super) fn next_page(&mut self, streams: &mut Streams) -> Vec<ReadResponse> {
        if self.is_subscription() {
            return self.next_window(streams);
        }
        if self.options.stream.is_some() {
            return self.read_stream(streams);
        }
        let (before, after) = streams.log.split_at(self.next.min(streams.log.len()));
        if self.options.backwards {
            self.select(before.iter().rev(), streams)
        } else {
            self.select(after.iter(), streams)
        }
    }

    fn next_window(&mut self, streams: &mut Streams) -> Vec<ReadResponse> {
        let mut messages = Vec::new();
        if !std::mem::replace(&mut self.is_confirmed, true) {
            messages.push(ReadResponse { confirmation: Some(Flag {}), ..ReadResponse::default() });
        }
        let size = self.options.filter.as_ref().and_then(|filter| filter.window).unwrap_or(32) as usize;
        let window = streams.log.get(self.next..).and_then(|rest| rest.chunks(size.max(1)).next()).unwrap_or_default();
        messages.extend(self.select(window.iter(), streams));
        if let Some(first) = window.first().filter(|_| self.options.filter.is_some()) {
            // The server reports the last match, or else the start of the window.
            let matched = window.iter().rfind(|event| self.passes(event)).map(|event| event.position);
            let position = Position { commit: matched.unwrap_or(first.position), prepare: matched.unwrap_or(0) };
            messages.push(ReadResponse { checkpoint: Some(position), ..ReadResponse::default() });
        }
        self.next += window.len();
        streams.scanned += window.len();
        if self.next >= streams.log.len() && !std::mem::replace(&mut self.is_live, true) {
            messages.push(ReadResponse { caught_up: Some(Flag {}), ..ReadResponse::default() });
        }
        messages
    }

    fn read_stream(&self, streams: &Streams) -> Vec<ReadResponse> {
        let Some((stream, last)) = streams.by_name.get(&self.name).and_then(|stream| Some((stream, stream.last()?)))
        else {
            return vec![ReadResponse { not_found: Some(Flag {}), ..ReadResponse::default() }];
        };
        let start = self.options.stream.clone().unwrap_or_default();
        let from = if start.end.is_some() { u64::MAX } else { start.revision.unwrap_or(0) };
        let event = |(_, index): (&u64, &usize)| &streams.log[*index];
        let mut messages = if self.options.backwards {
            let events = stream.events.range(..=from).rev().take_while(|(revision, _)| **revision >= stream.first);
            self.select(events.map(event), streams)
        } else {
            self.select(stream.events.range(from.max(stream.first)..).map(event), streams)
        };
        if self.options.control.as_ref().is_some_and(|control| control.compatibility >= 1) {
            if !self.options.backwards && (from < stream.first || from > last) {
                let first = from.max(stream.first).min(last + 1);
                messages.insert(0, ReadResponse { first_revision: Some(first), ..ReadResponse::default() });
            }
            messages.push(ReadResponse { last_revision: Some(last), ..ReadResponse::default() });
        }
        messages
    }

    fn select<'a>(&self, events: impl Iterator<Item = &'a Event>, streams: &Streams) -> Vec<ReadResponse> {
        let message = |entry: &Event| {
            let is_resolved = self.options.resolve_links && entry.is_link();
            let (event, link) = if is_resolved { (streams.target(entry), Some(entry)) } else { (Some(entry), None) };
            let event = ReadEvent { event: event.map(encode), link: link.map(encode), commit: Some(entry.position) };
            ReadResponse { event: Some(event), ..ReadResponse::default() }
        };
        let count = self.options.count.and_then(|count| count.try_into().ok()).unwrap_or(usize::MAX);
        events.filter(|event| self.passes(event)).take(count).map(message).collect()
    }

    fn passes(&self, event: &Event) -> bool {
        let matches = |expression: &Expression, text: &str| match &*expression.regex {
            "" => expression.prefixes.iter().any(|prefix| text.starts_with(prefix)),
            _ => !text.starts_with('$'),
        };
        self.options.filter.as_ref().is_none_or(|filter| {
            filter.stream.iter().all(|one| matches(one, &event.stream))
                && filter.event_type.iter().all(|one| matches(one, &event.kind))
        })
    }
}

fn encode(event: &Event) -> RecordedEvent {
    let created = (event.created.timestamp_micros() * 10).to_string();
    let properties = [("type", &*event.kind), ("created", &created), ("content-type", "application/json")];
    RecordedEvent {
        id: Some(Uuid { text: format!("00000000-0000-4000-8000-{:012x}", event.position) }),
        stream: Some(Identifier { name: event.stream.clone() }),
        revision: event.revision,
        prepare: event.position,
        commit: event.position,
        properties: properties.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        data: event.data.clone(),
    }
}
