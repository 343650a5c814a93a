//! The pace of acknowledgements for sources that can repeat their events, such as log files.

use std::time::Duration;

use futures::FutureExt;
use tidegate_event::{EventKind, LogLevel, LogRecord};
use tidegate_router::{Integration, Policy, Subscription};
use tidegate_sink::SinkErrorKind;
use tidegate_source::AckReceiver;
use tidegate_store::MemoryLog;

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::world::{World, resource, run, settle, wait};

/// Receives logs, and reads one line at a time.
fn archive(name: &str, sink: &MockSink) -> Integration {
    let policy = Policy::new().with_buffer_bytes(1).with_linger(Duration::ZERO);
    Integration::new(name, sink.clone(), Subscription::new([EventKind::Log])).with_policy(policy)
}

/// Publishes lines in separate intakes.
async fn publish(feed: &Feed, world: &World, lines: u32) -> Vec<AckReceiver> {
    let mut acks = Vec::new();
    for number in 1..=lines {
        acks.push(feed.publish(world.line(&number.to_string()), &number.to_string()));
        settle().await;
    }
    acks
}

/// Removes the acknowledged intakes. Returns their number.
fn acknowledged(acks: &mut Vec<AckReceiver>) -> usize {
    let before = acks.len();
    acks.retain_mut(|ack| ack.now_or_never().is_none());
    before - acks.len()
}

#[tokio::test(start_paused = true)]
async fn lines_are_acknowledged_as_fast_as_the_lane_reads_them() {
    let (world, feed, slow) = (World::new(), Feed::new("file"), MockSink::new("s3"));
    slow.always(Response::Late(Duration::from_secs(10)));
    let router = run(world.router().with_source(feed.clone()).with_integration(archive("slow", &slow))).await;
    let mut acks = publish(&feed, &world, 4).await;
    assert_eq!(world.bulk.len(), 4, "they are saved at once");
    assert_eq!(acknowledged(&mut acks), 1);
    wait(10).await;
    assert_eq!(acknowledged(&mut acks), 1);
    router.stop().await;
    assert_eq!(acknowledged(&mut acks), 2, "saved lines are acknowledged at the stop");
}

#[tokio::test(start_paused = true)]
async fn each_single_line_waits_only_for_the_linger_time() {
    let (world, feed, sink) = (World::new(), Feed::new("file"), MockSink::new("loki"));
    let logs = archive("logs", &sink).with_policy(Policy::new().with_linger(Duration::from_millis(200)));
    let _router = run(world.router().with_source(feed.clone()).with_integration(logs)).await;
    for (sent, pause) in [0, 0, 1, 0, 7, 0, 61, 0].into_iter().enumerate() {
        wait(pause).await;
        let _ack = feed.publish(world.line("single"), &sent.to_string());
        tokio::time::sleep(Duration::from_millis(300)).await;
        assert_eq!(sink.accepted().len(), sent + 1);
    }
}

