//! The machine's clock is set while the router runs.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_detect::{Measure, Rule, Threshold};
use tidegate_event::Sample;
use tidegate_router::{Mute, MuteMatcher, Selector};
use tidegate_testkit::TokioClock;

use crate::alerts::{alert, ending, last, matchers, submit};
use crate::mock_sink::MockSink;
use crate::world::{LEVEL, Running, World, integration, resource, run, wait};

/// A machine whose clock is ahead by some seconds.
#[derive(Clone)]
struct WrongClock {
    right: TokioClock,
    seconds: Arc<AtomicI64>,
}

impl WrongClock {
    fn correct(&self) {
        self.seconds.store(0, Ordering::Relaxed);
    }
}

impl Clock for WrongClock {
    fn now(&self) -> DateTime<Utc> {
        self.right.now()
    }

    fn system_time(&self) -> DateTime<Utc> {
        self.now() + TimeDelta::seconds(self.seconds.load(Ordering::Relaxed))
    }
}

async fn start(hours: i64) -> (World, MockSink, WrongClock, Running) {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let clock = WrongClock { right: world.clock, seconds: Arc::new((hours * 3_600).into()) };
    let router = run(world.router().with_clock(clock.clone()).with_integration(integration("ops", &sink))).await;
    (world, sink, clock, router)
}

#[tokio::test(start_paused = true)]
async fn alerts_open_and_close_after_a_correction() {
    for hours in [2, -2] {
        let (world, sink, clock, router) = start(hours).await;
        let [mut open, mut ended] = ["a", "b"].map(|node| alert(&world, "Down", node, ""));
        open.starts_at = Some(clock.system_time());
        ended.starts_at = open.starts_at;
        submit(&router, &[&open, &ended]).await;
        submit(&router, &[&ending(&world, &ended, hours * 3_600)]).await;
        clock.correct();
        wait(10).await;
        submit(&router, &[&ending(&world, &alert(&world, "Down", "b", ""), 240)]).await;
        submit(&router, &[&ending(&world, &open, 0)]).await;
        assert_eq!(sink.accepted()[2..], ["Down b closed", "Down b open", "Down a closed"], "{hours}");
        let delivered_at = router.handle.snapshot().await.expect("it runs").integrations[0].last_success;
        for at in [last(&sink).at, delivered_at.expect("a delivery")] {
            assert_eq!((world.now() - at).num_minutes(), 0, "{hours}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn mute_keeps_its_length_when_the_clock_is_set_back() {
    let (world, sink, clock, router) = start(2).await;
    let matcher = MuteMatcher::new().with_labels(Selector::new(matchers("instance=a"))).with_own_issues(true);
    let now = clock.system_time();
    router.handle.mute(Mute::new("work", matcher, now, now + TimeDelta::minutes(1))).await.expect("a valid mute");
    clock.correct();
    submit(&router, &[&alert(&world, "Down", "a", "")]).await;
    wait(50).await;
    assert_eq!(sink.accepted(), [""; 0]);
    wait(15).await;
    assert_eq!(sink.accepted(), ["Down a open"]);
}

#[tokio::test(start_paused = true)]
async fn detector_keeps_counting_when_the_clock_is_set_back() {
    for step in [3, 15, 45, 65, 90, 500, 86_400] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let clock = WrongClock { right: world.clock, seconds: Arc::new(step.into()) };
        let rule = Rule::consistently(2.0, Duration::from_mins(1));
        let detector = Threshold::builder("load", Measure::value(LEVEL, "1"), rule).build().expect("valid");
        let router = world.router_without_detector().with_clock(clock.clone()).with_detector(detector);
        let router = run(router.with_integration(integration("ops", &sink))).await;
        for second in (0..=70).step_by(10) {
            let sample = Sample::new(LEVEL, resource("a"), 3.0, "1", clock.system_time()).expect("finite");
            // This request began before the step.
            if second == 30 {
                clock.correct();
            }
            router.publish(sample.into()).await;
            wait(10).await;
            assert!(second >= 60 || sink.calls().is_empty(), "early after a step of {step} s");
        }
        assert_eq!(sink.accepted().len(), 1, "late after a step of {step} s");
    }
}
