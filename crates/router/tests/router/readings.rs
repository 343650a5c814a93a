//! The readings survive a reload, and their daily history a restart.

use tidegate_detect::{Rule, Threshold};
use tidegate_event::{Name, Sample};
use tidegate_store::{Change, Space, StateStore};

use crate::world::{Running, World, resource, run, wait};

async fn measure(world: &World, router: &Running, node: &str, used: f64) {
    for (metric, bytes) in [("system.filesystem.size", 1e9), ("system.filesystem.used", used)] {
        let sample = Sample::new(metric, resource(node).with_part("/data"), bytes, "By", world.now());
        router.publish(sample.expect("finite").into()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn history_survives_a_crash_and_replaces_an_unreadable_record() {
    let world = World::new();
    world.state.save(&[Change::put(Space::Catalog, r#"daily/["orders","a","/data"]"#, "{")]).await.expect("saved");
    for used in [1_048_576.0, 5e8] {
        let router = run(world.router()).await;
        measure(&world, &router, "a", used).await;
        let figures = router.handle.readings().figures(Some(&Name::from("orders")), world.now());
        assert_eq!(figures.volumes[0].days.first().map(|day| day.bytes), Some(1_048_576.0));
        wait(3).await;
        router.crash().await;
    }
}

#[tokio::test(start_paused = true)]
async fn next_router_has_its_own_limits_and_only_the_nodes_that_are_still_measured() {
    let world = World::new();
    let builder = |limit: f64| {
        world.router().with_detector(Threshold::core_load().with_open(Rule::at_once(limit)).build().expect("valid"))
    };
    let router = run(builder(3.5)).await;
    measure(&world, &router, "a", 5e8).await;
    measure(&world, &router, "b", 5e8).await;
    let readings = router.handle.readings().clone();
    drop(builder(3.0).with_readings(readings.clone()).build().expect("valid"));
    assert_eq!(readings.limit("tidegate.core_load"), Some(3.5), "a failed reload changes nothing");
    router.stop().await;

    // As if a source of the first router had named the cluster.
    let catalog = r#"{"version":1,"watched":[{"cluster":"orders"}],"retired":[]}"#;
    world.state.save(&[Change::put(Space::Catalog, "catalog", catalog)]).await.expect("saved");
    let router = run(builder(5.0).with_readings(readings).with_measured([resource("a")])).await;
    assert_eq!(router.handle.readings().limit("tidegate.core_load"), Some(5.0));
    assert_eq!(router.handle.readings().nodes(world.now()), [resource("a")]);
    router.stop().await;
    let saved: Vec<_> = world.records(Space::Catalog).into_iter().filter(|key| key.starts_with("daily/")).collect();
    assert_eq!(
        saved,
        [r#"daily/["orders","a","/data"]"#, r#"daily/["orders","b","/data"]"#],
        "a history stays until it expires"
    );
}