/// Detectors then receive new lines at once, also with a slow integration.
#[tokio::test(start_paused = true)]
async fn lines_are_acknowledged_at_once_while_the_log_has_space() {
    for (log, expected) in [(MemoryLog::new(), 4), (MemoryLog::bounded(500), 1)] {
        let (world, feed, slow) = (World::new(), Feed::new("file"), MockSink::new("s3"));
        slow.always(Response::Late(Duration::from_secs(10)));
        let router = world.router().with_storage(log, world.state.clone()).with_source(feed.clone());
        let _router = run(router.with_integration(archive("slow", &slow))).await;
        let mut acks = publish(&feed, &world, 4).await;
        assert_eq!(acknowledged(&mut acks), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_fastest_lane_that_receives_lines_sets_the_pace() {
    let (world, feed, slow, fast) = (World::new(), Feed::new("file"), MockSink::new("s3"), MockSink::new("loki"));
    slow.always(Response::Late(Duration::from_secs(10)));
    let metrics = Integration::new("metrics", fast.clone(), Subscription::new([EventKind::Metric]));
    let router = world.router().with_source(feed.clone()).with_integration(archive("slow", &slow));
    let router = run(router.with_integration(metrics)).await;
    let mut acks = publish(&feed, &world, 4).await;
    assert_eq!(acknowledged(&mut acks), 1);
    router.handle.add(archive("fast", &fast)).await.expect("a new name");
    acks.extend(publish(&feed, &world, 4).await);
    assert_eq!(fast.accepted().len(), 4, "it receives only later lines");
    assert_eq!(acknowledged(&mut acks), 7, "the new lane has read all later lines");
}

#[tokio::test(start_paused = true)]
async fn an_unavailable_sink_does_not_delay_a_source_for_long() {
    let (world, feed, unavailable) = (World::new(), Feed::new("file"), MockSink::new("s3"));
    unavailable.always(Response::Fail(SinkErrorKind::Unreachable));
    let _router =
        run(world.router().with_source(feed.clone()).with_integration(archive("unavailable", &unavailable))).await;
    let mut acks = publish(&feed, &world, 4).await;
    assert_eq!(acknowledged(&mut acks), 1);
    wait(62).await;
    assert_eq!(acknowledged(&mut acks), 3);
    let mut acks = publish(&feed, &world, 4).await;
    assert_eq!(acknowledged(&mut acks), 4, "no wait for a sink that is known to be unavailable");
}

#[tokio::test(start_paused = true)]
async fn a_sink_that_hangs_delays_a_line_for_15_seconds() {
    let (world, feed, hanging) = (World::new(), Feed::new("file"), MockSink::new("s3"));
    hanging.always(Response::Hang);
    let router = run(world.router().with_source(feed.clone()).with_integration(archive("hanging", &hanging))).await;
    let mut acks = publish(&feed, &world, 3).await;
    wait(13).await;
    assert_eq!(acknowledged(&mut acks), 1);
    wait(4).await;
    assert_eq!(acknowledged(&mut acks), 2);
    // Callers of the handle do not wait, because they cannot repeat the event later.
    let published = tokio::time::timeout(Duration::from_secs(1), router.publish(world.line("once")));
    published.await.expect("at once");
}

#[tokio::test(start_paused = true)]
async fn after_ten_minutes_a_slow_lane_delays_no_source_until_it_has_caught_up() {
    let (world, feed, slow) = (World::new(), Feed::new("file"), MockSink::new("s3"));
    slow.always(Response::Late(Duration::from_secs(55)));
    let _router = run(world.router().with_source(feed.clone()).with_integration(archive("slow", &slow))).await;
    let mut acks = publish(&feed, &world, 20).await;
    wait(300).await;
    assert_eq!(acknowledged(&mut acks), 20, "each after 15 s at most");
    let mut acks = publish(&feed, &world, 2).await;
    assert_eq!(acknowledged(&mut acks), 0);
    wait(300).await;
    let mut acks = publish(&feed, &world, 2).await;
    assert_eq!(acknowledged(&mut acks), 2);
    slow.always(Response::Accept);
    wait(120).await;
    assert_eq!(slow.accepted().len(), 24);
    slow.always(Response::Late(Duration::from_secs(55)));
    let mut acks = publish(&feed, &world, 2).await;
    assert_eq!(acknowledged(&mut acks), 1);
}

#[tokio::test(start_paused = true)]
async fn a_line_that_no_lane_receives_is_acknowledged_at_once() {
    let (world, feed, slow) = (World::new(), Feed::new("file"), MockSink::new("s3"));
    slow.always(Response::Late(Duration::from_secs(10)));
    let warnings = Subscription::new([EventKind::Log]).with_min_level(LogLevel::Warning);
    let policy = Policy::new().with_buffer_bytes(1).with_linger(Duration::ZERO);
    let integration = Integration::new("slow", slow.clone(), warnings).with_policy(policy);
    let _router = run(world.router().with_source(feed.clone()).with_integration(integration)).await;
    let line = |level| LogRecord::new(resource("a"), "line", world.now()).with_level(level).into();
    let mut acks = Vec::new();
    for cursor in ["1", "2", "3"] {
        acks.push(feed.publish_all(vec![line(LogLevel::Information), line(LogLevel::Error)], cursor));
        settle().await;
    }
    assert_eq!(acknowledged(&mut acks), 1);
    acks.push(feed.publish_all(vec![line(LogLevel::Information)], "4"));
    settle().await;
    assert_eq!(acknowledged(&mut acks), 1, "no lane receives it");
}
