//! The fault simulation of `tidegate-harness`, with stores in memory and on disk.
//!
//! A schedule depends only on its seed. A failing one prints its seed and its history. To repeat it, and to run more:
//!
//! ```text
//! TIDEGATE_SEED=17 cargo test -p tidegate-router --test simulation one_seed
//! TIDEGATE_SEEDS=100000 TIDEGATE_FIRST_SEED=50 cargo test --release -p tidegate-router --test simulation the_promises
//! ```

mod disk;

tidegate_harness::simulation_tests!(tidegate_harness::simulation::world::World::new, seeds: 50, crash_step: 3);
