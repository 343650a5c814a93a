//! The scenarios. All times are in simulated seconds.

use std::fmt;
use std::time::Duration;

use chrono::TimeDelta;
use tidegate_event::Name;
use tidegate_mock_kurrentdb::Cluster;

use crate::Scene;

mod consumers;
mod demo;
mod injection;
mod issues;
mod machines;
mod overview;
mod plugins;
mod signals;

pub(crate) use demo::{DEMO, earlier_days};
pub(crate) use signals::log_signal;

/// The interval at which the figures of the machines change.
pub(crate) const CHANGE_INTERVAL: u32 = 10;
/// The default intervals of the KurrentDB source.
pub(crate) const METRICS_INTERVAL: u32 = 15;
pub(crate) const GOSSIP_INTERVAL: u32 = 30;
pub(crate) const CONFIRM: u32 = 15;

/// A scenario of the simulated cluster: the [overview](Scenario::overview), or one that opens and closes a single kind
/// of issue.
#[derive(Clone, Copy)]
pub struct Scenario {
    name: &'static str,
    length: u32,
    /// In order. `{1}`, `{2}` and `{3}` are the names of the nodes.
    scenes: &'static [(u32, &'static str)],
    /// In order.
    pub(crate) changes: &'static [(u32, Change)],
    pub(crate) plots: &'static [Plot; 3],
}

/// A step of a scenario.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    /// A change of the cluster.
    Cluster(fn(&Cluster)),
    Report(Report),
    /// A measurement that is repeated until the next one of this kind.
    Repeat(Report),
    /// A change in each second from then on. It receives the seconds since its start.
    EachSecond(fn(&Cluster, u32)),
}

/// A signal that does not come from the KurrentDB source.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Report {
    /// The control plane cannot provide a larger volume.
    ProvisionFailed,
    /// The date that `metric` reports for a node is this long after now.
    Expiry { metric: &'static str, node: usize, after: TimeDelta },
    /// The state of a volume, as the host source reports it.
    Volume { node: usize, is_missing: bool },
    /// A line in the log file of a node.
    Log { node: usize, line: &'static str },
}

/// The figures of a node.
#[derive(Debug)]
pub(crate) struct Plot {
    /// The number of runnable tasks, which the load averages follow.
    pub(crate) tasks: Curve,
    /// The used share of the memory.
    pub(crate) memory: Curve,
    /// The used share of the data volume.
    pub(crate) disk: Curve,
}

/// Points in order of time, connected by lines, and constant before the first and after the last.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Curve(&'static [(u32, f64)]);

impl Scenario {
    /// Returns the scenario with the most important issues: load, memory, disks and consensus. It takes 15 minutes.
    pub const fn overview() -> Self {
        overview::OVERVIEW
    }

    /// Returns all scenarios. The overview is the first.
    pub fn all() -> impl Iterator<Item = Self> {
        std::iter::once(Self::overview())
            .chain(issues::ISSUES)
            .chain(machines::MACHINES)
            .chain(plugins::PLUGINS)
            .chain([consumers::LAGGING])
    }

    /// Returns the name: `overview`, or the kind of the issue, such as `gc-pause`.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Returns the duration in simulated time.
    pub fn duration(&self) -> Duration {
        Duration::from_secs(self.length.into())
    }

    /// Returns all scenes, for nodes with these names.
    pub(crate) fn scenes(&self, names: &[Name]) -> Vec<Scene> {
        let insert = |title: &str| {
            let replace = |title: String, (number, name): (u32, &Name)| title.replace(&format!("{{{number}}}"), name);
            (1..).zip(names).fold(title.to_owned(), replace)
        };
        let scene = |(second, title): &(u32, &str)| Scene {
            at: Duration::from_secs((*second).into()),
            title: insert(title).into(),
        };
        self.scenes.iter().map(scene).collect()
    }
}

/// The overview.
impl Default for Scenario {
    fn default() -> Self {
        Self::overview()
    }
}

impl fmt::Debug for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Scenario").field(&self.name).finish()
    }
}

impl Curve {
    pub(crate) fn at(self, second: u32) -> f64 {
        let next = self.0.partition_point(|(time, _)| *time <= second);
        match (next.checked_sub(1).and_then(|last| self.0.get(last)), self.0.get(next)) {
            (Some(&(from, low)), Some(&(to, high))) => {
                low + (high - low) * f64::from(second - from) / f64::from(to - from)
            }
            (Some((_, value)), None) | (None, Some((_, value))) => *value,
            (None, None) => 0.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn curves_connect_their_points() {
        let curve = Curve(&[(10, 1.0), (20, 2.0), (40, 0.0)]);
        for (second, value) in [(0, 1.0), (10, 1.0), (15, 1.5), (20, 2.0), (30, 1.0), (40, 0.0), (99, 0.0)] {
            assert!((curve.at(second) - value).abs() < 1e-12, "{second}");
        }
    }

    #[test]
    fn scenes_and_changes_are_in_order() {
        for scenario in Scenario::all().chain([DEMO]) {
            let scenes = scenario.scenes(&["a", "b", "c"].map(Name::from));
            assert!(scenes.is_sorted_by_key(|scene| scene.at) && scenes[0].at.is_zero(), "{scenario:?}");
            assert!(scenes.iter().all(|scene| scene.at < scenario.duration() && !scene.title.contains('{')));
            assert!(scenario.changes.is_sorted_by_key(|(second, _)| *second), "{scenario:?}");
        }
    }
}
