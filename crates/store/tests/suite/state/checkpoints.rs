//! Saves that are large enough for checkpoints, and for a log that starts again.

use std::io::ErrorKind;
use std::sync::Arc;

use futures::executor::block_on;
use tidegate_base::Random;
use tidegate_store::disk::{DiskStep, Files, SimulatedDisk};
use tidegate_store::{Change, DiskState, Space, StateStore, StoreErrorKind};

use super::{Records, SimulatedState, apply, changes};

const KIB: usize = 1024;

/// Creates random changes plus `kib` KiB of padding, which is deleted again.
fn padded(random: &mut Random, kib: usize) -> Vec<Change> {
    let padding = [Change::put(Space::Lane, "padding", vec![0; kib * KIB]), Change::delete(Space::Lane, "padding")];
    padding.into_iter().chain(changes(random)).collect()
}

#[test]
fn a_checkpoint_writes_the_changes_to_the_state_file() {
    let (disk, mut random) = (SimulatedDisk::seeded(1), Random::seeded(1));
    let (mut state, mut saved) = (SimulatedState::open(&disk).unwrap(), Records::new());
    let (first, second) = (padded(&mut random, 1_024), padded(&mut random, 0));
    state.save(&first).and_then(|()| state.save(&second)).unwrap();
    apply(&mut saved, &first);
    disk.restart_after_kill();
    disk.remove("state.log").unwrap();
    assert!(!saved.is_empty());
    assert_eq!(SimulatedState::open(&disk).unwrap().records(), saved);
}

#[test]
fn acknowledged_saves_survive_a_power_loss_at_every_operation_of_a_checkpoint() {
    // Returns the records that were acknowledged, and those with the save that failed.
    let script = |disk: &SimulatedDisk, steps: u64| {
        let (mut random, mut saved) = (Random::seeded(5), Records::new());
        let mut state = SimulatedState::open(disk).unwrap();
        disk.lose_power_after(steps);
        for kib in [0, 1_024, 0, 1_024, 0] {
            let (changes, before) = (padded(&mut random, kib), saved.clone());
            apply(&mut saved, &changes);
            if state.save(&changes).is_err() {
                return [before, saved];
            }
        }
        [saved.clone(), saved]
    };
    for steps in 0.. {
        let disk = SimulatedDisk::seeded(steps);
        let possible = script(&disk, steps);
        if !disk.is_without_power() {
            assert!(steps > 30, "{steps} operations");
            break;
        }
        disk.restart_after_power_loss();
        assert!(possible.contains(&SimulatedState::open(&disk).unwrap().records()), "{steps} operations");
    }
}

#[test]
fn failed_checkpoints_in_the_background_lose_nothing() {
    for seed in 0..6 {
        let (disk, mut random) = (SimulatedDisk::seeded(seed), Random::seeded(seed));
        let (state, mut saved) = (DiskState::open_in(Arc::new(disk.clone())).unwrap(), Records::new());
        for _ in 0..30 {
            let changes = padded(&mut random, 600);
            assert!((0..100).any(|_| block_on(state.save(&changes)).is_ok()), "seed {seed}: the store recovers");
            apply(&mut saved, &changes);
            // The checkpoint after this save gets the error, or the next save does.
            match random.below(8) {
                0 => disk.fail_next(DiskStep::Write, ErrorKind::Other),
                1 => disk.fail_next(DiskStep::Sync, ErrorKind::Other),
                _ => {}
            }
            if random.below(4) == 0 {
                let found = (0..100).find_map(|_| block_on(state.load(Space::Key, "")).ok()).expect("it recovers");
                let expected = saved.iter().filter(|((space, _), _)| *space == Space::Key);
                assert!(
                    found.iter().map(|(key, value)| (key, value)).eq(expected.map(|((_, key), value)| (key, value)))
                );
            }
        }
        drop(state);
        disk.restart_after_power_loss();
        assert_eq!(SimulatedState::open(&disk).unwrap().records(), saved, "seed {seed}");
    }
}

/// Leaves no space for further or larger files.
fn fill(disk: &SimulatedDisk) {
    disk.set_capacity(disk.names().iter().map(|name| disk.contents(name).len() as u64).sum());
}

#[test]
fn a_failed_checkpoint_is_reported_and_its_changes_are_kept() {
    let (disk, mut random) = (SimulatedDisk::seeded(1), Random::seeded(2));
    let (mut state, mut saved) = (SimulatedState::open(&disk).unwrap(), Records::new());
    let (large, small) = ([Change::put(Space::Key, "large", vec![1; 4_096 * KIB])], changes(&mut random));
    // The log has room for the large record after it has started again. The state file has none.
    for changes in [padded(&mut random, 8_192), changes(&mut random)] {
        state.save(&changes).unwrap();
        apply(&mut saved, &changes);
    }
    fill(&disk);
    state.save(&large).unwrap();
    apply(&mut saved, &large);
    assert_eq!(state.save(&small).unwrap_err().kind(), StoreErrorKind::Full);
    assert!(state.records() == saved);

    disk.set_capacity(u64::MAX);
    state.save(&small).unwrap();
    apply(&mut saved, &small);
    disk.restart_after_power_loss();
    assert!(SimulatedState::open(&disk).unwrap().records() == saved);
}

#[test]
fn saves_continue_in_the_reserved_space_of_a_full_disk() {
    let (disk, mut random) = (SimulatedDisk::seeded(1), Random::seeded(4));
    let mut state = SimulatedState::open(&disk).unwrap();
    state.save(&padded(&mut random, 3_072)).unwrap();
    fill(&disk);
    for _ in 0..5 {
        state.save(&padded(&mut random, 80)).expect("the log has room");
    }
}

#[test]
fn the_log_starts_again_at_its_limit() {
    let (disk, mut random) = (SimulatedDisk::seeded(1), Random::seeded(3));
    let (mut state, mut saved) = (SimulatedState::open(&disk).unwrap(), Records::new());
    for _ in 0..30 {
        let changes = padded(&mut random, 700);
        state.save(&changes).unwrap();
        apply(&mut saved, &changes);
    }
    assert!(disk.contents("state.log").len() < 9_216 * KIB);
    disk.restart_after_power_loss();
    assert_eq!(SimulatedState::open(&disk).unwrap().records(), saved);
}
