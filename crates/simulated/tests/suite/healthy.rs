//! A healthy cluster opens no issue, whatever an operator does with it.

use std::time::Duration;

use tidegate_base::Random;
use tidegate_harness::extent::number;
use tidegate_mock_kurrentdb::{Cluster, Version};
use tidegate_source_kurrentdb::KurrentDb;
use tokio::time::{Instant, sleep};

use crate::monitor::Monitor;

const SECOND: Duration = Duration::from_secs(1);
const GIB: u64 = 1 << 30;
/// The simulated hours, unless the environment variable `HOURS` is set. Each takes about six seconds.
const HOURS: u64 = 1;

/// Ordinary days: an upgrade, restarts, elections, scavenges and a varying load.
struct Days {
    cluster: Cluster,
    random: Random,
    minutes: u64,
}

impl Days {
    /// Plays all minutes.
    async fn play(&mut self) {
        for minute in 0..self.minutes {
            let change_at = self.random.below(60);
            for second in 0..60 {
                if second == change_at {
                    (1..=3).for_each(|node| self.vary(node));
                    match minute % 10 {
                        0 => self.operate(minute / 10),
                        5 => self.cluster.park_messages(0),
                        _ => {}
                    }
                }
                self.cluster.advance(SECOND);
                sleep(SECOND).await;
            }
        }
    }

    /// Does the work of an operator, every ten minutes. First upgrades all nodes, the leader last.
    fn operate(&mut self, round: u64) {
        let leader = self.cluster.leaders()[0];
        let [one, other] = [leader % 3 + 1, (leader + 1) % 3 + 1];
        let upgrade = |node| {
            self.cluster.upgrade(node, Version::V25_0);
            self.cluster.restart(node);
        };
        match round {
            // The leader stays the same until the third upgrade.
            0 => upgrade(one),
            1 => upgrade(other),
            2 => upgrade(leader),
            _ => match round % 5 {
                0 => self.cluster.restart(one),
                1 => self.cluster.elect(),
                2 => self.cluster.interrupt(one, SECOND * 3),
                3 => self.cluster.scavenge(one),
                // They are replayed within ten minutes.
                _ => self.cluster.park_messages(3),
            },
        }
    }

    /// Changes the load of a machine within the usual limits.
    fn vary(&mut self, node: usize) {
        let mut share = || self.random.below(1_001) as f64 / 1_000.0;
        let (load, pause, delay, disk, memory) = (share(), share(), share(), share(), share());
        self.cluster.set_tasks(node, 1.0 + 5.0 * load);
        self.cluster.set_gc_pause(node, SECOND.mul_f64(0.6 * pause));
        self.cluster.set_queue_delay(node, SECOND.mul_f64(0.8 * delay));
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "some hundred GiB")]
        let bytes = |gib: f64| (gib * GIB as f64) as u64;
        self.cluster.set_disk(node, bytes(300.0 + 5.0 * disk), 500 * GIB, 0.0);
        self.cluster.set_memory(node, bytes(44.0 + 6.0 * memory), 64 * GIB);
    }
}

#[tokio::test(start_paused = true)]
async fn a_healthy_cluster_opens_no_issue() {
    let hours = number("HOURS").unwrap_or(HOURS);
    let clock = Monitor::clock();
    let cluster = Cluster::builder().insecure().with_version(Version::V23_10).build();
    let nodes = cluster.serve().await.expect("free ports");
    let source = KurrentDb::builder("orders")
        .with_nodes(nodes.urls())
        .with_confirm(SECOND * 15)
        .with_physical_cores(4)
        .with_physical_memory(64 * GIB)
        .with_clock(clock);
    let mut monitor = Monitor::open(source.build().expect("valid settings"), tidegate_detect::standard(), clock).await;
    let mut days = Days { cluster, random: Random::seeded(1), minutes: hours * 60 };
    let start = Instant::now();
    let end = start + Duration::from_mins(days.minutes);
    tokio::join!(days.play(), monitor.run_until(end));
    let issues: Vec<String> = monitor.issues(start, 1.0).iter().map(ToString::to_string).collect();
    assert!(issues.is_empty(), "{}", issues.join("\n"));
}
