//! Stores that fail or do not respond.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tidegate_detect::NodeFatal;
use tidegate_event::{Event, EventKind, Fields, LogLevel, LogRecord, Severity, Signal};
use tidegate_router::{Integration, RouterErrorKind, Subscription};
use tidegate_sink::{EventKinds, SinkErrorKind};
use tidegate_store::{MemoryLog, StoreErrorKind};
use tidegate_testkit::faults::{Effect, FaultyState, StoreFault};
use tokio::time::timeout;

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, resource, run, settle, wait};

const OPEN: &str = "store-failing stores open";
const CLOSED: &str = "store-failing stores closed";

/// Publishes without waiting for the acknowledgement.
pub(crate) fn publish(router: &Running, event: Event) -> tokio::task::JoinHandle<()> {
    let handle = router.handle.clone();
    tokio::spawn(async move { handle.publish([event]).await.unwrap_or_default() })
}

/// Returns the issue in the last delivery.
fn last_issue(sink: &MockSink) -> tidegate_event::IssueEvent {
    let last = sink.calls().pop().expect("a call");
    let Event::Issue(issue) = &*last.batch[0].event else { panic!("the last event is an issue") };
    (**issue).clone()
}

fn sorted(mut events: Vec<String>) -> Vec<String> {
    events.sort();
    events
}

#[tokio::test(start_paused = true)]
async fn a_failing_state_is_an_issue_for_all_integrations() {
    let (world, ops, pager) = (World::new(), MockSink::new("ops"), MockSink::new("pager"));
    let elsewhere =
        Integration::new("pager", pager.clone(), crate::world::issues_and_notifications().with_clusters(["elsewhere"]));
    let router = run(world.router().with_integration(integration("ops", &ops)).with_integration(elsewhere)).await;
    world.state.fail_saves(true);
    let backup = publish(&router, world.notification("backup", 0));
    wait(9).await;
    assert_eq!(ops.accepted(), Vec::<String>::new(), "short failures are not reported");
    wait(3).await;
    assert_eq!((ops.accepted(), pager.accepted()), (vec![OPEN.to_owned()], vec![OPEN.to_owned()]));
    let issue = last_issue(&ops);
    assert_eq!(issue.severity, Severity::Error);
    assert!(issue.cause.contains("issues and notifications") && issue.cause.contains("cannot save"), "{}", issue.cause);
    assert!(!backup.is_finished(), "nothing is acknowledged");
    world.state.fail_saves(false);
    wait(60).await;
    backup.await.expect("acknowledged");
    assert_eq!(ops.accepted(), [OPEN, "backup 0", CLOSED]);
    assert_eq!(pager.accepted(), [OPEN, CLOSED]);
    assert_eq!(router.open().await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn a_short_failure_is_in_the_snapshot_only() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_next_saves(5);
    let backup = publish(&router, world.notification("backup", 0));
    wait(1).await;
    let failing = router.handle.snapshot().await.expect("the router runs").store_failing;
    assert!(failing.as_ref().is_some_and(|why| why.contains("cannot save")), "{failing:?}");
    backup.await.expect("acknowledged");
    wait(30).await;
    assert_eq!(router.handle.snapshot().await.expect("the router runs").store_failing, None);
    assert_eq!(sink.accepted(), ["backup 0"]);
}

/// After a crash, an update or close could follow a repeated older event.
#[tokio::test(start_paused = true)]
async fn while_the_state_fails_new_issues_are_sent_and_later_events_wait() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_saves(true);
    let first = publish(&router, world.level("a", 0.9));
    wait(12).await;
    assert_eq!(sorted(sink.accepted()), ["level a open", OPEN]);
    let later = publish(&router, world.level("a", 0.1));
    let other = publish(&router, world.level("b", 0.9));
    wait(5).await;
    assert_eq!(sink.accepted()[2..], ["level b open"]);
    assert_eq!(router.open().await, ["level node b of cluster orders", "store-failing stores"]);
    world.state.fail_saves(false);
    wait(60).await;
    for ack in [first, later, other] {
        ack.await.expect("acknowledged");
    }
    assert_eq!(sink.accepted()[3..], ["level a closed", CLOSED], "nothing is sent again");
}

