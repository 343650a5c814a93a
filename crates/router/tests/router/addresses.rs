//! A secret address, such as a routing key, that changes while alerts are open.

use chrono::TimeDelta;
use tidegate_base::Secret;
use tidegate_event::Resource;
use tidegate_router::{Mute, MuteMatcher};
use tidegate_sink::Profile;

use crate::alert_groups::grouped;
use crate::alerts::{alert, last, submit};
use crate::mock_sink::MockSink;
use crate::world::{World, integration, resource, run, wait};

/// Returns a sink that cannot edit. Without a key, it has no address, as in earlier versions.
fn sink(key: &str) -> MockSink {
    MockSink::with(Profile::new("hook").without_edits().with_secret_address(&Secret::literal(key)))
}

#[tokio::test(start_paused = true)]
async fn only_another_address_receives_the_open_issues_again() {
    let world = World::new();
    let starts = [
        ("ops", "", 1),
        ("ops", "a", 0),
        ("ops", "a", 0),
        ("ops", "", 0),
        ("ops", "b", 1),
        ("new", "b", 0),
        ("ops", "c", 1),
    ];
    for (name, key, count) in starts {
        let sink = sink(key);
        let router = run(world.router().with_integration(integration(name, &sink))).await;
        router.publish(world.level("a", 0.9)).await;
        wait(10).await;
        assert_eq!(sink.accepted(), vec!["level a open"; count], "{name} {key}");
        router.crash().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_muted_alert_reaches_the_new_address_after_its_mute() {
    for is_grouped in [false, true] {
        let (world, old, new) = (World::new(), sink("a"), sink("b"));
        let start = |sink| {
            run(world.router().with_integration(if is_grouped { grouped(sink, 0) } else { integration("chat", sink) }))
        };
        let router = start(&old).await;
        submit(&router, &[&alert(&world, "Down", "a", ""), &alert(&world, "Down", "b", "")]).await;
        let matcher = MuteMatcher::new().with_resource(Resource::new().with_node("a"));
        router
            .handle
            .mute(Mute::new("m", matcher, world.now(), world.now() + TimeDelta::seconds(60)))
            .await
            .expect("valid");
        router.stop().await;

        let router = start(&new).await;
        wait(10).await;
        assert_eq!((new.calls().len(), &*last(&new).summary), (1, "Down: node b"), "{is_grouped}");
        router.crash().await;
        let _router = start(&new).await;
        wait(60).await;
        let summary = if is_grouped { "2 alerts firing: alertname=Down" } else { "Down: node a" };
        assert_eq!((new.calls().len(), &*last(&new).summary), (2, summary));
    }
}

#[tokio::test(start_paused = true)]
async fn an_issue_that_ends_during_its_mute_is_closed_with_its_receipt() {
    let (world, old, new) = (World::new(), sink("a"), sink("b"));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let matcher = MuteMatcher::new().with_resource(resource("a"));
    router.handle.mute(Mute::new("m", matcher, world.now(), world.now() + TimeDelta::hours(1))).await.expect("valid");
    router.stop().await;

    let router = run(world.router().with_integration(integration("ops", &new))).await;
    router.publish(world.level("a", 0.1)).await;
    wait(10).await;
    assert_eq!((new.accepted(), new.calls()[0].prior()), (vec!["level a closed".to_owned()], Some(1)));
}
