//! The random steps of a schedule.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tidegate_base::Clock;
use tidegate_router::{Mute, MuteMatcher, Records};

use super::check;
use super::router_process::{RETRY_MINUTES, kill, restart_failed, start, wait};
use super::services::Filter;
use super::world::{Level, NODES, World, resource};

pub async fn step(world: &mut World) -> Result<(), String> {
    let node = usize::try_from(world.random.below(NODES as u64)).expect("a small number");
    match world.random.below(100) {
        0..30 => publish_level(world, node),
        30..37 => publish_notification(world),
        37..46 => {
            let lines = 1 + world.random.below(8);
            world.publish_logs(lines);
        }
        46..50 if world.retired.contains(&node) => world.restore(node),
        46..48 => world.retire(node),
        48..52 => {
            world.note("the source fails");
            world.feed.fail();
        }
        52..58 => change_filter(world).await,
        58..61 => change_destination(world).await,
        61..64 => {
            if world.random.one_in(2) {
                world.services.outage.resume();
                world.note("the services are unavailable");
            } else {
                world.services.outage.stop();
                world.note("the services are available");
            }
        }
        64..68 => {
            world.note("the router is killed");
            kill(world).await;
            change_configuration(world);
            start(world);
        }
        68..71 => {
            world.note("the router stops");
            if let Some(process) = world.process.take() {
                process.stop().await?;
            }
            change_configuration(world);
            start(world);
        }
        71..74 => return check_calm(world).await,
        74 => {
            world.note("the destinations of pager and chat are deleted");
            world.services.gone.store(true, Ordering::Relaxed);
        }
        75..77 => resend_open_issues(world).await,
        77..79 => remove_and_add(world).await,
        79..81 => {
            let failing = world.store_faults.toggle_outage();
            world.note(if failing { "the stores fail" } else { "the stores work again" });
        }
        81..84 => publish_large_intake(world, node),
        84..92 if world.has_redeliveries => redeliver(world).await,
        92..98 if world.has_redeliveries => replay(world).await,
        84.. if world.has_mutes => mute(world).await,
        _ => {}
    }
    // Most pauses are short, because an idle router costs as much time as a busy one.
    let pause = match world.random.below(40) {
        0..22 => Duration::from_millis(world.random.below(2_000)),
        22..35 => Duration::from_millis(world.random.below(15_000)),
        35..39 => Duration::from_secs(world.random.below(60)),
        _ => Duration::from_secs(world.random.below(600)),
    };
    tokio::time::sleep(pause).await;
    Ok(())
}

fn publish_level(world: &mut World, node: usize) {
    let kind = usize::from(world.random.one_in(5));
    if world.random.one_in(6)
        && let Some(value) = world.values.get(&(node, kind)).copied()
    {
        world.publish_value(node, kind, value);
        world.note(format!("node {node} is unchanged"));
        return;
    }
    let level = match world.random.below(5) {
        0 | 1 => Level::Normal,
        2 | 3 => Level::High,
        _ => Level::Critical,
    };
    world.publish_level(node, kind, level);
}

/// Publishes signals of all kinds in one intake.
fn publish_large_intake(world: &mut World, node: usize) {
    world.feed.begin_intake();
    let restored = world.retired.iter().next().copied();
    if let Some(node) = restored {
        world.restore(node);
    }
    publish_notification(world);
    world.publish_logs(2);
    publish_level(world, node);
    if world.random.one_in(3) {
        world.retire((node + 1) % NODES);
    }
    world.feed.end_intake();
}

fn publish_notification(world: &mut World) {
    let id = format!("notification-{}", world.random.below(6));
    let last = world.notifications.get(&id).map(|(revision, _)| *revision);
    let revision = match last {
        None => 0,
        Some(last) if world.random.one_in(3) => last,
        Some(last) => last + 1,
    };
    world.publish_notification(&id, revision);
}

async fn change_filter(world: &mut World) {
    let filter = Filter::random(&mut world.random);
    let pager = world.random.one_in(2);
    world.note(format!("the filter of {} is {filter:?}", if pager { "pager" } else { "chat" }));
    if pager {
        world.services.pager.filter = filter;
    } else {
        world.services.chat.filter = filter;
    }
    replace(world, pager, RETRY_MINUTES).await;
}

async fn change_destination(world: &mut World) {
    let pager = world.random.one_in(2);
    let since = world.saved_events();
    world.note(format!("{} gets a new destination", if pager { "pager" } else { "chat" }));
    if pager {
        world.services.move_pager(since, &mut world.random);
    } else {
        world.services.move_chat(since, &mut world.random);
    }
    replace(world, pager, RETRY_MINUTES).await;
}

/// Applies the configuration of `pager`, or that of `chat`, to the running router.
pub async fn replace(world: &mut World, pager: bool, minutes: u64) {
    let Some(process) = &world.process else { return };
    let integration = if pager {
        world.services.pager_integration(&process.crash)
    } else {
        world.services.chat_integration(&process.crash)
    };
    process.replace_or_add(integration, minutes).await;
}

