//! The series for one alarm on a whole cluster.

use chrono::TimeDelta;
use tidegate_detect::IssueDetails;
use tidegate_event::{ClusterViews, Event, EventKind, IssueKey, Resource, Severity, Signal};
use tidegate_router::{Integration, MetricSelection, Mute, MuteMatcher, Subscription};
use tidegate_testkit::model::BatchService;

use crate::world::{World, resource, run, wait};

#[tokio::test(start_paused = true)]
async fn open_issues_exclude_muted_and_recovered_ones_and_other_clusters() {
    let (world, service) = (World::new(), BatchService::new("metrics"));
    let essential = Subscription::new([EventKind::Metric]).with_metrics(MetricSelection::new(["essential"]));
    let router = run(world.router().with_integration(Integration::new("metrics", service.clone(), essential))).await;
    let errors = async || {
        wait(30).await;
        let resource = Resource::new().with_cluster("orders");
        router
            .signal(Signal::Views(ClusterViews { resource, expected: None, nodes: Vec::new(), at: world.now() }))
            .await;
        wait(30).await;
        service.items().iter().rev().find_map(|item| match &*item.event {
            Event::Metric(sample) if &**sample.labels.value("severity")? == "error" => Some(sample.value()),
            _ => None,
        })
    };
    let raise = async |kind: &str, owner: Resource| {
        let details = IssueDetails::new(Severity::Error, "It fails");
        router.handle.raise(IssueKey::new(kind, owner), details).await.expect("the router runs");
    };
    raise("backup", Resource::new().with_cluster("billing")).await;
    assert_eq!(errors().await, Some(0.0));

    raise("backup", resource("a")).await;
    // The second clear leaves the issue open, in case its problem returns.
    for _ in 0..2 {
        raise("export", resource("a")).await;
        assert_eq!(errors().await, Some(2.0));
        router.handle.clear(IssueKey::new("export", resource("a")), "It works.").await.expect("the router runs");
        assert_eq!(errors().await, Some(1.0));
    }
    let mute =
        Mute::new("work", MuteMatcher::new().with_kind("backup"), world.now(), world.now() + TimeDelta::hours(1));
    router.handle.mute(mute).await.expect("the router runs");
    assert_eq!(errors().await, Some(0.0));
}
