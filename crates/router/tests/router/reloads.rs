//! The timers that a reload passes to the next router.

use std::time::Duration;

use tidegate_event::Onset;
use tidegate_router::{Health, Integration, Policy, RouterBuilder};
use tidegate_sink::SinkErrorKind;

use crate::alerts::{alert, ending, last, submit};
use crate::feed::Feed;
use crate::mock_listener::{Channel, Mode, Service};
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, run, wait};

/// Replaces a router, as the agent does.
pub(crate) async fn reload(router: Running, next: RouterBuilder) -> Running {
    let readings = router.handle.readings().clone();
    router.handle.prepare_handover(Duration::from_secs(5)).await.expect("the router runs");
    router.stop().await;
    run(next.with_readings(readings)).await
}

/// Waits, with a reload every five seconds.
async fn reload_for(seconds: u64, mut router: Running, builder: impl Fn() -> RouterBuilder) -> Running {
    for _ in 0..seconds / 5 {
        router = reload(router, builder()).await;
        wait(5).await;
    }
    router
}

async fn has(router: &Running, kind: &str) -> bool {
    router.open().await.iter().any(|issue| issue.starts_with(kind))
}

async fn health(router: &Running) -> Health {
    router.handle.snapshot().await.expect("the router runs").integrations.remove(0).health
}

#[tokio::test(start_paused = true)]
async fn alert_expires_at_its_end_but_a_restart_gives_its_sender_time() {
    let world = World::new();
    let router = run(world.router()).await;
    let firing = alert(&world, "Down", "a", "");
    submit(&router, &[&ending(&world, &firing, 10)]).await;
    // The state lacks this repetition.
    submit(&router, &[&ending(&world, &firing, 60)]).await;
    let router = reload_for(55, router, || world.router()).await;
    assert!(has(&router, "Down").await);
    let router = reload_for(10, router, || world.router()).await;
    assert!(!has(&router, "Down").await);

    submit(&router, &[&ending(&world, &alert(&world, "Slow", "a", ""), 10)]).await;
    router.stop().await;
    let router = reload_for(280, run(world.router()).await, || world.router()).await;
    assert!(has(&router, "Slow").await);
}

#[tokio::test(start_paused = true)]
async fn problem_from_before_a_reload_or_a_restart_is_still_new() {
    for is_reload in [true, false] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let builder = || world.router().with_integration(integration("ops", &sink));
        let (router, mut old) = (run(builder()).await, alert(&world, "Old", "a", ""));
        old.starts_at = Some(world.now() - Duration::from_secs(1));
        submit(&router, &[&old]).await;
        assert_eq!(Onset::of(&last(&sink)), Onset::BeforeFirstMeasurement);
        wait(30).await;
        let (began_at, mut new) = (world.now(), alert(&world, "New", "a", ""));
        new.starts_at = Some(began_at);
        wait(30).await;
        let router = if is_reload {
            reload(router, builder()).await
        } else {
            router.stop().await;
            run(builder()).await
        };
        submit(&router, &[&new]).await;
        assert!(Onset::of(&last(&sink)).is_after(began_at - Duration::from_secs(1)), "reload: {is_reload}");
    }
}

#[tokio::test(start_paused = true)]
async fn failing_service_is_reported_after_five_minutes() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_integration(integration("ops", &sink));
    sink.always(Response::Fail(SinkErrorKind::Unreachable));
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    let router = reload_for(280, router, builder).await;
    assert!(!has(&router, "sink-unavailable").await);
    let router = reload_for(30, router, builder).await;
    assert!(has(&router, "sink-unavailable").await);
}

#[tokio::test(start_paused = true)]
async fn paused_or_stopped_integration_tries_again_at_once() {
    for kind in [SinkErrorKind::Unauthorized, SinkErrorKind::Gone] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let builder = || world.router().with_integration(integration("ops", &sink));
        sink.next([Response::Fail(kind)]);
        let router = run(builder()).await;
        router.publish(world.level("a", 0.9)).await;
        wait(2).await;
        let router = reload(router, builder()).await;
        wait(1).await;
        assert!(sink.accepted().iter().any(|event| event.ends_with("a open")), "{kind:?}");
        assert_eq!(health(&router).await, Health::Working);
    }
}

#[tokio::test(start_paused = true)]
async fn requested_wait_continues_unless_the_integration_has_changed() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_integration(integration("ops", &sink));
    sink.next([Response::Throttle(Duration::from_mins(2))]);
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let router = reload_for(60, router, builder).await;
    assert!(sink.calls().len() == 1 && health(&router).await != Health::Working);
    let _router = reload(router, builder().with_changed_integrations(["ops"])).await;
    wait(1).await;
    assert_eq!(sink.accepted().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn one_rejected_alert_does_not_become_an_outage() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_integration(integration("ops", &sink));
    sink.always(Response::REJECT_BAD);
    let router = run(builder()).await;
    for name in ["bad", "Good"] {
        submit(&router, &[&alert(&world, name, "a", "")]).await;
    }
    let calls = sink.calls().len();
    let router = reload_for(30, router, builder).await;
    assert!(!has(&router, "sink-unavailable").await);
    assert_eq!(sink.calls().len(), calls, "the page waits for a minute");
}

#[tokio::test(start_paused = true)]
async fn failure_ends_with_another_destination() {
    let (world, old, new) = (World::new(), MockSink::new("old"), MockSink::new("new"));
    old.always(Response::Throttle(Duration::from_hours(1)));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let _router = reload(router, world.router().with_integration(integration("ops", &new))).await;
    wait(1).await;
    assert_eq!(new.accepted().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn limit_for_new_issues_counts_those_from_before() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let ops = Integration::new("ops", sink.clone(), issues_and_notifications());
    let builder =
        || world.router().with_integration(ops.clone().with_policy(Policy::new().with_new_issues_per_minute(1)));
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let router = reload(router, builder()).await;
    router.publish(world.level("b", 0.9)).await;
    wait(1).await;
    assert!(has(&router, "issue-digest").await);
}

#[tokio::test(start_paused = true)]
async fn listener_is_reported_only_while_it_fails() {
    let (world, service) = (World::new(), Service::new(Mode::Works));
    let builder = || world.router().with_integration(integration("ops", &Channel::new("ops", &service, "anna")));
    let mut router = run(builder()).await;
    for (mode, seconds, is_open) in
        [(Mode::Works, 150, false), (Mode::Refuses, 110, false), (Mode::Refuses, 20, true), (Mode::Works, 20, false)]
    {
        service.set_mode(mode);
        router = reload_for(seconds, router, builder).await;
        assert_eq!(has(&router, "listener-unavailable").await, is_open, "after {seconds} s");
    }
}

#[tokio::test(start_paused = true)]
async fn issue_of_a_source_closes_after_a_minute_and_its_last_data_is_kept() {
    let (world, feed) = (World::new(), Feed::new("logs"));
    let builder = || world.router().with_source(feed.clone());
    let router = run(builder()).await;
    feed.publish_unacknowledged(world.level("a", 0.1));
    feed.fail();
    wait(2).await;
    let router = reload_for(50, router, builder).await;
    assert!(has(&router, "source-unavailable").await);
    let router = reload_for(15, router, builder).await;
    assert!(!has(&router, "source-unavailable").await);
    assert!(router.handle.snapshot().await.expect("the router runs").sources[0].last_data_at.is_some());
}
