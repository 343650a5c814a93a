//! `close_and_remove` and `close_and_replace`, also if their callers leave.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::FutureExt as _;
use tidegate_base::Secret;
use tidegate_event::{Event, EventKind};
use tidegate_router::{Health, Integration, Policy, RouterBuilder, RouterErrorKind, Subscription};
use tidegate_sink::{DeliveryId, Profile, SinkErrorKind};
use tidegate_store::{Change, Space, StateStore};
use tidegate_testkit::acceptance::Log;

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, run, settle, skip, wait};

const SLOW: Response = Response::Late(Duration::from_secs(2));

fn keyed(key: &str) -> MockSink {
    MockSink::with(Profile::new("pager").with_secret_address(&Secret::literal(key)))
}

fn archive(sink: &MockSink) -> Integration {
    let policy = Policy::new().with_linger(Duration::from_hours(1));
    Integration::new("ops", sink.clone(), Subscription::new(EventKind::ALL)).with_policy(policy)
}

/// Starts a router whose integration has received the issue `a`.
async fn with_alert(sink: &MockSink) -> (World, Running) {
    let world = World::new();
    let router = run(world.router()).await;
    router.handle.add(archive(sink)).await.expect("new");
    router.publish(world.level("a", 0.9)).await;
    wait(5).await;
    (world, router)
}

/// Sends a request, and drops the call before its response.
async fn start_and_drop<T>(call: impl Future<Output = T>) {
    assert!(call.now_or_never().is_none());
    settle().await;
}

async fn health(router: &Running) -> Option<Health> {
    router.handle.snapshot().await.expect("the router runs").integrations.pop().map(|status| status.health)
}

/// Returns the accepted events, without the samples.
fn accepted(sink: &MockSink) -> Vec<String> {
    sink.accepted().into_iter().filter(|event| !event.starts_with("level 0")).collect()
}

fn issue_ids(sink: &MockSink) -> Vec<DeliveryId> {
    let deliveries = sink.calls().into_iter().filter(|call| call.accepted).flat_map(|call| call.batch);
    deliveries.filter(|delivery| matches!(*delivery.event, Event::Issue(_))).map(|delivery| delivery.id).collect()
}

