//! Mutes and maintenance windows.

use chrono::{TimeDelta, TimeZone, Utc};
use tidegate_event::Resource;
use tidegate_router::{Mute, MuteMatcher, MuteSchedule, MuteWindow, RouterErrorKind, Selector};
use tidegate_store::{Space, StateStore};

use crate::mock_sink::MockSink;
use crate::world::{Running, World, integration, resource, run, wait};

/// Mutes node `a` for some minutes.
fn mute(world: &World, id: &str, minutes: i64) -> Mute {
    let matcher = MuteMatcher::new().with_resource(resource("a"));
    Mute::new(id, matcher, world.now(), world.now() + TimeDelta::minutes(minutes)).with_author("anna")
}

async fn mutes(router: &Running) -> Vec<String> {
    let mutes = router.handle.snapshot().await.expect("the router runs").mutes;
    mutes.iter().map(|mute| format!("{} by {}", mute.id, mute.author)).collect()
}

#[tokio::test(start_paused = true)]
async fn issues_that_outlast_a_mute_are_sent_once_also_after_a_restart() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    router.handle.mute(mute(&world, "disk", 10)).await.expect("valid");
    router.publish(world.level("a", 0.99)).await;
    router.publish(world.level("b", 0.9)).await;
    wait(60).await;
    assert_eq!(ops.accepted(), ["level a open", "level b open"], "the update is delayed");
    router.crash().await;

    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    wait(500).await;
    assert_eq!((ops.accepted().len(), mutes(&router).await), (2, vec!["disk by anna".to_owned()]));
    wait(60).await;
    assert_eq!(ops.accepted()[2..], ["level a open"]);
    assert_eq!(mutes(&router).await, Vec::<String>::new());
    assert_eq!(world.records(Space::Catalog), ["progress/(state)"], "the mute is deleted");
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!(ops.accepted()[3..], ["level a closed"]);
}

#[tokio::test(start_paused = true)]
async fn a_mute_of_one_integration_does_not_affect_the_others_and_can_be_ended() {
    let (world, ops, pager) = (World::new(), MockSink::new("ops"), MockSink::new("pager"));
    let builder = world.router().with_integration(integration("ops", &ops));
    let router = run(builder.with_integration(integration("pager", &pager))).await;
    let mut only_pager = mute(&world, "night", 60);
    only_pager.matcher = MuteMatcher::new().with_integration("pager");
    router.handle.mute(only_pager).await.expect("valid");
    for (node, value) in [("a", 0.9), ("b", 0.9), ("b", 0.1)] {
        router.publish(world.level(node, value)).await;
        wait(1).await;
    }
    assert_eq!((ops.accepted().len(), pager.accepted().len()), (3, 0));
    router.handle.unmute("night").await.expect("it exists");
    wait(1).await;
    assert_eq!(pager.accepted(), ["level a open"]);
    let error = router.handle.unmute("night").await.expect_err("it has ended");
    assert_eq!(error.kind(), RouterErrorKind::NotFound);
}

#[tokio::test(start_paused = true)]
async fn issues_are_muted_in_a_maintenance_window() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    // The test begins at 03:00.
    let at = |minute| Utc.with_ymd_and_hms(2026, 11, 24, 3, minute, 0).single().expect("a time");
    let window = |id: &str, minutes: [u32; 2]| {
        let matcher = MuteMatcher::new().with_resource(Resource::new().with_cluster("orders"));
        MuteWindow::new(id, matcher, MuteSchedule::once(at(minutes[0]), at(minutes[1]))).with_author("the file")
    };
    let builder = world.router().with_integration(integration("ops", &ops));
    let router = run(builder.with_mute_windows([window("updates", [1, 5])])).await;
    assert_eq!(mutes(&router).await, Vec::<String>::new());
    wait(61).await;
    assert_eq!(mutes(&router).await, ["updates by the file"]);
    router.publish(world.level("a", 0.9)).await;
    wait(230).await;
    assert_eq!(ops.accepted(), Vec::<String>::new());
    wait(10).await;
    assert_eq!(ops.accepted(), ["level a open"]);

    router.handle.set_mute_windows(vec![window("now", [0, 59])]).await.expect("the router runs");
    router.publish(world.level("b", 0.9)).await;
    wait(10).await;
    assert_eq!(ops.accepted().len(), 1);
    let error = router.handle.unmute("now").await.expect_err("it is configured");
    assert!(error.to_string().contains("`now` is a window of the configuration; change it there"), "{error}");
    router.handle.set_mute_windows(Vec::new()).await.expect("the router runs");
    wait(1).await;
    assert_eq!(ops.accepted()[1..], ["level b open"]);
}

