use std::panic::{AssertUnwindSafe, catch_unwind};

use super::faults::Fault;
use super::world;
use tidegate_harness::simulation::schedule::{Failure, simulate_in, trace_in};
use tidegate_harness::simulation::seeds::{Seeds, assert_repeatable};

const ON_DISK: Seeds = Seeds { count: 24, simulate: |seed| simulate(seed, None) };
/// The most schedules tried per fault.
const MAX_SEEDS: u64 = 200;

fn simulate(seed: u64, fault: Option<Fault>) -> Result<(), Failure> {
    simulate_in(seed, |seed| world(seed, fault))
}

#[test]
fn the_promises_hold_on_disks_that_fail_even_seeds() {
    ON_DISK.even();
}

#[test]
fn the_promises_hold_on_disks_that_fail_odd_seeds() {
    ON_DISK.odd();
}

#[test]
fn the_promises_hold_on_disks_that_fail_with_replays_and_redeliveries() {
    ON_DISK.redeliveries();
}

#[test]
fn the_promises_hold_on_disks_that_fail_with_mutes() {
    ON_DISK.mutes();
}

#[test]
fn position_that_a_start_on_a_full_disk_has_read_survives_a_power_loss() {
    assert_eq!(simulate(386, None).err().map(|failure| failure.error), None);
}

#[test]
fn one_seed() {
    ON_DISK.one();
}

#[test]
fn a_seed_always_gives_the_same_schedule() {
    assert_repeatable(|| trace_in(7, |seed| world(seed, None)));
}

/// Checks that some schedule fails with `fault`. Tries the seed `likely` first, which failed when the test was written.
fn assert_detected(fault: Fault, likely: u64) {
    let failure = std::iter::once(likely).chain(0..MAX_SEEDS).find_map(|seed| {
        match catch_unwind(AssertUnwindSafe(|| simulate(seed, Some(fault)))) {
            Ok(Ok(())) => None,
            Ok(Err(failure)) => Some((seed, failure.error)),
            Err(_) => Some((seed, "a panic".to_owned())),
        }
    });
    let (seed, error) = failure.expect("a schedule fails with the fault");
    println!("{fault:?}: seed {seed}: {}", error.chars().take(200).collect::<String>());
}

#[test]
fn detects_a_bulk_log_that_acknowledges_before_the_sync() {
    assert_detected(Fault::UnsyncedBulk, 2);
}

#[test]
fn detects_a_state_that_is_saved_without_a_sync() {
    assert_detected(Fault::UnsyncedState, 1);
}

#[test]
fn detects_segments_whose_names_are_not_synced() {
    assert_detected(Fault::UnsyncedNames, 2);
}

#[test]
fn detects_marks_that_are_written_before_their_events() {
    assert_detected(Fault::SeparateMarks, 894);
}
