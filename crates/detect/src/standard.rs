use std::time::Duration;

use tidegate_event::Resource;
use tidegate_event::figure::{bytes, number};
use tidegate_event::internal::system;

use crate::clock::to_ms;
use crate::figure::{decimal, disk, distinct, distinct_percent, elapsed, on, percent};
use crate::kinds::metrics::INODE_USAGE;
use crate::kurrentdb::log::StateSize;
use crate::list;
use crate::machine::{Heap, ServerMemory};
use crate::not_measured::NotMeasured;
use crate::threshold::{Refinements, limits};
use crate::{
    ClientLeak, ClusterConsensus, ConsumerLagging, DetectError, Detector, DiskFullSoon, EventsLost, Figures,
    LogTruncation, Measure, PluginFailure, ReplicationLag, Rule, Stalled, StorageErrors, SubscriptionSkipped,
    Threshold, ThresholdBuilder, UnstableLeadership, Wording,
};

mod kurrentdb;
mod operations;
mod plugins;
mod row;
#[cfg(test)]
mod tests;
mod volume;

pub use row::{Standard, Unit};

/// How long a value must be below its limit to close an issue that opened at once. It is five times the period of the
/// load average, so that the issue does not open and close repeatedly.
const CLOSE_AFTER: Duration = Duration::from_mins(5);

const THRESHOLDS: &[Standard] = &[
    Standard { builder: Threshold::core_load, unit: Unit::PerCore },
    Standard { builder: Threshold::disk_usage, unit: Unit::Share },
    Standard { builder: Threshold::memory_usage, unit: Unit::Share },
];

/// Returns the standard detectors that are plain thresholds.
pub fn thresholds() -> impl Iterator<Item = Standard> {
    [THRESHOLDS, volume::THRESHOLDS, kurrentdb::THRESHOLDS, operations::THRESHOLDS, plugins::THRESHOLDS]
        .into_iter()
        .flatten()
        .copied()
}

/// Returns the standard detectors with their default settings: all that the manual lists, except `node-fatal` and
/// `scavenge-failed`.
pub fn standard() -> Vec<Box<dyn Detector>> {
    let others = [
        boxed(Threshold::not_measured().build().map(NotMeasured::new)),
        boxed(Threshold::projection_state_size().build().map(StateSize::new)),
        boxed(ClusterConsensus::availability().build()),
        boxed(ClusterConsensus::builder().build()),
        boxed(Ok(EventsLost::new())),
        boxed(ReplicationLag::builder().build()),
        boxed(DiskFullSoon::builder().build()),
        boxed(Stalled::projection().build()),
        boxed(Stalled::subscription().build()),
        boxed(Ok(SubscriptionSkipped::new())),
        boxed(UnstableLeadership::builder().build()),
        boxed(LogTruncation::builder().build()),
        boxed(StorageErrors::builder().build()),
        boxed(ConsumerLagging::builder().build()),
        boxed(ClientLeak::builder().build()),
        boxed(Ok(PluginFailure::archive())),
        boxed(Ok(PluginFailure::auto_scavenge())),
    ];
    thresholds().map(|row| boxed((row.builder)().build())).chain(others).flatten().collect()
}

/// A test checks that the default settings are valid.
fn boxed(detector: Result<impl Detector + 'static, DetectError>) -> Option<Box<dyn Detector>> {
    Some(Box::new(detector.ok()?))
}

/// The standard thresholds.
impl Threshold {
    /// Returns the settings of `core-load`: the one-minute load average per physical core. Opens above 2.0 at once,
    /// closes after 5 minutes below 2.0. Severity: warning.
    ///
    /// **Inputs**: `system.load.1m` and `system.cpu.physical.count`, from [`Sample::load`](tidegate_event::Sample::load).
    pub fn core_load() -> ThresholdBuilder {
        let measure = Measure::of_capacity("tidegate.core_load", system::LOAD, system::CORES, "1");
        Self::builder("core-load", measure, Rule::at_once(2.0))
            .with_close(Rule::consistently(2.0, CLOSE_AFTER))
            .with_wording(CoreLoad)
            .with_remedy(
                "Run `top` on the node to find what causes the load. If it persists, move to a larger instance, and \
                 update `physical_cores` if you have set it.",
            )
    }

