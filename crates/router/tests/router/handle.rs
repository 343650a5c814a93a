use futures::FutureExt as _;
use tidegate_event::{Resource, Signal};
use tidegate_router::RouterErrorKind;
use tidegate_store::Space;

use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, resource, run, settle, wait};

#[tokio::test(start_paused = true)]
async fn an_added_integration_receives_the_open_issues_and_all_later_events() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router()).await;
    router.publish(world.level("a", 0.9)).await;
    router.publish(world.level("b", 0.9)).await;
    router.publish(world.level("b", 0.1)).await;
    router.publish(world.notification("before", 0)).await;
    router.handle.add(integration("ops", &sink)).await.expect("a new name");
    router.publish(world.notification("after", 0)).await;
    wait(1).await;
    let mut accepted = sink.accepted();
    accepted.sort();
    assert_eq!(accepted, ["after 0", "level a open"]);
}

#[tokio::test(start_paused = true)]
async fn many_dropped_changes_all_take_effect() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router()).await;
    router.publish(world.level("a", 0.9)).await;
    assert_eq!(router.open().await.len(), 1);
    for number in 0..100 {
        let change = router.handle.configure(vec![integration(&number.to_string(), &sink)]);
        assert!(tokio::task::unconstrained(change).now_or_never().is_none());
    }
    wait(1).await;
    assert_eq!(sink.accepted().len(), 100);
    for cluster in (0..100).map(|number| number.to_string().into()).chain(resource("a").cluster) {
        assert!(tokio::task::unconstrained(router.handle.delete_cluster(cluster)).now_or_never().is_none());
    }
    wait(1).await;
    assert_eq!(router.open().await.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn an_integration_with_a_used_or_invalid_name_is_rejected() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    let error = router.handle.add(integration("ops", &sink)).await.expect_err("a used name");
    assert_eq!(error.kind(), RouterErrorKind::InvalidName);
    assert!(error.to_string().contains("there is an integration `ops` already; replace it"), "{error}");
    let error = router.handle.add(integration("a b", &sink)).await.expect_err("a space");
    assert!(error.to_string().contains("`a b`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_removed_integration_receives_no_more_events_and_its_records_are_deleted() {
    let (world, removed, other) = (World::new(), MockSink::new("removed"), MockSink::new("other"));
    let builder = world.router().with_integration(integration("removed", &removed));
    let router = run(builder.with_integration(integration("other", &other))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(6).await;
    router.handle.remove("removed").await.expect("it exists");
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!((removed.accepted(), other.accepted().len()), (vec!["level a open".to_owned()], 2));
    for space in [Space::Lane, Space::Key] {
        assert!(world.records(space).iter().all(|key| key.starts_with("other/")), "{:?}", world.records(space));
    }
    assert_eq!(removed.clones(), 1, "the sink is dropped");
    let error = router.handle.remove("removed").await.expect_err("it is removed");
    assert_eq!(error.kind(), RouterErrorKind::NotFound);
}

#[tokio::test(start_paused = true)]
async fn a_removed_integration_can_be_added_again_after_its_last_delivery() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("ops"));
    old.always(Response::Late(std::time::Duration::from_secs(30)));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    router.handle.remove("ops").await.expect("it exists");
    let error = router.handle.add(integration("ops", &new)).await.expect_err("a delivery is in progress");
    assert_eq!(error.kind(), RouterErrorKind::Busy);
    wait(31).await;
    router.handle.add(integration("ops", &new)).await.expect("it has ended");
    wait(1).await;
    assert_eq!((new.accepted(), new.calls()[0].prior()), (vec!["level a open".to_owned()], None));
    wait(10).await;
    router.crash().await;
    let router = run(world.router().with_integration(integration("ops", &new))).await;
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!(
        (new.accepted().len(), new.calls()[1].prior()),
        (2, Some(1)),
        "its state is kept after the removal of the old one"
    );
}

#[tokio::test(start_paused = true)]
async fn retell_sends_the_open_issues_as_new_deliveries() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    for (node, value) in [("a", 0.9), ("b", 0.9), ("b", 0.1)] {
        router.publish(world.level(node, value)).await;
        settle().await;
    }
    for _ in 0..2 {
        router.handle.retell("ops").await.expect("it exists");
        wait(2).await;
    }
    let calls = sink.calls();
    let resent: Vec<String> = calls.iter().flat_map(crate::mock_sink::Call::events).skip(3).collect();
    assert_eq!(resent, ["level a open", "level a open"]);
    let mut ids = [0, 3, 4].map(|call: usize| calls[call].batch[0].id).to_vec();
    ids.sort();
    ids.dedup();
    assert_eq!(ids.len(), 3);
    assert_eq!(calls[3].prior(), Some(1));
    let error = router.handle.retell("other").await.expect_err("an unknown integration");
    assert_eq!(error.kind(), RouterErrorKind::NotFound);
}

