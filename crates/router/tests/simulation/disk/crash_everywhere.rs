//! The short schedule of `crash_everywhere`, with the end of the process in each file operation in turn.

use tidegate_testkit::Crash;

use super::machine::{End, Machine};
use super::stores::DiskStores;
use tidegate_harness::extent::few_or_all;
use tidegate_harness::simulation::crash_everywhere::{check_after_restart, short_schedule};
use tidegate_harness::simulation::router_process::RouterProcess;
use tidegate_harness::simulation::world::World;

/// Runs the schedule and ends the process in `step`. Returns whether there was such a step.
async fn crash_in(step: u64, end: End) -> Result<bool, String> {
    let mut machine: Option<Machine> = None;
    let mut world = World::with_stores(step, |random| {
        let stores = DiskStores::new(random, None).with_crash_in(step, end);
        machine = Some(stores.machine().clone());
        Box::new(stores)
    });
    let machine = machine.ok_or("there are no stores")?;
    world.store_faults.stop();
    world.services.faults.stop();
    world.process = Some(RouterProcess::start(&mut world, Crash::never()));
    short_schedule(&mut world).await;
    // A process that ends while it opens the stores is replaced at once.
    let crashed = machine.is_down() || machine.processes() > 1;
    let Some(process) = world.process.take() else { return Err("no router is running".to_owned()) };
    process.kill().await;
    let checked = check_after_restart(&mut world, step).await;
    checked.map(|()| crashed).map_err(|error| format!("{}\n{end:?} in step {step}: {error}", world.trace.join("\n")))
}

fn crash_everywhere(end: End) {
    // All steps would take a minute.
    for step in (1..).step_by(few_or_all(15, 3)) {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().expect("a runtime");
        if !runtime.block_on(crash_in(step, end)).unwrap_or_else(|error| panic!("{error}")) {
            assert!(step > 50, "only {step} steps: too few to prove anything");
            println!("{end:?} in steps 1 to {step}");
            return;
        }
    }
}

#[test]
fn the_promises_hold_after_a_kill_in_any_file_operation() {
    crash_everywhere(End::Kill);
}

#[test]
fn the_promises_hold_after_a_power_loss_in_any_file_operation() {
    crash_everywhere(End::PowerLoss);
}
