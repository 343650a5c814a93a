//! Plays a month of routine on the mock cluster, in scripted time, to the KurrentDB source, the detectors and the router.
//! The routine must open nothing, except for nodes that are down. Each fault of `simulate` must open once, with its cause.
//!
//! **By default, the agent does not observe all 30 days.** It runs around each routine and each fault, and is stopped in
//! the uneventful time between them. The cluster keeps running. Each month prints the hours that were observed.
//!
//! ```text
//! TIDEGATE_SEEDS=100 cargo test -p tidegate-simulated --test month -- only_faults --nocapture
//! ```
//!
//! | variable | meaning |
//! |---|---|
//! | `TIDEGATE_SEEDS` | the number of months. Default: 1 |
//! | `TIDEGATE_SEED` | the seed of the first month. It also selects `discover` and `expected_nodes`. Default: 1 |
//! | `FIRST_DAY`, `DAYS` | the first and the last day whose events are played. Default: 1 and 30 |
//! | `ONLY` | plays only the routine or fault with this name |
//! | `EVERY_SECOND` | lets the agent observe the uneventful time too |
//! | `SHOW` | prints the plan and all alerts |
// Only Linux has all of 127.0.0.0/8.
#![cfg(target_os = "linux")]

mod agent;
#[path = "../shared/console.rs"]
mod console;
mod day;
mod plan;
mod player;
mod read_models;
mod routines;
#[path = "../shared/service.rs"]
mod service;
mod verdict;

use std::env;
use std::ops::RangeInclusive;
use std::sync::Mutex;

use plan::{DAY, HOUR};
use player::Player;
use tidegate_base::Random;
use tidegate_harness::extent::number;
use verdict::Score;

/// The seeds that have found a bug, each with the days that show it.
const ONCE_FAILED: [(u32, RangeInclusive<u32>); 3] = [
    // A harmless GC pause precedes the election of a rolling restart. Day 11 alone does not show it.
    (26, 1..=11),
    // A leak begins after the clients of the day have left.
    (93, 24..=25),
    // A harmless GC pause precedes the end of the leader's pod.
    (96, 1..=1),
];

#[test]
fn only_faults_open_issues() {
    let first = number("TIDEGATE_SEED").unwrap_or(1);
    let months = number("TIDEGATE_SEEDS").unwrap_or(1);
    let mut total = Score::default();
    for seed in first..first + months {
        run(seed, number("FIRST_DAY").unwrap_or(1)..=number("DAYS").unwrap_or(30), &mut total);
    }
    assert!(total.is_right(), "{total}");
}

#[test]
fn days_that_once_failed_are_right() {
    let mut total = Score::default();
    for (seed, days) in ONCE_FAILED {
        run(seed, days, &mut total);
    }
    assert!(total.is_right(), "{total}");
}

fn run(seed: u32, days: RangeInclusive<u32>, total: &mut Score) {
    /// All clusters of a process have the same addresses.
    static NETWORK: Mutex<()> = Mutex::new(());
    let _network = NETWORK.lock();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
    runtime.expect("a runtime").block_on(play(seed, days, total));
}

/// Plays some days of a month, and adds the result to `total`.
async fn play(seed: u32, days: RangeInclusive<u32>, total: &mut Score) {
    let mut random = Random::seeded(seed.into());
    let end = days.end() * DAY;
    let mut plan = plan::month(&mut random);
    plan.retain(|stretch| days.contains(&(stretch.start / DAY + 1)));
    plan.retain(|stretch| env::var("ONLY").ok().is_none_or(|only| only == stretch.name));
    let mut player = Player::new(seed, random, env::var_os("EVERY_SECOND").is_some()).await;
    for stretch in &plan {
        player.play(stretch).await;
    }
    let record = player.finish(end).await;
    total.judge(&plan, &record);
    println!("seed {seed}: {} h observed; all seeds so far: {total}", record.observed / HOUR);
}