async fn resend_open_issues(world: &mut World) {
    let name = if world.random.one_in(2) { "pager" } else { "chat" };
    world.note(format!("the open issues are sent to {name} again"));
    if let Some(process) = &world.process {
        process.resend_open_issues(name).await;
    }
}

/// Retries some of the dead letters, now or at the next start.
async fn redeliver(world: &mut World) {
    let records = Records::new(world.stores.state());
    let Ok(letters) = records.dead_letters(None).await else { return };
    let mut letters = letters.letters;
    letters.retain(|_| world.random.one_in(2));
    if letters.is_empty() {
        return;
    }
    let Ok(count) = records.redeliver(&letters, &mut world.random).await else { return };
    let now = !world.random.one_in(3);
    world.note(format!("{count} dead letters are retried{}", if now { "" } else { " at the next start" }));
    if let Some(process) = world.process.as_ref().filter(|_| now) {
        for name in ["pager", "chat", "blind", "archive"] {
            process.redeliver(name).await;
        }
    }
}

/// Replays the last minutes to an integration, now or at the next start.
async fn replay(world: &mut World) {
    let name = ["pager", "chat", "archive"][usize::try_from(world.random.below(3)).expect("a small number")];
    let since = world.clock.now() - Duration::from_secs(world.random.below(900));
    let records = Records::new(world.stores.state());
    if records.replay(name, since, &mut world.random).await.is_err() {
        return;
    }
    world.chat_is_replayed |= name == "chat";
    let now = !world.random.one_in(3);
    world.note(format!(
        "the events since {since} are replayed to {name}{}",
        if now { "" } else { " at the next start" }
    ));
    if let Some(process) = world.process.as_ref().filter(|_| now) {
        process.replay(name).await;
    }
}

/// Mutes issues for some minutes, or ends a mute. `calm` has no mutes: its alerts are never late.
async fn mute(world: &mut World) {
    let Some(process) = &world.process else { return };
    let mutes = process.snapshot().await.map(|snapshot| snapshot.mutes).unwrap_or_default();
    if let Some(mute) = mutes.first().filter(|_| world.random.one_in(2)) {
        process.unmute(mute).await;
        world.note(format!("the mute {} is ended", mute.id));
        return;
    }
    let name = ["pager", "chat", "blind"][usize::try_from(world.random.below(3)).expect("a small number")];
    let mut matcher = MuteMatcher::new().with_integration(name);
    if world.random.one_in(2) {
        matcher = matcher.with_resource(resource(usize::try_from(world.random.below(2)).expect("a small number")));
    }
    let (now, seconds) = (world.clock.now(), 1 + world.random.below(600));
    let mute = Mute::new(format!("mute-{seconds}"), matcher, now, now + Duration::from_secs(seconds));
    process.mute(&mute).await;
    world.note(format!("muted for {seconds} s: {}", mute.matcher));
}

/// Removes an integration, and adds one of the same name with a new destination.
async fn remove_and_add(world: &mut World) {
    let pager = world.random.one_in(2);
    world.note(format!("{} is removed, and added with a new destination", if pager { "pager" } else { "chat" }));
    let Some(process) = &world.process else { return };
    process.remove(if pager { "pager" } else { "chat" }).await;
    let since = world.saved_events();
    let integration = if pager {
        world.services.move_pager(since, &mut world.random);
        world.services.pager_integration(&process.crash)
    } else {
        world.services.move_chat(since, &mut world.random);
        world.services.chat_integration(&process.crash)
    };
    // The removal fails while the stores fail.
    process.replace_or_add(integration, RETRY_MINUTES).await;
}

/// May change the configuration before a start.
fn change_configuration(world: &mut World) {
    if !world.random.one_in(3) {
        return;
    }
    let node = usize::try_from(world.random.below(NODES as u64 - 1)).expect("a small number");
    match world.random.below(4) {
        0 => {
            world.has_second_detector = !world.has_second_detector;
            let change = if world.has_second_detector { "added" } else { "removed" };
            world.note(format!("the second detector is {change}"));
        }
        1 => {
            world.configured_nodes.insert(node);
            world.note(format!("node {node} is configured"));
        }
        2 => {
            let since = world.saved_events();
            world.services.move_pager(since, &mut world.random);
            world.note("pager gets a new destination");
        }
        _ => {
            if world.configured_nodes.remove(&node) {
                world.removed_nodes.insert(node);
                world.note(format!("node {node} is removed from the configuration"));
            }
        }
    }
}

/// Stops the store faults for a while, and checks the integration that never fails.
async fn check_calm(world: &mut World) -> Result<(), String> {
    world.note("the stores work for a while");
    world.store_faults.stop();
    // Lets a router end whose stores failed at the start.
    tokio::time::sleep(Duration::from_millis(1)).await;
    restart_failed(world).await?;
    let waited = wait(world, Duration::from_secs(45)).await;
    let checked = check::calm_is_up_to_date(world).await;
    world.store_faults.resume();
    waited.and(checked)
}
