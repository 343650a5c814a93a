//! One short schedule, with a crash at each point in turn.

use std::time::Duration;

use tidegate_testkit::Crash;

use super::check;
use super::router_process::{RouterProcess, restart_and_wait};
use super::schedule::wait_until;
use super::world::{Level, World};

/// Publishes an issue with an update and a close, further issues, a notification with a revision, and logs.
pub async fn short_schedule(world: &mut World) {
    let pause = Duration::from_secs(7);
    world.publish_level(0, 0, Level::High);
    tokio::time::sleep(pause).await;
    world.publish_notification("a", 0);
    world.publish_logs(5);
    world.publish_level(0, 0, Level::Critical);
    tokio::time::sleep(pause).await;
    world.publish_level(0, 0, Level::Normal);
    world.publish_level(3, 0, Level::Critical);
    world.publish_notification("a", 1);
    tokio::time::sleep(pause).await;
    world.publish_logs(2);
    world.publish_level(0, 0, Level::High);
    tokio::time::sleep(Duration::from_secs(40)).await;
}

/// Starts the router again, and checks the promises. Every tenth `run` waits longer before the first check, to find late
/// errors, such as an alert that is sent twice.
pub async fn check_after_restart(world: &mut World, run: u64) -> Result<(), String> {
    restart_and_wait(world, Duration::from_mins(if run.is_multiple_of(10) { 10 } else { 0 })).await;
    wait_until(world, Duration::from_mins(10), check::everything).await
}

/// Runs the schedule with a crash at `point`. If it has fewer points, returns their number.
async fn crash_at(point: u64, mut world: World) -> Result<Option<u64>, String> {
    world.store_faults.stop();
    world.services.faults.stop();
    if let Some(guest) = &mut world.guest {
        guest.recover();
    }
    world.process = Some(RouterProcess::start(&mut world, Crash::at(point)));
    short_schedule(&mut world).await;
    let Some(process) = world.process.take() else { return Err("no router is running".to_owned()) };
    let passed = (!process.crash.is_tripped()).then(|| process.crash.points());
    process.kill().await;
    let checked = check_after_restart(&mut world, point).await;
    checked.map(|()| passed).map_err(|error| format!("{}\ncrash at point {point}: {error}", world.trace.join("\n")))
}

/// Checks the promises after a crash at every `step`-th point.
pub fn crash_everywhere(world: fn(u64) -> World, step: u64) {
    let runtime = || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        builder.enable_time().start_paused(true);
        builder.build().expect("a runtime")
    };
    let mut point = 1;
    loop {
        let passed =
            runtime().block_on(async { crash_at(point, world(point)).await }).unwrap_or_else(|error| panic!("{error}"));
        if let Some(passed) = passed {
            assert!(passed > 100, "only {passed} points: too few to prove anything");
            println!("crashed at points 1 to {point}, in steps of {step}");
            return;
        }
        point += step;
    }
}
