use tidegate_event::{Cursor, LogRecord, Signal};

const LINE_LIMIT: usize = 2_000;
/// The limit for the bytes read from the files, and for the size of the records in memory.
const BYTE_LIMIT: usize = 256 * 1024;
/// The smallest weight of a batch, for the overhead of an intake.
const MIN_WEIGHT: usize = 1024;

/// The content of an intake.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) signals: Vec<Signal>,
    /// The number of bytes read from the files.
    pub(crate) bytes: usize,
    /// The size of the records in memory, in bytes. It is many times larger for short lines and lines with many fields.
    pub(crate) size: usize,
    /// The position in all files after this batch.
    pub(crate) cursor: Option<Cursor>,
}

impl Batch {
    pub(super) fn is_full(&self) -> bool {
        self.signals.len() >= LINE_LIMIT || self.bytes.max(self.size) >= BYTE_LIMIT
    }

    /// Returns the bytes that count towards the limit of unacknowledged intakes.
    pub(crate) fn weight(&self) -> usize {
        self.bytes.max(self.size).max(MIN_WEIGHT)
    }

    pub(super) fn push(&mut self, record: LogRecord) {
        let signal: Signal = record.into();
        self.size += signal.size_bytes();
        self.signals.push(signal);
    }
}
