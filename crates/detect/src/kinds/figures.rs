//! The measurements behind the figures of a cluster, such as its write rate.

use chrono::{DateTime, Utc};
use tidegate_event::Sample;
use tidegate_event::internal::system;

use super::metrics::MAINTENANCE;

/// The positions in one chunk of the log.
const CHUNK: u64 = 256 << 20;

/// The meaning of a sample for the figures of its cluster.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum FigureInput {
    /// The events that a node has written since its start.
    WrittenEvents(f64),
    /// The hits of the stream cache since the start.
    CacheHits(f64),
    /// The misses of the stream cache since the start.
    CacheMisses(f64),
    /// The used share of the CPU.
    CpuUsage(f64),
    /// The size of a volume in bytes.
    VolumeSize(f64),
    /// The used bytes of a volume.
    VolumeUsed(f64),
    /// The expiry of the certificate, if the node has one.
    Certificate(Option<DateTime<Utc>>),
    /// The expiry of the license, if it has one.
    License(Option<DateTime<Utc>>),
    /// Whether a scavenge is running.
    Scavenge(bool),
}

impl FigureInput {
    /// Classifies a sample; `None` if no figure needs it.
    #[inline]
    pub fn of(sample: &Sample) -> Option<Self> {
        let value = sample.value();
        let label = |name: &str| sample.labels.value(name).map(|text| &**text);
        Some(match &*sample.name {
            "kurrentdb.io_events" if label("activity") == Some("written") => Self::WrittenEvents(value),
            "kurrentdb.cache_hits_misses" if label("cache") == Some("stream-info") => match label("kind")? {
                "hits" => Self::CacheHits(value),
                "misses" => Self::CacheMisses(value),
                _ => return None,
            },
            "kurrentdb.sys_cpu" => Self::CpuUsage((value / 100.0).clamp(0.0, 1.0)),
            system::VOLUME_SIZE => Self::VolumeSize(value),
            system::VOLUME_USED => Self::VolumeUsed(value),
            "kurrentdb.certificate.not_after" => Self::Certificate(date(value)),
            "kurrentdb.certificate.count" => Self::Certificate(None),
            "kurrentdb.license.not_after" => Self::License(date(value)),
            "kurrentdb.license.has_expiry" => Self::License(None),
            MAINTENANCE if label("task") == Some("scavenge") => Self::Scavenge(value > 0.0),
            _ => return None,
        })
    }
}

/// Estimates the bytes between two positions of the log that a scavenge has skipped by completing the chunk.
///
/// That is the rest of the chunk, if it is far above both the `expected` growth and the bytes in the next chunk.
pub fn skipped_bytes(from: u64, to: u64, expected: f64) -> u64 {
    let rest = CHUNK - from % CHUNK;
    let after = to.saturating_sub(from).checked_sub(rest);
    if after.is_some_and(|after| rest as f64 > 10.0 * expected.max(after as f64)) { rest } else { 0 }
}

#[expect(clippy::cast_possible_truncation, reason = "the cast saturates, and such a date is rejected")]
fn date(seconds: f64) -> Option<DateTime<Utc>> {
    DateTime::from_timestamp(seconds as i64, 0)
}
