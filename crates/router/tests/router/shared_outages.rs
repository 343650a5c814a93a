//! A shared state whose database is unavailable.

use std::time::Duration;

use futures::FutureExt;
use tidegate_detect::NodeFatal;
use tidegate_event::{Event, EventKind, Fields, LogLevel, LogRecord, Severity};
use tidegate_router::{Handle, Integration, Mute, MuteMatcher, Route, RouteSettings, Subscription};
use tidegate_sink::SinkErrorKind;

use crate::alert_groups::grouped;
use crate::alerts::{alert, ending, last, submit};
use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::store_failures::publish;
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, settle, wait};

/// Returns the accepted events, without those of `store-failing`.
fn pages(sink: &MockSink) -> Vec<String> {
    sink.accepted().into_iter().filter(|event| !event.starts_with("store-failing")).collect()
}

async fn start(world: &World, integration: Integration) -> Running {
    run(world.router().with_shard("eu").with_steady_issues(false).with_integration(integration)).await
}

/// Lets the state fail until issues are sent unsaved.
async fn begin_outage(world: &World) {
    world.state.fail_saves(true);
    wait(25).await;
}

async fn submit_unsaved(handle: &Handle, alert: tidegate_router::Alert) {
    let handle = handle.clone();
    tokio::spawn(async move { handle.submit_alerts(vec![alert]).await });
    wait(2).await;
}

#[tokio::test(start_paused = true)]
async fn new_issues_arrive_throughout_an_hour_without_the_database() {
    for hangs in [false, true] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let builder = || world.router().with_shard("eu").with_integration(integration("ops", &sink));
        let router = run(builder().with_reserve_bytes(200_000)).await;
        if hangs {
            world.state.block();
        } else {
            world.state.fail_saves(true);
        }
        for minute in 0..60 {
            publish(&router, world.level(&format!("node-{minute}"), 0.9));
            for revision in 0..30 {
                publish(&router, world.notification("progress", minute * 30 + revision));
                wait(2).await;
            }
            assert_eq!(pages(&sink).len(), minute as usize + 1);
        }
        world.state.unblock();
        world.state.fail_saves(false);
        wait(3).await;
        assert_eq!(pages(&sink)[60..], ["progress 1799"], "a retry takes at most 2 s");
        wait(10).await;
        router.crash().await;
        let router = run(builder()).await;
        wait(60).await;
        assert_eq!((router.open().await.len(), pages(&sink).len()), (60, 61));
    }
}

#[tokio::test(start_paused = true)]
async fn higher_severity_and_next_episode_are_sent_without_the_database() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = start(&world, integration("ops", &sink)).await;
    router.publish(world.level("a", 0.9)).await;
    begin_outage(&world).await;
    let failing = last(&sink);
    assert!(failing.remedy.contains("database") && !failing.remedy.contains("folder"), "{}", failing.remedy);
    for (level, expected) in [(0.99, 2), (0.1, 2), (0.9, 4)] {
        publish(&router, world.level("a", level));
        wait(2).await;
        assert_eq!(pages(&sink).len(), expected, "at {level}");
    }
    world.state.fail_saves(false);
    wait(60).await;
    assert_eq!(pages(&sink), ["level a open", "level a open", "level a closed", "level a open"]);
}

#[tokio::test(start_paused = true)]
async fn only_an_issue_that_was_never_saved_closes_without_the_database() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = start(&world, integration("ops", &sink)).await;
    router.publish(world.level("saved", 0.9)).await;
    begin_outage(&world).await;
    for (node, level) in
        [("brief", 0.9), ("lasting", 0.9), ("brief", 0.1), ("saved", 0.1), ("saved", 0.9), ("saved", 0.1)]
    {
        publish(&router, world.level(node, level));
        wait(2).await;
    }
    let unsaved = ["brief open", "lasting open", "brief closed", "saved closed", "saved open"];
    assert_eq!(pages(&sink)[1..], unsaved.map(|event| format!("level {event}")));
    let error = router.end().await.expect_err("the state fails").to_string();
    assert!(error.contains("_n.lasting") && !error.contains("_n.brief"), "{error}");
}

