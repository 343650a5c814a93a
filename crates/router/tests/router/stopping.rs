use std::time::Duration;

use tidegate_event::EventKind;
use tidegate_router::{Integration, RouterErrorKind, Subscription};
use tidegate_sink::{Profile, SinkErrorKind};
use tokio::time::Instant;

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, run, settle, skip, wait};

#[tokio::test(start_paused = true)]
async fn submitted_events_are_saved_and_delivered_before_the_stop() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    sink.always(Response::Late(Duration::from_secs(2)));
    let builder = world.router().with_source(feed.clone()).with_integration(integration("ops", &sink));
    let router = run(builder).await;
    world.state.block();
    let ack = feed.publish(world.level("a", 0.9), "1");
    let stopping = async {
        settle().await;
        router.handle.stop();
        settle().await;
        world.state.unblock();
    };
    let ((), ended) = tokio::join!(stopping, router.task);
    let leftover = ended.expect("no panic").expect("a clean stop");
    assert!(leftover.is_empty(), "{leftover:?}");
    assert_eq!((ack.await, sink.accepted()), (Ok(()), vec!["level a open".to_owned()]));
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_batch_is_sent_at_once_at_the_stop() {
    let (world, sink) = (World::new(), MockSink::with(Profile::new("s3").with_batch(100)));
    let logs = Subscription::new([tidegate_event::EventKind::Log]);
    let archive = Integration::new("archive", sink.clone(), logs)
        .with_policy(tidegate_router::Policy::new().with_linger(Duration::from_hours(1)));
    let router = run(world.router().with_integration(archive)).await;
    router.publish(world.line("one")).await;
    let started = Instant::now();
    assert!(router.leftover().await.is_empty());
    assert_eq!(sink.accepted(), ["one"]);
    assert!(started.elapsed() < Duration::from_secs(1));
}

#[tokio::test(start_paused = true)]
async fn undelivered_events_are_reported_at_the_stop_and_sent_after_the_next_start() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::Fail(SinkErrorKind::Unreachable));
    let builder = || world.router().with_integration(integration("ops", &sink)).with_grace(Duration::from_secs(30));
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    router.publish(world.notification("backup", 0)).await;
    let started = Instant::now();
    let leftover = router.leftover().await;
    assert_eq!(leftover.integrations, [("ops".into(), 2, 0)]);
    assert!((30..32).contains(&started.elapsed().as_secs()), "{:?}", started.elapsed());
    sink.always(Response::Accept);
    let router = run(builder()).await;
    wait(2).await;
    let mut accepted = sink.accepted();
    accepted.sort();
    assert_eq!(accepted, ["backup 0", "level a open"]);
    assert!(router.leftover().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_sink_that_hangs_delays_the_stop_for_the_grace_period_at_most() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::Hang);
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("backup", 0)).await;
    let started = Instant::now();
    assert_eq!(router.leftover().await.integrations, [("ops".into(), 1, 0)]);
    assert!(started.elapsed() < Duration::from_secs(16), "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_replaced_sink_that_hangs_delays_the_stop_for_the_grace_period_at_most() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("ops"));
    old.always(Response::Hang);
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.notification("backup", 0)).await;
    settle().await;
    router.handle.replace(integration("ops", &new)).await.expect("it exists");
    let started = Instant::now();
    assert!(!router.leftover().await.is_empty(), "the number is unknown, but not zero");
    assert!(started.elapsed() < Duration::from_secs(20), "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_router_can_be_stopped_while_its_start_fails() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    world.state.fail_saves(true);
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    wait(30).await;
    let error = tokio::time::timeout(Duration::from_secs(10), router.end())
        .await
        .expect("in time")
        .expect_err("the stores fail");
    assert_eq!(error.kind(), RouterErrorKind::Store);
}

#[tokio::test(start_paused = true)]
async fn a_router_that_is_stopped_before_it_runs_still_delivers_published_events() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = world.router().with_integration(integration("ops", &sink)).build().expect("a valid configuration");
    let handle = router.handle();
    let event = world.notification("backup", 0);
    let publishing = tokio::spawn(async move {
        let ack = handle.publish([event]).await;
        handle.stop();
        ack
    });
    settle().await;
    assert!(!publishing.is_finished(), "the router does not run yet");
    router.handle().stop();
    assert!(router.run().await.expect("a clean stop").is_empty());
    publishing.await.expect("no panic").expect("acknowledged");
    assert_eq!(sink.accepted(), ["backup 0"]);
}

#[tokio::test(start_paused = true)]
async fn an_unsaved_intake_at_the_stop_is_an_error() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone())).await;
    world.state.fail_saves(true);
    let ack = feed.publish(world.notification("backup", 0), "1");
    wait(10).await;
    let error = router.end().await.expect_err("not saved");
    assert_eq!(error.kind(), RouterErrorKind::Store);
    assert!(ack.await.is_err());
    world.state.fail_saves(false);
    let router = run(world.router().with_source(feed.clone())).await;
    assert_eq!(feed.opened(), [None, None]);
    drop(router);
}

