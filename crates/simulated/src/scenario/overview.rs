//! The figures pass the limits of the standard detectors only when an issue opens or closes, and otherwise keep so much
//! distance that the random variations have no effect.

use tidegate_mock_kurrentdb::Cluster;

use super::{Change, Curve, Plot, Report, Scenario};

/// In bytes per second: enough that node 3 needs some time to catch up.
const WRITE_RATE: f64 = 20e6;

/// Node 1 leads and has a high load. The disk of node 2 and the memory of node 3 fill up. Then node 3 is isolated. The
/// last issue closes about 70 s before the end.
pub(super) const OVERVIEW: Scenario = Scenario {
    name: "overview",
    length: 900,
    scenes: &[
        (0, "All three nodes are healthy"),
        (40, "The load of {1} rises"),
        (130, "The disk of {2} fills up"),
        (220, "The load of {1} falls, and must stay low for 5 minutes"),
        (310, "The memory of {3} fills up"),
        (400, "The disk of {2} is almost full"),
        (500, "A larger volume for {2} is not available"),
        (520, "The memory of {3} is freed, and must stay free for 5 minutes"),
        (600, "Old backups are removed from the disk of {2}"),
        (680, "The network isolates {3}"),
        (770, "The network is restored"),
        (810, "All three nodes are healthy again"),
    ],
    changes: &[
        (0, Change::Cluster(|cluster| cluster.set_write_rate(WRITE_RATE))),
        (500, Change::Report(Report::ProvisionFailed)),
        (680, Change::Cluster(|cluster| cluster.partition(&[&[3]]))),
        (770, Change::Cluster(Cluster::heal)),
    ],
    plots: &[
        Plot {
            tasks: Curve(&[(30, 1.9), (40, 11.0), (210, 11.0), (220, 2.1)]),
            memory: Curve(&[(0, 0.71), (900, 0.73)]),
            disk: Curve(&[(0, 0.612), (900, 0.624)]),
        },
        Plot {
            tasks: Curve(&[(0, 1.4), (400, 1.8), (900, 1.3)]),
            memory: Curve(&[(0, 0.66), (900, 0.67)]),
            disk: Curve(&[(30, 0.74), (486, 0.93), (590, 0.943), (600, 0.713), (900, 0.718)]),
        },
        Plot {
            tasks: Curve(&[(0, 1.2), (900, 1.5)]),
            memory: Curve(&[(210, 0.68), (360, 0.935), (510, 0.938), (550, 0.73)]),
            disk: Curve(&[(0, 0.598), (900, 0.609)]),
        },
    ],
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::METRICS_INTERVAL;

    #[test]
    fn a_full_disk_never_shrinks_before_the_cleanup() {
        let disk = OVERVIEW.plots[1].disk;
        let rise = |second| disk.at(second + METRICS_INTERVAL) - disk.at(second);
        let is_steady = (30..575).step_by(15).map(rise).all(|rise| rise > 2.0 * crate::nodes::DISK_JITTER);
        assert!(is_steady, "an issue could open several times");
    }
}