/// `docs/limits.md` derives its figure from this one.
#[tokio::test(start_paused = true)]
async fn reserve_limits_the_episodes_of_an_outage() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = world.router().with_shard("eu").with_steady_issues(false).with_reserve_bytes(256 << 10);
    let router = run(builder.with_integration(integration("ops", &sink))).await;
    begin_outage(&world).await;
    for level in [0.9, 0.1].repeat(400) {
        publish(&router, world.level("a", level));
        wait(1).await;
    }
    let episodes = pages(&sink).len() / 2;
    assert!((150..200).contains(&episodes), "{episodes}");
}

#[tokio::test(start_paused = true)]
async fn new_member_is_sent_without_the_database_although_an_edit_waits() {
    let (world, sink) = (World::new(), MockSink::new("chat"));
    let router = start(&world, grouped(&sink, 0)).await;
    let [first, second] = ["a", "b"].map(|node| alert(&world, "Down", node, ""));
    submit(&router, &[&first, &second]).await;
    begin_outage(&world).await;
    let calls = sink.calls().len();
    submit_unsaved(&router.handle, ending(&world, &first, 0)).await;
    assert_eq!(sink.calls().len(), calls);
    submit_unsaved(&router.handle, alert(&world, "Down", "c", "")).await;
    assert!(last(&sink).cause.contains("instance=c"), "{:?}", last(&sink));
}

#[tokio::test(start_paused = true)]
async fn issue_is_sent_without_the_database_when_its_mute_ends() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = start(&world, integration("ops", &sink)).await;
    let until = world.now() + Duration::from_mins(1);
    let mute = Mute::new("m", MuteMatcher::new().with_kind("level"), world.now(), until);
    router.handle.mute(mute).await.expect("saved");
    router.publish(world.level("a", 0.9)).await;
    begin_outage(&world).await;
    assert_eq!(pages(&sink), Vec::<String>::new());
    wait(40).await;
    assert_eq!(pages(&sink), ["level a open"]);
}

#[tokio::test(start_paused = true)]
async fn issue_escalates_without_the_database() {
    let (world, sink) = (World::new(), MockSink::new("pager"));
    let settings = RouteSettings::new().with_escalate_after(Duration::from_mins(1));
    let subscription = issues_and_notifications().with_route(Route::default().with_settings(settings));
    let router = start(&world, Integration::new("pager", sink.clone(), subscription)).await;
    router.publish(world.level("a", 0.99)).await;
    begin_outage(&world).await;
    wait(40).await;
    let call = sink.calls().pop().expect("a call");
    assert!(matches!(&*call.batch[0].event, Event::Issue(issue) if issue.severity == Severity::Critical));
}

#[tokio::test(start_paused = true)]
async fn small_samples_that_wait_for_the_database_do_not_stop_their_source() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let metrics = Integration::new("metrics", MockSink::new("metrics"), Subscription::new([EventKind::Metric]));
    let builder = world.router().with_shard("eu").with_source(feed.clone()).with_reserve_bytes(1 << 30);
    let _router = run(builder.with_integration(metrics).with_integration(integration("ops", &sink))).await;
    begin_outage(&world).await;
    for _ in 0..66_000 {
        feed.publish_unacknowledged(world.level("a", 0.1));
    }
    feed.publish_unacknowledged(world.level("a", 0.9));
    settle().await;
    assert_eq!(pages(&sink), ["level a open"]);
}

#[tokio::test(start_paused = true)]
async fn a_single_failed_save_is_no_outage() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = start(&world, integration("ops", &sink)).await;
    let handle = router.handle.clone();
    let outage = tokio::spawn(async move { handle.outage().await });
    world.state.fail_next_saves(1);
    router.publish(world.level("a", 0.9)).await;
    wait(60).await;
    assert!(!outage.is_finished());

    world.state.fail_saves(true);
    publish(&router, world.level("b", 0.9));
    wait(4).await;
    assert_eq!(outage.now_or_never().expect("an outage").expect("no panic"), "cannot save: I/O error");
    world.state.fail_saves(false);
    wait(4).await;
    assert_eq!(router.handle.outage().now_or_never(), None);
}

