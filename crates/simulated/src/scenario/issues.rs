//! A scenario for each kind of issue of KurrentDB. The times are those of the default settings.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_mock_kurrentdb::workload::Group;
use tidegate_mock_kurrentdb::{Backup, Cluster};

use super::{Change, Curve, Plot, Report, Scenario};

/// A healthy machine.
pub(super) const STEADY: Plot =
    Plot { tasks: Curve(&[(0, 1.4)]), memory: Curve(&[(0, 0.68)]), disk: Curve(&[(0, 0.61)]) };
pub(super) const HEALTHY: &str = "All three nodes are healthy";
const CERTIFICATE: &str = "kurrentdb.certificate.not_after";
const LICENSE: &str = "kurrentdb.license.not_after";
const MIB: u64 = 1 << 20;
// Log lines get the current time when they are played.
pub(super) const FATAL: &str = r#"{"@t":"2026-01-01T00:00:00Z","@l":"Fatal","@mt":"Unexpected error in StorageWriterService. Terminating the process...","@x":"System.IO.IOException: Input/output error","SourceContext":"KurrentDB.Core.Services.Storage.StorageWriterService"}"#;
const READ_FAILED: &str = r#"{"@t":"2026-01-01T00:00:00Z","@l":"Error","@mt":"Error during processing ReadStreamEventsForward request.","@x":"KurrentDB.Core.TransactionLog.Chunks.TFChunk.InvalidReadException: Invalid record in chunk #41-41 (chunk-000041.000000).","SourceContext":"KurrentDB.Core.Services.Storage.StorageReaderWorker"}"#;
const SCAVENGE_FAILED: &str = r#"{"@t":"2026-01-01T00:00:00Z","@l":"Error","@mt":"SCAVENGING: Scavenge Failed. Total time taken: 00:00:07.","@x":"System.IO.IOException: No space left on device"}"#;
const SCAVENGE_COMPLETED: &str =
    r#"{"@t":"2026-01-01T00:00:00Z","@l":"Debug","@mt":"SCAVENGING: Scavenge Completed. Total time taken: 00:01:30."}"#;

pub(super) const fn scenario(
    name: &'static str,
    length: u32,
    scenes: &'static [(u32, &'static str)],
    changes: &'static [(u32, Change)],
) -> Scenario {
    Scenario { name, length, scenes, changes, plots: &[STEADY, STEADY, STEADY] }
}

const fn expiry(metric: &'static str, node: usize, days: i64) -> Change {
    Change::Report(Report::Expiry { metric, node, after: TimeDelta::days(days) })
}

