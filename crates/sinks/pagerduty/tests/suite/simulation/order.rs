//! Many short schedules for a single promise: a trigger never arrives after a newer resolve. Issues open and close faster than
//! they can be delivered, responses are lost, and the router crashes.

use std::time::Duration;

use tidegate_base::Random;
use tidegate_router::{Router, RouterError};
use tidegate_testkit::Crash;
use tokio::task::JoinHandle;

use super::PagerDutyGuest;
use super::service::Accepted;
use tidegate_harness::extent;
use tidegate_harness::simulation::guest::Guest;
use tidegate_harness::simulation::truth::Truth;
use tidegate_harness::simulation::world::{Level, World};

/// The number of nodes whose issues open and close.
const CHANGING: u64 = 2;

type Running = JoinHandle<Result<tidegate_router::Leftover, RouterError>>;

/// Starts a router with PagerDuty as its only integration.
fn start(world: &mut World, pagerduty: &mut PagerDutyGuest, crash: &Crash) -> Running {
    let (bulk, state) = world.stores.open(crash, &world.store_faults, &mut world.random);
    let builder = Router::builder()
        .with_source_watching(world.feed.clone(), world.configured_resources())
        .with_detectors(world.detectors())
        .with_storage(bulk, state)
        .with_clock(world.clock)
        .with_random(world.random.fork())
        .with_integration(pagerduty.integration(crash));
    tokio::spawn(builder.build().expect("a router").run())
}

/// Stops a router at once, in the middle of its calls.
async fn crash(running: Running, crash: &Crash) {
    crash.trip();
    running.abort();
    let _ = running.await;
    // Lets the runtime drop the tasks that the router had started.
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

fn change_issue(world: &mut World, random: &mut Random) {
    let node = usize::try_from(random.below(CHANGING)).expect("a small number");
    let level = [Level::Normal, Level::High, Level::Critical][usize::try_from(random.below(3)).expect("one of three")];
    world.publish_level(node, 0, level);
}

/// Runs the schedule of `seed`. Returns the events that PagerDuty accepted.
async fn run(seed: u64) -> Result<Vec<Accepted>, String> {
    let (mut world, mut random) = (crate::world(seed), Random::seeded(seed));
    world.store_faults.stop();
    let mut pagerduty = PagerDutyGuest::new(random.below(u64::MAX), world.clock);
    let mut point = Crash::at(1 + random.below(300));
    let mut running = start(&mut world, &mut pagerduty, &point);
    for _ in 0..10 + random.below(15) {
        change_issue(&mut world, &mut random);
        pagerduty.step();
        tokio::time::sleep(random.duration(Duration::from_secs(20))).await;
        if point.is_tripped() || random.one_in(8) {
            crash(running, &point).await;
            point = Crash::at(1 + random.below(300));
            running = start(&mut world, &mut pagerduty, &point);
        }
    }
    crash(running, &point).await;
    pagerduty.recover();
    point = Crash::never();
    running = start(&mut world, &mut pagerduty, &point);
    tokio::time::sleep(Duration::from_mins(6)).await;
    pagerduty.check(&world.stores.durable().events(), &Truth::read(&world)?)?;
    crash(running, &point).await;
    Ok(pagerduty.accepted())
}

#[test]
fn no_trigger_arrives_after_a_newer_resolve() {
    let (mut count, mut resolves, mut reopened) = (0_u64, 0_u64, 0_u64);
    let range = extent::seeds(8, 40);
    let seeds = range.end - range.start;
    for seed in range {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().expect("a runtime");
        let accepted = runtime.block_on(run(seed)).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        let is_resolve = |event: &Accepted| event.action == "resolve";
        for (index, event) in accepted.iter().enumerate() {
            let previous = accepted[..index].iter().rfind(|previous| previous.dedup_key == event.dedup_key);
            count += 1;
            resolves += u64::from(is_resolve(event));
            reopened += u64::from(!is_resolve(event) && previous.is_some_and(is_resolve));
        }
    }
    println!("{seeds} seeds: {count} events, {resolves} resolves, {reopened} triggers directly after a resolve");
    let has_enough = resolves > seeds && reopened > seeds / 2;
    assert!(has_enough || !extent::runs_all(), "too few events to prove anything");
}
