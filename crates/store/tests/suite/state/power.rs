//! Cuts the power at every operation: acknowledged saves are there, and nothing else but saves that were being made.

use tidegate_base::Random;
use tidegate_store::disk::SimulatedDisk;
use tidegate_store::{Change, StoreErrorKind};

use super::{Records, SimulatedState, apply, changes};

/// The records that have to be there, and the changes that may be.
#[derive(Default)]
struct Expected {
    saved: Records,
    unconfirmed: Vec<Vec<Change>>,
}

impl Expected {
    /// Checks the records and expects exactly these from now on.
    fn check(&mut self, found: Records, context: &str) {
        let mut candidate = self.saved.clone();
        let mut is_possible = candidate == found;
        for changes in self.unconfirmed.drain(..) {
            apply(&mut candidate, &changes);
            is_possible |= candidate == found;
        }
        assert!(is_possible, "{context}: the records differ from the saved ones");
        self.saved = found;
    }
}

/// Opens the store, checks its records and saves, sometimes several changes at once, until the power is cut. Some runs
/// start on a full disk.
fn run(disk: &SimulatedDisk, expected: &mut Expected, random: &mut Random, restart: fn(&SimulatedDisk), context: &str) {
    while random.below(2) == 0 {
        disk.lose_power_after(random.below(40));
        if SimulatedState::open(disk).is_err() {
            assert!(disk.is_without_power(), "{context}: the store opens");
        }
        restart(disk);
    }
    let is_full = random.one_in(3);
    disk.set_full(is_full);
    let mut state = SimulatedState::open(disk).unwrap_or_else(|error| panic!("{context}: {error}"));
    expected.check(state.records(), context);
    if is_full {
        for changes in [changes(random), Vec::new()] {
            assert_eq!(state.save(&changes).map_err(|error| error.kind()), Err(StoreErrorKind::Full), "{context}");
            expected.check(state.records(), context);
        }
        disk.set_full(false);
    }
    disk.lose_power_after(random.below(120));
    for _ in 0..random.below(12) {
        let group: Vec<_> = (0..=random.below(3)).map(|_| changes(random)).collect();
        let results = state.save_all(&group);
        assert!(results.iter().all(|one| one.is_ok() == results[0].is_ok()), "{context}: they share a transaction");
        if results[0].is_err() {
            assert!(disk.is_without_power(), "{context}: {:?}", results[0]);
            expected.unconfirmed.extend(group);
            break;
        }
        for changes in &group {
            apply(&mut expected.saved, changes);
        }
    }
    if random.below(2) == 0 {
        state.driver.close();
    }
    restart(disk);
}

fn run_seeds(seeds: u64, runs: u32, restart: fn(&SimulatedDisk)) {
    for seed in 0..seeds {
        let disk = SimulatedDisk::seeded(seed);
        let mut random = Random::seeded(seed ^ 0x5eed);
        let mut expected = Expected::default();
        for number in 0..runs {
            run(&disk, &mut expected, &mut random, restart, &format!("seed {seed}, run {number}"));
        }
        let mut state = SimulatedState::open(&disk).expect("the power is on");
        expected.check(state.records(), &format!("seed {seed}, at the end"));
    }
}

#[test]
fn acknowledged_saves_survive_repeated_power_losses_and_kills() {
    run_seeds(10, 20, SimulatedDisk::restart_after_power_loss);
    run_seeds(10, 10, SimulatedDisk::restart_after_kill);
}

#[test]
fn acknowledged_saves_survive_a_power_loss_at_every_operation() {
    let script = |disk: &SimulatedDisk, expected: &mut Expected| {
        let mut random = Random::seeded(7);
        let Ok(mut state) = SimulatedState::open(disk) else { return };
        for _ in 0..6 {
            let changes = changes(&mut random);
            if state.save(&changes).is_err() {
                return expected.unconfirmed.push(changes);
            }
            apply(&mut expected.saved, &changes);
        }
        state.driver.close();
    };
    let complete = SimulatedDisk::seeded(0);
    script(&complete, &mut Expected::default());
    assert!(complete.steps() > 50, "{} operations", complete.steps());
    for steps in 0..complete.steps() {
        for seed in 0..2 {
            let disk = SimulatedDisk::seeded(seed);
            let mut expected = Expected::default();
            disk.lose_power_after(steps);
            script(&disk, &mut expected);
            disk.restart_after_power_loss();
            let mut state = SimulatedState::open(&disk).expect("the power is on");
            expected.check(state.records(), &format!("{steps} operations, seed {seed}"));
        }
    }
}
