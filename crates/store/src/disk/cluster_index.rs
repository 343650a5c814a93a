//! Locates the events of each cluster in a segment, so that a reader of some clusters reads only their part of a backlog.

use std::collections::HashMap;

use crc32c::{crc32c, crc32c_append};
use tidegate_event::Name;

use super::batch::{LENGTH, encoded_events};
use super::decode::peek;
use super::frame::HEADER;
use super::spans::{Span, Spans};
use super::view::FrameStart;

/// Consecutive events of one cluster in a frame.
#[derive(Debug, Clone, Copy)]
pub(super) struct Run {
    /// The number of its first event.
    pub(super) first: u64,
    pub(super) offset: u64,
    pub(super) length: usize,
    /// The frame's checksum cannot verify a part of it.
    pub(super) checksum: u32,
    count: u16,
}

impl Run {
    pub(super) fn after(&self) -> u64 {
        self.first + u64::from(self.count)
    }
}

#[derive(Debug)]
pub(super) struct ClusterIndex {
    /// The first frame that it does not cover.
    pub(super) end: FrameStart,
    /// The runs by the name of their cluster, which is empty for events in another form.
    runs: HashMap<Box<[u8]>, Vec<Run>>,
}

impl ClusterIndex {
    pub(super) fn new(start: FrameStart) -> Self {
        Self { end: start, runs: HashMap::new() }
    }

    /// Adds the spans from its end on. It stops at lost or damaged events, which only a sequential read reports.
    pub(super) fn extend(&mut self, mut spans: Spans<'_>) {
        loop {
            match spans.advance() {
                Ok(Some(Span::Stored(offset, header))) => {
                    let Ok(contents) = spans.contents(offset, &header) else { return };
                    if self.add_frame(offset + HEADER as u64, header.first, header.count, contents).is_none() {
                        return;
                    }
                }
                Ok(Some(Span::Removed(_))) => {}
                Ok(Some(Span::Lost(_)) | None) | Err(_) => return,
            }
            self.end = spans.next;
        }
    }

    fn add_frame(&mut self, offset: u64, first: u64, count: u16, contents: &[u8]) -> Option<()> {
        let (mut start, events) = encoded_events(contents, count)?;
        let mut runs: Vec<(Option<&[u8]>, Run)> = Vec::new();
        for (event, number) in events.zip(first..) {
            let event = event?;
            let cluster = peek(event).map_or(Some(&[][..]), |(_, cluster)| cluster);
            let bytes = contents.get(start..start + LENGTH + event.len())?;
            if let Some((_, run)) = runs.last_mut().filter(|(last, _)| *last == cluster) {
                (run.length, run.count) = (run.length + bytes.len(), run.count + 1);
                run.checksum = crc32c_append(run.checksum, bytes);
            } else {
                let (offset, length) = (offset + start as u64, bytes.len());
                runs.push((cluster, Run { first: number, offset, length, checksum: crc32c(bytes), count: 1 }));
            }
            start += bytes.len();
        }
        for (cluster, run) in runs.into_iter().filter_map(|(cluster, run)| Some((cluster?, run))) {
            match self.runs.get_mut(cluster) {
                Some(runs) => runs.push(run),
                None => _ = self.runs.insert(cluster.into(), vec![run]),
            }
        }
        Some(())
    }

    /// Returns the runs of these clusters, and those in another form, that end after event number `from`.
    pub(super) fn runs(&self, clusters: &[Name], from: u64) -> Vec<Run> {
        let names = clusters.iter().map(|name| name.as_bytes()).filter(|name| !name.is_empty()).chain([&[][..]]);
        let mut found = Vec::new();
        for runs in names.filter_map(|name| self.runs.get(name)) {
            found.extend_from_slice(&runs[runs.partition_point(|run| run.after() <= from)..]);
        }
        found.sort_by_key(|run| run.first);
        found
    }
}