#[tokio::test(start_paused = true)]
async fn issues_that_were_sent_unsaved_close_after_a_crash() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_saves(true);
    let _lost = publish(&router, world.level("a", 0.9));
    wait(12).await;
    router.crash().await;
    world.state.fail_saves(false);
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    // The source repeats it, because it was not acknowledged.
    router.publish(world.level("a", 0.9)).await;
    router.publish(world.level("a", 0.1)).await;
    wait(30).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level a closed"), "{:?}", sink.accepted());
}

#[tokio::test(start_paused = true)]
async fn a_state_that_does_not_respond_is_an_issue_and_delays_nothing_else() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.block();
    let publishing = publish(&router, world.level("a", 0.9));
    wait(3).await;
    let snapshot = timeout(Duration::from_secs(1), router.handle.snapshot()).await.expect("a response at once");
    assert_eq!(snapshot.expect("the router runs").store_failing, None, "a slow write is no failure yet");
    wait(9).await;
    let failing = router.handle.snapshot().await.expect("the router runs").store_failing;
    assert!(failing.is_some_and(|why| why.contains("does not respond")));
    assert_eq!(sorted(sink.accepted()), ["level a open", OPEN]);
    world.state.unblock();
    wait(20).await;
    publishing.await.expect("acknowledged");
    assert_eq!(sink.accepted()[2..], [CLOSED]);
    assert!(router.leftover().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_router_that_stops_while_the_state_fails_closes_the_issue_about_it() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_saves(true);
    let lost = publish(&router, world.notification("backup", 0));
    wait(20).await;
    assert_eq!(sink.accepted(), [OPEN]);
    let error = router.end().await.expect_err("an event is not saved");
    assert_eq!(error.kind(), RouterErrorKind::Store);
    lost.await.expect("no panic");
    assert_eq!(sink.accepted(), [OPEN, CLOSED]);
    assert!(last_issue(&sink).cause.starts_with("The last write to the store did not succeed. tidegate has stopped"));
}

#[tokio::test(start_paused = true)]
async fn a_stop_closes_the_alert_about_a_second_failure() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    for fails in [true, false, true] {
        world.state.fail_saves(fails);
        wait(45).await;
    }
    router.end().await.expect_err("the close is not saved");
    assert_eq!(sink.accepted(), [OPEN, CLOSED, OPEN, CLOSED]);
}

#[tokio::test(start_paused = true)]
async fn a_saved_alert_about_the_store_stays_open_across_a_restart() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let all = || Integration::new("all", sink.clone(), Subscription::new(EventKinds::ALL));
    let router = run(world.router().with_integration(all())).await;
    world.bulk.fail_appends(usize::MAX);
    let _line = publish(&router, world.line("one"));
    wait(15).await;
    world.state.fail_saves(true);
    wait(30).await;
    router.end().await.expect_err("the close is not saved");
    let _router = run(world.router().with_integration(all())).await;
    wait(60).await;
    assert_eq!(sink.accepted(), [OPEN]);
    world.bulk.fail_appends(0);
    world.state.fail_saves(false);
    wait(60).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some(CLOSED));
}

#[tokio::test(start_paused = true)]
async fn a_failing_log_delays_no_issue() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let all = Integration::new("all", sink.clone(), Subscription::new(EventKinds::ALL));
    let router = run(world.router().with_integration(all)).await;
    world.bulk.fail_appends(usize::MAX);
    let line = publish(&router, world.line("one"));
    wait(2).await;
    let high = publish(&router, world.level("a", 0.9));
    wait(2).await;
    assert_eq!(sink.accepted(), ["level a open"]);
    assert!(!line.is_finished() && !high.is_finished());
    wait(10).await;
    assert_eq!(sink.accepted()[1..], [OPEN]);
    assert_eq!(last_issue(&sink).severity, Severity::Warning, "only logs and metrics wait");
    world.bulk.fail_appends(0);
    wait(60).await;
    line.await.expect("acknowledged");
    high.await.expect("acknowledged");
    assert!(sink.accepted().contains(&"one".to_owned()) && sink.accepted().contains(&CLOSED.to_owned()));
}

