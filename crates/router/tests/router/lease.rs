//! A router with a lease: pauses, fencing, and a frozen process.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_detect::{Condition, Detector, Finding, IssueDetails};
use tidegate_event::{IssueKey, Severity, Signal};
use tidegate_router::{Integration, Lease, Leftover, RouterBuilder, RouterError, RouterErrorKind};
use tidegate_sink::sink_fn;
use tidegate_testkit::TokioClock;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::mock_sink::MockSink;
use crate::store_failures::publish;
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, settle, wait};

pub(crate) fn for_seconds(seconds: u64) -> Lease {
    Lease::Until(Instant::now() + Duration::from_secs(seconds))
}

/// Returns the error of a router that ends by itself.
async fn fenced(router: Running) -> RouterError {
    let ended = timeout(Duration::from_millis(500), router.task).await.expect("it ends at once");
    let error = ended.expect("no panic").expect_err("it is fenced");
    assert_eq!(error.kind(), RouterErrorKind::Fenced);
    error
}

/// Runs a router whose engine is not polled while the returned value is true.
async fn run_freezable(builder: RouterBuilder) -> (Running, watch::Sender<bool>) {
    let router = builder.build().expect("a valid configuration");
    let handle = router.handle();
    let (freeze, mut is_frozen) = watch::channel(false);
    let task = tokio::spawn(async move {
        let mut running: Pin<Box<dyn Future<Output = Result<Leftover, RouterError>> + Send>> = Box::pin(router.run());
        loop {
            is_frozen.wait_for(|is_frozen| !is_frozen).await.expect("the test runs");
            let step =
                poll_fn(|cx| if *is_frozen.borrow() { Poll::Ready(None) } else { running.as_mut().poll(cx).map(Some) });
            if let Some(result) = step.await {
                return result;
            }
        }
    });
    settle().await;
    (Running { handle, task }, freeze)
}

/// Opens an issue after 30 s without a signal.
struct Silence(DateTime<Utc>);

impl Detector for Silence {
    fn kind(&self) -> &'static str {
        "silence"
    }

    fn observe(&mut self, signal: &Signal, _: &mut Vec<Finding>) {
        if let Signal::Event(event) = signal {
            self.0 = event.at();
        }
    }

    fn tick(&mut self, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        if at - self.0 > TimeDelta::seconds(30) {
            let condition = Condition::Met(IssueDetails::new(Severity::Critical, "No data"));
            findings.push(Finding { key: IssueKey::new("silence", resource("a")), condition, at });
        }
    }
}

/// Returns an integration whose calls make two requests, 5 s apart, and count them in `requests`.
fn two_requests(requests: Arc<AtomicUsize>) -> Integration {
    let sink = sink_fn("ops", move |_| {
        let requests = Arc::clone(&requests);
        async move {
            requests.fetch_add(1, Ordering::Relaxed);
            wait(5).await;
            requests.fetch_add(1, Ordering::Relaxed);
            Ok(())
        }
    });
    Integration::new("ops", sink, issues_and_notifications())
}

#[tokio::test(start_paused = true)]
async fn deliveries_pause_without_a_valid_lease() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let (lease, leased) = watch::channel(for_seconds(8));
    let router = run(world.router().with_lease(leased).with_integration(integration("ops", &sink))).await;
    wait(8).await;
    router.publish(world.level("a", 0.9)).await;
    wait(60).await;
    assert!(sink.calls().is_empty());
    lease.send_replace(for_seconds(8));
    settle().await;
    assert_eq!(sink.accepted(), ["level a open"]);
}