#[tokio::test(start_paused = true)]
async fn logs_are_confirmed_and_delivered_in_order_without_the_database() {
    let (world, ops, archive, feed) = (World::new(), MockSink::new("ops"), MockSink::new("archive"), Feed::new("feed"));
    let logs = Integration::new("archive", archive.clone(), Subscription::new([EventKind::Log]));
    let builder = world.router().with_shard("eu").with_source(feed.clone());
    let _router = run(builder.with_integration(logs).with_integration(integration("ops", &ops))).await;
    world.state.fail_saves(true);
    let mut other = feed.publish(world.level("a", 0.9), "0");
    let began = tokio::time::Instant::now();
    let lines: Vec<_> = (1..=100).map(|number| number.to_string()).collect();
    for line in &lines {
        feed.publish_line(world.line(line), line).await.expect("confirmed");
    }
    assert!(began.elapsed() < Duration::from_secs(14), "{:?}", began.elapsed());
    wait(10).await;
    assert_eq!((archive.accepted(), pages(&ops)), (lines, vec!["level a open".to_owned()]));
    assert!((&mut other).now_or_never().is_none(), "other sources wait for the save");
}

#[tokio::test(start_paused = true)]
async fn issue_that_a_lost_response_may_have_saved_pages_again_after_a_takeover() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = start(&world, integration("ops", &sink)).await;
    world.state.lose_next_response();
    world.state.fail_saves(true);
    publish(&router, world.level("a", 0.9));
    wait(25).await;
    publish(&router, world.level("a", 0.1));
    wait(10).await;
    assert_eq!(pages(&sink), ["level a open"], "the next router may take the issue as open");
    router.crash().await;

    world.state.fail_saves(false);
    let router = start(&world, integration("ops", &sink)).await;
    for level in [0.1, 0.9] {
        router.publish(world.level("a", level)).await;
        wait(2).await;
    }
    assert!(pages(&sink).ends_with(&["level a closed", "level a open"].map(String::from)), "{:?}", pages(&sink));
}

async fn start_with_log(world: &World, sink: &MockSink, feed: &Feed) -> Running {
    let detector = NodeFatal::builder().build().expect("valid");
    let builder = world.router().with_shard("eu").with_source(feed.clone()).with_detector(detector);
    run(builder.with_integration(integration("ops", sink))).await
}

/// Publishes a line of KurrentDB, and waits for its confirmation.
async fn log(world: &World, feed: &Feed, level: LogLevel) {
    let line = LogRecord::new(resource("a"), "Out of memory", world.now()).with_level(level);
    let line = line.with_fields(Fields::from_iter([("ProcessId", 7)]));
    feed.publish_line(line.into(), "1").await.expect("confirmed");
}

/// Logs ordinary lines until the issue of the fatal one has closed.
async fn recover(world: &World, feed: &Feed) {
    for _ in 0..12 {
        wait(60).await;
        log(world, feed, LogLevel::Information).await;
    }
    wait(5).await;
}

#[tokio::test(start_paused = true)]
async fn fatal_line_that_was_confirmed_without_the_database_pages_after_restarts() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let router = start_with_log(&world, &sink, &feed).await;
    sink.always(Response::Fail(SinkErrorKind::Unreachable));
    world.state.fail_saves(true);
    log(&world, &feed, LogLevel::Fatal).await;
    router.crash().await;
    let router = start_with_log(&world, &sink, &feed).await;
    wait(30).await;
    router.crash().await;

    sink.always(Response::Accept);
    world.state.fail_saves(false);
    let router = start_with_log(&world, &sink, &feed).await;
    recover(&world, &feed).await;
    router.crash().await;
    let _router = start_with_log(&world, &sink, &feed).await;
    wait(5).await;
    assert_eq!(pages(&sink), ["node-fatal a open", "node-fatal a closed"]);
}

#[tokio::test(start_paused = true)]
async fn issue_of_a_line_that_was_sent_and_closed_without_the_database_does_not_return() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let router = start_with_log(&world, &sink, &feed).await;
    world.state.fail_saves(true);
    log(&world, &feed, LogLevel::Fatal).await;
    recover(&world, &feed).await;
    router.crash().await;

    world.state.fail_saves(false);
    let _router = start_with_log(&world, &sink, &feed).await;
    wait(5).await;
    assert_eq!(pages(&sink), ["node-fatal a open", "node-fatal a closed"]);
}
