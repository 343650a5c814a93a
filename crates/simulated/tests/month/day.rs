//! The applications of the cluster, and their load over a day.

use tidegate_base::Random;
use tidegate_mock_kurrentdb::Cluster;
use tidegate_mock_kurrentdb::workload::{Group, Workload};

use crate::plan::{DAY, HOUR, pick};

/// The machines of the scenarios.
pub(crate) const CORES: u32 = 4;
pub(crate) const MEMORY: u64 = 16 << 30;
const DISK: u64 = 500 << 30;
const CHUNK: u64 = 256 << 20;

/// The connector that exists all month.
pub(crate) const CONNECTOR: &str = "mails-to-http";

/// The indexes of the groups.
pub(crate) const BILLING: usize = 0;
pub(crate) const MAILER: usize = 1;
pub(crate) const ENCODER: usize = 2;
pub(crate) const REPORTER: usize = 3;
pub(crate) const PRICER: usize = 4;
pub(crate) const ARCHIVER: usize = 5;
pub(crate) const INDEXER: usize = 6;
pub(crate) const WORKERS: usize = 7;

/// Adds the groups of the recording `subscriptions-routine`, two on `$all`, and one that starts at the end.
pub(crate) fn add_groups(workload: &mut Workload) {
    let groups = &mut workload.groups;
    groups.push(Group::new("mails", "mailer", 4.0));
    groups.push(Group::new("videos", "encoder", 5.0));
    groups.push(Group::new("reports", "reporter", 0.125));
    groups.push(Group::new("prices", "pricer", 6.25));
    groups.push(Group::new("$all", "archiver", 20.0));
    groups.push(Group::new("$all", "indexer", 20.0));
    groups.push(Group::new("jobs", "workers", 20.0));
    groups[ARCHIVER].has_filter = true;
    groups[WORKERS].starts_at_end = true;
    groups[ENCODER].timeout = 1_800;
    groups[REPORTER].timeout = 300;
    groups[REPORTER].min_checkpoint = 200;
}

/// Sets the load at a second of the month. It rises from 6:00 to 11:00, and falls from 17:00 to 22:00. Rare writes
/// follow until midnight; after that, only the server writes.
pub(crate) fn set_load(cluster: &Cluster, second: u32, random: &mut Random) {
    let time = second % DAY;
    let from_edge = time.saturating_sub(6 * HOUR).min((22 * HOUR).saturating_sub(time));
    let percent = (from_edge * 100 / (5 * HOUR)).min(100);
    let load = f64::from(percent * pick(random, 70..130)) / 10_000.0;
    let rare = if time < 6 * HOUR { 0.0 } else { 1.0 / 120.0 };
    cluster.workload(|workload| {
        workload.clients = 4 * percent + pick(random, 0..5);
        workload.groups[BILLING].rate = 5.0 * load + rare;
        workload.groups[MAILER].rate = 0.2 * load;
        workload.groups[ENCODER].rate = load;
        workload.groups[ARCHIVER].rate = 2.0 * load;
        workload.groups[INDEXER].rate = 8.0 * load;
    });
    for node in 1..=3 {
        let chunks = cluster.written(node).unsigned_abs().next_multiple_of(CHUNK);
        cluster.set_tasks(node, 0.5 + 3.0 * load);
        cluster.set_memory(node, MEMORY / 100 * u64::from(60 + percent / 10 + pick(random, 0..3)), MEMORY);
        cluster.set_disk(node, DISK / 2 + chunks, DISK, 0.0);
    }
}
