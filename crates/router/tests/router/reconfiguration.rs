//! Sources, labels and scopes that change while the router runs, or across a restart.

use std::collections::BTreeSet;

use tidegate_base::Secret;
use tidegate_event::{ControlPlaneEvent, Event, Labels, Notification, Resource};
use tidegate_router::{Integration, Route, RouteSettings, RouterErrorKind, Selector, Subscription};
use tidegate_sink::{Profile, SinkErrorKind};

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, skip, wait};

fn orders() -> Resource {
    Resource::new().with_cluster("orders")
}

fn routed(matchers: &str) -> Subscription {
    issues_and_notifications().with_route(Route::new(Selector::new(matchers.parse().expect("valid"))))
}

#[tokio::test(start_paused = true)]
async fn source_keeps_its_cursor_and_issues_until_it_is_removed() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    let router = run(world.router()).await;
    router.handle.add_source(feed.clone(), ["a", "b"].map(resource)).await.expect("new");
    assert_eq!(
        router.handle.add_source(feed.clone(), []).await.expect_err("taken").kind(),
        RouterErrorKind::InvalidName
    );
    for node in ["a", "b"] {
        feed.publish(world.level(node, 0.9), node).await.expect("saved");
    }
    router.crash().await;

    let router = run(world.router()).await;
    skip(600).await;
    router.handle.add_source(feed.clone(), ["a", "b"].map(resource)).await.expect("new");
    wait(5).await;
    assert_eq!(router.open().await.len(), 2);
    router.handle.replace_source(feed.clone(), [resource("a")]).await.expect("it exists");
    wait(1).await;
    assert_eq!(router.open().await, ["level node a of cluster orders"]);
    router.handle.remove_source("feed").await.expect("it exists");
    assert_eq!((router.open().await.len(), feed.clones()), (0, 1));
    router.stop().await;

    let _router = run(world.router().with_source(feed.clone())).await;
    assert_eq!(feed.opened(), [None, Some("b".to_owned()), Some("b".to_owned()), None]);
}

#[tokio::test(start_paused = true)]
async fn issues_of_a_source_that_does_not_return_close_when_the_wait_ends() {
    for is_explicit in [false, true] {
        let world = World::new();
        let router = run(world.router()).await;
        router.handle.add_source(Feed::new("feed"), [orders()]).await.expect("new");
        router.publish(world.level("a", 0.9)).await;
        router.crash().await;
        let router = run(world.router()).await;
        if is_explicit {
            router.handle.finish_restore().await.expect("the router runs");
        } else {
            skip(3_602).await;
        }
        assert_eq!(router.open().await, [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn group_of_an_added_integration_continues_after_a_restart() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let settings = RouteSettings::new().with_group_by(["cluster"]).with_own_issues(true);
    let grouped = Integration::new("ops", ops.clone(), issues_and_notifications().with_route_defaults(settings));
    for level in [0.9, 0.9, 0.1] {
        let router = run(world.router()).await;
        router.publish(world.level("a", level)).await;
        wait(5).await;
        router.handle.add(grouped.clone()).await.expect("new");
        wait(5).await;
        router.crash().await;
    }
    assert_eq!(ops.accepted(), ["alert-group  open", "alert-group  closed"]);
}

#[tokio::test(start_paused = true)]
async fn removal_waits_for_a_running_delivery_and_retries_the_close() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    ops.next([Response::Late(std::time::Duration::from_secs(5)), Response::Fail(SinkErrorKind::Unreachable)]);
    router.publish(world.level("a", 0.9)).await;
    router.handle.close_and_remove("ops").await.expect("accepted");
    assert_eq!(ops.accepted(), ["level a open", "level a closed"]);
    assert_eq!((ops.calls()[2].prior(), router.open().await.len()), (Some(1), 1));
}

#[tokio::test(start_paused = true)]
async fn removal_fails_in_bounded_time_and_closes_each_alert_once() {
    for (failure, seconds) in [(SinkErrorKind::Unauthorized, 0), (SinkErrorKind::Unavailable, 90)] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(integration("ops", &ops))).await;
        router.handle.publish(["a", "b"].map(|node| world.level(node, 0.9))).await.expect("saved");
        wait(1).await;
        ops.always(Response::Fail(failure)).next([Response::Accept]);
        let start = world.now();
        assert_eq!(router.handle.close_and_remove("ops").await.expect_err("down").kind(), RouterErrorKind::AlertsOpen);
        assert_eq!((world.now() - start).num_seconds(), seconds);
        ops.always(Response::Accept);
        router.handle.close_and_remove("ops").await.expect("accepted");
        assert_eq!(ops.accepted(), ["level a open", "level b open", "level a closed", "level b closed"]);
    }
}

