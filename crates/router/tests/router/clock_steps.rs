//! The machine's clock is set while the router runs.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_detect::{IssueDetails, Measure, Rule, Threshold};
use tidegate_event::{IssueKey, Resource, Sample, Severity};
use tidegate_router::{Integration, Mute, MuteMatcher, Selector};
use tidegate_sink::ResponseAction;
use tidegate_testkit::TokioClock;

use crate::acknowledgements::timeline;
use crate::alerts::{alert, ending, last, matchers, submit};
use crate::isolation::after;
use crate::mock_listener::{Channel, Mode, Service};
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

/// A tenant with a chat, and a pager after 30 minutes.
struct Tenant {
    world: World,
    clock: WrongClock,
    chat: Channel,
    pager: MockSink,
    is_isolated: bool,
}

impl Tenant {
    fn new(is_isolated: bool) -> Self {
        let (world, chat) = (World::new(), Channel::new("chat", &Service::new(Mode::Works), "guest"));
        let clock = WrongClock { right: world.clock, seconds: Arc::default() };
        Self { world, clock, chat, pager: MockSink::new("pager"), is_isolated }
    }

    async fn run(&self) -> Running {
        let scope = |minutes| {
            let scope = after(minutes).with_tenant_scope("acme").with_clusters(["acme"]);
            if self.is_isolated { scope.with_isolation() } else { scope }
        };
        let router = self.world.router().with_clock(self.clock.clone());
        let router = router.with_integration(Integration::new("chat", self.chat.clone(), scope(0)));
        run(router.with_integration(Integration::new("pager", self.pager.clone(), scope(30)))).await
    }

    async fn set_clock(&self, seconds_ahead: i64) {
        self.clock.seconds.store(seconds_ahead, Ordering::Relaxed);
        wait(5).await;
    }

    async fn raise(&self, router: &Running) -> IssueKey {
        let key = IssueKey::new("outage", Resource::new().with_cluster("acme"));
        router.handle.raise(key.clone(), IssueDetails::new(Severity::Error, "Down")).await.expect("saved");
        wait(1).await;
        key
    }

    async fn click(&self, action: ResponseAction) {
        self.chat.click(self.chat.episode(), action).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_after_a_step_does_not_delay_the_escalation_after_a_restart() {
    for is_isolated in [false, true] {
        let (tenant, start) = (Tenant::new(is_isolated), tokio::time::Instant::now());
        let router = tenant.run().await;
        tenant.set_clock(2).await;
        tenant.raise(&router).await;
        wait(20 * 60).await;
        tenant.click(ResponseAction::Acknowledge).await;
        tenant.click(ResponseAction::Mute(Duration::from_mins(5))).await;
        tenant.click(ResponseAction::Unacknowledge).await;
        wait(10 * 60).await;
        router.crash().await;
        let _router = tenant.run().await;
        wait(60 * 60).await;
        assert_eq!(timeline(&tenant.pager, start), ["55 open"], "{is_isolated}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_with_a_wrong_clock_does_not_date_the_close() {
    for is_isolated in [false, true] {
        let tenant = Tenant::new(is_isolated);
        let router = tenant.run().await;
        let key = tenant.raise(&router).await;
        tenant.set_clock(3_600).await;
        tenant.click(ResponseAction::Acknowledge).await;
        tenant.set_clock(0).await;
        router.handle.clear(key, "Up.").await.expect("saved");
        wait(5).await;
        let close = last(&tenant.chat.sink);
        assert!(close.is_closed() && (tenant.world.now() - close.at).num_minutes() == 0, "{is_isolated}: {close:?}");
    }
}