#[tokio::test(start_paused = true)]
async fn an_unsaved_close_does_not_delay_the_stop() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    world.state.fail_saves(true);
    let (handle, good) = (router.handle.clone(), world.level("a", 0.1));
    let publishing = tokio::spawn(async move { handle.publish([good]).await });
    wait(1).await;
    let started = Instant::now();
    assert_eq!(router.end().await.expect_err("the close is not saved").kind(), RouterErrorKind::Store);
    assert!(started.elapsed() < Duration::from_secs(20), "{:?}", started.elapsed());
    publishing.await.expect("no panic").expect_err("not saved");
    world.state.fail_saves(false);
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level a closed"));
    assert_eq!(router.open().await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn an_unsaved_retirement_does_not_delay_the_stop() {
    let world = World::new();
    let router = run(world.router()).await;
    world.state.fail_saves(true);
    let handle = router.handle.clone();
    let retiring = tokio::spawn(async move { handle.retire(crate::world::resource("a"), "gone").await });
    wait(10).await;
    let error = router.end().await.expect_err("not saved");
    assert_eq!(error.kind(), RouterErrorKind::Store);
    retiring.await.expect("no panic").expect_err("not saved");
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_state_after_a_replacement_does_not_delay_the_stop() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::Late(Duration::from_secs(1)));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("backup", 0)).await;
    settle().await;
    router.handle.replace(integration("ops", &sink)).await.expect("it exists");
    world.state.fail_loads(true);
    wait(10).await;
    let started = Instant::now();
    let stopped = tokio::time::timeout(Duration::from_mins(10), router.stop()).await;
    assert!(stopped.is_ok(), "the router does not stop");
    assert!(started.elapsed() < Duration::from_secs(20), "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn no_task_outlives_a_stopped_router() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    sink.always(Response::Hang);
    let router = run(world.router().with_source(feed.clone()).with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("backup", 0)).await;
    assert!(sink.clones() > 1 && feed.clones() > 1 && world.bulk.clones() > 1 && world.state.clones() > 1);
    router.stop().await;
    let shares = [sink.clones(), feed.clones(), world.bulk.clones(), world.state.clones()];
    assert_eq!(shares, [1; 4], "everything is dropped when `run` returns");
}

#[tokio::test(start_paused = true)]
async fn no_task_outlives_a_dropped_router() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    sink.always(Response::Hang);
    let router = run(world.router().with_source(feed.clone()).with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("backup", 0)).await;
    settle().await;
    router.crash().await;
    let shares = [sink.clones(), feed.clones(), world.bulk.clones(), world.state.clones()];
    assert_eq!(shares, [1; 4]);
    let calls = sink.calls().len();
    skip(1_000).await;
    assert_eq!(sink.calls().len(), calls);
}

#[tokio::test(start_paused = true)]
async fn requests_to_a_stopped_router_fail() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router()).await;
    let handle = router.handle.clone();
    router.stop().await;
    let errors = [
        handle.publish([world.notification("backup", 0)]).await.expect_err("the router has stopped"),
        handle.add(integration("ops", &sink)).await.expect_err("the router has stopped"),
        handle.remove("ops").await.expect_err("the router has stopped"),
        handle.snapshot().await.expect_err("the router has stopped"),
    ];
    assert!(errors.iter().all(|error| error.kind() == RouterErrorKind::Stopped), "{errors:?}");
    handle.stop();
}

#[tokio::test(start_paused = true)]
async fn a_router_without_handles_keeps_running() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone()).with_integration(integration("ops", &sink))).await;
    drop(router.handle);
    wait(5).await;
    feed.publish(world.notification("backup", 0), "1").await.expect("acknowledged");
    settle().await;
    assert_eq!(sink.accepted(), ["backup 0"]);
    assert!(!router.task.is_finished());
}

#[tokio::test(start_paused = true)]
async fn unread_logs_are_reported_as_undelivered() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let logs = Integration::new("ops", sink.clone(), Subscription::new([EventKind::Log]));
    let router = run(world.router().with_integration(logs)).await;
    wait(1).await;
    world.bulk.fail_reads(usize::MAX);
    router.publish(world.line("one")).await;
    router.publish(world.line("two")).await;
    let leftover = router.leftover().await;
    assert_eq!(leftover.integrations.len(), 1, "{leftover:?}; accepted: {:?}", sink.accepted());
}

#[tokio::test(start_paused = true)]
async fn a_state_that_hangs_does_not_prevent_the_stop() {
    let world = World::new();
    let router = run(world.router()).await;
    world.state.block();
    let (handle, one) = (router.handle.clone(), world.notification("one", 0));
    let publishing = tokio::spawn(async move { handle.publish([one]).await });
    wait(1).await;
    let started = tokio::time::Instant::now();
    let ended = router.end().await.expect_err("an unsaved event");
    assert_eq!(ended.kind(), tidegate_router::RouterErrorKind::Store);
    assert!(started.elapsed() < std::time::Duration::from_mins(1), "{:?}", started.elapsed());
    publishing.await.expect("no panic").expect_err("not saved");
}
