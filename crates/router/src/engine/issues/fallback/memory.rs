//! Selects the memory figures of a server that the host source does not measure.

use tidegate_detect::internal::{ServerMemory, Usage};

use super::{Freshness, Selection, evidence};

const KIND: &str = "memory-usage";
pub(super) const TOTAL: &str = "system.memory.total";
pub(super) const USED: &str = "system.memory.used";
/// The share by which two totals of the same memory can differ.
const TOLERANCE: f64 = 0.1;
/// The share of a machine's memory that Kurrent recommends as the heap limit.
const RECOMMENDED_HEAP: std::ops::Range<f64> = 0.595..0.605;

/// The memory as the host source measures it.
#[derive(Default)]
pub(super) struct Memory {
    pub(super) total: Option<f64>,
    pub(super) used: Freshness,
}

impl Memory {
    pub(super) fn select(&self, server: &ServerMemory, selection: &mut Selection<'_>) {
        let total = self.total.or_else(|| evidence(selection.issue(KIND, None)?, TOTAL));
        let differs = |size: f64| total.is_some_and(|total| (size - total).abs() > total * TOLERANCE);
        // To the server, that heap limit looks like a container with 80 % of the machine.
        let has_usual_heap =
            server.heap_limit.zip(total).is_some_and(|(heap, total)| RECOMMENDED_HEAP.contains(&(heap / total)));
        let is_limited = server.is_limited && !(server.is_limit_assumed && has_usual_heap);
        let is_alone = total.is_none() && !selection.is_waiting && !server.is_limit_assumed;
        let is_container = is_limited && server.process.is_some_and(|process| is_alone || differs(process.size));
        let is_larger = !server.is_limited && server.heap_limit > total && server.heap_limit.is_some_and(differs);
        let mut has_part = false;
        for (part, usage, is_needed) in
            [(ServerMemory::CONTAINER, server.process, is_container), (ServerMemory::MACHINE, server.usage, is_larger)]
        {
            // An open issue is measured until it closes.
            let is_open = selection.issue(KIND, Some(part)).is_some();
            if is_open && usage.is_none() && server.heap_limit.is_some() {
                selection.end(part, "The limit is no longer known. To monitor this memory, set `physical_memory`.");
            } else if is_needed || is_open {
                add(selection, Some(part), usage);
                has_part = true;
            }
        }
        if selection.is_waiting || is_larger || self.used.is_current(selection.now) {
            return;
        }
        // The host source's total is more reliable than a configured one, and newer servers report none.
        let machine = total.zip(server.free).map(|(size, free)| Usage { used: size - free, size });
        let machine = machine.filter(|usage| usage.used >= 0.0 && (has_part || !is_limited));
        add(selection, None, machine.or(server.usage.filter(|_| !has_part)));
    }
}

fn add(selection: &mut Selection<'_>, part: Option<&str>, usage: Option<Usage>) {
    let Some(usage) = usage else { return };
    for (name, bytes) in [(TOTAL, usage.size), (USED, usage.used), ("system.memory.available", usage.free())] {
        selection.add(name, part, bytes, "By");
    }
}
