//! A secret address, such as a routing key, that changes while alerts are open.

use tidegate_base::Secret;
use tidegate_event::Resource;
use tidegate_router::{Integration, MuteMatcher, Route, RouteSettings};
use tidegate_sink::{Profile, SinkErrorKind};

use crate::alert_groups::grouped;
use crate::alerts::{alert, ending, last, submit};
use crate::mock_sink::{MockSink, Response};
use crate::paging::mute;
use crate::pipeline::routed;
use crate::world::{World, integration, issues_and_notifications, resource, run, wait};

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
async fn other_credentials_with_other_clusters_inherit_no_alert() {
    for (token, cluster, inherits) in [("b", "billing", false), ("a", "billing", true), ("b", "orders", true)] {
        for restarts in [false, true] {
            let world = World::new();
            let team = |token: &str, cluster: &str| {
                let sink = MockSink::with(Profile::new("hook").with_credentials([&Secret::literal(token)]));
                (Integration::new("team", sink.clone(), issues_and_notifications().with_clusters([cluster])), sink)
            };
            let mut router = run(world.router().with_integration(team("a", "orders").0)).await;
            router.publish(world.level("a", 0.9)).await;
            wait(1).await;
            let (integration, sink) = team(token, cluster);
            if restarts {
                router.stop().await;
                router = run(world.router().with_integration(integration)).await;
            } else {
                router.handle.replace(integration).await.expect("replaced");
            }
            router.publish(world.level("a", 0.1)).await;
            wait(10).await;
            assert_eq!(sink.accepted(), vec!["level a closed"; inherits.into()], "{token} {cluster} {restarts}");
        }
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
        mute(&world, &router, matcher, 1).await;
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
    mute(&world, &router, matcher, 60).await;
    router.stop().await;

    let router = run(world.router().with_integration(integration("ops", &new))).await;
    router.publish(world.level("a", 0.1)).await;
    wait(10).await;
    assert_eq!((new.accepted(), new.calls()[0].prior()), (vec!["level a closed".to_owned()], Some(1)));
}

#[tokio::test(start_paused = true)]
async fn a_close_after_a_repeat_that_waits_follows_its_route() {
    let (world, old, new) = (World::new(), sink("a"), sink("b"));
    let route = Route::default().with_settings(RouteSettings::new().with_send_resolved(false));
    let start = |sink| run(world.router().with_integration(routed("chat", sink, [route.clone()])));
    let down = alert(&world, "Down", "a", "");
    let router = start(&old).await;
    submit(&router, &[&down]).await;
    mute(&world, &router, MuteMatcher::new().with_kind("Down"), 60).await;
    router.stop().await;

    let router = start(&new).await;
    submit(&router, &[&ending(&world, &down, 0)]).await;
    wait(10).await;
    assert_eq!((old.calls().len(), new.calls().len()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_first_message_that_waits_is_no_repeat() {
    let (world, old, new) = (World::new(), sink("a"), sink("b"));
    old.always(Response::Fail(SinkErrorKind::Unavailable));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    router.crash().await;

    let _router = run(world.router().with_integration(integration("ops", &new))).await;
    wait(10).await;
    assert_eq!((new.calls().len(), new.calls()[0].batch[0].id), (1, old.calls()[0].batch[0].id));
}
