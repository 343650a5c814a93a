//! Selects the memory figures of a server that the host source does not measure.

use chrono::{DateTime, Utc};
use tidegate_event::internal::system;

use super::{Freshness, Selection, evidence};
use crate::machine::{ServerMemory, Usage};

const KIND: &str = "memory-usage";
/// The share by which two totals of the same memory can differ.
const TOLERANCE: f64 = 0.1;
/// The share of the memory by which the server's usage can be below that of the host source, and still confirm it.
const AGREEMENT: f64 = 0.02;
/// The share of a machine's memory that Kurrent recommends as the heap limit.
const RECOMMENDED_HEAP: std::ops::Range<f64> = 0.595..0.605;
/// The same, if it was computed from the advertised memory. The kernel reports a few percent less.
const NOMINAL_HEAP: std::ops::Range<f64> = 0.595..0.65;
/// The bytes to which the kernel rounds a limit.
const PAGE: f64 = 4096.0;

/// The memory as the host source measures it.
#[derive(Debug, Default)]
pub(super) struct Memory {
    pub(super) total: Option<f64>,
    pub(super) used: Freshness,
    /// The used bytes, until they are compared with the server's figures.
    new_used: Option<f64>,
    /// Whether the server's process was larger than all used memory, because it includes mapped files.
    has_mapped_files: bool,
    /// Whether the server's figures have replaced it since its last measurement.
    is_replaced: bool,
}

impl Memory {
    pub(super) fn observe(&mut self, used: f64, now: DateTime<Utc>) {
        self.used.renew(now);
        self.new_used = Some(used);
    }

    pub(super) fn select(&mut self, server: &ServerMemory, selection: &mut Selection<'_>) {
        if let Some((used, process)) = self.new_used.take().zip(server.process) {
            self.has_mapped_files = process.used > used + process.size * TOLERANCE;
        }
        let total = self.total.or_else(|| evidence(selection.issue(KIND, None)?, system::MEMORY_TOTAL));
        let differs = |size: f64| total.is_some_and(|total| (size - total).abs() > total * TOLERANCE);
        let is_heap_only = server.is_limit_assumed && has_own_heap_limit(server, total);
        let is_limited = server.is_limited && !is_heap_only;
        let is_alone = total.is_none() && !selection.is_waiting && !server.is_limit_assumed;
        let is_container = is_limited && server.process.is_some_and(|process| is_alone || differs(process.size));
        let is_larger = !is_limited && server.heap_limit > total && server.heap_limit.is_some_and(differs);
        // With its own heap limit, the size of the container that it resembles is the best estimate of the machine's.
        let estimate = server.process.filter(|_| server.is_limited && is_heap_only).map(|process| process.size);
        let with_size = |size: f64| server.free.map(|free| Usage { used: (size - free).max(0.0), size });
        let larger = estimate.map_or(server.usage, with_size);
        let has_container = select_part(ServerMemory::CONTAINER, server.process, is_container, server, selection);
        let has_part = select_part(ServerMemory::MACHINE, larger, is_larger, server, selection) || has_container;
        if selection.is_waiting || is_larger || selection.is_current(&self.used) {
            self.is_replaced = false;
            return;
        }
        // The host source's total is more reliable than a configured one, and newer servers report none.
        let machine = total
            .or(estimate)
            .and_then(with_size)
            .filter(|usage| usage.used > 0.0 && (has_part || !is_limited || self.has_mapped_files));
        let own = server.usage.filter(|_| !has_part && is_limited == server.is_limited);
        if let Some(usage) = machine.or(own) {
            self.replace(usage, selection);
        }
    }

    /// Uses the server's figures for the node, unless they would resolve a problem that they have never shown.
    ///
    /// The host source may have measured other memory, such as a container's.
    fn replace(&mut self, usage: Usage, selection: &mut Selection<'_>) {
        let reported = selection
            .issue(KIND, None)
            .and_then(|issue| Some(evidence(issue, system::MEMORY_USED)? / evidence(issue, system::MEMORY_TOTAL)?));
        self.is_replaced |= reported.is_none_or(|share| usage.used / usage.size >= share - AGREEMENT);
        add(selection, None, self.is_replaced.then_some(usage));
    }
}

/// Measures a part while it is needed or has an open issue. Returns whether it does.
fn select_part(
    part: &str,
    usage: Option<Usage>,
    is_needed: bool,
    server: &ServerMemory,
    selection: &mut Selection<'_>,
) -> bool {
    let is_open = selection.issue(KIND, Some(part)).is_some();
    if is_open && usage.is_none() && server.heap_limit.is_some() {
        selection.end(part, "The limit is no longer known. To monitor this memory, set `physical_memory`.");
        return false;
    }
    let is_measured = is_needed || is_open;
    add(selection, Some(part), usage.filter(|_| is_measured));
    is_measured
}

/// Returns whether the heap limit was configured, and is not derived from a container's limit. The server reports both alike.
///
/// People choose round numbers, so the round one of the two limits is the configured one. In doubt, it is the container's.
fn has_own_heap_limit(server: &ServerMemory, total: Option<f64>) -> bool {
    let Some((heap, container)) = server.heap_limit.zip(server.process) else { return false };
    // A smaller total is the limit of the host source itself.
    let total = total.filter(|total| *total >= heap);
    let is_multiple = |bytes: f64, unit: f64| (bytes - (bytes / unit).round() * unit).abs() <= PAGE;
    let units = [Some(1e6), Some(1024.0 * 1024.0), total.map(|total| total / 100.0)];
    let is_round = |bytes| units.into_iter().flatten().any(|unit| is_multiple(bytes, unit));
    match total.map(|total| heap / total) {
        Some(share) if is_round(container.size) => RECOMMENDED_HEAP.contains(&share),
        Some(share) => NOMINAL_HEAP.contains(&share) || is_round(heap),
        // Any heap limit can be a percentage of the unknown total.
        None => !is_round(container.size),
    }
}

fn add(selection: &mut Selection<'_>, part: Option<&str>, usage: Option<Usage>) {
    let Some(usage) = usage else { return };
    for (name, bytes) in [
        (system::MEMORY_TOTAL, usage.size),
        (system::MEMORY_USED, usage.used),
        ("system.memory.available", usage.free()),
    ] {
        selection.add(name, part, bytes, "By");
    }
}
