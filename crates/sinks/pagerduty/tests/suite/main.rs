//! The PagerDuty sink against recorded responses and the PagerDuty mock.
//!
//! The module `simulation` adds the mock to the router's fault simulation. To run the schedule of one seed:
//! `TIDEGATE_SEED=n cargo test -p tidegate-sink-pagerduty one_seed`.

mod acknowledgements;
mod alerts;
mod common;
mod conformance;
mod fields;
mod network;
mod requests;
mod responses;
mod simulation;

use tidegate_harness::simulation::world::World;

tidegate_harness::simulation_tests!(crate::world, seeds: 6, crash_step: 10);

fn world(seed: u64) -> World {
    // Separate random numbers, so that the rest of the schedule is the same as the router's own.
    World::new(seed).with_guest(|clock| simulation::PagerDutyGuest::new(seed ^ 0x9a6e, clock))
}