#[tokio::test(start_paused = true)]
async fn a_log_that_cannot_be_read_is_an_issue() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let all = Integration::new("all", sink.clone(), Subscription::new(EventKinds::ALL));
    let router = run(world.router().with_integration(all)).await;
    world.bulk.fail_reads(usize::MAX);
    for line in ["one", "two"] {
        router.publish(world.line(line)).await;
    }
    wait(20).await;
    let failing = router.handle.snapshot().await.expect("the router runs").store_failing;
    assert!(failing.as_ref().is_some_and(|why| why.contains("cannot read")), "{failing:?}");
    assert_eq!(sink.accepted().last().map(String::as_str), Some(OPEN));
    world.bulk.fail_reads(0);
    wait(30).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some(CLOSED));
    assert!(sink.accepted().contains(&"two".to_owned()), "{:?}", sink.accepted());
}

#[tokio::test(start_paused = true)]
async fn the_remedy_matches_the_failure() {
    for (kind, remedy) in [
        (StoreErrorKind::Full, "Free some space"),
        (StoreErrorKind::Denied, "writable"),
        (StoreErrorKind::Io, "Check the disk"),
        (StoreErrorKind::Damaged, "tidegate repair"),
        (StoreErrorKind::Replaced, "Move the state directory back"),
    ] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let fails = Arc::new(AtomicBool::new(false));
        let failing = Arc::clone(&fails);
        let fault = move || {
            let fails = failing.load(Ordering::Relaxed);
            if fails { StoreFault::Fail { kind, effect: Effect::Nothing } } else { StoreFault::None }
        };
        let builder = world.router().with_storage(MemoryLog::new(), FaultyState::new(world.state.clone(), fault));
        let router = run(builder.with_integration(integration("ops", &sink))).await;
        fails.store(true, Ordering::Relaxed);
        let _waits = publish(&router, world.notification("backup", 0));
        wait(15).await;
        assert_eq!(sink.accepted(), [OPEN], "{kind}");
        assert!(last_issue(&sink).remedy.contains(remedy), "{kind}: {}", last_issue(&sink).remedy);
    }
}

#[tokio::test(start_paused = true)]
async fn sources_wait_while_the_reserve_is_full() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = world.router().with_integration(integration("ops", &sink)).with_reserve_bytes(10_000);
    let router = run(builder).await;
    world.state.fail_saves(true);
    let mut waiting = Vec::new();
    for number in 0..200 {
        waiting.push(publish(&router, world.level(&format!("n{number}"), 0.9)));
        settle().await;
    }
    wait(60).await;
    let open = router.open().await.len();
    assert!((5..100).contains(&open), "{open} issues fit into the reserve");
    world.state.fail_saves(false);
    wait(60).await;
    for ack in waiting {
        ack.await.expect("acknowledged");
    }
    assert_eq!(router.open().await.len(), 200);
    assert_eq!(sink.accepted().iter().filter(|event| event.starts_with("level")).count(), 200);
}

