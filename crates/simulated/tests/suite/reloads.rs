//! A reload moves no open or close of a built-in detector by more than one poll, and a restart only pauses its timers.
//!
//! Each scenario is recorded once, and then played to routers that follow each other on the same stores. So this covers the
//! detectors and the ledger, but not the state of a source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use tidegate_base::Random;
use tidegate_detect::{NodeFatal, ScavengeFailed};
use tidegate_event::Signal;
use tidegate_router::{Handle, Readings, Router};
use tidegate_simulated::{Cluster, Scenario};
use tidegate_source::Source;
use tidegate_store::{MemoryLog, MemoryState};
use tidegate_testkit::TokioClock;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};

use crate::monitor::Monitor;

/// The longest interval of the source, in seconds.
const POLL: u64 = 30;
/// The seconds from one reload or restart to the next. A timer that each of them begins again never ends.
const INTERVAL: u64 = 53;
/// The seconds without a router in a restart.
const DOWNTIME: u64 = 4;

/// The signals of a scenario, by the second in which a router receives them.
type Recording = BTreeMap<u64, Vec<Signal>>;

/// The seconds of all opens or closes of an issue, by a name such as `close of disk-usage`, and its resource.
type Changes = BTreeMap<(String, String), Vec<u64>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Interruption {
    Reload,
    Restart,
}

#[tokio::test(start_paused = true)]
#[ignore = "a long simulation: run it with --ignored"]
async fn reloads_move_no_open_or_close_and_restarts_only_pause_the_timers() {
    let mut moved = Vec::new();
    // The digest has no detector, and only repeats the issues of other scenarios.
    for scenario in Scenario::all().filter(|scenario| scenario.name() != "issue-digest") {
        let recording = record(scenario).await;
        let expected = play(&recording, None).await;
        assert!(!expected.is_empty(), "{scenario:?} opens no issue");
        for interruption in [Interruption::Reload, Interruption::Restart] {
            let changes = play(&recording, Some(interruption)).await;
            for key @ (change, _) in expected.keys().chain(changes.keys()).collect::<BTreeSet<_>>() {
                let [before, after] = [&expected, &changes].map(|all| all.get(key).cloned().unwrap_or_default());
                if !is_on_time(&before, &after, interruption) {
                    moved.push(format!("{scenario:?}, {interruption:?}: {change} at {after:?} s, not {before:?}"));
                }
            }
        }
    }
    assert!(moved.is_empty(), "{moved:#?}");
}

fn is_on_time(expected: &[u64], found: &[u64], interruption: Interruption) -> bool {
    let paused = |second: u64| if interruption == Interruption::Restart { second / INTERVAL * DOWNTIME } else { 0 };
    let fits =
        |(expected, found): (&u64, &u64)| *expected <= found + POLL && *found <= expected + POLL + paused(*found);
    expected.len() == found.len() && expected.iter().zip(found).all(fits)
}

async fn record(scenario: Scenario) -> Recording {
    let (start, builder) = (Instant::now(), Cluster::builder().with_scenario(scenario).with_clock(Monitor::clock()));
    let cluster = builder.with_speed(1.0).build().expect("valid settings");
    let mut intakes = cluster.open(None).await.expect("an open source");
    let mut recording = Recording::new();
    while let Some(intake) = intakes.next().await {
        recording.entry(start.elapsed().as_secs() + 1).or_default().extend(intake.expect("no error").signals);
    }
    recording
}

async fn play(recording: &Recording, interruption: Option<Interruption>) -> Changes {
    let (start, stores) = (Instant::now(), Stores::default());
    let clock = Monitor::clock();
    let (mut handle, mut task) = stores.start(clock, Readings::default(), 0);
    let (mut changes, mut open) = (Changes::new(), BTreeSet::new());
    for (second, signals) in recording {
        sleep_until(start + Duration::from_secs(*second)).await;
        handle.publish(signals.clone()).await.expect("a running router");
        let issues = handle.snapshot().await.expect("a running router").issues;
        let now: BTreeSet<_> = issues.into_iter().map(|issue| issue.key).collect();
        for key in now.symmetric_difference(&open) {
            let change = format!("{} of {}", if now.contains(key) { "open" } else { "close" }, key.kind());
            changes.entry((change, key.resource().to_string())).or_default().push(*second);
        }
        open = now;
        let next = recording.range(second + 1..).next().map_or(*second, |(next, _)| *next);
        let is_due = next / INTERVAL > second / INTERVAL;
        let (true, Some(interruption)) = (is_due, interruption) else { continue };
        handle.prepare_handover(Duration::from_secs(5)).await.expect("a running router");
        handle.stop();
        task.await.expect("no panic");
        let readings = match interruption {
            Interruption::Reload => handle.readings().clone(),
            Interruption::Restart => {
                sleep(Duration::from_secs(DOWNTIME)).await;
                Readings::default()
            }
        };
        (handle, task) = stores.start(clock, readings, *second);
    }
    task.abort();
    changes
}

#[derive(Default)]
struct Stores {
    bulk: Arc<MemoryLog>,
    state: Arc<MemoryState>,
}

impl Stores {
    fn start(&self, clock: TokioClock, readings: Readings, seed: u64) -> (Handle, JoinHandle<()>) {
        let router = Router::builder()
            .with_storage(Arc::clone(&self.bulk), Arc::clone(&self.state))
            .with_clock(clock)
            .with_random(Random::seeded(seed))
            .with_readings(readings)
            .with_detectors(tidegate_detect::standard())
            .with_detector(NodeFatal::builder().build().expect("the defaults"))
            .with_detector(ScavengeFailed::new())
            .build()
            .expect("valid settings");
        (router.handle(), tokio::spawn(async { drop(router.run().await.expect("a clean stop")) }))
    }
}
