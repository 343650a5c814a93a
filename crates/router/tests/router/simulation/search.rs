//! Searches random schedules for one that fails, and simplifies it.

use std::ops::Range;
use std::sync::Mutex;
use std::thread;

use tidegate_base::Random;

/// A schedule that can be made simpler.
pub(super) trait Simplify: Sized {
    /// Returns the schedules with one step or one setting less.
    fn simpler(&self) -> Vec<Self>;
}

/// Tries the seeds on all cores, until one does not pass.
pub(super) fn first_failing_seed(seeds: Range<u64>, passes: impl Fn(u64) -> bool + Sync) -> Option<u64> {
    let seeds = Mutex::new(seeds);
    let next = || seeds.lock().expect("no panic").next();
    let search = || {
        let failing = std::iter::from_fn(next).find(|seed| !passes(*seed));
        // Stops the other threads.
        *seeds.lock().expect("no panic") = 0..0;
        failing
    };
    thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let threads: Vec<_> = (0..cores).map(|_| scope.spawn(search)).collect();
        threads.into_iter().filter_map(|thread| thread.join().expect("no panic")).min()
    })
}

/// Simplifies a schedule for as long as it does not pass.
pub(super) fn minimise<S: Simplify>(mut schedule: S, passes: impl Fn(&S) -> bool) -> S {
    // The changes that have just passed come last, because they mostly pass again.
    let mut start = 0;
    loop {
        let mut candidates: Vec<_> = schedule.simpler().into_iter().enumerate().collect();
        let tried = start.min(candidates.len());
        candidates.rotate_left(tried);
        match candidates.into_iter().find(|(_, simpler)| !passes(simpler)) {
            Some(found) => (start, schedule) = found,
            None => return schedule,
        }
    }
}

pub(super) fn pick<T: Copy>(random: &mut Random, values: &[T]) -> T {
    values[usize::try_from(random.below(values.len() as u64)).expect("an index")]
}

/// Runs a future on a new runtime, whose time is paused.
pub(super) fn in_simulated_time<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime").block_on(future)
}
