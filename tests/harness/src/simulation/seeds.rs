use std::ops::Range;

use super::schedule::Failure;
use super::world::{MUTES, REDELIVERIES};

pub fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// The seeds of a simulation.
pub struct Seeds {
    /// Their number, unless `TIDEGATE_SEEDS` sets another one.
    pub count: u64,
    pub simulate: fn(u64) -> Result<(), Failure>,
}

impl Seeds {
    /// Returns the seeds from `TIDEGATE_FIRST_SEED`, or from 0.
    fn range(&self) -> Range<u64> {
        let first = number("TIDEGATE_FIRST_SEED").unwrap_or(0);
        first..first + number("TIDEGATE_SEEDS").unwrap_or(self.count)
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
        self.run(first + start / 5..first + end / 5);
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
