//! A scenario for each kind of issue of a machine. The times are those of the default settings.

use std::time::Duration;

use tidegate_mock_kurrentdb::Cluster;

use super::issues::{HEALTHY, STEADY, scenario};
use super::{Change, Curve, Plot, Report, Scenario};

const HIGH_LOAD: Plot = Plot { tasks: Curve(&[(30, 1.4), (40, 11.0), (210, 11.0), (220, 1.4)]), ..STEADY };
const FULL_MEMORY: Plot = Plot { memory: Curve(&[(30, 0.68), (90, 0.93), (210, 0.93), (220, 0.68)]), ..STEADY };
const FULL_DISK: Plot = Plot { disk: Curve(&[(30, 0.76), (90, 0.84), (350, 0.86), (360, 0.61)]), ..STEADY };
/// It stays below the limit of `disk-usage`.
const FILLING_DISK: Plot = Plot { disk: Curve(&[(0, 0.54), (2_390, 0.78), (2_400, 0.3)]), ..STEADY };
const OVERLOADED: Plot = Plot {
    tasks: Curve(&[(120, 1.4), (130, 30.0), (240, 30.0), (250, 1.4)]),
    memory: Curve(&[(140, 0.68), (150, 0.93), (240, 0.93), (250, 0.68)]),
    disk: Curve(&[(20, 0.76), (30, 0.84), (240, 0.84), (250, 0.61)]),
};

/// Each ends about a minute after the issue has closed.
pub(super) const MACHINES: [Scenario; 6] = [
    Scenario {
        name: "core-load",
        length: 630,
        scenes: &[(0, HEALTHY), (40, "The load of {1} rises"), (220, "It falls, and must stay low for 5 minutes")],
        changes: &[],
        plots: &[HIGH_LOAD, STEADY, STEADY],
    },
    Scenario {
        name: "memory-usage",
        length: 630,
        scenes: &[
            (0, HEALTHY),
            (30, "The memory of {3} fills up"),
            (220, "It is freed, and must stay free for 5 minutes"),
        ],
        changes: &[],
        plots: &[STEADY, STEADY, FULL_MEMORY],
    },
    Scenario {
        name: "disk-usage",
        length: 570,
        scenes: &[(0, HEALTHY), (30, "The disk of {2} fills up"), (360, "Old backups are removed")],
        changes: &[],
        plots: &[STEADY, FULL_DISK, STEADY],
    },
    Scenario {
        name: "disk-full-soon",
        length: 3_540,
        scenes: &[
            (0, "The disk of {2} fills steadily; a forecast needs 30 minutes"),
            (2_400, "Old backups are removed, and the forecast must stay good for 10 minutes"),
        ],
        changes: &[],
        plots: &[STEADY, FILLING_DISK, STEADY],
    },
    scenario(
        "volume-missing",
        360,
        &[(0, HEALTHY), (60, "A volume of {1} is unmounted"), (270, "It is mounted again")],
        &[
            (60, Change::Repeat(Report::Volume { node: 1, is_missing: true })),
            (270, Change::Repeat(Report::Volume { node: 1, is_missing: false })),
        ],
    ),
    // Twelve issues: two more than an integration with a limit of ten receives in a minute.
    Scenario {
        name: "issue-digest",
        length: 750,
        scenes: &[
            (0, HEALTHY),
            (30, "A batch job fills the disks of all three nodes"),
            (130, "It overloads them"),
            (250, "It stops, and the nodes must stay healthy for 5 minutes"),
        ],
        changes: &[
            (150, Change::Cluster(|cluster| pause_all(cluster, Duration::from_secs(3)))),
            (250, Change::Cluster(|cluster| pause_all(cluster, Duration::from_millis(50)))),
        ],
        plots: &[OVERLOADED, OVERLOADED, OVERLOADED],
    },
];

fn pause_all(cluster: &Cluster, pause: Duration) {
    for node in 1..=3 {
        cluster.set_gc_pause(node, pause);
    }
}
