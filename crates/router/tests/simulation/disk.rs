//! The same schedules with stores on disk, on a simulated machine. Any file operation can fail, and the process can be
//! killed or lose its power during any of them. A power loss can remove any data that was not synced.
//!
//! To repeat the schedule of a seed:
//! `TIDEGATE_SEED=n cargo test -p tidegate-router --test simulation disk::seeds::one_seed`.

mod crash_everywhere;
mod driven;
mod expected_log;
mod faults;
mod machine;
mod seeds;
mod stores;

use tidegate_harness::simulation::world::World;

use self::faults::Fault;
use self::stores::DiskStores;

/// Creates the world of `seed` with stores on disk. With a `fault`, they break a promise.
fn world(seed: u64, fault: Option<Fault>) -> World {
    World::with_stores(seed, |random| Box::new(DiskStores::new(random, fault)))
}