#[tokio::test(start_paused = true)]
async fn requests_work_while_the_state_cannot_be_written() {
    let (world, sink, other) = (World::new(), MockSink::new("ops"), MockSink::new("other"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_saves(true);
    let high = publish(&router, world.level("a", 0.9));
    settle().await;
    router.handle.replace(integration("ops", &sink)).await.expect("it exists");
    router.handle.add(integration("other", &other)).await.expect("a new name");
    router.handle.retell("ops").await.expect("it exists");
    world.state.fail_saves(false);
    wait(31).await;
    high.await.expect("acknowledged");
    assert_eq!((sink.accepted(), other.accepted()), (vec!["level a open".to_owned()], vec!["level a open".to_owned()]));
}

#[tokio::test(start_paused = true)]
async fn unsaved_changes_are_lost_together() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::Fail(tidegate_sink::SinkErrorKind::Unreachable));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("first", 0)).await;
    router.publish(world.level("a", 0.9)).await;
    router.signal(Signal::Retired { resource: resource("z"), why: "sold".to_owned() }).await;
    wait(40).await;
    world.state.fail_saves(true);
    let handle = router.handle.clone();
    let signals: Vec<Signal> = vec![
        Signal::Restored { resource: resource("z") },
        world.notification("backup", 0).into(),
        world.level("a", 0.1).into(),
    ];
    let publishing = tokio::spawn(async move { handle.publish(signals).await });
    wait(5).await;
    router.handle.stop();
    wait(10).await;
    world.state.fail_saves(false);
    let ended = router.task.await.expect("no panic").expect_err("an unsaved event");
    assert_eq!(ended.kind(), RouterErrorKind::Store);
    publishing.await.expect("no panic").expect_err("not saved");

    sink.always(Response::Accept);
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    assert_eq!(router.open().await.len(), 1, "the close was not saved");
    router.publish(world.notification("backup", 0)).await;
    router.publish(world.level("a", 0.1)).await;
    wait(600).await;
    let accepted = sink.accepted();
    assert!(accepted.contains(&"backup 0".to_owned()), "the repeated notification is sent: {accepted:?}");
    assert_eq!(accepted.last().map(String::as_str), Some("level a closed"));
}

#[tokio::test(start_paused = true)]
async fn sources_are_read_however_long_a_store_fails() {
    for takes_lines in [false, true] {
        let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
        let lines = Integration::new("lines", MockSink::new("lines"), Subscription::new([EventKind::Log]));
        let builder = world.router().with_integration(integration("ops", &sink)).with_source(feed.clone());
        let router = run(if takes_lines { builder.with_integration(lines) } else { builder }).await;
        world.state.fail_saves(true);
        let _waits = publish(&router, world.notification("backup", 0));
        wait(15).await;
        for _ in 0..100 {
            feed.publish_unacknowledged(world.line(&"x".repeat(1024 * 1024)));
            settle().await;
        }
        feed.publish_unacknowledged(world.level("a", 0.9));
        wait(5).await;
        assert_eq!(sink.accepted(), [OPEN, "level a open"], "an integration takes lines: {takes_lines}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_issue_is_sent_again_after_a_failed_attempt_while_the_state_fails() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_saves(true);
    let _waits = publish(&router, world.notification("backup", 0));
    sink.next([Response::Fail(SinkErrorKind::Unavailable)]);
    wait(60).await;
    assert_eq!(sink.accepted(), [OPEN]);
}

#[tokio::test(start_paused = true)]
async fn lines_pass_a_failing_state_until_one_opens_an_issue() {
    let (world, sink) = (World::new(), MockSink::new("logs"));
    let feed = Feed::new("tail");
    let logs = Integration::new("logs", sink.clone(), Subscription::new([EventKind::Log]));
    world.state.fail_saves(true);
    let router = world.router().with_detector(NodeFatal::builder().build().expect("valid")).with_source(feed.clone());
    let _router = run(router.with_integration(logs)).await;
    let mut arrived = Vec::new();
    for (text, level) in [("one", LogLevel::Information), ("fatal", LogLevel::Fatal)] {
        let line = LogRecord::new(resource("a"), text, world.now()).with_level(level);
        drop(feed.publish_line(line.with_fields(Fields::from_iter([("ProcessId", 7)])).into(), text));
        wait(20).await;
        arrived.push(sink.accepted());
    }
    assert_eq!(arrived, [["one"], ["one"]]);
    world.state.fail_saves(false);
    wait(40).await;
    assert_eq!(sink.accepted(), ["one", "fatal"]);
}
