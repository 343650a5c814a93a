//! The simulated nodes, driven by the scenario.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::ManualClock;
use tidegate_base::Random;
use tidegate_mock_kurrentdb::{Cluster, Version};

use crate::Scenario;
use crate::scenario::{CHANGE_INTERVAL, Change, Plot, Report};
use crate::story::Play;

/// The physical cores of each node, which KurrentDB does not report.
pub(crate) const CORES: u32 = 4;
const GIB: u64 = 1 << 30;
/// The memory of each node. KurrentDB reports a smaller total.
pub(crate) const MEMORY: u64 = 16 * GIB;
/// The size of each data volume.
pub(crate) const DISK: u64 = 500 * GIB;
/// The random variation of the used shares, and of the number of tasks.
pub(crate) const DISK_JITTER: f64 = 0.000_5;
const MEMORY_JITTER: f64 = 0.004;
const TASKS_JITTER: f64 = 0.6;
/// The unit of reported sizes in bytes.
const BLOCK: u32 = 4096;

/// The nodes at a position in the scenario.
#[derive(Debug)]
pub(crate) struct Nodes {
    scenario: Scenario,
    cluster: Cluster,
    random: Random,
    elapsed: Duration,
    /// The next second to simulate.
    next: u32,
    reports: Vec<Report>,
    repeated: Option<Report>,
}

impl Nodes {
    /// Creates the nodes. Their clocks start at `now` and move at `speed`.
    pub(crate) fn new(scenario: Scenario, now: DateTime<Utc>, speed: f64, mut random: Random) -> Self {
        let cluster = Cluster::builder()
            .with_version(Version::V26_1_2)
            .insecure()
            .with_clock(ManualClock::starting_at(now))
            .with_random(random.fork())
            .with_speed(speed)
            .build();
        for (node, plot) in (1..).zip(scenario.plots) {
            cluster.set_load(node, plot.tasks.at(0));
        }
        let mut nodes =
            Self { scenario, cluster, random, elapsed: Duration::ZERO, next: 0, reports: Vec::new(), repeated: None };
        nodes.advance(Duration::ZERO);
        nodes
    }

    fn advance_to(&mut self, until: Duration) {
        self.cluster.advance(until.saturating_sub(self.elapsed));
        self.elapsed = until;
    }

    /// Applies the changes of a second of the scenario.
    fn apply(&mut self, second: u32) {
        for (_, change) in self.scenario.changes.iter().filter(|(at, _)| *at == second) {
            match change {
                Change::Cluster(change) => change(&self.cluster),
                Change::Report(report) => self.reports.push(*report),
                Change::Repeat(report) => self.repeated = Some(*report),
                Change::EachSecond(_) => {}
            }
        }
        if second.is_multiple_of(CHANGE_INTERVAL) {
            self.reports.extend(self.repeated);
            for (node, Plot { tasks, memory, disk }) in (1..).zip(self.scenario.plots) {
                let tasks = self.vary(tasks.at(second), TASKS_JITTER);
                let memory = self.vary(memory.at(second), MEMORY_JITTER);
                let disk = self.vary(disk.at(second), DISK_JITTER);
                self.cluster.set_tasks(node, tasks);
                self.cluster.set_memory(node, in_blocks(MEMORY as f64 * memory), MEMORY);
                self.cluster.set_disk(node, in_blocks(DISK as f64 * disk), DISK, 0.0);
            }
        }
        // Last, because they replace the figures of the plots.
        for (at, change) in self.scenario.changes {
            if let (Change::EachSecond(change), Some(seconds)) = (change, second.checked_sub(*at)) {
                change(&self.cluster, seconds);
            }
        }
    }

    fn vary(&mut self, value: f64, jitter: f64) -> f64 {
        let factor = self.random.below(2_001) as f64 / 1_000.0 - 1.0;
        value + factor * jitter
    }
}

impl Play for Nodes {
    fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    fn elapsed(&self) -> Duration {
        self.elapsed
    }

    fn advance(&mut self, time: Duration) {
        let until = (self.elapsed + time).min(self.scenario.duration());
        while Duration::from_secs(self.next.into()) <= until {
            self.advance_to(Duration::from_secs(self.next.into()));
            self.apply(self.next);
            self.next += 1;
        }
        self.advance_to(until);
    }

    fn take_reports(&mut self) -> Vec<Report> {
        std::mem::take(&mut self.reports)
    }

    fn take_log(&mut self) -> Vec<(usize, String)> {
        (1..=3).flat_map(|node| self.cluster.take_log(node).into_iter().map(move |line| (node, line))).collect()
    }
}

pub(crate) fn in_blocks(bytes: f64) -> u64 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 0 and the size of a volume")]
    let blocks = (bytes / f64::from(BLOCK)).round() as u64;
    blocks * u64::from(BLOCK)
}

#[cfg(test)]
mod tests;
