use std::time::Duration;

use tidegate_router::{Health, Integration, Policy, Subscription};
use tidegate_sink::{EventKinds, Profile, SinkErrorKind, sink_fn};
use tidegate_store::Space;

use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, issues_and_notifications, run, settle, skip, wait};

#[tokio::test(start_paused = true)]
async fn a_sink_that_hangs_does_not_delay_another() {
    let (world, hanging, calm) = (World::new(), MockSink::new("hanging"), MockSink::new("calm"));
    hanging.always(Response::Hang);
    let builder = world.router().with_integration(integration("hanging", &hanging));
    let router = run(builder.with_integration(integration("calm", &calm))).await;
    for round in 0..5 {
        let published = tokio::time::Instant::now();
        router.publish(world.notification("round", round)).await;
        settle().await;
        let last = calm.calls().pop().expect("a call");
        assert!(last.at - published < Duration::from_millis(10), "round {round}");
    }
    assert_eq!((calm.accepted().len(), hanging.calls().len()), (5, 1));
}

#[tokio::test(start_paused = true)]
async fn a_delivery_is_repeated_as_possibly_applied_after_its_timeout() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.next([Response::Hang]);
    let policy = Policy::new().with_delivery_timeout(Duration::from_secs(30));
    let router = run(world.router().with_integration(integration("ops", &sink).with_policy(policy))).await;
    router.publish(world.notification("backup", 0)).await;
    wait(29).await;
    assert_eq!(sink.calls().len(), 1);
    wait(3).await;
    let calls = sink.calls();
    assert_eq!((calls.len(), calls[1].batch[0].maybe_applied), (2, true));
    assert_eq!(calls[0].batch[0].id, calls[1].batch[0].id);
    assert_eq!(sink.accepted(), ["backup 0"]);
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_a_sink_affects_only_its_delivery() {
    let (world, rough, calm) = (World::new(), MockSink::new("rough"), MockSink::new("calm"));
    rough.next([Response::Panic]);
    let builder = world.router().with_integration(integration("rough", &rough));
    let router = run(builder.with_integration(integration("calm", &calm))).await;
    router.publish(world.notification("a", 0)).await;
    wait(3).await;
    router.publish(world.notification("b", 0)).await;
    wait(3).await;
    assert_eq!(
        (rough.accepted(), calm.accepted()),
        (vec!["a 0".into(), "b 0".into()], vec!["a 0".to_owned(), "b 0".into()])
    );
    assert!(rough.calls()[1].batch[0].maybe_applied);
    assert!(router.leftover().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_status_is_right_if_a_sink_returns_the_wrong_number_of_outcomes() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.next([Response::Outcomes(0), Response::Outcomes(3)]);
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("backup", 0)).await;
    wait(10).await;
    let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
    assert_eq!((status.calls.failed, status.calls.accepted, status.delivered), (1, 1, 1));
    let (_, error) = status.last_error.expect("an error");
    assert!(error.contains("the sink returned no outcome for this event"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_rejected_notification_becomes_a_dead_letter_and_the_lane_continues() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::REJECT_BAD);
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("bad", 0)).await;
    router.publish(world.notification("good", 0)).await;
    wait(1).await;
    assert_eq!(sink.accepted(), ["good 0"]);
    let letters = world.records(Space::DeadLetter);
    assert_eq!(letters, [format!("ops/{}", sink.calls()[0].batch[0].id)]);
    let status = &router.handle.snapshot().await.expect("the router runs").integrations[0];
    assert_eq!((status.delivered, status.rejected, status.issues_waiting), (1, 1, 0));
}

#[tokio::test(start_paused = true)]
async fn deliveries_respect_the_concurrency_and_rate_of_the_profile() {
    let world = World::new();
    let rate = tidegate_sink::Rate::new(2, Duration::from_secs(10));
    let sink = MockSink::with(Profile::new("ops").with_concurrency(10).with_rate(rate));
    sink.always(Response::Late(Duration::from_secs(1)));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    for number in 0..6 {
        router.publish(world.notification(&format!("n{number}"), 0)).await;
    }
    wait(60).await;
    let calls = sink.calls();
    assert_eq!(calls.len(), 6);
    let seconds: Vec<u64> = calls.iter().map(|call| (call.at - calls[0].at).as_secs()).collect();
    assert_eq!(seconds, [0, 0, 5, 10, 15, 20], "two at once, then one every five seconds");
}

#[tokio::test(start_paused = true)]
async fn a_paused_integration_keeps_its_events_until_its_key_is_valid_again() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::Fail(SinkErrorKind::Unauthorized));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    for number in 0..3 {
        router.publish(world.notification(&format!("n{number}"), 0)).await;
    }
    wait(601).await;
    assert_eq!(sink.calls().len(), 11, "once a minute");
    let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
    assert!(matches!(status.health, Health::Paused { .. }), "{:?}", status.health);
    assert_eq!(status.issues_waiting, 3);
    sink.always(Response::Accept);
    wait(60).await;
    assert_eq!(sink.accepted(), ["n0 0", "n1 0", "n2 0"]);
    assert_eq!(router.handle.snapshot().await.expect("the router runs").integrations[0].health, Health::Working);
}

#[tokio::test(start_paused = true)]
async fn an_invalid_key_pauses_both_lanes_of_an_integration() {
    let (world, sink) = (World::new(), MockSink::new("all"));
    sink.always(Response::Fail(SinkErrorKind::Unauthorized));
    let all = Integration::new("all", sink.clone(), Subscription::new(EventKinds::ALL));
    let router = run(world.router().with_integration(all)).await;
    router.publish(world.line("line")).await;
    wait(2).await;
    router.publish(world.notification("backup", 0)).await;
    wait(57).await;
    assert_eq!(sink.calls().len(), 1, "the failed line also pauses the notification");
    let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
    assert_eq!((status.issues_waiting, status.batch_waiting), (1, 1));
    assert!(status.waiting_bytes > 0);
    sink.always(Response::Accept);
    wait(10).await;
    let mut accepted = sink.accepted();
    accepted.sort();
    assert_eq!(accepted, ["backup 0", "line"]);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_destination_gets_no_more_requests() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::Fail(SinkErrorKind::Gone));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("backup", 0)).await;
    skip(10_000).await;
    assert_eq!(sink.calls().len(), 1);
    let status = &router.handle.snapshot().await.expect("the router runs").integrations[0];
    assert!(matches!(status.health, Health::Stopped { .. }), "{:?}", status.health);
    let leftover = router.leftover().await;
    assert_eq!(leftover.integrations, [("ops".into(), 1, 0)]);
}

#[tokio::test]
async fn sinks_are_called_in_the_sink_runtime() {
    let other =
        tokio::runtime::Builder::new_multi_thread().thread_name("sinks").enable_time().build().expect("a runtime");
    let (threads, mut called) = tokio::sync::mpsc::unbounded_channel();
    let sink = sink_fn("threads", move |_| {
        threads.send(std::thread::current().name().map(str::to_owned)).expect("the test waits");
        std::future::ready(Ok(()))
    });
    let (world, integration) = (World::new(), Integration::new("threads", sink, issues_and_notifications()));
    let running = run(world.router().with_sink_runtime(other.handle().clone()).with_integration(integration)).await;
    running.publish(world.level("a", 0.9)).await;
    assert_eq!(called.recv().await.flatten().as_deref(), Some("sinks"));
    assert!(running.leftover().await.integrations.is_empty());
    other.shutdown_background();
}
