//! The times of retries.

use std::time::Duration;

use tidegate_event::EventKind;
use tidegate_router::{Integration, Policy, Subscription};
use tidegate_sink::SinkErrorKind::{Throttled, Unavailable, Unconfirmed, Unreachable};
use tidegate_sink::{Profile, Rate, SinkErrorKind};

use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, run, wait};

fn chat() -> Profile {
    Profile::new("chat")
}

fn webhook() -> Profile {
    Profile::new("webhook").with_deduplication()
}

/// Returns a sink that fails at first, and then accepts all events.
fn failing(profile: Profile, kind: SinkErrorKind, times: usize) -> MockSink {
    let sink = MockSink::with(profile);
    sink.next(vec![Response::Fail(kind); times]);
    sink
}

/// Publishes notifications, and runs the router for `seconds`.
async fn notify(sink: &MockSink, policy: Policy, notifications: usize, seconds: u64) {
    let world = World::new();
    let router = run(world.router().with_integration(integration("ops", sink).with_policy(policy))).await;
    for number in 0..notifications {
        router.publish(world.notification(&format!("n{number}"), 0)).await;
    }
    wait(seconds).await;
    router.crash().await;
}

#[tokio::test(start_paused = true)]
async fn log_lines_arrive_within_21_s_after_20_lost_responses() {
    let world = World::new();
    let sink = failing(Profile::new("archive").with_batch(10), Unconfirmed, 20);
    let archive = Integration::new("archive", sink.clone(), Subscription::new([EventKind::Log]));
    let router = run(world.router().with_integration(archive)).await;
    router.publish(world.line("a line")).await;
    wait(15).await;
    assert_eq!(sink.accepted().len(), 0);
    wait(6).await;
    assert_eq!(sink.accepted().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_alert_arrives_within_20_s_after_20_failures_if_a_retry_cannot_repeat_it() {
    for (profile, kind) in [(webhook(), Unconfirmed), (webhook(), Unavailable), (chat(), Unreachable)] {
        let sink = failing(profile, kind, 20);
        notify(&sink, Policy::new(), 1, 20).await;
        assert_eq!(sink.accepted(), ["n0 0"], "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn quick_retries_end_after_30_s() {
    let sink = failing(webhook(), Unavailable, 1_000);
    notify(&sink, Policy::new(), 1, 330).await;
    let calls = sink.calls();
    let quick = calls.iter().filter(|call| call.at - calls[0].at <= Duration::from_secs(30)).count();
    assert!((30..=39).contains(&quick), "{quick} calls in the first 30 s");
    assert!((10..=25).contains(&(calls.len() - quick)), "{} calls in all", calls.len());
}

#[tokio::test(start_paused = true)]
async fn a_possible_duplicate_a_throttled_call_and_a_configured_backoff_get_no_quick_retries() {
    let configured = Policy::new().with_backoff(Duration::from_secs(1), Duration::from_secs(30));
    for (profile, kind, policy) in [
        (chat(), Unconfirmed, Policy::new()),
        (chat(), Unavailable, Policy::new()),
        (webhook(), Throttled, Policy::new()),
        (webhook(), Unreachable, configured),
    ] {
        let sink = failing(profile, kind, 1_000);
        notify(&sink, policy, 1, 30).await;
        assert!((5..=9).contains(&sink.calls().len()), "{kind}: {} calls", sink.calls().len());
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_does_not_multiply_the_quick_retries() {
    let sink = failing(webhook().with_concurrency(4), Unavailable, 80);
    notify(&sink, Policy::new(), 300, 25).await;
    let calls = sink.calls();
    assert!(calls[79].at - calls[0].at >= Duration::from_secs(14), "about four calls a second");
    assert_eq!(sink.accepted().len(), 300);
}

#[tokio::test(start_paused = true)]
async fn retries_that_do_not_reach_the_service_leave_its_rate_limit_unused() {
    let sink = failing(chat().with_rate(Rate::new(3, Duration::from_mins(1))), Unreachable, 10);
    notify(&sink, Policy::new(), 4, 11).await;
    assert_eq!(sink.accepted().len(), 3);
}
