//! The fault simulation: a router on simulated time, with stores and services that fail in many ways, and crashes at
//! any await. Each schedule ends with a check of the promises to users against the saved events.
//!
//! A sink takes part as a [`guest::Guest`]. [`simulation_tests!`](crate::simulation_tests) defines the tests.

pub mod altered;
pub mod check;
pub mod clock;
pub mod crash_everywhere;
pub mod disabled_rules;
pub mod faulty_transport;
pub mod feed;
pub mod guest;
pub mod retry_after;
pub mod router_process;
pub mod schedule;
pub mod seeds;
pub mod services;
pub mod steps;
pub mod stores;
pub mod truth;
pub mod world;

/// Defines the tests of the simulation. `$world` creates the world of a seed. In `.ci/run`, `$seeds` is the number of
/// schedules, and a short schedule crashes at every `$step`-th await.
#[macro_export]
macro_rules! simulation_tests {
    ($world:path, seeds: $seeds:literal, crash_step: $step:literal) => {
        mod fault_simulation {
            use $crate::simulation::crash_everywhere::crash_everywhere;
            use $crate::simulation::schedule::{simulate_in, trace_in};
            use $crate::simulation::seeds::{Seeds, assert_repeatable};

            const IN_MEMORY: Seeds = Seeds { count: $seeds, simulate: |seed| simulate_in(seed, $world) };

            #[test]
            fn the_promises_hold_under_random_faults_even_seeds() {
                IN_MEMORY.even();
            }

            #[test]
            fn the_promises_hold_under_random_faults_odd_seeds() {
                IN_MEMORY.odd();
            }

            #[test]
            fn the_promises_hold_with_replays_and_redeliveries() {
                IN_MEMORY.redeliveries();
            }

            #[test]
            fn the_promises_hold_with_mutes() {
                IN_MEMORY.mutes();
            }

            #[test]
            fn the_promises_hold_after_a_crash_at_any_point() {
                crash_everywhere($world, $crate::extent::few_or_all(30, $step));
            }

            #[test]
            fn one_seed() {
                IN_MEMORY.one();
            }

            #[test]
            fn a_seed_always_gives_the_same_schedule() {
                assert_repeatable(|| trace_in(7, $world));
            }
        }
    };
}