    /// Returns the settings of `disk-usage`: the used share of each volume. Opens after 2 minutes and at least 4
    /// samples above 80 %, closes at once below 80 %. Severity: warning, critical from 90 %.
    ///
    /// The same limits apply to the inodes of the volume, if its source reports them.
    ///
    /// **Inputs**: `system.filesystem.used` and `system.filesystem.size`, from
    /// [`Sample::volume`](tidegate_event::Sample::volume); optionally `system.filesystem.inode_usage`.
    pub fn disk_usage() -> ThresholdBuilder {
        let measure = Measure::of_capacity("tidegate.disk_usage", system::VOLUME_USED, system::VOLUME_SIZE, "By")
            .with_second_share(INODE_USAGE);
        Self::builder("disk-usage", measure, Rule::consistently(0.80, Duration::from_mins(2)).with_samples(4))
            .with_close(Rule::at_once(0.80))
            .with_critical(0.90)
            .with_wording(Usage { subject: disk, state: "full" })
            .with_list(&list::VOLUMES)
            .with_refinements(Refinements {
                remedies: &[(INODE_USAGE, volume::free_inodes)],
                is_repair: true,
                without_room: Some(|target| volume::free_space(target, None)),
                ..Refinements::default()
            })
            .with_command(|target| volume::free_space(target, Some("POST /admin/scavenge")))
    }

    /// Returns the settings of `memory-usage`: the used share of the memory. Opens above 90 % at once, closes after 5
    /// minutes below 90 %. Severity: warning, critical from 95 %.
    ///
    /// The heap of a KurrentDB server has an issue of its own, without the critical threshold. It opens after three responses in a row
    /// above the same threshold, with a full collection from each to the next.
    ///
    /// **Inputs**: `system.memory.used` and `system.memory.total`, from
    /// [`Sample::memory`](tidegate_event::Sample::memory). The KurrentDB source also sends the heap.
    pub fn memory_usage() -> ThresholdBuilder {
        let measure = Measure::of_capacity("tidegate.memory_usage", system::MEMORY_USED, system::MEMORY_TOTAL, "By");
        Self::builder("memory-usage", measure, Rule::at_once(0.90))
            .with_close(Rule::consistently(0.90, CLOSE_AFTER))
            .with_critical(0.95)
            .with_wording(Usage { subject: memory, state: "used" })
            .with_refinements(Refinements { has_heap: true, ..Refinements::default() })
            .with_command(|_| {
                "Run `top` on the node to find what uses the memory. If it persists, move to a larger instance or \
                 raise the container's limit. If you have set `physical_memory`, keep it at the memory of a voting node."
                    .to_owned()
            })
    }
}

#[derive(Debug)]
struct CoreLoad;

impl Wording for CoreLoad {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let load = distinct(figures.value, &figures.limits());
        format!("Load{} is {load} per core (limit {})", on(figures.resource), self.limit(figures.open))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        // The system reports two decimals.
        let load = decimal((figures.numerator * 100.0).round() / 100.0);
        let cores = match number(figures.denominator) {
            one if one == "1" => "1 physical core".to_owned(),
            more => format!("{more} physical cores"),
        };
        let per_core = distinct(figures.value, &figures.limits());
        format!("Load {load} on {cores} ({per_core} per core, {}).", limits(self, figures))
    }

    fn limit(&self, limit: f64) -> String {
        decimal(limit)
    }
}

/// The wording for the used share of a disk or of the memory.
#[derive(Debug)]
struct Usage {
    subject: fn(&Resource) -> String,
    /// `full` or `used`.
    state: &'static str,
}

fn memory(resource: &Resource) -> String {
    match resource.part.as_deref() {
        Some(ServerMemory::CONTAINER) => format!("Container memory{}", on(&resource.without_part())),
        Some(ServerMemory::MACHINE) => format!("Machine memory{}", on(&resource.without_part())),
        Some(Heap::PART) => format!("Heap{}", on(&resource.without_part())),
        _ => format!("Memory{}", on(resource)),
    }
}

impl Wording for Usage {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let share = distinct_percent(figures.value, &figures.limits());
        let subject = (self.subject)(figures.resource);
        let limit = self.limit(figures.open);
        if figures.reason == Some(INODE_USAGE) {
            return format!("{subject} has used {share} of its inodes (limit {limit})");
        }
        format!("{subject} is {share} {} (limit {limit})", self.state)
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        let used = bytes(figures.numerator);
        let size = bytes(figures.denominator);
        let share = distinct_percent(figures.value, &figures.limits());
        if figures.reason == Some(INODE_USAGE) {
            return format!("{share} of the inodes used ({}); each new file needs one.", limits(self, figures));
        }
        format!("{used} of {size} used ({share}, {}).", limits(self, figures))
    }

    fn limit(&self, limit: f64) -> String {
        percent(limit)
    }
}

/// Makes one sentence without a full stop of a text that a source has reported, so that the cause stays short.
fn clause(text: &str) -> String {
    text.trim_end_matches(['.', ' ']).replace(". ", "; ")
}

/// Formats a number of seconds: `7 min`.
fn measured(seconds: f64) -> String {
    elapsed(to_ms(Duration::try_from_secs_f64(seconds).unwrap_or_default()))
}
