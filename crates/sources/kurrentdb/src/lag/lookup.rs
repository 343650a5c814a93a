//! Reads the events at and before a checkpoint. Consumers with the same position share these reads.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use tidegate_event::Name;

use super::Consumer;
use crate::grpc::{Connection, Item, Position, Read, ReadError, Record};

/// The most events before a checkpoint that are read, and the most bytes of their data.
const EVENTS: u64 = 1_000;
const BYTES: usize = 8 << 20;
/// The number of results that are kept for other consumers.
const KEPT: usize = 16;

/// Events with their positions in the consumer's stream, the latest first.
pub(super) type Events = Arc<[(u64, Record)]>;

pub(super) struct Lookup<'a> {
    connection: &'a Connection,
    /// By stream, position and count.
    results: VecDeque<((Name, u64, u64), Events)>,
}

impl<'a> Lookup<'a> {
    pub(super) fn new(connection: &'a Connection) -> Self {
        Self { connection, results: VecDeque::new() }
    }

    /// Returns the event at a position; none if it was deleted.
    pub(super) async fn at(&mut self, consumer: &Consumer, position: u64) -> Result<Events, ReadError> {
        let events = self.get(consumer, position, 1).await?;
        Ok(if events.iter().all(|(found, _)| *found == position) { events } else { Arc::new([]) })
    }

    /// Returns the last events before a position. It has no filter, because a filtered read can scan the whole log.
    pub(super) async fn before(&mut self, consumer: &Consumer, position: u64) -> Result<Events, ReadError> {
        self.get(consumer, position, EVENTS).await
    }

    async fn get(&mut self, consumer: &Consumer, position: u64, count: u64) -> Result<Events, ReadError> {
        let key = (consumer.stream.clone(), position, count);
        if let Some((_, events)) = self.results.iter().find(|(known, _)| *known == key) {
            return Ok(Arc::clone(events));
        }
        let events = self.read(consumer, position, count).await?;
        self.results.push_front((key, Arc::clone(&events)));
        self.results.truncate(KEPT);
        Ok(events)
    }

    async fn read(&self, consumer: &Consumer, from: u64, count: u64) -> Result<Events, ReadError> {
        let read = match count {
            _ if !consumer.reads_all() => Read::Backwards { stream: &consumer.stream, from, count },
            1 => Read::At(Position::at(from)),
            _ => Read::Before(Position::at(from), count),
        };
        let mut call = self.connection.read(&read).await?;
        let (mut events, mut bytes) = (Vec::<(u64, Record)>::new(), 0);
        while bytes < BYTES
            && let Some(item) = call.next().await?
        {
            let Item::Event { event: Some(mut event), link } = item else { continue };
            // The link of a large event is cut off.
            let entry = link.iter().chain([&event]).find(|record| *record.stream == *consumer.stream);
            let next = events.last().map_or(from, |(last, _)| last.saturating_sub(1));
            let position =
                if consumer.reads_all() { event.position.commit } else { entry.map_or(next, |entry| entry.revision) };
            bytes += event.data.take().as_ref().map_or(BYTES / 4, Bytes::len);
            events.push((position, event));
        }
        Ok(events.into())
    }
}
