use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidegate_event::{Event, EventKind, Sample};
use tidegate_router::{Integration, Policy, Subscription};
use tidegate_sink::{Profile, Rate, SinkErrorKind};
use tidegate_store::{Append, EventLog, Space};

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::stores::Log;
use crate::world::{Running, World, integration, resource, run, settle, wait};

fn archive(sink: &MockSink) -> Integration {
    Integration::new("archive", sink.clone(), Subscription::new([EventKind::Log]))
}

fn batches() -> MockSink {
    MockSink::with(Profile::new("s3").with_batch(10))
}

#[tokio::test(start_paused = true)]
async fn events_without_an_integration_reach_the_detectors_but_not_the_log() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.line("a line")).await;
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    assert_eq!((world.bulk.len(), world.bulk.attempts().len()), (0, 0));
    assert_eq!(sink.accepted(), ["level a open"]);
}

#[tokio::test(start_paused = true)]
async fn polled_samples_are_written_together_within_a_quarter_of_a_second_and_at_the_stop() {
    let (world, sink, feed) = (World::new(), batches(), Feed::new("feed"));
    let metrics = Integration::new("metrics", sink.clone(), Subscription::new([EventKind::Metric]));
    let router = run(world.router().with_source(feed.clone()).with_integration(metrics)).await;
    for node in ["a", "b", "c"] {
        feed.publish_unacknowledged(world.level(node, 0.1));
        tokio::time::sleep(Duration::from_millis(85)).await;
    }
    assert_eq!((world.bulk.len(), world.bulk.attempts().len()), (3, 1));

    feed.publish_unacknowledged(world.level("d", 0.1));
    tokio::time::sleep(Duration::from_millis(10)).await;
    router.stop().await;
    assert_eq!(sink.accepted().len(), 4);
}

#[tokio::test(start_paused = true)]
async fn log_lines_are_sent_in_a_batch() {
    let (world, sink) = (World::new(), batches());
    let router = run(world.router().with_integration(archive(&sink))).await;
    for line in ["one", "two", "three"] {
        router.publish(world.line(line)).await;
    }
    router.publish(world.level("a", 0.1)).await;
    wait(2).await;
    assert_eq!(sink.calls().iter().map(crate::mock_sink::Call::events).collect::<Vec<_>>(), [["one", "two", "three"]]);
}

#[tokio::test(start_paused = true)]
async fn ratios_for_the_detectors_are_also_sent_as_metrics() {
    let (world, sink) = (World::new(), MockSink::new("metrics"));
    let metrics = Integration::new("metrics", sink.clone(), Subscription::new([EventKind::Metric]));
    let router = run(world.router().with_integration(metrics)).await;
    let sample = |name, value| Event::from(Sample::new(name, resource("a"), value, "1", world.now()).expect("finite"));
    let samples = [sample("system.cpu.physical.count", 4.0), sample("system.load.1m", 9.0)];
    router.handle.publish(samples).await.expect("acknowledged");
    wait(2).await;
    let mut accepted = sink.accepted();
    accepted.sort();
    assert_eq!(accepted, ["system.cpu.physical.count 4", "system.load.1m 9", "tidegate.core_load 2.25"]);
}

#[tokio::test(start_paused = true)]
async fn the_position_survives_a_restart_and_no_line_is_sent_twice() {
    let (world, sink) = (World::new(), batches());
    let router = run(world.router().with_integration(archive(&sink))).await;
    router.publish(world.line("one")).await;
    wait(5).await;
    router.publish(world.line("two")).await;
    router.crash().await;
    let router = run(world.router().with_integration(archive(&sink))).await;
    wait(5).await;
    assert_eq!(sink.accepted(), ["one", "two"]);
    assert!(router.leftover().await.is_empty());
    assert_eq!(world.bulk.len(), 0, "delivered lines are released");
}

