//! Infers from memory sizes whether a server or its host source runs in a container. Neither of them reports that.
//!
//! `total` is always the host source's total in bytes; `None` if it is unknown.

use std::ops::Range;

use crate::machine::ServerMemory;
use crate::machine::fallback::Host;

/// The share of a machine's memory that Kurrent recommends as the heap limit.
const RECOMMENDED_HEAP: Range<f64> = 0.595..0.605;
/// The recommended share, if it was computed from the machine's advertised memory. The kernel reports a few percent less.
const NOMINAL_HEAP: Range<f64> = 0.595..0.65;
/// The bytes to which the kernel rounds a limit.
const PAGE: f64 = 4096.0;

/// The limit of the server's memory.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Limit {
    /// The server's values show no limit.
    None,
    /// Someone has set a heap limit. Up to 25.0, the server then looks as if it ran in a container of `apparent_size` bytes.
    HeapOnly { apparent_size: f64 },
    /// The server runs in a container with a memory limit.
    Container,
}

/// How the memory of the server relates to that of the host source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Both have the same memory, or nothing shows a difference.
    Same,
    /// The server has a container of another size than the host source's total.
    ServerInContainer,
    /// The host source measures only its own container, which is smaller than the server's heap limit.
    HostSourceInContainer,
}

impl Limit {
    pub(super) fn of(server: &ServerMemory, total: Option<f64>) -> Self {
        match (server.heap_limit, server.process) {
            _ if !server.is_limited => Self::None,
            // With `physical_memory`, the user has stated the size of the container.
            _ if !server.is_limit_assumed => Self::Container,
            (Some(heap), Some(process)) if is_heap_configured(heap, process.size, total) => {
                Self::HeapOnly { apparent_size: process.size }
            }
            _ => Self::Container,
        }
    }

    /// Returns the best estimate of the machine's memory, if the server's own total is no use for that.
    pub(super) fn estimated_total(self) -> Option<f64> {
        match self {
            Self::HeapOnly { apparent_size } => Some(apparent_size),
            Self::None | Self::Container => None,
        }
    }
}

impl Layout {
    pub(super) fn of(server: &ServerMemory, limit: Limit, total: Option<f64>, host: Host) -> Self {
        let differs = |size: f64, total: f64| (size - total).abs() > total * ServerMemory::TOLERANCE;
        match (limit, server.process, total) {
            (Limit::Container, Some(container), Some(total)) if differs(container.size, total) => {
                Self::ServerInContainer
            }
            // A container from `physical_memory` gets its part early, so that a late host source does not move its issue.
            (Limit::Container, Some(_), None) if host != Host::Awaited && !server.is_limit_assumed => {
                Self::ServerInContainer
            }
            (Limit::None | Limit::HeapOnly { .. }, _, Some(total))
                if server.heap_limit.is_some_and(|heap| heap > total && differs(heap, total)) =>
            {
                Self::HostSourceInContainer
            }
            _ => Self::Same,
        }
    }
}

/// Returns whether the heap limit was configured, and is not 75 % of a container's limit. The server reports both alike.
///
/// A heap limit at the recommended share of the total counts as configured. Otherwise the round size is the configured one,
/// because people choose round numbers. If both sizes are round, the container counts. A size is round if it is a whole
/// number of MB, of MiB, or of percent of the total.
fn is_heap_configured(heap: f64, container: f64, total: Option<f64>) -> bool {
    // A smaller total is the limit of the host source itself, so the machine's is unknown.
    let total = total.filter(|total| *total >= heap);
    let is_multiple = |bytes: f64, unit: f64| (bytes - (bytes / unit).round() * unit).abs() <= PAGE;
    let units = [Some(1e6), Some(1024.0 * 1024.0), total.map(|total| total / 100.0)];
    let is_round = |bytes| units.into_iter().flatten().any(|unit| is_multiple(bytes, unit));
    match total {
        Some(total) if is_round(container) => RECOMMENDED_HEAP.contains(&(heap / total)),
        Some(total) => NOMINAL_HEAP.contains(&(heap / total)) || is_round(heap),
        // Any heap limit can be a percentage of the unknown total.
        None => !is_round(container),
    }
}