#[tokio::test(start_paused = true)]
async fn integration_that_stays_after_a_failed_removal_gets_its_alerts_again() {
    for restarts in [false, true] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(integration("ops", &ops))).await;
        router.handle.publish(["a", "b"].map(|node| world.level(node, 0.9))).await.expect("saved");
        wait(1).await;
        ops.next([Response::Accept, Response::Fail(SinkErrorKind::Unauthorized)]);
        router.handle.close_and_remove("ops").await.expect_err("revoked");
        if restarts {
            router.crash().await;
            run(world.router().with_integration(integration("ops", &ops))).await;
        } else {
            router.handle.replace(integration("ops", &ops)).await.expect("it exists");
        }
        wait(1).await;
        let mut later = ops.accepted().split_off(2);
        later[1..].sort();
        assert_eq!(later, ["level a closed", "level a open", "level b open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn delivery_failure_reaches_only_its_tenant_and_the_operator() {
    let world = World::new();
    let [chat, pager, other, operator] = ["chat", "pager", "other", "operator"].map(MockSink::new);
    chat.always(Response::Fail(SinkErrorKind::Unauthorized));
    let scope = |tenant| issues_and_notifications().with_tenant_scope(tenant);
    let builder = world
        .router()
        .with_agent_commands()
        .with_integration(Integration::new("chat", chat, scope("acme").with_clusters(["orders"])))
        .with_integration(Integration::new("pager", pager.clone(), scope("acme")))
        .with_integration(Integration::new("other", other.clone(), scope("bolt")))
        .with_integration(Integration::new(
            "operator",
            operator.clone(),
            issues_and_notifications().with_clusters(["x"]),
        ));
    let router = run(builder).await;
    router.publish(world.level("a", 0.9)).await;
    wait(30).await;
    assert_eq!([pager.accepted(), operator.accepted()], [["sink-unavailable chat open"]; 2]);
    let remedy = |sink: &MockSink| match &*sink.calls()[0].batch[0].event {
        Event::Issue(issue) => issue.remedy.to_string(),
        other => panic!("{other:?}"),
    };
    assert_eq!(remedy(&operator), remedy(&pager) + " To test it, run: `tidegate test chat`");
    assert_eq!(other.accepted(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn integration_that_is_split_passes_each_alert_to_its_team() {
    let world = World::new();
    let [both, a, b] = ["pager"; 3].map(MockSink::new);
    let router = run(world.router().with_integration(integration("both", &both))).await;
    router.handle.publish(["a", "b"].map(|node| world.level(node, 0.9))).await.expect("saved");
    router.stop().await;
    let team = |name: &str, sink: &MockSink| Integration::new(name, sink.clone(), routed(&format!("instance={name}")));
    let router = run(world.router().with_integration(team("b", &b)).with_integration(team("a", &a))).await;
    wait(5).await;
    router.handle.publish(["a", "b"].map(|node| world.level(node, 0.1))).await.expect("saved");
    router.stop().await;
    assert_eq!([a.accepted(), b.accepted()], [["level a closed"], ["level b closed"]]);
}

#[tokio::test(start_paused = true)]
async fn new_labels_route_an_open_issue() {
    let labels = || Labels::from_iter([("team", "payments")]);
    for restarts in [false, true] {
        let (world, team) = (World::new(), MockSink::new("team"));
        let builder =
            || world.router().with_integration(Integration::new("team", team.clone(), routed("team=payments")));
        let mut router = run(builder()).await;
        router.publish(world.level("a", 0.9)).await;
        if restarts {
            router.stop().await;
            router = run(builder().with_labels(orders(), labels())).await;
        } else {
            router.handle.set_labels(orders(), labels()).await.expect("the router runs");
        }
        wait(1).await;
        router.publish(world.level("b", 0.9)).await;
        router.stop().await;
        assert_eq!(team.accepted(), ["level a open", "level b open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn notifications_that_share_an_id_are_delivered_once_each() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let all = [("backup", "acme"), ("backup", "bolt"), ("restore", "acme")].map(|(kind, cluster)| {
        Event::from(
            Notification::new("1", kind, "Done.", world.now()).with_resource(Resource::new().with_cluster(cluster)),
        )
    });
    for _ in 0..2 {
        let router = run(world.router().with_integration(integration("ops", &ops))).await;
        router.handle.publish(all.clone()).await.expect("saved");
        router.stop().await;
    }
    assert_eq!(ops.accepted().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn renamed_integration_with_the_same_key_closes_old_alerts_unless_it_is_another_team() {
    for (clusters, expected) in [(["orders", "billing"], 2), (["orders", "orders"], 1)] {
        let world = World::new();
        let pager = MockSink::with(Profile::new("pager").with_secret_address(&Secret::literal("key")));
        for (name, clusters, level) in [("old", &clusters[..], 0.9), ("new", &["billing"], 0.1)] {
            let scope = issues_and_notifications().with_clusters(clusters.iter().copied());
            let router = run(world.router().with_integration(Integration::new(name, pager.clone(), scope))).await;
            router.publish(world.level("a", level)).await;
            router.stop().await;
        }
        assert_eq!(pager.accepted().len(), expected, "{clusters:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn failed_provisioning_pauses_all_sources_but_its_reporter() {
    let (world, jobs, metrics) = (World::new(), Feed::new("jobs"), Feed::new("metrics"));
    let signals = |event: ControlPlaneEvent, job: &str| event.signals(event.notification(job, "orders", world.now()));
    let paused = async |router: &Running| {
        let sources = router.handle.snapshot().await.expect("the router runs").sources;
        sources
            .into_iter()
            .filter(|source| source.resting)
            .map(|source| source.name.to_string())
            .collect::<BTreeSet<_>>()
    };
    let start = async || {
        let router = run(world.router()).await;
        for feed in [&jobs, &metrics] {
            router.handle.add_source(feed.clone(), [orders()]).await.expect("new");
        }
        router
    };
    let only_metrics = BTreeSet::from(["metrics".to_owned()]);
    let router = start().await;
    jobs.publish_all(signals(ControlPlaneEvent::InstancesProvisionFailed, "1"), "1").await.expect("saved");
    assert_eq!(paused(&router).await, only_metrics);
    router.crash().await;

    let router = start().await;
    assert_eq!(paused(&router).await, only_metrics, "after a restart");
    router.handle.replace_source(jobs.clone(), [orders()]).await.expect("it exists");
    router.handle.publish(signals(ControlPlaneEvent::InstancesProvisionFailed, "2")).await.expect("saved");
    assert_eq!(paused(&router).await, only_metrics, "after a replacement, and a second report");
    jobs.publish_all(signals(ControlPlaneEvent::ClusterAvailable, "3"), "3").await.expect("saved");
    assert_eq!(paused(&router).await.len(), 0);

    router.handle.publish(signals(ControlPlaneEvent::InstancesProvisionFailed, "4")).await.expect("saved");
    assert_eq!(paused(&router).await.len(), 2, "the program has reported this failure");
    router.handle.restore(orders()).await.expect("saved");
    jobs.publish_all(signals(ControlPlaneEvent::InstancesProvisionFailed, "5"), "5").await.expect("saved");
    router.handle.retire(orders(), "Shut down.").await.expect("saved");
    assert_eq!(paused(&router).await.len(), 2, "it is retired for another reason");
}
