//! Clients, projections and persistent subscriptions with the signals of recorded clusters, for long simulations.
//!
//! A [`Workload`] replaces the steady figures of the default cluster. Its nodes also log their shutdowns.

mod group;
mod lists;
mod metrics;
mod projection;

use std::time::Duration;

pub use self::group::Group;
pub(crate) use self::metrics::Series;
use self::projection::Projection;
use crate::Cluster;
use crate::consumers::Consumers;

/// The records in the log for each event of a client: the event, and two links of the system projections.
const RECORDS: u32 = 3;
const RECORD_BYTES: i64 = 180;
/// Each of three nodes writes its statistics every 30 s.
const STATISTICS_RATE: f64 = 0.1;
const STATISTICS_BYTES: i64 = 22_714;
pub(crate) const CHUNK_BYTES: i64 = 256 << 20;

/// The work of a cluster.
#[derive(Debug)]
pub struct Workload {
    /// The open calls and connections of clients on each node, in addition to the default ones.
    pub clients: u32,
    /// The groups, each with its own stream. The faults of [`Cluster`] apply to the first, `billing` on `orders`.
    pub groups: Vec<Group>,
    projections: [Projection; 5],
    /// The number of events of clients, and the position after the last one.
    events: u32,
    position: i64,
    /// The number of all records, including those of the server.
    pub(crate) records: u32,
    statistics: Remainder,
    pub(crate) completes_chunk: bool,
}

impl Cluster {
    /// Reads or changes the workload. The first call creates it.
    #[doc(hidden)]
    pub fn workload<T>(&self, access: impl FnOnce(&mut Workload) -> T) -> T {
        let mut world = self.world();
        let position = world.nodes[0].writer;
        access(world.workload.get_or_insert_with(|| Workload::new(position)))
    }
}

impl Workload {
    fn new(position: i64) -> Self {
        Self {
            clients: 0,
            groups: vec![Group::new("orders", "billing", 500.0)],
            projections: projection::NAMES.map(Projection::new),
            events: 90_211,
            position,
            records: 0,
            statistics: Remainder::default(),
            completes_chunk: false,
        }
    }

    /// Resets `$by_category`, which then needs `time` to read the log again.
    pub fn reset_projection(&mut self, time: Duration) {
        self.projections[0].reset(time);
    }

    /// Does the work of `time`, and appends its records to a log of `writer` bytes. Returns the bytes of the clients.
    pub(crate) fn advance(&mut self, time: Duration, faults: &Consumers, writer: &mut i64) -> i64 {
        let seconds = time.as_secs_f64();
        if std::mem::take(&mut self.completes_chunk) {
            *writer += CHUNK_BYTES - *writer % CHUNK_BYTES;
        }
        let events: u32 = self.groups.iter_mut().map(|group| group.append(seconds)).sum();
        let appended = self.write(events * RECORDS, RECORD_BYTES);
        if events > 0 {
            *writer += appended;
            self.events += events;
            self.position = *writer;
        }
        for projection in self.projections.iter_mut().filter(|projection| !projection.stands(faults)) {
            projection.follow(seconds, self.events, self.position);
        }
        // The server's own records move no projection.
        self.groups[0].acknowledges = !faults.is_subscription_stalled;
        let own = self.groups.iter_mut().map(|group| group.advance(seconds)).sum();
        *writer += self.write(own, RECORD_BYTES);
        let statistics = self.statistics.add(STATISTICS_RATE * seconds);
        *writer += self.write(statistics, STATISTICS_BYTES);
        appended
    }

    /// Counts the records, and returns their size.
    fn write(&mut self, records: u32, bytes: i64) -> i64 {
        self.records += records;
        i64::from(records) * bytes
    }

    /// Loads the projections and groups on another leader.
    pub(crate) fn restart(&mut self) {
        self.projections.iter_mut().for_each(Projection::restart);
        self.groups.iter_mut().for_each(Group::restart);
    }
}

/// A fraction that is carried over to the next step.
#[derive(Debug, Default)]
struct Remainder(f64);

impl Remainder {
    /// Adds `amount`, and removes and returns the whole part.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the events of one step")]
    fn add(&mut self, amount: f64) -> u32 {
        let sum = self.0 + amount;
        self.0 = sum.fract();
        sum as u32
    }
}
