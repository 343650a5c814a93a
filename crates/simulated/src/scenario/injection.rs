//! Puts the fault of a scenario into a cluster that a test drives.

use tidegate_event::{Resource, Signal};
use tidegate_mock_kurrentdb::Cluster;

use super::{CHANGE_INTERVAL, Change, Curve, Scenario};
use crate::nodes::{DISK, MEMORY, in_blocks};

impl Scenario {
    /// Applies a second of the scenario to `cluster`. Returns the signals that do not come from the KurrentDB source.
    #[doc(hidden)]
    pub fn inject(&self, second: u32, cluster: &Cluster, resource: impl Fn(usize) -> Resource) -> Vec<Signal> {
        let mut reports = Vec::new();
        let mut repeated = None;
        for (at, change) in self.changes {
            match change {
                Change::Cluster(change) if *at == second => change(cluster),
                Change::Report(report) if *at == second => reports.push(*report),
                Change::Repeat(report) if *at <= second => repeated = Some(*report),
                _ => {}
            }
        }
        reports.extend(repeated.filter(|_| second.is_multiple_of(CHANGE_INTERVAL)));
        self.inject_curves(second, cluster);
        reports.iter().filter_map(|report| report.of_node(&resource, cluster.now(), cluster.now())).collect()
    }

    /// Sets only the figures that the scenario varies.
    fn inject_curves(&self, second: u32, cluster: &Cluster) {
        let varied = |curve: Curve| (curve.0.len() > 1).then(|| curve.at(second));
        for (node, plot) in (1..).zip(self.plots) {
            if let Some(tasks) = varied(plot.tasks) {
                cluster.set_tasks(node, tasks);
            }
            if let Some(share) = varied(plot.memory) {
                cluster.set_memory(node, in_blocks(MEMORY as f64 * share), MEMORY);
            }
            if let Some(share) = varied(plot.disk) {
                cluster.set_disk(node, in_blocks(DISK as f64 * share), DISK, 0.0);
            }
        }
    }
}
