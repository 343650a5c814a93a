//! Sources whose nodes are retired.

use tidegate_event::{ControlPlaneEvent, Resource, Sample};
use tidegate_router::SOURCE_UNAVAILABLE;

use crate::feed::Feed;
use crate::mock_sink::MockSink;
use crate::world::{World, integration, run, settle, skip, wait};

fn cluster() -> Resource {
    Resource::new().with_cluster("orders")
}

fn nodes() -> [Resource; 2] {
    ["a", "b"].map(|node| cluster().with_node(node))
}

#[tokio::test(start_paused = true)]
async fn a_source_is_closed_while_all_its_nodes_are_retired_and_then_continues() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let router = world.router().with_polled_source(feed.clone(), nodes());
    let router = run(router.with_integration(integration("ops", &sink))).await;
    let _ack = feed.publish(world.notification("one", 0), "cursor 1");
    settle().await;
    let [a, b] = nodes();
    let handle = &router.handle;
    let resting = async || handle.snapshot().await.expect("the router runs").sources[0].resting;
    handle.retire(a.clone(), "Sold.").await.expect("acknowledged");
    settle().await;
    assert!(!resting().await, "b is still there");

    handle.retire(b, "Sold.").await.expect("acknowledged");
    settle().await;
    assert!(resting().await);
    let mut late = feed.publish(world.notification("two", 0), "cursor 2");
    skip(3_600).await;
    assert_eq!((feed.opened().len(), sink.accepted()), (1, vec!["one 0".to_owned()]));
    assert!(futures::FutureExt::now_or_never(&mut late).is_none(), "the source is closed");

    handle.restore(a).await.expect("acknowledged");
    settle().await;
    assert!(!resting().await);
    assert_eq!(feed.opened(), [None, Some("cursor 1".to_owned())]);
    assert_eq!(sink.accepted(), ["one 0", "two 0"]);
}

#[tokio::test(start_paused = true)]
async fn the_source_of_a_retired_cluster_stays_closed_after_a_restart() {
    let world = World::new();
    let start = async |feed: &Feed| run(world.router().with_polled_source(feed.clone(), nodes())).await;
    let router = start(&Feed::new("feed")).await;
    router.handle.retire(cluster(), "Cluster instances failed to provision").await.expect("acknowledged");
    router.stop().await;
    let feed = Feed::new("feed");
    let router = start(&feed).await;
    skip(600).await;
    assert!(feed.opened().is_empty(), "{:?}", feed.opened());
    router.handle.restore(cluster()).await.expect("acknowledged");
    settle().await;
    assert_eq!(feed.opened().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_unavailable_source_of_retired_nodes_is_not_retried_and_its_issue_closes() {
    let (world, feed) = (World::new(), Feed::new("feed"));
    feed.fail_to_open(usize::MAX);
    let router = run(world.router().with_polled_source(feed.clone(), nodes())).await;
    wait(10).await;
    assert!(router.open().await.concat().starts_with(SOURCE_UNAVAILABLE));
    let [a, b] = nodes();
    router.handle.retire(a, "Sold.").await.expect("acknowledged");
    router.handle.retire(b, "Sold.").await.expect("acknowledged");
    wait(120).await;
    let tried = feed.opened().len();
    assert_eq!(router.open().await, Vec::<String>::new());
    skip(600).await;
    assert_eq!(feed.opened().len(), tried);
}

#[tokio::test(start_paused = true)]
async fn sources_that_do_not_poll_or_have_no_nodes_are_never_closed() {
    let (world, push, without_nodes) = (World::new(), Feed::new("push"), Feed::new("without-nodes"));
    let router =
        world.router().with_source_watching(push.clone(), nodes()).with_polled_source(without_nodes.clone(), []);
    let router = run(router).await;
    router.handle.retire(cluster(), "Sold.").await.expect("acknowledged");
    settle().await;
    assert!(router.handle.snapshot().await.expect("the router runs").sources.iter().all(|source| !source.resting));
}

#[tokio::test(start_paused = true)]
async fn a_repeated_provisioning_failure_keeps_the_coverage() {
    let world = World::new();
    let router = run(world.router().with_enabled_kinds(["core-load"])).await;
    let publish = |event: ControlPlaneEvent, id: &str| {
        router.handle.publish(event.signals(event.notification(id, "orders", world.now())))
    };
    publish(ControlPlaneEvent::InstancesProvisionFailed, "job-1").await.expect("saved");
    publish(ControlPlaneEvent::ClusterAvailable, "job-2").await.expect("saved");
    let node = Resource::new().with_cluster("orders").with_node("1");
    let load = Sample::new("system.load.1m", node, 1.0, "1", world.now()).expect("finite");
    router.handle.publish([load]).await.expect("saved");
    wait(30).await;
    assert_eq!(router.handle.snapshot().await.expect("running").coverage.len(), 1);

    publish(ControlPlaneEvent::InstancesProvisionFailed, "job-1").await.expect("saved");
    assert_eq!(router.handle.snapshot().await.expect("running").coverage.len(), 1);
}