#[tokio::test(start_paused = true)]
async fn running_call_makes_no_request_without_a_valid_lease() {
    let (world, requests) = (World::new(), Arc::new(AtomicUsize::new(0)));
    let (lease, leased) = watch::channel(for_seconds(3));
    let router = run(world.router().with_lease(leased).with_integration(two_requests(Arc::clone(&requests)))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(120).await;
    assert_eq!(requests.load(Ordering::Relaxed), 1);
    lease.send_replace(for_seconds(100));
    wait(60).await;
    assert_eq!(requests.load(Ordering::Relaxed), 2, "the call continues, and is not repeated");
}

/// A clock that is an hour ahead of the monotonic one once the machine has slept.
struct SleepingClock(TokioClock, Arc<AtomicBool>);

impl Clock for SleepingClock {
    fn now(&self) -> DateTime<Utc> {
        self.0.now() + TimeDelta::hours(self.1.load(Ordering::Relaxed).into())
    }
}

#[tokio::test(start_paused = true)]
async fn lease_expires_while_the_machine_sleeps() {
    let (world, requests, has_slept) = (World::new(), Arc::new(AtomicUsize::new(0)), Arc::default());
    let (lease, leased) = watch::channel(for_seconds(8));
    let builder = world.router().with_clock(SleepingClock(world.clock, Arc::clone(&has_slept)));
    let router = run(builder.with_lease(leased).with_integration(two_requests(Arc::clone(&requests)))).await;
    router.publish(world.level("a", 0.9)).await;
    has_slept.store(true, Ordering::Relaxed);
    router.publish(world.level("b", 0.9)).await;
    wait(7).await;
    assert_eq!(requests.load(Ordering::Relaxed), 1, "no call starts or continues");
    lease.send_replace(for_seconds(100));
    wait(20).await;
    assert_eq!(requests.load(Ordering::Relaxed), 4);
}

#[tokio::test(start_paused = true)]
async fn fenced_router_names_the_issues_that_it_has_sent_unsaved() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let (lease, leased) = watch::channel(for_seconds(3600));
    let router = run(world.router().with_lease(leased).with_integration(integration("ops", &sink))).await;
    for (node, recovers) in [("saved", true), ("unsaved", false)] {
        world.state.fail_saves(true);
        publish(&router, world.level(node, 0.9));
        wait(12).await;
        if recovers {
            world.state.fail_saves(false);
            wait(60).await;
        }
    }
    let before = (sink.calls().len(), world.state.attempts().len());
    lease.send_replace(Lease::Lost);
    let error = fenced(router).await.to_string();
    assert!(error.contains("level_c.orders_n.unsaved") && !error.contains("_n.saved"), "{error}");
    assert_eq!((sink.calls().len(), world.state.attempts().len()), before);
}

#[tokio::test(start_paused = true)]
async fn fenced_store_ends_the_router_at_any_time() {
    for case in ["start", "save", "records", "stop"] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        if case == "start" {
            world.state.fence();
        }
        let router = run(world.router().with_integration(integration("ops", &sink))).await;
        wait(2).await;
        world.state.fence();
        match case {
            "save" => drop(publish(&router, world.level("a", 0.9))),
            "records" => {
                let error = router.handle.records().expect("it runs").drop_letters(&[]).await.expect_err("fenced");
                assert_eq!(error.kind(), RouterErrorKind::Fenced);
            }
            "stop" => {
                publish(&router, world.level("a", 0.9));
                tokio::task::yield_now().await;
                router.handle.stop();
            }
            _ => {}
        }
        fenced(router).await;
        assert!(sink.calls().is_empty(), "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn frozen_router_sends_nothing_after_another_has_closed_its_issue() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = |world: &World| world.router().with_shard("eu").with_integration(integration("ops", &sink));
    let (lease, leased) = watch::channel(for_seconds(8));
    let (frozen, freeze) = run_freezable(builder(&world).with_lease(leased).with_detector(Silence(world.now()))).await;
    // The issue is saved, and its retry is due when the router wakes.
    sink.next([crate::mock_sink::Response::Fail(tidegate_sink::SinkErrorKind::Unreachable)]);
    frozen.publish(world.level("a", 0.9)).await;
    freeze.send_replace(true);
    wait(11).await;

    let next = run(builder(&world.other_machine()).with_takeover(true)).await;
    next.publish(world.level("a", 0.1)).await;
    wait(60).await;
    next.stop().await;
    let calls = sink.calls().len();

    // It cannot reach the database, so it is not fenced at once.
    world.state.block();
    freeze.send_replace(false);
    wait(30).await;
    lease.send_replace(Lease::Lost);
    fenced(frozen).await;
    assert_eq!((sink.accepted(), sink.calls().len()), (vec!["level a open".into(), "level a closed".into()], calls));
}

#[tokio::test(start_paused = true)]
async fn woken_router_does_not_report_its_own_silence() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let (lease, leased) = watch::channel(for_seconds(8));
    let builder = world.router().with_lease(leased).with_detector(Silence(world.now()));
    let (router, freeze) = run_freezable(builder.with_integration(integration("ops", &sink))).await;
    world.state.block();
    publish(&router, world.notification("backup", 0));
    settle().await;
    freeze.send_replace(true);
    wait(120).await;
    lease.send_replace(for_seconds(3600));
    freeze.send_replace(false);
    wait(3).await;
    world.state.unblock();
    router.publish(world.level("a", 0.1)).await;
    wait(20).await;
    assert_eq!(sink.accepted(), ["backup 0"]);
    wait(20).await;
    assert_eq!(sink.accepted(), ["backup 0", "silence a open"]);
}
