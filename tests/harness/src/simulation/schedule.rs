use std::sync::atomic::Ordering;
use std::time::Duration;

use tidegate_store::Space;

use super::check;
use super::router_process::{RETRY_MINUTES, kill, restart_failed, start, wait};
use super::services::Filter;
use super::steps::{replace, step};
use super::world::{Level, NODES, World};

/// A failed schedule with its history.
#[derive(Debug)]
pub struct Failure {
    pub seed: u64,
    pub error: String,
    pub trace: Vec<String>,
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for line in &self.trace {
            writeln!(f, "{line}")?;
        }
        writeln!(f, "seed {}: {}", self.seed, self.error)
    }
}

/// Runs the schedule of `seed` in the world that `new_world` returns.
pub fn simulate_in(seed: u64, new_world: impl FnOnce(u64) -> World) -> Result<(), Failure> {
    let (trace, result) = run_seed(seed, new_world);
    result.map_err(|error| Failure { seed, error, trace })
}

/// Returns the history of the schedule of `seed` in the world that `new_world` returns.
pub fn trace_in(seed: u64, new_world: impl FnOnce(u64) -> World) -> Vec<String> {
    run_seed(seed, new_world).0
}

fn run_seed(seed: u64, new_world: impl FnOnce(u64) -> World) -> (Vec<String>, Result<(), String>) {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime");
    runtime.block_on(async {
        let mut world = new_world(seed);
        let result = run(&mut world).await;
        if result.is_err() {
            dump_state(&mut world).await;
        }
        (std::mem::take(&mut world.trace), result)
    })
}

/// Adds the state of the integrations and the saved records to the trace.
async fn dump_state(world: &mut World) {
    if let Some(process) = &world.process
        && let Some(snapshot) = process.snapshot().await
    {
        world.note(format!("the integrations at the end: {:#?}", snapshot.integrations));
    }
    for event in world.stores.durable().events() {
        if let tidegate_event::Event::Issue(issue) = &*event {
            let line = format!("{} {} {:?} {} {}", issue.episode, issue.sequence, issue.state, issue.key, issue.at);
            world.trace.push(format!("saved: {line}: {}", issue.cause));
        }
    }
    for space in [Space::Lane, Space::Key, Space::History] {
        for (key, value) in world.stores.records(space, "").await {
            world.trace.push(format!("{space:?} {key}: {}", String::from_utf8_lossy(&value)));
        }
    }
}

async fn run(world: &mut World) -> Result<(), String> {
    start(world);
    // Most errors need few steps.
    let steps = if world.random.one_in(8) { 20 + world.random.below(60) } else { 3 + world.random.below(12) };
    for _ in 0..steps {
        if let Some(change) = world.guest.as_mut().and_then(|guest| guest.step()) {
            world.note(change);
        }
        step(world).await?;
        if world.process.as_ref().is_some_and(|process| process.crash.is_tripped()) {
            world.note("the router has crashed");
            kill(world).await;
            start(world);
        }
        restart_failed(world).await?;
    }
    recover(world).await?;
    for node in 0..NODES {
        for kind in 0..2 {
            world.publish_level(node, kind, Level::Normal);
        }
    }
    // A paused integration resumes only with an event to send.
    world.publish_notification("notification-at-last", 0);
    world.note("all problems are solved");
    wait_until(world, Duration::from_mins(20), async |world| {
        check::everything(world).await?;
        check::no_leftovers(world).await
    })
    .await
}

/// Ends all faults, restores the configuration, and waits until everything is delivered.
async fn recover(world: &mut World) -> Result<(), String> {
    world.note("all faults end");
    world.store_faults.stop();
    tokio::time::sleep(Duration::from_millis(1)).await;
    restart_failed(world).await?;
    world.services.faults.stop();
    world.services.outage.stop();
    world.services.gone.store(false, Ordering::Relaxed);
    if let Some(guest) = &mut world.guest {
        guest.recover();
    }
    for node in world.retired.clone() {
        world.restore(node);
    }
    world.services.pager.filter = Filter::Everything;
    world.services.chat.filter = Filter::Everything;
    // An integration whose destination was gone stays stopped until it is replaced.
    replace(world, true, 4 * RETRY_MINUTES).await;
    replace(world, false, 4 * RETRY_MINUTES).await;
    // An unchanged value must also reopen the issue of a restored node.
    for ((node, kind), value) in world.values.clone() {
        if world.random.one_in(2) {
            world.publish_value(node, kind, value);
        } else {
            let level = if world.random.one_in(2) { Level::Normal } else { Level::Critical };
            world.publish_level(node, kind, level);
        }
    }
    wait_until(world, Duration::from_mins(20), check::everything).await
}

/// Waits until `check` succeeds, but at most for twice `time`: an unstable issue stays open for 15 minutes, and after a crash
/// for as long again. One schedule in 32 waits for `time` before the first check, to find late errors.
pub async fn wait_until(
    world: &mut World,
    time: Duration,
    check: impl AsyncFn(&World) -> Result<(), String>,
) -> Result<(), String> {
    let interval = if world.random.one_in(32) { time } else { Duration::from_secs(15) };
    let mut waited = Duration::ZERO;
    loop {
        wait(world, interval).await?;
        waited += interval;
        let checked = check(world).await;
        if checked.is_ok() || waited >= 2 * time {
            return checked;
        }
    }
}
