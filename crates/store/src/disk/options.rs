use crate::Position;

/// The minimum size of a segment, so that its header takes only a small part of it.
const MIN_SEGMENT: u64 = 2 * 1024;
/// The maximum size of a segment, so that distances in it fit into 32 bits.
const MAX_SEGMENT: u64 = 1 << 30;

/// The size limit of a log, and what happens at it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SizeLimit {
    None,
    RefuseAppends(u64),
    DropOldest(u64),
}

/// Options of a [`DiskLog`](crate::DiskLog). The default is a journal without a size limit.
#[derive(Debug, Clone)]
pub struct DiskLogOptions {
    pub(super) limit: SizeLimit,
    segment_bytes: u64,
    pub(super) cache_bytes: usize,
    pub(super) least_end: Position,
}

impl DiskLogOptions {
    /// Options of a journal without a size limit. Events are deleted only after their
    /// [`release`](crate::EventLog::release).
    pub fn new() -> Self {
        Self {
            limit: SizeLimit::None,
            segment_bytes: 16 * 1024 * 1024,
            cache_bytes: 16 * 1024 * 1024,
            least_end: Position::START,
        }
    }

    /// Options of a journal of about `max_bytes` on disk. An append beyond the limit fails with
    /// [`StoreErrorKind::Full`](crate::StoreErrorKind::Full) until readers have released events. A log without
    /// unreleased events accepts an append of any size. The files may take one segment more, since segments are deleted
    /// as a whole.
    pub fn refusing(max_bytes: u64) -> Self {
        Self { limit: SizeLimit::RefuseAppends(max_bytes), ..Self::new() }
    }

    /// Options of a bulk log of about `max_bytes` on disk. Beyond the limit it drops its oldest segments and reports
    /// their events as [lost](crate::Chunk::lost) to readers that had not read them. In a router, it first removes
    /// the events that are delivered, and then waiting samples.
    pub fn bounded(max_bytes: u64) -> Self {
        Self { limit: SizeLimit::DropOldest(max_bytes), ..Self::new() }
    }

    /// Sets the size of a segment, the unit in which disk space is reserved and freed. Default 16 MiB; at least 2 KiB,
    /// at most 1 GiB and an eighth of the size limit. A larger append gets a segment of its own.
    pub fn with_segment_bytes(mut self, bytes: u64) -> Self {
        self.segment_bytes = bytes;
        self
    }

    /// Sets how many bytes of the newest events stay in memory, measured by
    /// [`Event::size_bytes`](tidegate_event::Event::size_bytes). Readers near the end of the log then need no disk
    /// access. Default 16 MiB.
    pub fn with_cache_bytes(mut self, bytes: usize) -> Self {
        self.cache_bytes = bytes;
        self
    }

    /// Sets the lowest position at which an existing or a new log may continue. Default [`Position::START`].
    ///
    /// If log files were lost, pass the highest position that any reader has stored. Otherwise readers would skip new
    /// events that get the old positions again.
    pub fn with_least_end(mut self, end: Position) -> Self {
        self.least_end = end;
        self
    }

    /// Returns the size above which events are dropped.
    pub(super) fn drop_limit(&self) -> u64 {
        if let SizeLimit::DropOldest(bytes) = self.limit { bytes } else { u64::MAX }
    }

    pub(super) fn segment_bytes(&self) -> u64 {
        let max = match self.limit {
            SizeLimit::None => MAX_SEGMENT,
            SizeLimit::RefuseAppends(bytes) | SizeLimit::DropOldest(bytes) => bytes / 8,
        };
        self.segment_bytes.min(max).clamp(MIN_SEGMENT, MAX_SEGMENT)
    }
}

impl Default for DiskLogOptions {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_take_at_most_an_eighth_of_the_limit() {
        assert_eq!(DiskLogOptions::new().segment_bytes(), 16 * 1024 * 1024);
        assert_eq!(DiskLogOptions::bounded(1024 * 1024).segment_bytes(), 128 * 1024);
        assert_eq!(DiskLogOptions::refusing(1024).segment_bytes(), MIN_SEGMENT);
        assert_eq!(DiskLogOptions::new().with_segment_bytes(u64::MAX).segment_bytes(), MAX_SEGMENT);
    }
}