/// Each ends about a minute after the issue has closed.
pub(super) const ISSUES: [Scenario; 24] = [
    scenario(
        "certificate-expiry",
        360,
        &[(0, HEALTHY), (60, "The certificate of {2} expires in 6 days"), (270, "{2} has a new certificate")],
        &[(60, expiry(CERTIFICATE, 2, 6)), (270, expiry(CERTIFICATE, 2, 365))],
    ),
    scenario(
        "license-expiry",
        360,
        &[(0, HEALTHY), (60, "The license of {1} expires in 20 days"), (270, "{1} has a new license")],
        &[(60, expiry(LICENSE, 1, 20)), (270, expiry(LICENSE, 1, 365))],
    ),
    scenario(
        "projection-faulted",
        360,
        &[(0, HEALTHY), (60, "A projection cannot process an event"), (270, "Its query is corrected")],
        &[
            (60, Change::Cluster(|cluster| cluster.fault_projection("Cannot read property 'value' of undefined"))),
            (270, Change::Cluster(Cluster::recover_consumers)),
        ],
    ),
    scenario(
        "projection-stalled",
        840,
        &[(0, HEALTHY), (30, "A projection makes no progress"), (750, "It is restarted")],
        &[(30, Change::Cluster(Cluster::stall_projection)), (750, Change::Cluster(Cluster::recover_consumers))],
    ),
    scenario(
        "projection-state-size",
        840,
        &[
            (0, HEALTHY),
            (60, "The state of a projection grows"),
            (240, "It is close to the limit"),
            (420, "The projection removes old entries"),
        ],
        &[
            (60, Change::Cluster(|cluster| cluster.set_projection_state(10 * MIB))),
            (240, Change::Cluster(|cluster| cluster.set_projection_state(15 * MIB))),
            (420, Change::Cluster(|cluster| cluster.set_projection_state(MIB))),
        ],
    ),
    scenario(
        "subscription-parked",
        840,
        &[(0, HEALTHY), (30, "A consumer rejects some messages"), (750, "They are replayed")],
        &[
            (30, Change::Cluster(|cluster| cluster.park_messages(7))),
            (750, Change::Cluster(|cluster| cluster.park_messages(0))),
        ],
    ),
    scenario(
        "subscription-stalled",
        840,
        &[(0, HEALTHY), (30, "A consumer acknowledges no messages"), (750, "It is restarted")],
        &[(30, Change::Cluster(Cluster::stall_subscription)), (750, Change::Cluster(Cluster::recover_consumers))],
    ),
    scenario(
        "cluster-unavailable",
        420,
        &[
            (0, HEALTHY),
            (60, "{3} stops"),
            (150, "{2} stops too, and the cluster accepts no writes"),
            (270, "Both nodes start again"),
        ],
        &[
            (60, Change::Cluster(|cluster| cluster.kill(3))),
            (150, Change::Cluster(|cluster| cluster.kill(2))),
            (270, Change::Cluster(|cluster| [2, 3].into_iter().for_each(|node| cluster.start(node)))),
        ],
    ),
    scenario(
        "unstable-leadership",
        1_350,
        &[
            (0, HEALTHY),
            (60, "The leader changes"),
            (150, "The leader changes again"),
            (240, "The leader changes a third time"),
            (330, "The leader must stay the same for 15 minutes"),
        ],
        &[
            (60, Change::Cluster(Cluster::elect)),
            (150, Change::Cluster(Cluster::elect)),
            (240, Change::Cluster(Cluster::elect)),
        ],
    ),
    scenario(
        "node-restarting",
        1_260,
        &[(0, HEALTHY), (60, "{3} ends and starts again, three times"), (210, "{3} must run for 15 minutes")],
        &[
            (60, Change::Cluster(|cluster| cluster.restart(3))),
            (130, Change::Cluster(|cluster| cluster.restart(3))),
            (200, Change::Cluster(|cluster| cluster.restart(3))),
        ],
    ),
    scenario(
        "log-truncation",
        960,
        &[
            (0, HEALTHY),
            (30, "{3} restarts with events that the others never received"),
            (120, "{3} starts again, truncates its log and ends"),
            (180, "{3} starts again, and must run for 10 minutes"),
        ],
        &[
            (30, Change::Cluster(|cluster| restart_with_own_events(cluster, 3))),
            (120, Change::Cluster(|cluster| cluster.start(3))),
            (180, Change::Cluster(|cluster| cluster.start(3))),
        ],
    ),
    scenario(
        "events-lost",
        240,
        &[
            (0, HEALTHY),
            (40, "All nodes stop"),
            (100, "{1} and {2} start without their volumes, and elect a leader"),
            (160, "{3} has the last copy and stays stopped; only a person can close the issue"),
        ],
        &[
            (40, Change::Cluster(|cluster| (1..=3).for_each(|node| cluster.kill(node)))),
            (100, Change::Cluster(|cluster| (1..=2).for_each(|node| start_without_data(cluster, node)))),
        ],
    ),
    scenario(
        "subscription-skipped",
        240,
        &[
            (0, HEALTHY),
            (45, "The consumer of a filtered group on $all stops"),
            (150, "Another node becomes the leader, and skips the waiting messages; only a person can close the issue"),
        ],
        &[
            (0, Change::Cluster(add_filtered_group)),
            (45, Change::Cluster(|cluster| cluster.workload(|workload| workload.groups[1].set_connected(false)))),
            (150, Change::Cluster(Cluster::elect)),
        ],
    ),
    scenario(
        "gc-pause",
        540,
        &[
            (0, HEALTHY),
            (30, "The garbage collector pauses {1} twice"),
            (90, "The pauses must stay short for 5 minutes"),
        ],
        &[
            (30, Change::Cluster(|cluster| cluster.set_gc_pause(1, Duration::from_millis(1_100)))),
            (60, Change::Cluster(|cluster| cluster.set_gc_pause(1, Duration::from_millis(1_400)))),
            (90, Change::Cluster(|cluster| cluster.set_gc_pause(1, Duration::from_millis(50)))),
        ],
    ),
    scenario(
        "queue-delay",
        900,
        &[
            (0, HEALTHY),
            (30, "A client reads more than the disk of {2} can deliver"),
            (420, "The client has finished, and the queue must stay short for 5 minutes"),
        ],
        &[
            (30, Change::Cluster(|cluster| cluster.set_queue_delay(2, Duration::from_millis(3_200)))),
            (420, Change::Cluster(|cluster| cluster.set_queue_delay(2, Duration::from_millis(60)))),
        ],
    ),
    scenario(
        "cluster-consensus",
        420,
        &[(0, HEALTHY), (60, "{3} stops"), (270, "{3} starts again")],
        &[(60, Change::Cluster(|cluster| cluster.kill(3))), (270, Change::Cluster(|cluster| cluster.start(3)))],
    ),
    scenario(
        "replication-lag",
        1_050,
        &[(0, HEALTHY), (30, "{3} receives no more events from its leader"), (840, "{3} catches up")],
        &[
            (0, Change::Cluster(|cluster| cluster.set_write_rate(2e6))),
            (30, Change::Cluster(|cluster| cluster.stall(3))),
            (840, Change::Cluster(|cluster| cluster.recover(3))),
        ],
    ),
    scenario(
        "not-measured",
        570,
        &[
            (0, HEALTHY),
            (30, "The user of tidegate may no longer read the metrics"),
            (480, "The permission is restored"),
        ],
        &[
            (30, Change::Cluster(|cluster| cluster.forbid("/metrics"))),
            (480, Change::Cluster(|cluster| cluster.permit("/metrics"))),
        ],
    ),
    scenario(
        "node-fatal",
        780,
        &[(0, HEALTHY), (60, "{3} ends with a fatal error and starts again"), (90, "{3} must run for 10 minutes")],
        &[
            (60, Change::Report(Report::Log { node: 3, line: FATAL })),
            (60, Change::Cluster(|cluster| cluster.restart(3))),
        ],
    ),
    scenario(
        "scavenge-failed",
        360,
        &[(0, HEALTHY), (60, "A scavenge fails on {2}"), (270, "The next scavenge completes")],
        &[
            (60, Change::Report(Report::Log { node: 2, line: SCAVENGE_FAILED })),
            (270, Change::Report(Report::Log { node: 2, line: SCAVENGE_COMPLETED })),
        ],
    ),
    scenario(
        "scavenge-slow",
        360,
        &[(0, HEALTHY), (30, "A scavenge has run on {2} for almost a day"), (270, "It is stopped")],
        &[
            (30, Change::Cluster(|cluster| cluster.hang_scavenge(2, Duration::from_mins(24 * 60 - 1)))),
            (270, Change::Cluster(|cluster| cluster.recover(2))),
        ],
    ),
    scenario(
        "storage-errors",
        750,
        &[
            (0, HEALTHY),
            (60, "A client reads a damaged chunk of {2}"),
            (90, "{2} must log no such error for 10 minutes"),
        ],
        &[(60, Change::Report(Report::Log { node: 2, line: READ_FAILED }))],
    ),
    scenario(
        "calls-failing",
        900,
        &[
            (0, HEALTHY),
            (30, "Reads of a client time out on {1}"),
            (420, "They work again, and must do so for 5 minutes"),
        ],
        &[
            (30, Change::Cluster(|cluster| cluster.set_timeout_rate(1, 0.5))),
            (420, Change::Cluster(|cluster| cluster.set_timeout_rate(1, 0.0))),
        ],
    ),
    scenario(
        "client-leak",
        16_560,
        &[(0, "A client of {1} never ends its subscriptions; the alert needs four hours"), (16_470, "It is restarted")],
        &[
            (0, Change::Cluster(|cluster| cluster.set_open_calls(1, 42, 0.05))),
            (16_470, Change::Cluster(|cluster| cluster.set_open_calls(1, 42, 0.0))),
        ],
    ),
];

fn start_without_data(cluster: &Cluster, node: usize) {
    cluster.restore(node, Backup::EMPTY);
    cluster.start(node);
}

fn restart_with_own_events(cluster: &Cluster, node: usize) {
    cluster.kill(node);
    cluster.diverge(node);
    cluster.start(node);
}

fn add_filtered_group(cluster: &Cluster) {
    let mut group = Group::new("$all", "archive", 500.0);
    (group.rate, group.has_filter) = (2.0, true);
    cluster.workload(|workload| workload.groups.push(group));
}
