//! The webhook sink against recorded responses, the receiver mock and another implementation of Standard Webhooks.
//!
//! The module `simulation` adds the mock to the router's fault simulation. To run the schedule of one seed:
//! `TIDEGATE_SEED=n cargo test -p tidegate-sink-webhook one_seed`.

mod alertmanager;
mod body;
mod common;
mod conformance;
mod credentials;
mod logging;
mod network;
mod requests;
mod responses;
mod signatures;
mod simulation;

use tidegate_harness::simulation::world::World;

tidegate_harness::simulation_tests!(crate::world, seeds: 8, crash_step: 10);

fn world(seed: u64) -> World {
    World::new(seed).with_guest(|clock| simulation::Receiver::new(seed, clock))
}
