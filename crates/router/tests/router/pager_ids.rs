//! Two routers with the same pager.

use tidegate_detect::IssueDetails;
use tidegate_event::{IssueKey, Resource, Severity};
use tidegate_router::RouterBuilder;
use tidegate_sink::{Keeps, Profile};

use crate::alerts::last;
use crate::mock_sink::MockSink;
use crate::world::{World, integration, run, wait};

/// Opens or closes an issue, and returns its ID in the pager.
async fn send(router: RouterBuilder, resource: Resource, opens: bool) -> String {
    let sink = MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts));
    let router = run(router.with_steady_issues(false).with_integration(integration("pager", &sink))).await;
    let key = IssueKey::new("backup", resource);
    if opens {
        router.handle.raise(key, IssueDetails::new(Severity::Error, "No backup")).await.expect("a valid issue");
    } else {
        router.handle.clear(key, "Done.").await.expect("a valid issue");
    }
    wait(1).await;
    router.crash().await;
    last(&sink).key.pager_id()
}

#[tokio::test(start_paused = true)]
async fn ids_differ_unless_the_issue_has_a_cluster() {
    let open = |name, resource| send(World::new().router().with_unique_name(name), resource, true);
    for resource in [Resource::new(), Resource::new().with_node("shard:default")] {
        assert_ne!(open("production", resource.clone()).await, open("staging", resource).await);
    }
    assert_eq!(open("production", Resource::new().with_cluster("orders")).await, "backup_c.orders");
}

#[tokio::test(start_paused = true)]
async fn open_alert_keeps_its_id() {
    let world = World::new();
    let named = |name, opens| send(world.router().with_unique_name(name), Resource::new(), opens);
    assert_eq!(send(world.router(), Resource::new(), true).await, "backup");
    assert_eq!(named("first", false).await, "backup");
    let id = named("first", true).await;
    assert!(id.starts_with("backup_a."), "{id}");
    assert_eq!(named("second", false).await, id);
}
