//! The way of a log line from its file to a log service, with full disks, kills and outages of days.
//!
//! The promise: each line arrives, in order. Or else a store has reached `bulk_size`, and the central agent reports the loss.

mod machine;
mod world;

use std::collections::BTreeSet;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_harness::extent::seeds;

use crate::machine::Full;
use crate::world::{LINE_BYTES, World};

const SMALL: u64 = 1 << 20;
const LARGE: u64 = 1 << 30;

async fn wait(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

async fn start(has_node_agent: bool, bulk_size: u64) -> World {
    let world = World::start(has_node_agent, bulk_size, &mut Random::seeded(1));
    wait(5).await;
    world
}

/// Ends all faults, and waits for the last line.
async fn recover(world: &mut World) {
    world.received().is_service_down = false;
    std::iter::once(&world.central).chain(&world.node).for_each(|machine| machine.fill(Full::Nothing));
    world.start_agents();
    wait(120).await;
    world.write(1);
    // An update of an alert can take minutes.
    wait(400).await;
}

fn all(world: &World) -> Vec<u64> {
    (0..world.written).collect()
}

/// Plays random faults. Returns the number of lost lines.
async fn play(seed: u64) -> usize {
    let mut random = Random::seeded(seed);
    let bulk_size = if random.one_in(2) { SMALL } else { LARGE };
    let mut world = World::start(!random.one_in(3), bulk_size, &mut random);
    let fullness = [Full::Nothing, Full::Nothing, Full::BulkLog, Full::State, Full::Both];
    let (mut most_waiting, mut has_restarted) = (0, false);
    for _ in 0..30 {
        let (full, is_killed) = (fullness[usize::try_from(random.below(5)).expect("small")], random.one_in(2));
        match (random.below(12), &mut world.node) {
            (0 | 1, _) => world.central.fill(full),
            (2, Some(node)) => node.fill(full),
            (3, Some(node)) => node.stop(is_killed).await,
            (4, _) => {
                has_restarted = true;
                world.stop_central(is_killed).await;
            }
            (5 | 6, _) => world.start_agents(),
            (7, _) => world.received().is_service_down = random.one_in(2),
            (8, _) => tokio::time::advance(Duration::from_hours(25 + random.below(48))).await,
            _ => world.write(random.below(900)),
        }
        let delivered = world.received().delivered.iter().max().map_or(0, |last| last + 1);
        most_waiting = most_waiting.max(world.written - delivered);
        tokio::time::sleep(random.duration(Duration::from_secs(25))).await;
    }
    recover(&mut world).await;

    let received = world.received();
    let mut arrived = BTreeSet::new();
    let first_copies: Vec<u64> = received.delivered.iter().copied().filter(|line| arrived.insert(*line)).collect();
    assert!(first_copies.is_sorted(), "seed {seed}: the lines are in order");
    assert_eq!(first_copies.last(), Some(&(world.written - 1)), "seed {seed}: the last line arrives");
    let lost = all(&world).len() - arrived.len();
    let reported: f64 = received.reported.values().sum();
    // One segment takes new events, and another one is dropped as a whole.
    let has_reached_limit = most_waiting * LINE_BYTES > bulk_size * 5 / 8;
    assert!(has_reached_limit || (lost == 0 && reported == 0.0), "seed {seed}: {lost} lost, {reported} reported");
    assert!(reported >= lost as f64, "seed {seed}: {lost} lost, but the alerts are {:#?}", received.causes);
    let detected: BTreeSet<u64> = received.detected.iter().copied().collect();
    assert!(detected.is_superset(&arrived), "seed {seed}: the detectors see each line");
    assert!(has_restarted || detected.len() == received.detected.len(), "seed {seed}: they see no line twice");
    lost
}

#[test]
fn each_line_arrives_or_its_loss_at_a_limit_is_reported() {
    let run = |seed| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.expect("a runtime").block_on(play(seed))
    };
    let lost: Vec<usize> = seeds(12, 80).map(run).collect();
    assert!(lost.contains(&0) && lost.iter().any(|lost| *lost > 0), "both results occur: {lost:?}");
}

#[tokio::test(start_paused = true)]
async fn detectors_see_each_line_once_while_a_full_disk_keeps_it_at_its_source() {
    for (has_node_agent, is_killed) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut world = start(has_node_agent, LARGE).await;
        world.central.fill(Full::BulkLog);
        // More than the memory that the router reserves for a failing store.
        for lines in [100, 20_000, 1] {
            world.write(lines);
            wait(25).await;
            assert!(world.received().detected == all(&world), "node agent: {has_node_agent}, after {lines}");
        }
        if is_killed {
            world.stop_central(true).await;
        }
        recover(&mut world).await;
        let received = world.received();
        assert!(received.delivered == all(&world), "node agent: {has_node_agent}, killed: {is_killed}");
        assert!(received.detected == all(&world), "node agent: {has_node_agent}, killed: {is_killed}");
    }
}

#[tokio::test(start_paused = true)]
async fn node_agent_of_version_0_1_7_is_confirmed_early() {
    let mut world = start(true, LARGE).await;
    world.received().is_node_old = true;
    world.central.fill(Full::Both);
    for _ in 0..3 {
        world.write(100);
        wait(25).await;
    }
    assert_eq!(world.received().detected, all(&world));
    recover(&mut world).await;
    assert_eq!(world.received().delivered, all(&world));
}

#[tokio::test(start_paused = true)]
async fn node_with_a_failing_state_forwards_its_lines() {
    let mut world = start(true, LARGE).await;
    world.node.iter().for_each(|node| node.fill(Full::State));
    wait(25).await;
    world.write(10);
    wait(5).await;
    assert_eq!(world.received().delivered, all(&world));
}

#[tokio::test(start_paused = true)]
async fn central_agent_reports_the_exact_loss_of_a_node_also_after_its_kill() {
    for is_killed in [false, true] {
        let mut world = start(true, SMALL).await;
        world.stop_central(false).await;
        for _ in 0..30 {
            world.write(100);
            wait(20).await;
        }
        if let Some(node) = world.node.as_mut().filter(|_| is_killed) {
            node.stop(true).await;
        }
        recover(&mut world).await;
        let received = world.received();
        let lost = all(&world).len() - received.delivered.len();
        assert!((1_900..2_400).contains(&lost), "{lost}");
        assert_eq!(received.reported.values().copied().collect::<Vec<_>>(), [lost as f64], "killed: {is_killed}");
    }
}

#[tokio::test(start_paused = true)]
async fn rotation_during_a_full_disk_loses_only_lines_beyond_the_reserve_and_reports_them() {
    for (lines, is_beyond_reserve) in [(5_000, false), (20_000, true)] {
        let mut world = start(false, LARGE).await;
        world.central.fill(Full::Both);
        world.write(lines);
        wait(60).await;
        world.truncate_log();
        wait(5).await;
        recover(&mut world).await;
        let received = world.received();
        let lost = all(&world).len() - received.delivered.len();
        assert_eq!((lost > 0, received.reported.values().sum::<f64>()), (is_beyond_reserve, lost as f64));
    }
}
