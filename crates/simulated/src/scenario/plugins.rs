//! A scenario for each kind of issue of the server's plugins. The times are those of the default settings.

use super::issues::{HEALTHY, scenario};
use super::{Change, Scenario};

const CONNECTOR: &str = "orders-to-kafka";
const EXCEPTION: &str = "System.InvalidOperationException: Sequence contains no elements";

/// Each ends about a minute after the issue has closed.
pub(super) const PLUGINS: [Scenario; 4] = [
    scenario(
        "connector-failed",
        330,
        &[(0, HEALTHY), (60, "An error stops a connector"), (240, "It is corrected and started")],
        &[
            // The source polls a cluster without connectors only every 10 minutes.
            (0, Change::Cluster(|cluster| cluster.start_connector(CONNECTOR))),
            (60, Change::Cluster(|cluster| cluster.fail_connector(CONNECTOR, "Topic authorization failed"))),
            (240, Change::Cluster(|cluster| cluster.start_connector(CONNECTOR))),
        ],
    ),
    scenario(
        "archive-failing",
        570,
        &[(0, HEALTHY), (30, "The archive refuses an upload of {3}"), (480, "The permission is restored")],
        &[
            (30, Change::Cluster(|cluster| cluster.refuse_upload(3, "Access Denied"))),
            (480, Change::Cluster(|cluster| cluster.accept_upload(3))),
        ],
    ),
    scenario(
        "secondary-index-stalled",
        630,
        &[(0, HEALTHY), (30, "An exception ends the secondary indexing on {3}"), (540, "{3} is restarted")],
        &[
            (30, Change::Cluster(|cluster| cluster.fail_secondary_index(3))),
            (540, Change::Cluster(|cluster| cluster.restart(3))),
        ],
    ),
    scenario(
        "auto-scavenge-failed",
        330,
        &[(0, HEALTHY), (60, "An exception ends auto-scavenge on {3}"), (240, "{3} is restarted")],
        &[
            (60, Change::Cluster(|cluster| cluster.end_auto_scavenge(3, EXCEPTION))),
            (240, Change::Cluster(|cluster| cluster.restart(3))),
        ],
    ),
];
