//! The sink against recorded responses, the Opsgenie mock, and the fault simulation of the router.
//!
//! The simulation runs the sink behind a router that crashes at any await, over a network that fails in every way,
//! while people delete and close alerts and the key is revoked. An accepted delivery must be visible in the mock at
//! that moment. At the end, each open issue must have one open alert with the latest text, and each closed issue a
//! closed alert with the reason.
//!
//! `TIDEGATE_SEED=n cargo test -p tidegate-sink-opsgenie --test suite one_seed` repeats the schedule of one seed.

mod acknowledgements;
mod alerts;
mod common;
mod conformance;
mod conversation;
mod fields;
mod network;
mod older_alerts;
mod promises;
mod requests;
mod responses;
mod simulation;

use tidegate_harness::simulation::world::World;

tidegate_harness::simulation_tests!(crate::world, seeds: 6, crash_step: 10);

fn world(seed: u64) -> World {
    // A separate random sequence keeps the rest of the schedule as in the router's own simulation.
    World::new(seed).with_guest(|clock| simulation::SimulatedOpsgenie::new(seed ^ 0x095e, clock))
}