#[tokio::test(start_paused = true)]
async fn the_issues_of_a_retired_node_are_closed_until_it_is_restored() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    router.handle.retire(resource("a"), "Taken out of service.").await.expect("a resource");
    settle().await;
    assert_eq!(sink.accepted(), ["level a open", "level a closed"]);
    let last = sink.calls().pop().expect("a call");
    let cause = "Taken out of service.";
    assert!(matches!(&*last.batch[0].event, tidegate_event::Event::Issue(issue) if issue.cause == cause));
    router.publish(world.level("a", 0.99)).await;
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    assert_eq!((snapshot.issues.len(), snapshot.retired), (0, vec![(resource("a"), cause.to_owned())]));

    wait(1).await;
    router.crash().await;
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.99)).await;
    wait(1).await;
    assert_eq!(sink.accepted().len(), 2, "still retired after a restart");
    router.handle.restore(resource("a")).await.expect("acknowledged");
    router.publish(world.level("a", 0.99)).await;
    wait(1).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level a open"));
    assert!(router.handle.snapshot().await.expect("the router runs").retired.is_empty());
}

#[tokio::test(start_paused = true)]
async fn retiring_a_cluster_retires_only_its_own_nodes() {
    let world = World::new();
    let router = run(world.router()).await;
    router.publish(world.level("a", 0.9)).await;
    router.handle.retire(Resource::new().with_cluster("other"), "gone").await.expect("a resource");
    assert_eq!(router.open().await.len(), 1);
    router.handle.retire(Resource::new().with_cluster("orders"), "gone").await.expect("a resource");
    assert_eq!(router.open().await.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_empty_resource_cannot_be_retired() {
    let world = World::new();
    let router = run(world.router()).await;
    router.publish(world.level("a", 0.9)).await;
    let error = router.handle.retire(Resource::new(), "all").await.expect_err("an empty resource");
    assert!(error.to_string().contains("empty resource"), "{error}");
    router.signal(Signal::Retired { resource: Resource::new(), why: "all".to_owned() }).await;
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    assert_eq!((snapshot.issues.len(), snapshot.refused), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn an_open_issue_still_closes_after_its_node_was_restored_without_need() {
    let measure = || tidegate_detect::Measure::value(crate::level::LEVEL, "1");
    let detector = || tidegate_detect::Threshold::builder("level", measure(), tidegate_detect::Rule::at_once(0.8));
    // A source may repeat the signal after a crash. Or another node of the cluster was retired.
    for (retired, restored) in [(None, resource("a")), (Some(resource("x")), Resource::new().with_cluster("orders"))] {
        let world = World::new();
        let router =
            run(world.router_without_detector().with_detector(detector().build().expect("valid limits"))).await;
        router.publish(world.level("a", 0.9)).await;
        if let Some(retired) = retired {
            router.handle.retire(retired, "gone").await.expect("a resource");
        }
        assert_eq!(router.open().await.len(), 1);
        router.signal(Signal::Restored { resource: restored.clone() }).await;
        wait(1).await;
        router.publish(world.level("a", 0.1)).await;
        assert_eq!(router.open().await, Vec::<String>::new(), "{restored}");
    }
}