#[tokio::test(start_paused = true)]
async fn a_rejected_line_becomes_a_dead_letter_and_the_lane_continues() {
    let (world, sink) = (World::new(), MockSink::new("s3"));
    sink.always(Response::REJECT_BAD);
    let router = run(world.router().with_integration(archive(&sink))).await;
    router.publish(world.line("bad")).await;
    router.publish(world.line("good")).await;
    wait(5).await;
    assert_eq!(sink.accepted(), ["good"]);
    assert_eq!(world.records(Space::DeadLetter).len(), 1);
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    let status = &snapshot.integrations[0];
    assert_eq!((status.delivered, status.rejected, status.batch_waiting), (1, 1, 0));
}

#[tokio::test(start_paused = true)]
async fn lines_over_the_maximum_age_are_dropped_and_counted() {
    let (world, sink) = (World::new(), batches());
    sink.always(Response::Fail(SinkErrorKind::Unreachable));
    let policy = Policy::new().with_max_age(Duration::from_mins(1));
    let router = run(world.router().with_integration(archive(&sink).with_policy(policy))).await;
    router.publish(world.line("old")).await;
    router.publish(world.line("older")).await;
    wait(30).await;
    let waiting =
        |snapshot: tidegate_router::Snapshot| (snapshot.integrations[0].batch_waiting, snapshot.integrations[0].lost);
    assert_eq!(waiting(router.handle.snapshot().await.expect("the router runs")), (2, 0));
    wait(60).await;
    assert_eq!(waiting(router.handle.snapshot().await.expect("the router runs")), (0, 2));
}

#[tokio::test(start_paused = true)]
async fn a_line_in_flight_during_a_crash_is_repeated_as_possibly_applied() {
    let (world, sink) = (World::new(), batches());
    sink.always(Response::Hang);
    let router = run(world.router().with_integration(archive(&sink))).await;
    router.publish(world.line("one")).await;
    wait(5).await;
    router.crash().await;
    sink.always(Response::Accept);
    let router = run(world.router().with_integration(archive(&sink))).await;
    router.publish(world.line("two")).await;
    wait(5).await;
    let sent: Vec<_> = sink.calls().into_iter().flat_map(|call| call.batch).collect();
    let flags: Vec<_> = sent.iter().map(|item| (crate::stores::summary(&item.event), item.maybe_applied)).collect();
    assert_eq!(flags, [("one".into(), false), ("one".into(), true), ("two".into(), false)]);
    assert!(sent[0].id == sent[1].id && sent[1].id != sent[2].id, "a repeated line has the same ID");
}

#[tokio::test(start_paused = true)]
async fn lines_get_new_ids_after_the_loss_of_the_log() {
    let (mut world, sink) = (World::new(), batches());
    for lines in [["one", "two"], ["three", "four"]] {
        let router = run(world.router().with_integration(archive(&sink))).await;
        for line in lines {
            router.publish(world.line(line)).await;
        }
        wait(5).await;
        router.stop().await;
        world.bulk = Log::default();
    }
    assert_eq!(sink.accepted(), ["one", "two", "three", "four"]);
    let ids: BTreeSet<_> = sink.calls().iter().flat_map(|call| &call.batch).map(|item| item.id).collect();
    assert_eq!(ids.len(), 4, "{ids:?}");
}

#[tokio::test(start_paused = true)]
async fn an_older_copy_of_the_log_continues_at_its_end() {
    let (mut world, sink) = (World::new(), batches());
    for (number, lines) in [vec!["a", "b", "c"], vec!["d"], vec!["e"]].into_iter().enumerate() {
        let router = run(world.router().with_integration(archive(&sink))).await;
        for line in lines {
            router.publish(world.line(line)).await;
        }
        wait(5).await;
        router.stop().await;
        if number == 0 {
            // The older copy contains the marks of that time.
            let marks = world.bulk.marks().await.expect("memory does not fail");
            world.bulk = Log::default();
            let older = Append::new().with_events(vec![Arc::new(world.line("older"))]).with_marks(marks);
            world.bulk.append(older).await.expect("memory does not fail");
        }
    }
    assert_eq!(sink.accepted(), ["a", "b", "c", "d", "e"]);
    let ids: BTreeSet<_> = sink.calls().iter().flat_map(|call| &call.batch).map(|item| item.id).collect();
    assert_eq!(ids.len(), 5, "{ids:?}");
}

