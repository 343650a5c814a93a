use std::time::Duration;

use tidegate_base::{Clock, Random};
use tidegate_event::{EventKind, Signal};
use tidegate_router::{Handle, Integration, Policy, Router, Subscription};
use tidegate_store::DiskLogOptions;

use crate::counting_sink::CountingSink;
use crate::detector::{Level, level};
use crate::stores::{log, state};
use crate::{ALLOCATOR, run};
use tidegate_harness::simulation::clock::SimulatedClock;

/// The number of issues that open and close each day.
const ISSUES: usize = 3_334;
/// The number of intakes per day.
const INTAKES: usize = 24;
/// One issue in so many stays open.
const STAYS_OPEN: usize = 1_000;
const SEGMENT: u64 = 1024 * 1024;
/// The memory limit in bytes, without the waiting events. It includes the history of 10,000 episodes, the open issues
/// and the caches of the stores.
const MEMORY: usize = 12 * 1024 * 1024;
/// The size limit of the state on disk. For 16 MiB of history, the file has twice the size.
const STATE: u64 = 36 * 1024 * 1024;
/// The number of nodes whose issues close.
const NODES: usize = 5_000;

/// Opens the issues of an intake, and closes those of the previous one.
async fn publish(handle: &Handle, clock: SimulatedClock, intake: usize) {
    let issues = |intake: usize| intake * ISSUES / INTAKES..(intake + 1) * ISSUES / INTAKES;
    let now = clock.now();
    let stays_open = |number: &usize| number.is_multiple_of(STAYS_OPEN);
    let node = |number: usize| if stays_open(&number) { NODES + number } else { number % NODES };
    let opening = issues(intake).map(|number| level(node(number), true, now));
    let closing = intake.checked_sub(1).map(issues).into_iter().flatten();
    let closing = closing.filter(|number| !stays_open(number)).map(|number| level(node(number), false, now));
    let signals: Vec<Signal> = opening.chain(closing).collect();
    handle.publish(signals).await.expect("published");
}

/// The memory and disk space in use, in bytes.
#[derive(Debug, Clone, Copy, Default)]
struct Usage {
    memory: usize,
    state: u64,
}

impl Usage {
    fn max(self, other: Self) -> Self {
        Self { memory: self.memory.max(other.memory), state: self.state.max(other.state) }
    }
}

/// Simulates an outage of an integration for some `days` of this `length`. At most `window` bytes may wait for it. Once
/// this limit is reached, the memory and the state must not grow.
async fn outage(days: usize, length: Duration, window: usize) {
    let dir = tempfile::tempdir().expect("a folder");
    let clock = SimulatedClock::new();
    let options = DiskLogOptions::new().with_segment_bytes(SEGMENT).with_cache_bytes(1024 * 1024);
    let bulk = log(&dir.path().join("bulk"), options);
    let kinds = [EventKind::Issue];
    let (ops, others) = (CountingSink::new("ops", clock, &kinds, 1), CountingSink::new("others", clock, &kinds, 100));
    let bounded = Policy::new().with_window_bytes(window);
    let router = Router::builder()
        .with_detector(Level)
        .with_storage(bulk, state(dir.path()))
        .with_clock(clock)
        .with_random(Random::seeded(5))
        .with_integration(Integration::new("ops", ops.clone(), Subscription::new(kinds)).with_policy(bounded))
        .with_integration(Integration::new("others", others.clone(), Subscription::new(kinds)))
        .build()
        .expect("a valid configuration");
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    let usage = || {
        let state = std::fs::metadata(dir.path().join("state.redb")).expect("the file").len();
        Usage { memory: ALLOCATOR.current_usage(), state }
    };

    ops.set_unavailable(true);
    let mut by_day = Vec::new();
    for day in 0..days {
        let mut largest = Usage::default();
        for intake in day * INTAKES..(day + 1) * INTAKES {
            publish(&handle, clock, intake).await;
            tokio::time::sleep(length / u32::try_from(INTAKES).expect("few")).await;
            others.received().forget_closed();
            largest = largest.max(usage());
        }
        by_day.push(largest);
    }
    println!("the largest usage of each day: {by_day:?}");
    let largest = by_day.into_iter().fold(Usage::default(), Usage::max);
    assert!(largest.memory < MEMORY + 3 * window, "{largest:?}");
    assert!(largest.state < STATE, "{largest:?}");
    let snapshot = handle.snapshot().await.expect("a snapshot");
    let status = &snapshot.integrations[0];
    assert!(status.given_up > 0 && status.waiting_bytes <= window + window / 4, "{status:?}");

    ops.set_unavailable(false);
    tokio::time::sleep(Duration::from_mins(15)).await;
    others.received().forget_closed();
    ops.received().forget_closed();
    assert!(ops.received().open() > days * ISSUES / STAYS_OPEN, "issues from the start are still open");
    assert_eq!(ops.received().issues.keys().collect::<Vec<_>>(), others.received().issues.keys().collect::<Vec<_>>());
    assert_eq!((ops.received().issues_out_of_order, others.received().issues_out_of_order), (0, 0));
    handle.stop();
    drop(running.await.expect("no panic").expect("a clean stop"));
}

#[test]
fn an_outage_of_a_day_has_limited_memory_and_disk_usage() {
    // A short day, because each second of simulated time takes real time.
    run(outage(1, Duration::from_hours(4), 64 * 1024));
}

/// Takes more than a minute: the router checks its timers in each of the 2.6 million seconds.
#[cfg(feature = "slow-tests")]
#[test]
fn an_outage_of_a_month_has_limited_memory_and_disk_usage() {
    run(outage(30, Duration::from_hours(24), 4 * 1024 * 1024));
}
