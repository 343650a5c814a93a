//! The parts that only a program uses: its own measurements, and subscriptions that no configuration file has checked.

use tidegate_detect::Threshold;
use tidegate_event::{EventKind, Sample};
use tidegate_router::{Integration, Subscription};
use tidegate_sink::{EventKinds, Profile};
use tidegate_testkit::acceptance::Log;
use tidegate_testkit::model::MessageService;

use crate::world::{World, resource, run, wait};

#[tokio::test(start_paused = true)]
async fn constructed_samples_open_the_standard_issues() {
    let (world, node) = (World::new(), resource("a"));
    let detectors = [Threshold::core_load(), Threshold::memory_usage(), Threshold::disk_usage()];
    let router =
        run(world.router().with_detectors(detectors.map(|one| Box::new(one.build().expect("valid")) as _))).await;
    for _ in 0..12 {
        let now = world.now();
        let load = Sample::load(&node, 10.0, 4, now).expect("finite");
        let samples = [load, Sample::memory(&node, 92, 100, now), Sample::volume(&node, "/data", 85, 100, now)];
        router.handle.publish(samples.concat()).await.expect("the router runs");
        wait(15).await;
    }
    let issues = router.handle.snapshot().await.expect("the router runs").issues;
    let mut found: Vec<_> = issues
        .iter()
        .map(|one| (&**one.key.kind(), one.key.resource().part.as_deref(), one.evidence[0].value))
        .collect();
    found.sort_by_key(|(kind, ..)| *kind);
    assert_eq!(found, [("core-load", None, 2.5), ("disk-usage", Some("/data"), 0.85), ("memory-usage", None, 0.92)]);
}

#[tokio::test(start_paused = true)]
async fn named_kind_that_the_sink_does_not_accept_logs_one_warning() {
    let (issues, both) = ([EventKind::Issue].into(), [EventKind::Issue, EventKind::Notification].into());
    for (kinds, expected) in [(both, 1), (issues, 0), (EventKinds::ALL, 0)] {
        let (log, _guard) = Log::capture();
        let pager = |name: &str| {
            let sink = MessageService::new(name).with_profile(Profile::new(name).with_kinds(issues));
            Integration::new(name, sink, Subscription::new(kinds))
        };
        let router = run(World::new().router().with_integration(pager("first"))).await;
        router.handle.add(pager("later")).await.expect("added");
        router.stop().await;
        for name in ["first", "later"] {
            assert_eq!(log.text().matches(&format!("`{name}` subscribes to")).count(), expected, "{}", log.text());
        }
    }
}