/// Publishes the lines `0`, `1` and so on in one intake, and returns their texts.
async fn publish_lines(world: &World, router: &Running, lines: usize) -> Vec<String> {
    let texts: Vec<String> = (0..lines).map(|number| number.to_string()).collect();
    router.handle.publish(texts.iter().map(|text| world.line(text))).await.expect("acknowledged");
    texts
}

#[tokio::test(start_paused = true)]
async fn a_failure_in_a_series_is_retried_before_the_later_batches() {
    let (world, sink) = (World::new(), batches());
    sink.next([Response::Accept, Response::Accept, Response::Fail(SinkErrorKind::Unconfirmed)]);
    let router = run(world.router().with_integration(archive(&sink))).await;
    let lines = publish_lines(&world, &router, 60).await;
    wait(5).await;
    assert_eq!(sink.accepted(), lines);
    let repeated: Vec<bool> = sink.calls().iter().map(|call| call.batch[0].maybe_applied).collect();
    assert_eq!(repeated, [false, false, false, true, false, false, false]);
    assert!(router.leftover().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_alert_waits_for_one_slow_call_of_a_series() {
    let (world, sink) = (World::new(), batches());
    sink.next([Response::Accept]).always(Response::Late(Duration::from_secs(2)));
    let both = Integration::new("both", sink.clone(), Subscription::new([EventKind::Log, EventKind::Issue]));
    let router = run(world.router().with_integration(both)).await;
    let mut expected = publish_lines(&world, &router, 50).await;
    wait(1).await;
    router.publish(world.level("a", 0.9)).await;
    wait(20).await;
    expected.insert(20, "level a open".to_owned());
    assert_eq!(sink.accepted(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_rate_limit_applies_to_each_batch_of_a_fast_sink() {
    let world = World::new();
    let rate = Rate::new(1, Duration::from_secs(10));
    let sink = MockSink::with(Profile::new("s3").with_batch(10).with_rate(rate));
    let router = run(world.router().with_integration(archive(&sink))).await;
    publish_lines(&world, &router, 100).await;
    wait(25).await;
    assert_eq!(sink.calls().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_crash_repeats_at_most_ten_thousand_lines() {
    let (world, sink) = (World::new(), batches());
    let router = run(world.router().with_integration(archive(&sink))).await;
    wait(1).await;
    world.state.block();
    publish_lines(&world, &router, 12_000).await;
    wait(5).await;
    let sent = sink.accepted().len();
    assert!((9_990..=10_000).contains(&sent), "{sent}");
    wait(10).await;
    assert_eq!(sink.accepted().len(), 12_000, "a failing state does not stop the lines");
}

#[tokio::test(start_paused = true)]
async fn a_fast_lane_does_not_wait_for_a_delayed_save() {
    let (world, sink) = (World::new(), batches());
    let router = run(world.router().with_integration(archive(&sink))).await;
    wait(1).await;
    publish_lines(&world, &router, 25_000).await;
    settle().await;
    assert_eq!(sink.accepted().len(), 25_000);
}

#[tokio::test(start_paused = true)]
async fn a_lane_fills_its_buffer_only_while_lines_wait_for_a_retry() {
    const MIB: usize = 1024 * 1024;
    for (response, expected) in
        [(Response::Hang, MIB..2 * MIB), (Response::Fail(SinkErrorKind::Unauthorized), 7 * MIB..9 * MIB)]
    {
        let (world, sink) = (World::new(), batches());
        sink.always(response);
        let router = run(world.router().with_integration(archive(&sink))).await;
        let line = world.line(&"x".repeat(10_000));
        router.handle.publish(vec![line; 1_000]).await.expect("acknowledged");
        wait(5).await;
        let bytes = router.handle.snapshot().await.expect("the router runs").integrations[0].waiting_bytes;
        assert!(expected.contains(&bytes), "{response:?}: {bytes}");
    }
}