#[tokio::test(start_paused = true)]
async fn invalid_mutes_are_rejected() {
    let world = World::new();
    let router = run(world.router()).await;
    let mut everything = mute(&world, "all", 1);
    everything.matcher = MuteMatcher::new();
    let over = mute(&world, "over", -1).with_start(world.now() - TimeDelta::hours(1));
    let table = [
        (everything, "needs a kind of issue, labels, a resource or an integration"),
        (mute(&world, "backwards", -1), "ends at 2026-11-24T02:59:00"),
        (over, "is in the past"),
        (mute(&world, "a/b", 1), "`a/b`"),
    ];
    for (mute, expected) in table {
        let error = router.handle.mute(mute).await.expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert_eq!(mutes(&router).await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn expired_silences_are_listed_for_five_days_also_after_a_restart() {
    async fn expired(router: &Running) -> Vec<String> {
        let silences = router.handle.snapshot().await.expect("the router runs").expired_silences;
        silences.iter().map(|silence| silence.id.to_string()).collect()
    }
    let world = World::new();
    let router = run(world.router()).await;
    let labels = Selector::new("team=db".parse().expect("valid"));
    for (id, minutes) in [("short", 1), ("ended", 60), ("while-stopped", 5)] {
        let mut silence = mute(&world, id, minutes);
        silence.matcher = MuteMatcher::new().with_labels(labels.clone());
        router.handle.mute(silence).await.expect("valid");
    }
    router.handle.mute(mute(&world, "no-silence", 1)).await.expect("valid");
    router.handle.unmute("ended").await.expect("it exists");
    wait(120).await;
    assert_eq!(expired(&router).await, ["short", "ended"]);
    router.crash().await;

    wait(5 * 86_400 - 180).await;
    let router = run(world.router()).await;
    assert_eq!(expired(&router).await, ["while-stopped", "short", "ended"]);
    assert_eq!(mutes(&router).await, Vec::<String>::new());
    wait(180).await;
    assert_eq!(expired(&router).await, ["while-stopped"]);
    wait(300).await;
    assert_eq!(world.records(Space::Catalog), Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn a_change_that_cannot_be_saved_never_takes_effect() {
    for hangs in [false, true] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(integration("ops", &ops))).await;
        let planned =
            |id, author| mute(&world, id, 600).with_start(world.now() + TimeDelta::hours(1)).with_author(author);
        router.handle.mute(planned("ended", "anna")).await.expect("valid");
        router.handle.mute(planned("replaced", "anna")).await.expect("valid");
        if hangs {
            world.state.block();
        } else {
            world.state.fail_saves(true);
        }
        let results = tokio::join!(
            router.handle.mute(mute(&world, "new", 600)),
            router.handle.mute(planned("replaced", "ben")),
            router.handle.unmute("ended"),
        );
        for result in <[_; 3]>::from(results) {
            assert_eq!(result.expect_err("not saved").kind(), RouterErrorKind::Store);
        }
        let unchanged = ["ended by anna", "replaced by anna"];
        assert_eq!(mutes(&router).await, unchanged);
        world.state.unblock();
        world.state.fail_saves(false);
        router.publish(world.level("a", 0.9)).await;
        wait(60).await;
        assert!(ops.accepted().contains(&"level a open".to_owned()));
        router.crash().await;
        assert_eq!(mutes(&run(world.router()).await).await, unchanged);
    }
}

#[tokio::test(start_paused = true)]
async fn a_mute_that_ends_while_its_extension_is_saved_stays() {
    let world = World::new();
    let router = run(world.router()).await;
    router.handle.mute(mute(&world, "disk", 1)).await.expect("valid");
    wait(58).await;
    world.state.delay(std::time::Duration::from_secs(5));
    router.handle.mute(mute(&world, "disk", 60)).await.expect("valid");
    wait(30).await;
    router.crash().await;
    assert_eq!(mutes(&run(world.router()).await).await, ["disk by anna"]);
}

#[tokio::test(start_paused = true)]
async fn a_state_with_too_many_mutes_opens_and_accepts_only_replacements() {
    let world = World::new();
    let saved: Vec<_> = (0..=5_000).map(|id| mute(&world, &id.to_string(), 10).save()).collect();
    world.state.save(&saved).await.expect("saved");
    let router = run(world.router()).await;
    assert_eq!(mutes(&router).await.len(), 5_001);
    let error = router.handle.mute(mute(&world, "new", 10)).await.expect_err("too many");
    assert_eq!(error.kind(), RouterErrorKind::Full);
    router.handle.mute(mute(&world, "0", 20)).await.expect("a replacement");
}
