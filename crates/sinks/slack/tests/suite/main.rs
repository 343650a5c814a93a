//! The Slack sink against recorded responses and the Slack mock.
//!
//! The module `simulation` adds the mock to the router's fault simulation. To run the schedule of one seed:
//! `TIDEGATE_SEED=n cargo test -p tidegate-sink-slack one_seed`.

mod buttons;
mod common;
mod conformance;
mod fields;
mod messages;
mod network;
mod pace;
mod requests;
mod responses;
mod search;
mod simulation;

use tidegate_harness::simulation::world::World;

tidegate_harness::simulation_tests!(crate::world, seeds: 6, crash_step: 10);

fn world(seed: u64) -> World {
    World::new(seed).with_guest(|clock| simulation::SlackGuest::new(seed, clock))
}
