use std::ops::Range;

use super::schedule::Failure;
use super::world::{MUTES, REDELIVERIES};
use crate::extent::{number, seeds};

/// The number of normal schedules for each special one.
const SEEDS_PER_SPECIAL: u64 = 5;

/// The seeds of a simulation.
pub struct Seeds {
    /// Their number in `.ci/run`.
    pub count: u64,
    pub simulate: fn(u64) -> Result<(), Failure>,
}

impl Seeds {
    fn range(&self) -> Range<u64> {
        // The few seeds include one special schedule of each kind.
        seeds(SEEDS_PER_SPECIAL, self.count)
    }

    fn run(&self, seeds: impl IntoIterator<Item = u64>) {
        for seed in seeds {
            if let Err(failure) = (self.simulate)(seed) {
                panic!("{failure}");
            }
        }
    }

    pub fn even(&self) {
        self.run(self.range().filter(|seed| seed % 2 == 0));
    }

    pub fn odd(&self) {
        self.run(self.range().filter(|seed| seed % 2 == 1));
    }

    /// Runs schedules with replays and retried dead letters.
    pub fn redeliveries(&self) {
        self.run_from(REDELIVERIES);
    }

    /// Runs schedules with mutes.
    pub fn mutes(&self) {
        self.run_from(MUTES);
    }

    /// Runs special schedules, whose seeds start at `first`. They take longer, so there are fewer.
    fn run_from(&self, first: u64) {
        let Range { start, end } = self.range();
        self.run(first + start / SEEDS_PER_SPECIAL..first + end / SEEDS_PER_SPECIAL);
    }

    /// Runs the seed in `TIDEGATE_SEED`.
    pub fn one(&self) {
        self.run(number("TIDEGATE_SEED"));
    }
}

/// Checks that `trace` always returns the same history.
pub fn assert_repeatable(trace: impl Fn() -> Vec<String>) {
    let first = trace();
    assert!(first.len() > 5);
    assert_eq!(first, trace());
}
