//! The scenario of a read model that stops.

use tidegate_source_kurrentdb::{Checkpoint, Consumer};

use super::issues::{HEALTHY, scenario};
use super::{Change, Scenario};

const NAME: &str = "invoices";

pub(super) const LAGGING: Scenario = scenario(
    "consumer-lagging",
    570,
    &[(0, HEALTHY), (30, "The read model invoices stops"), (450, "Its service is restarted")],
    &[
        (0, Change::Cluster(|cluster| cluster.streams(|streams| streams.save_checkpoint(NAME, None)))),
        (0, Change::Cluster(|cluster| cluster.streams(|streams| streams.read_model(NAME).writes = 1))),
        (30, Change::Cluster(|cluster| cluster.streams(|streams| streams.read_model(NAME).speed = 0))),
        (450, Change::Cluster(|cluster| cluster.streams(|streams| streams.read_model(NAME).speed = 100))),
        (560, Change::Cluster(|cluster| cluster.streams(|streams| streams.read_model(NAME).writes = 0))),
    ],
);

impl Scenario {
    /// Returns the consumer that the source must measure in this scenario.
    #[doc(hidden)]
    pub fn consumer(&self) -> Option<Consumer> {
        let checkpoint = Checkpoint::stream(format!("checkpoint_{NAME}"), "position");
        (self.name == LAGGING.name).then(|| Consumer::new(NAME, "$all", checkpoint).with_stream_prefixes([NAME]))
    }
}