#[tokio::test(start_paused = true)]
async fn a_dropped_removal_ends_when_the_service_is_back() {
    for failure in [SinkErrorKind::Unavailable, SinkErrorKind::Unauthorized] {
        let sink = MockSink::new("ops");
        let (_world, router) = with_alert(&sink).await;
        sink.always(Response::Fail(failure));
        start_and_drop(router.handle.close_and_remove("ops")).await;
        skip(200).await;
        assert!(matches!(health(&router).await, Some(Health::Failing { why, .. }) if why.contains("being removed")));
        sink.always(Response::Accept);
        skip(600).await;
        assert_eq!(accepted(&sink), ["level a open", "level a closed"]);
        assert_eq!((health(&router).await, router.open().await.len()), (None, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_removal_that_has_returned_an_error_leaves_the_decision_to_the_caller() {
    let sink = MockSink::new("ops");
    let (_world, router) = with_alert(&sink).await;
    sink.always(Response::Fail(SinkErrorKind::Unavailable));
    router.handle.close_and_remove("ops").await.expect_err("down");
    sink.always(Response::Accept);
    skip(600).await;
    assert_eq!(accepted(&sink), ["level a open", "level a closed"]);
    assert!(matches!(health(&router).await, Some(Health::Failing { .. })));
    assert_eq!(router.open().await.len(), 1, "there is no issue for it");
    router.handle.close_and_remove("ops").await.expect("closed");
}

#[tokio::test(start_paused = true)]
async fn a_replacement_keeps_the_integration() {
    for is_dropped in [true, false] {
        let sink = MockSink::with(Profile::new("ops").with_concurrency(4).with_kinds([EventKind::Issue].into()));
        let (_world, router) = with_alert(&sink).await;
        sink.next([SLOW]);
        let handle = router.handle.clone();
        let removal = tokio::spawn(async move { handle.close_and_remove("ops").await });
        wait(1).await;
        if is_dropped {
            removal.abort();
        }
        router.handle.replace(archive(&sink)).await.expect("it exists");
        wait(10).await;
        let error = removal.await.ok().and_then(Result::err).map(|error| error.kind());
        assert_eq!(error, (!is_dropped).then_some(RouterErrorKind::AlertsOpen));
        assert_eq!(health(&router).await, Some(Health::Working));
        assert_eq!(accepted(&sink), ["level a open", "level a closed", "level a open"]);
        assert!(sink.calls()[2].at >= sink.calls()[1].at + Duration::from_secs(2), "it must not overtake the close");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dropped_removal_gives_up_if_the_closes_cannot_succeed() {
    for (failure, hours) in [(SinkErrorKind::Gone, 0), (SinkErrorKind::Unauthorized, 6)] {
        let sink = MockSink::new("ops");
        let (_world, router) = with_alert(&sink).await;
        sink.always(Response::Fail(failure));
        start_and_drop(router.handle.close_and_remove("ops")).await;
        skip(hours * 3600 + 30).await;
        assert_eq!((health(&router).await, router.open().await.len()), (None, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn many_dropped_removals_all_end() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let names: Vec<String> = (0..100).map(|number| number.to_string()).collect();
    let router =
        run(names.iter().map(|name| integration(name, &sink)).fold(world.router(), RouterBuilder::with_integration))
            .await;
    for name in names {
        assert!(tokio::task::unconstrained(router.handle.close_and_remove(name)).now_or_never().is_none());
    }
    wait(1).await;
    assert_eq!(health(&router).await, None);
}

#[tokio::test(start_paused = true)]
async fn the_drain_survives_earlier_and_single_failures() {
    let (failure, slow) = (Response::Fail(SinkErrorKind::Unavailable), Response::Late(Duration::from_secs(4)));
    for (before, first, then) in [
        (failure, Response::Accept, Response::Accept),
        (Response::Fail(SinkErrorKind::Unauthorized), Response::Accept, Response::Accept),
        (Response::REJECT_BAD, Response::REJECT_BAD, Response::REJECT_BAD),
        (Response::Accept, failure, slow),
        (Response::Accept, Response::Throttle(Duration::from_secs(10)), Response::Accept),
    ] {
        let (world, sink) = (World::new(), MockSink::with(Profile::new("ops").with_batch(2)));
        let router = run(world.router().with_integration(archive(&sink))).await;
        sink.always(before);
        router
            .handle
            .publish([world.notification("bad", 0), world.line("line"), world.line("line")])
            .await
            .expect("saved");
        skip(600).await;
        router.publish(world.line("line")).await;
        sink.always(then).next([first]);
        router.handle.close_and_remove("ops").await.expect("it has no alerts");
        assert_eq!(accepted(&sink).iter().filter(|event| *event == "line").count(), 3, "{before:?} {first:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_without_an_alert_does_not_fail_the_closes() {
    for removes in [true, false] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(archive(&sink))).await;
        sink.always(Response::Hang);
        router.publish(world.notification("n", 0)).await;
        settle().await;
        let new = archive(&MockSink::new("elsewhere"));
        let result = if removes {
            router.handle.close_and_remove("ops").await
        } else {
            router.handle.close_and_replace(new).await
        };
        result.expect("it has no alerts");
    }
}

#[tokio::test(start_paused = true)]
async fn with_a_failing_store_the_alerts_close_only_if_the_replacement_can_open_them() {
    for (new, is_sent) in [(keyed("new"), true), (MockSink::new("elsewhere"), false)] {
        let old = keyed("old");
        let (world, router) = with_alert(&old).await;
        world.state.fail_saves(true);
        assert_eq!(router.handle.close_and_replace(archive(&new)).await.is_ok(), is_sent);
        wait(5).await;
        let has = |sink, event: &str| accepted(sink).iter().any(|other| other == event);
        assert_eq!((has(&old, "level a closed"), has(&new, "level a open")), (is_sent, is_sent));
    }
}

#[tokio::test(start_paused = true)]
async fn an_integration_that_is_added_at_once_does_not_get_the_dropped_lines() {
    let (old, new) = (MockSink::new("ops"), MockSink::new("elsewhere"));
    let (world, router) = with_alert(&old).await;
    router.publish(world.line("a line")).await;
    world.state.fail_saves(true);
    router.handle.remove("ops").await.expect("it exists");
    router.handle.add(archive(&new).with_policy(Policy::new())).await.expect("removed");
    world.state.fail_saves(false);
    wait(10).await;
    assert_eq!(accepted(&new), ["level a open"]);
}

#[tokio::test(start_paused = true)]
async fn a_removal_delivers_the_waiting_events_and_opens_no_alert() {
    let (sink, feed) = (MockSink::with(Profile::new("ops").with_batch(10)), Feed::new("feed"));
    let (world, router) = with_alert(&sink).await;
    router.handle.add_source(feed.clone(), []).await.expect("new");
    sink.next([SLOW, Response::Fail(SinkErrorKind::Unreachable)]);
    router.publish(world.notification("first", 0)).await;
    router
        .handle
        .publish([world.notification("second", 0), world.level("b", 0.9), world.line("a line")])
        .await
        .expect("saved");
    feed.publish_unacknowledged(world.line("a polled line"));
    settle().await;
    let start = world.now();
    router.handle.close_and_remove("ops").await.expect("closed");
    let mut events = accepted(&sink);
    assert_eq!(events[..3], ["level a open", "first 0", "level a closed"], "only a running call precedes the close");
    events[3..].sort();
    assert_eq!(events[3..], ["a line", "a polled line", "second 0"]);
    assert!((world.now() - start).num_seconds() < 5);
}

#[tokio::test(start_paused = true)]
async fn later_events_do_not_delay_a_removal() {
    let sink = MockSink::new("ops");
    let (world, router) = with_alert(&sink).await;
    sink.always(Response::Late(Duration::from_millis(100)));
    let (handle, events) = (router.handle.clone(), world.clone());
    let _flood = tokio::spawn(async move {
        for number in 0.. {
            handle.publish([events.notification(&number.to_string(), 0), events.line("line")]).await.expect("saved");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    wait(1).await;
    let start = world.now();
    router.handle.close_and_remove("ops").await.expect("closed");
    assert!((world.now() - start).num_seconds() < 10, "{}", world.now() - start);
}

#[tokio::test(start_paused = true)]
async fn a_removal_logs_the_events_that_a_slow_or_failing_service_leaves() {
    let failure = Response::Fail;
    for (response, seconds, dropped) in [
        (SLOW, 30, "notifications=0 lines=35"),
        (failure(SinkErrorKind::Unavailable), 3, "notifications=0 lines=50"),
        (failure(SinkErrorKind::Unauthorized), 0, "notifications=0 lines=50"),
    ] {
        let (log, _guard) = Log::capture();
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(archive(&sink))).await;
        sink.always(response);
        router.handle.publish((0..50).map(|_| world.line("line"))).await.expect("saved");
        let start = world.now();
        router.handle.close_and_remove("ops").await.expect("it has no alerts");
        assert_eq!((world.now() - start).num_seconds(), seconds);
        assert!(log.text().contains(dropped), "{}", log.text());
    }
}

#[tokio::test(start_paused = true)]
async fn an_integration_can_be_added_again_after_a_drain_that_was_too_long() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(archive(&sink))).await;
    sink.always(Response::Late(Duration::from_secs(7)));
    router.handle.publish((0..50).map(|_| world.line("line"))).await.expect("saved");
    router.handle.close_and_remove("ops").await.expect("it has no alerts");
    router.handle.add(archive(&sink)).await.expect("its last call has ended");
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_does_not_wait_for_the_drain_loses_no_close() {
    let sink = MockSink::new("ops");
    let (world, router) = with_alert(&sink).await;
    sink.always(SLOW);
    router.handle.publish((0..20).map(|number| world.notification(&number.to_string(), 0))).await.expect("saved");
    start_and_drop(router.handle.close_and_remove("ops")).await;
    wait(5).await;
    router.handle.remove("ops").await.expect("it exists");
    assert!(accepted(&sink).iter().any(|event| event == "level a closed"), "{:?}", accepted(&sink));
}

#[tokio::test(start_paused = true)]
async fn a_stop_finishes_dropped_calls() {
    for removes in [true, false] {
        let sink = MockSink::new("ops");
        let (world, router) = with_alert(&sink).await;
        sink.always(Response::Late(Duration::from_secs(1)));
        if removes {
            // Their drain would outlast the grace period.
            router.handle.publish((0..50).map(|_| world.level("a", 0.9))).await.expect("saved");
            start_and_drop(router.handle.close_and_remove("ops")).await;
        } else {
            start_and_drop(router.handle.close_and_replace(archive(&MockSink::new("elsewhere")))).await;
        }
        router.leftover().await.into_result().expect("all delivered");
        assert_eq!(accepted(&sink), ["level a open", "level a closed"]);
        assert_eq!(world.records(Space::Lane).is_empty(), removes);
    }
}

#[tokio::test(start_paused = true)]
async fn a_removal_continues_after_the_store_has_failed() {
    let sink = MockSink::new("ops");
    let (world, router) = with_alert(&sink).await;
    world.state.fail_loads(true);
    start_and_drop(router.handle.close_and_remove("ops")).await;
    wait(5).await;
    assert!(health(&router).await.is_some());
    world.state.fail_loads(false);
    wait(60).await;
    assert_eq!(health(&router).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_new_destination_gets_the_queue_and_does_not_wait_for_the_closes() {
    let (old, new) = (MockSink::new("ops"), MockSink::new("elsewhere"));
    let (world, router) = with_alert(&old).await;
    old.always(Response::Late(Duration::from_secs(20)));
    router.publish(world.level("b", 0.9)).await;
    settle().await;
    router.handle.publish([world.notification("n", 0), world.line("a line")]).await.expect("saved");
    start_and_drop(router.handle.close_and_replace(archive(&new).with_policy(Policy::new()))).await;
    // It closes before the former destination has its receipt.
    router.publish(world.level("b", 0.1)).await;
    wait(5).await;
    let sorted = |sink| accepted(sink).into_iter().collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>();
    assert_eq!(sorted(&new), ["a line", "level a open", "level b closed", "level b open", "n 0"]);
    assert_eq!(health(&router).await, Some(Health::Working));
    wait(60).await;
    assert_eq!(sorted(&old), ["level a closed", "level a open", "level b closed", "level b open"]);
    let closes = old.calls().into_iter().filter(|call| call.events()[0].ends_with("closed"));
    assert!(closes.into_iter().all(|call| call.prior().is_some()));
}

#[tokio::test(start_paused = true)]
async fn the_same_destination_and_key_close_nothing() {
    let (old, new) = (keyed("key"), keyed("key"));
    let (world, router) = with_alert(&old).await;
    router.handle.close_and_replace(archive(&new)).await.expect("it exists");
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!([accepted(&old), accepted(&new)], [["level a open"], ["level a closed"]]);
    let error = router.handle.close_and_replace(integration("other", &new)).await.expect_err("unknown");
    assert_eq!(error.kind(), RouterErrorKind::NotFound);
}

#[tokio::test(start_paused = true)]
async fn another_key_opens_its_alerts_after_the_closes_have_ended() {
    let failure = Response::Fail;
    for (response, seconds, error) in [
        (SLOW, 2, None),
        (Response::Reject, 0, Some(RouterErrorKind::AlertsOpen)),
        (failure(SinkErrorKind::Unauthorized), 0, Some(RouterErrorKind::AlertsOpen)),
        (failure(SinkErrorKind::Unavailable), 90, Some(RouterErrorKind::AlertsOpen)),
    ] {
        let (old, new) = (keyed("old"), keyed("new"));
        let (_world, router) = with_alert(&old).await;
        old.always(response);
        let start = tokio::time::Instant::now();
        let status = async {
            wait(1).await;
            health(&router).await
        };
        let (result, status) = tokio::join!(router.handle.close_and_replace(archive(&new)), status);
        assert_eq!(result.err().map(|error| error.kind()), error);
        assert_eq!(matches!(status, Some(Health::Failing { .. })), seconds > 0);
        old.always(Response::Accept);
        skip(600).await;
        assert_eq!((accepted(&new), (new.calls()[0].at - start).as_secs()), (vec!["level a open".to_owned()], seconds));
        assert!(old.calls().iter().all(|call| call.at <= new.calls()[0].at), "a late close would end the new alert");
    }
}

#[tokio::test(start_paused = true)]
async fn another_key_also_waits_for_a_close_that_outlasts_the_failure_of_another() {
    let old = MockSink::with(Profile::new("pager").with_secret_address(&Secret::literal("old")).with_concurrency(2));
    let (new, (world, router)) = (keyed("new"), with_alert(&old).await);
    router.publish(world.level("b", 0.9)).await;
    wait(1).await;
    old.next([SLOW, Response::Fail(SinkErrorKind::Unauthorized)]);
    router.handle.close_and_replace(archive(&new)).await.expect_err("revoked");
    wait(1).await;
    assert_eq!(accepted(&new), [""; 0]);
    wait(2).await;
    assert_eq!(accepted(&new), ["level a open", "level b open"]);
}

#[tokio::test(start_paused = true)]
async fn each_opening_and_close_of_an_issue_has_its_own_id() {
    let sink = MockSink::new("ops");
    let (world, mut router) = with_alert(&sink).await;
    for restarts in [false, true, true] {
        router.handle.close_and_remove("ops").await.expect("closed");
        if restarts {
            router.stop().await;
            router = run(world.router()).await;
        }
        router.handle.add(archive(&sink)).await.expect("new");
        wait(5).await;
    }
    // The same lane closes its alert twice.
    for _ in 0..2 {
        world.state.fail_loads(true);
        router.handle.close_and_remove("ops").await.expect_err("the store fails");
        world.state.fail_loads(false);
        router.handle.replace(archive(&sink)).await.expect("it exists");
        wait(5).await;
    }
    let ids = issue_ids(&sink);
    assert_eq!((ids.len(), ids.iter().collect::<BTreeSet<_>>().len()), (11, 11));
}

#[tokio::test(start_paused = true)]
async fn ids_stay_the_same_after_a_restart_and_in_a_lane_without_a_salt() {
    for has_salt in [true, false] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let builder = || world.router().with_integration(integration("ops", &sink));
        sink.always(Response::Hang);
        let router = run(builder()).await;
        router.publish(world.level("a", 0.9)).await;
        wait(1).await;
        router.crash().await;
        if !has_salt {
            let record = r#"{"version":1,"position":0,"destination":"ops"}"#;
            world.state.save(&[Change::put(Space::Lane, "ops/issues", record)]).await.expect("saved");
        }
        sink.always(Response::Accept);
        let _router = run(builder()).await;
        wait(1).await;
        let first = &sink.calls()[0].batch[0];
        let Event::Issue(issue) = &*first.event else { panic!("{first:?}") };
        let unsalted = DeliveryId::new("ops", &format!("issue/{}/1", issue.episode));
        assert_eq!(issue_ids(&sink), [if has_salt { first.id } else { unsalted }]);
        assert_ne!(first.id, unsalted);
    }
}
