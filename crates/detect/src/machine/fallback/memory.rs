//! Selects the memory figures of a server that the host source does not measure.
//!
//! A node has one `memory-usage` issue for the memory that its host source measures. If the server has other memory, that is an
//! additional *part* of the node, with its own issue.
//!
//! | the server runs | the host source runs | [`Layout`] | additional part | figure of the node while the host source is down |
//! |---|---|---|---|---|
//! | on the machine | on the machine | `Same` | none | the machine's |
//! | in a container | in that container, or one of its size | `Same` | none | the server's own |
//! | in a container | on the machine | `ServerInContainer` | `container` | the machine's |
//! | on the machine | in a smaller container | `HostSourceInContainer` | `machine` | none |
//!
//! *The machine's* figure is the host source's total minus the free memory that the server reports. *The server's own* is
//! [`ServerMemory::usage`], which counts for a node without a host source. [`Memory::replacement`] has the exceptions.
//!
//! The node has no figure if the server showed full memory while the host source measured much less: see [`comparison`].

mod comparison;
mod setup;

use chrono::{DateTime, Utc};
use tidegate_event::internal::system;

use self::comparison::{Comparison, is_clearly_above};
use self::setup::{Layout, Limit};
use super::{Freshness, Host, Selection, evidence};
use crate::machine::{ServerMemory, Usage};

const KIND: &str = "memory-usage";
/// The share of the memory by which the server's usage can be below that of the host source, and still confirm it.
const AGREEMENT: f64 = 0.02;

/// The memory as the host source measures it.
#[derive(Debug, Default)]
pub(super) struct Memory {
    pub(super) total: Option<f64>,
    /// The arrival times of the used memory.
    pub(super) used: Freshness,
    /// The used bytes, until they are compared with the server's figures.
    new_used: Option<f64>,
    /// Whether the server's process was larger than all used memory, because it includes mapped files.
    has_mapped_files: bool,
    comparison: Comparison,
    /// Whether the server's figures have been used since the host source stopped.
    is_replaced: bool,
}

impl Memory {
    pub(super) fn observe(&mut self, used: f64, now: DateTime<Utc>) {
        self.used.renew(now);
        self.new_used = Some(used);
    }

    pub(super) fn select(&mut self, server: &ServerMemory, host: Host, selection: &mut Selection<'_>) {
        let new_used = self.new_used.take();
        if let Some((used, process)) = new_used.zip(server.process) {
            self.has_mapped_files = is_clearly_above(process, used);
        }
        // After a start without the host source, an open issue still has its total.
        let total = self.total.or_else(|| evidence(selection.issue(KIND, None)?, system::MEMORY_TOTAL));
        let limit = Limit::of(server, total);
        let layout = Layout::of(server, limit, total, host);
        let has_part = select_parts(server, limit, layout, selection);
        let usage = self.replacement(server, limit, total, has_part);
        self.comparison.record(usage, new_used, (selection.threshold)(KIND));

        // The server's figures show nothing about the container of a host source.
        let is_left_to_host =
            host == Host::Awaited || selection.is_current(&self.used) || layout == Layout::HostSourceInContainer;
        match (is_left_to_host, usage) {
            (true, _) => self.is_replaced = false,
            (false, Some(usage)) if self.comparison.is_server_usable() => self.replace(usage, selection),
            (false, Some(_) | None) => {}
        }
    }

    /// Returns the server's figure for the memory that the host source measures. `total` is the size of that memory.
    fn replacement(&self, server: &ServerMemory, limit: Limit, total: Option<f64>, has_part: bool) -> Option<Usage> {
        // The host source's total is more reliable than a configured one, and newer servers report none.
        let size = total.or(limit.estimated_total());
        let machine = size.and_then(|size| machine_usage(server, size)).filter(|usage| usage.used > 0.0);
        match limit {
            // The part already has the server's own figure, which would open a second issue.
            _ if has_part => machine,
            // The server's own figure describes a container that does not exist.
            Limit::HeapOnly { .. } => machine,
            Limit::Container if !self.has_mapped_files => server.usage,
            Limit::Container | Limit::None => machine.or(server.usage),
        }
    }

    /// Uses the server's figure for the node. With an open issue, that starts only when the figure has reached the issue's usage.
    ///
    /// A lower figure would close the issue, although the host source may have measured other memory, such as a container's.
    fn replace(&mut self, usage: Usage, selection: &mut Selection<'_>) {
        let share_in_issue = selection
            .issue(KIND, None)
            .and_then(|issue| Some(evidence(issue, system::MEMORY_USED)? / evidence(issue, system::MEMORY_TOTAL)?));
        if share_in_issue.is_none_or(|share| usage.used / usage.size >= share - AGREEMENT) {
            self.is_replaced = true;
        }
        if self.is_replaced {
            add(selection, None, usage);
        }
    }
}

/// Returns the usage of a machine with `size` bytes; `None` if the server reports no free memory.
fn machine_usage(server: &ServerMemory, size: f64) -> Option<Usage> {
    server.free.map(|free| Usage { used: (size - free).max(0.0), size })
}

/// Measures the additional parts. Returns whether the node has one.
fn select_parts(server: &ServerMemory, limit: Limit, layout: Layout, selection: &mut Selection<'_>) -> bool {
    let machine = limit.estimated_total().map_or(server.usage, |size| machine_usage(server, size));
    let parts = [
        (ServerMemory::CONTAINER, server.process, Layout::ServerInContainer),
        (ServerMemory::MACHINE, machine, Layout::HostSourceInContainer),
    ];
    let mut has_part = false;
    for (part, usage, needed_in) in parts {
        let has_issue = selection.issue(KIND, Some(part)).is_some();
        // A part with an issue is measured in any layout, so that the issue can close.
        if layout != needed_in && !has_issue {
            continue;
        }
        match usage {
            Some(usage) => {
                add(selection, Some(part), usage);
                has_part = true;
            }
            // The server still reports its memory, but no total, as after an upgrade to 25.1.
            None if has_issue && server.heap_limit.is_some() => {
                selection.end(part, "The limit is no longer known. To monitor this memory, set `physical_memory`.");
            }
            // The part only lacks a figure in this response.
            None => has_part = true,
        }
    }
    has_part
}

fn add(selection: &mut Selection<'_>, part: Option<&str>, usage: Usage) {
    selection.add(system::MEMORY_TOTAL, part, usage.size, "By");
    selection.add(system::MEMORY_USED, part, usage.used, "By");
    selection.add(system::MEMORY_AVAILABLE, part, usage.free(), "By");
}
