//! The progress of the detectors survives a restart, and their blind spots are reported.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_detect::{BlindSpot, Detector, Finding, Inputs, Measure, Rule, RuleStatus, Threshold};
use tidegate_event::{Sample, Signal};
use tidegate_store::Space;
use tidegate_testkit::acceptance::Log;

use crate::world::{Running, World, resource, run, skip, wait};

async fn start(world: &World, limit: f64) -> Running {
    let open = Rule::consistently(limit, Duration::from_mins(1));
    let detector = Threshold::builder("deep", Measure::value("depth", "1"), open).build().expect("valid");
    run(world.router_without_detector().with_detector(detector)).await
}

/// Sends a high value every 10 s. Returns whether the issue is open then.
async fn measure(world: &World, router: &Running, samples: u32) -> bool {
    for _ in 0..samples {
        router.publish(Sample::new("depth", resource("a"), 500.0, "1", world.now()).expect("finite").into()).await;
        wait(10).await;
    }
    !router.open().await.is_empty()
}

#[tokio::test(start_paused = true)]
async fn time_above_the_limit_survives_a_stop_but_the_pause_does_not_count() {
    let world = World::new();
    let router = start(&world, 100.0).await;
    assert!(!measure(&world, &router, 4).await);
    router.stop().await;
    skip(600).await;
    let router = start(&world.other_machine(), 100.0).await;
    assert!(!measure(&world, &router, 2).await);
    assert!(measure(&world, &router, 2).await);
    // The record of an open issue has the time of its last sample.
    for _ in 0..12 {
        router.publish(Sample::new("depth", resource("a"), 0.0, "1", world.now()).expect("finite").into()).await;
        wait(10).await;
    }
    assert!(router.open().await.is_empty());
    assert!(!world.records(Space::Catalog).contains(&"progress/deep".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn router_that_crashes_after_each_sample_still_opens_the_issue() {
    let world = World::new();
    let mut opened = Vec::new();
    for _ in 0..10 {
        let router = start(&world, 100.0).await;
        opened.push(measure(&world, &router, 1).await);
        router.crash().await;
        wait(20).await;
    }
    assert!(!opened[5] && opened[9], "{opened:?}");
}

#[tokio::test(start_paused = true)]
async fn changed_limit_starts_again_and_a_removed_detector_leaves_no_record() {
    let world = World::new();
    let router = start(&world, 100.0).await;
    measure(&world, &router, 5).await;
    router.stop().await;
    let router = start(&world, 200.0).await;
    assert!(!measure(&world, &router, 5).await);
    router.stop().await;
    assert!(world.records(Space::Catalog).contains(&"progress/deep".to_owned()));
    run(world.router()).await.stop().await;
    assert!(!world.records(Space::Catalog).contains(&"progress/deep".to_owned()));
}

/// A rule whose metric has no sample.
struct Blind(&'static str);

impl Detector for Blind {
    fn kind(&self) -> &str {
        self.0
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_metrics([self.0])
    }

    fn observe(&mut self, _: &Signal, _: &mut Vec<Finding>) {}

    fn tick(&mut self, _: DateTime<Utc>, _: &mut Vec<Finding>) {}

    fn status(&self) -> Option<RuleStatus> {
        Some(RuleStatus::new(self.0))
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        Some(BlindSpot::new("No sample.").with_unknown_metric(self.0))
    }
}

#[tokio::test(start_paused = true)]
async fn blind_spot_has_the_nearest_metric() {
    let world = World::new();
    let builder = world.router().with_detector(Blind("queue_dept")).with_detector(Blind("calls"));
    let router = run(builder.with_detector(Blind("other"))).await;
    for name in ["queue_depth", "calls_total"] {
        router.publish(Sample::new(name, resource("a"), 1.0, "1", world.now()).expect("finite").into()).await;
    }
    wait(3).await;
    let rules = router.handle.rules().await.expect("it runs");
    let texts: Vec<_> = rules.values().filter_map(|status| status.blind_spot.as_deref()).collect();
    assert_eq!(
        texts,
        ["No sample. Did you mean `calls_total`?", "No sample.", "No sample. Did you mean `queue_depth`?"]
    );
}

#[tokio::test(start_paused = true)]
async fn detector_at_its_limit_logs_one_warning() {
    let (log, _capture) = Log::capture();
    let world = World::new();
    let builder = Threshold::builder("deep", Measure::value("depth", "1"), Rule::at_once(10.0)).with_max_series(1);
    let router = run(world.router_without_detector().with_detector(builder.build().expect("valid"))).await;
    for node in ["a", "b", "b"] {
        router.publish(Sample::new("depth", resource(node), 1.0, "1", world.now()).expect("finite").into()).await;
        wait(3).await;
        let warnings = log.text().matches("the detector has reached its limit").count();
        assert_eq!(warnings, usize::from(node == "b"), "{}", log.text());
    }
}
