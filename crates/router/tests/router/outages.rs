//! Outages of integrations, which are reported to all others.

use std::time::Duration;

use tidegate_event::{EventKind, Severity};
use tidegate_router::{Integration, Subscription};
use tidegate_sink::SinkErrorKind::{Gone, Unauthorized, Unreachable};
use tidegate_sink::{Keeps, Profile};

use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, run, wait};

struct Pair {
    world: World,
    pager: MockSink,
    ops: MockSink,
    router: Running,
}

/// Starts a router with the integrations `pager` and `ops`. `ops` receives only events of another cluster.
async fn pair() -> Pair {
    let (world, pager, ops) = (World::new(), MockSink::new("pager"), MockSink::new("ops"));
    let elsewhere = issues_and_notifications().with_clusters(["elsewhere"]);
    let builder = world.router().with_integration(integration("pager", &pager)).with_integration(Integration::new(
        "ops",
        ops.clone(),
        elsewhere,
    ));
    let router = run(builder).await;
    Pair { world, pager, ops, router }
}

#[tokio::test(start_paused = true)]
async fn an_invalid_key_is_reported_at_once_to_all_other_integrations() {
    let Pair { world, pager, ops, router } = pair().await;
    pager.always(Response::Fail(Unauthorized));
    router.publish(world.notification("backup", 0)).await;
    wait(2).await;
    assert_eq!(ops.accepted(), ["sink-unavailable pager open"]);
    let issue = router.handle.snapshot().await.expect("the router runs").issues.remove(0);
    assert_eq!(issue.severity, Severity::Error);
    assert!(issue.cause.contains("pager has been paused since 2026-11-24") && issue.cause.contains("unauthorized"));
    pager.always(Response::Accept);
    wait(62).await;
    assert_eq!(ops.accepted(), ["sink-unavailable pager open", "sink-unavailable pager closed"]);
    assert_eq!(pager.accepted(), ["backup 0"], "without its own outage");
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_reported_after_five_minutes() {
    let Pair { world, pager, ops, router } = pair().await;
    pager.always(Response::Fail(Unreachable));
    router.publish(world.notification("short", 0)).await;
    wait(200).await;
    pager.always(Response::Accept);
    wait(320).await;
    assert_eq!((pager.accepted(), ops.accepted().len()), (vec!["short 0".to_owned()], 0));
    pager.always(Response::Fail(Unreachable));
    router.publish(world.notification("long", 0)).await;
    wait(295).await;
    assert_eq!(ops.accepted().len(), 0);
    wait(10).await;
    assert_eq!(ops.accepted(), ["sink-unavailable pager open"]);
    pager.always(Response::Accept);
    wait(302).await;
    assert_eq!(ops.accepted().len(), 2);
    assert_eq!(router.open().await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn an_outage_survives_a_restart_and_ends_after_a_delivery() {
    let Pair { world, pager, ops, router } = pair().await;
    pager.always(Response::Fail(Unauthorized));
    router.publish(world.notification("backup", 0)).await;
    wait(2).await;
    assert!(!router.leftover().await.is_empty());
    let builder = world.router().with_integration(integration("pager", &pager));
    let router = run(builder.with_integration(integration("ops", &ops))).await;
    wait(5).await;
    assert_eq!(router.open().await.len(), 1, "it has not delivered yet");
    pager.always(Response::Accept);
    wait(62).await;
    assert_eq!(ops.accepted(), ["sink-unavailable pager open", "sink-unavailable pager closed"]);
}

#[tokio::test(start_paused = true)]
async fn an_outage_ends_after_the_first_delivery_with_a_new_configuration() {
    for kind in [Unauthorized, Gone] {
        let Pair { world, pager, ops, router } = pair().await;
        pager.always(Response::Fail(kind));
        router.publish(world.notification("backup", 0)).await;
        wait(2).await;
        let corrected = MockSink::new("pager");
        corrected.next([Response::Late(Duration::from_secs(10))]);
        router.handle.replace(integration("pager", &corrected)).await.expect("it exists");
        wait(5).await;
        assert_eq!(router.open().await.len(), 1, "{kind}: it has not delivered yet");
        wait(8).await;
        assert_eq!(corrected.accepted(), ["backup 0"], "{kind}");
        assert_eq!(ops.accepted(), ["sink-unavailable pager open", "sink-unavailable pager closed"], "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_paused_integration_without_events_is_probed_until_it_recovers() {
    // Alert services receive the close of an issue only if they received the issue before.
    let (world, pager) = (World::new(), MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts)));
    let ops = MockSink::new("ops");
    let builder = world.router().with_integration(integration("pager", &pager));
    let router = run(builder.with_integration(integration("ops", &ops))).await;
    pager.always(Response::Fail(Unauthorized));
    router.publish(world.level("a", 0.9)).await;
    wait(2).await;
    router.publish(world.level("a", 0.1)).await;
    wait(130).await;
    assert_eq!(pager.calls().len(), 1, "there is no event to send");
    assert_eq!(pager.probes(), 2, "once a minute");
    assert_eq!(router.open().await, ["sink-unavailable pager"]);
    pager.always(Response::Accept);
    wait(62).await;
    assert_eq!(router.open().await, Vec::<String>::new());
    wait(600).await;
    assert_eq!((pager.calls().len(), pager.probes()), (1, 3), "a working integration is not probed");
}

#[tokio::test(start_paused = true)]
async fn the_issue_of_a_removed_integration_closes() {
    let Pair { world, pager, ops, router } = pair().await;
    pager.always(Response::Fail(Unauthorized));
    router.publish(world.notification("backup", 0)).await;
    wait(2).await;
    router.handle.remove("pager").await.expect("it exists");
    wait(5).await;
    assert_eq!(router.open().await, Vec::<String>::new());
    assert_eq!(ops.accepted(), ["sink-unavailable pager open", "sink-unavailable pager closed"]);
}

#[tokio::test(start_paused = true)]
async fn the_issue_of_an_integration_removed_before_a_restart_closes() {
    let Pair { world, pager, ops, router } = pair().await;
    pager.always(Response::Fail(Unauthorized));
    router.publish(world.notification("backup", 0)).await;
    wait(2).await;
    router.stop().await;
    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    wait(1).await;
    assert_eq!(router.open().await, Vec::<String>::new());
    assert_eq!(ops.accepted(), ["sink-unavailable pager open", "sink-unavailable pager closed"]);
    let cause = "The integration is not configured any more.";
    let last = ops.calls().pop().expect("a call");
    assert!(matches!(&*last.batch[0].event, tidegate_event::Event::Issue(issue) if issue.cause == cause));
}

#[tokio::test(start_paused = true)]
async fn an_integration_that_receives_no_issues_is_monitored_too() {
    let (world, s3, ops) = (World::new(), MockSink::new("s3"), MockSink::new("ops"));
    s3.always(Response::Fail(Unauthorized));
    let archive = Integration::new("archive", s3.clone(), Subscription::new([EventKind::Log]));
    let router = run(world.router().with_integration(archive).with_integration(integration("ops", &ops))).await;
    router.publish(world.line("up")).await;
    wait(5).await;
    assert_eq!(ops.accepted(), ["sink-unavailable archive open"]);
}

#[tokio::test(start_paused = true)]
async fn a_late_response_does_not_stop_a_corrected_integration() {
    let Pair { world, pager, router, .. } = pair().await;
    pager.next([Response::FailLate(Duration::from_secs(10), Gone)]);
    router.publish(world.notification("backup", 0)).await;
    wait(1).await;
    router.handle.replace(integration("pager", &pager)).await.expect("it exists");
    wait(30).await;
    assert_eq!(pager.accepted(), ["backup 0"]);
}
