//! The messages about a problem that has ended, and the start with an outdated state.

use std::time::Duration;

use tidegate_detect::{Measure, Rule, Threshold};
use tidegate_router::{Policy, RouteSettings, RouterBuilder};

use crate::acknowledgements::with_settings;
use crate::alerts::{alert, last, submit};
use crate::mock_sink::MockSink;
use crate::world::{LEVEL, Running, World, integration, run, skip, wait};

fn builder(world: &World, sink: &MockSink) -> RouterBuilder {
    let detector = Threshold::builder("core-load", Measure::value(LEVEL, "1"), Rule::at_once(2.0));
    let detector = detector.with_close(Rule::consistently(2.0, Duration::from_secs(30))).with_critical(5.0);
    let chat = integration("ops", sink).with_policy(Policy::new().with_update_interval(Duration::from_mins(5)));
    world.router_without_detector().with_detector(detector.build().expect("valid")).with_integration(chat)
}

async fn measure(world: &World, router: &Running, values: &[f64]) {
    for value in values {
        router.publish(world.level("a", *value)).await;
        wait(10).await;
    }
}

#[tokio::test(start_paused = true)]
async fn recovery_and_relapse_show_at_once_and_the_close_keeps_the_worst() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(builder(&world, &sink)).await;
    measure(&world, &router, &[3.0, 9.0, 1.0]).await;
    assert!(last(&sink).is_recovered());
    assert!(last(&sink).title().starts_with("High load on node a"), "{}", last(&sink).title());
    measure(&world, &router, &[3.0]).await;
    assert!(!last(&sink).is_recovered());
    router.crash().await;
    measure(&world, &run(builder(&world, &sink)).await, &[1.0; 5]).await;
    assert!(last(&sink).is_closed());
    assert!(last(&sink).title().ends_with("is 9.0 (limit 2.0)"), "{}", last(&sink).title());
}

#[tokio::test(start_paused = true)]
async fn missing_data_after_a_recovery_pages_nobody() {
    let (world, chat, pager) = (World::new(), MockSink::new("ops"), MockSink::new("pager"));
    let later = RouteSettings::new().with_escalate_after(Duration::from_secs(25));
    let router = run(builder(&world, &chat).with_integration(with_settings("pager", &pager, later))).await;
    measure(&world, &router, &[3.0, 1.0]).await;
    skip(900).await;
    assert!(last(&chat).stale && !last(&chat).is_recovered());
    assert_eq!(pager.accepted(), [""; 0]);
    measure(&world, &router, &[3.0; 4]).await;
    assert_eq!(pager.accepted(), ["core-load a open"]);
}

/// Lets an alert fire for ten minutes. After a crash, a pause and a reload, its sender reports three new starts.
async fn after_restart(pause: u64, identity: &str) -> Vec<String> {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(builder(&world, &sink).with_state_identity("original")).await;
    let firing = alert(&world, "Down", "a", "");
    for _ in 0..10 {
        submit(&router, &[&firing]).await;
        wait(60).await;
    }
    router.crash().await;
    wait(pause).await;
    let router = run(builder(&world, &sink).with_state_identity(identity)).await;
    wait(3).await;
    router.stop().await;
    let router = run(builder(&world, &sink).with_state_identity(identity)).await;
    for _ in 0..3 {
        submit(&router, &[&alert(&world, "Down", "a", "")]).await;
        wait(1).await;
    }
    sink.accepted()
}

#[tokio::test(start_paused = true)]
async fn a_new_start_is_a_new_episode_only_after_a_restore() {
    assert_eq!(after_restart(240, "original").await, ["Down a open"]);
    for (pause, identity) in [(360, "original"), (2, "copy")] {
        assert_eq!(after_restart(pause, identity).await, ["Down a open", "Down a closed", "Down a open"], "{identity}");
    }
}
