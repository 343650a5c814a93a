use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::{EventKind, Notice};
use tidegate_router::{Integration, MuteMatcher, Policy, Records, Route, RouterErrorKind, Subscription};
use tidegate_sink::{DeliveryId, Keeps, Profile};
use tidegate_store::{MemoryLog, Space};

use crate::alerts::{alert, ending, last, submit};
use crate::mock_sink::{MockSink, Response};
use crate::paging::mute;
use crate::stores::summary;
use crate::world::{Running, World, integration, issues_and_notifications, run, skip, wait};

fn sorted(mut events: Vec<String>) -> Vec<String> {
    events.sort();
    events
}

fn everything(sink: &MockSink) -> Integration {
    let all = Subscription::new([EventKind::Issue, EventKind::Notification, EventKind::Log]);
    let policy = Policy::new().with_linger(std::time::Duration::ZERO);
    Integration::new("ops", sink.clone(), all).with_policy(policy)
}

/// Returns an unavailable integration. The log keeps all lines for it, as a replay requires.
fn unavailable_integration() -> Integration {
    let sink = MockSink::new("unavailable");
    sink.always(Response::Fail(tidegate_sink::SinkErrorKind::Unreachable));
    let all = Subscription::new([EventKind::Issue, EventKind::Notification, EventKind::Log]);
    Integration::new("unavailable", sink, all).with_policy(Policy::new().with_window_bytes(1))
}

async fn request_replay(world: &World, since: DateTime<Utc>, seed: u64) {
    let records = Records::new(world.state.clone());
    records.replay("ops", since, &mut Random::seeded(seed)).await.expect("memory does not fail");
}

fn ids(sink: &MockSink) -> Vec<DeliveryId> {
    sink.calls().iter().flat_map(|call| call.batch.iter().map(|delivery| delivery.id)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_replay_sends_the_current_state_of_issues_and_notifications() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let unavailable = unavailable_integration();
    let builder = || world.router().with_integration(integration("ops", &sink)).with_integration(unavailable.clone());
    let router = run(builder()).await;
    router.publish(world.level("old", 0.9)).await;
    router.publish(world.notification("old", 0)).await;
    skip(600).await;
    let since = world.now();
    router.publish(world.level("open", 0.9)).await;
    router.publish(world.level("closed", 0.9)).await;
    router.publish(world.notification("n", 0)).await;
    skip(600).await;
    router.publish(world.level("closed", 0.1)).await;
    router.publish(world.notification("n", 1)).await;
    skip(600).await;
    let before = sink.calls().len();
    request_replay(&world, since, 1).await;
    wait(60).await;
    assert_eq!(sink.calls().len(), before, "the request is only saved");
    router.handle.replay("ops").await.expect("it exists");
    wait(60).await;
    let again: Vec<_> = sink.accepted().split_off(before);
    let expected = ["level closed closed", "level open open", "n 1"].map(str::to_owned);
    let replayed = sorted(again.into_iter().filter(|event| !event.starts_with("sink-")).collect());
    assert_eq!(replayed, expected);
    let calls = sink.calls();
    assert!(calls[before..].iter().all(|call| call.batch[0].maybe_applied));
    let edited = calls[before..].iter().find(|call| call.events() == ["level open open"]).expect("the issue");
    assert!(edited.prior().is_some(), "it edits the existing message");

    router.crash().await;
    let router = run(builder()).await;
    wait(60).await;
    assert_eq!(sink.calls().len(), calls.len(), "once");
    assert!(!world.records(Space::Lane).contains(&"ops/replay".to_owned()));
    let all = ids(&sink);
    assert_eq!(all.iter().collect::<std::collections::BTreeSet<_>>().len(), all.len(), "each delivery has its own ID");
    router.publish(world.level("open", 0.1)).await;
    wait(10).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level open closed"));
    assert_eq!(
        router.handle.replay("unknown").await.expect_err("an unknown integration").kind(),
        RouterErrorKind::NotFound
    );
}

#[tokio::test(start_paused = true)]
async fn replayed_logs_are_sent_before_new_ones() {
    let (world, sink) = (World::new(), MockSink::with(Profile::new("ops").with_batch(2)));
    let unavailable = unavailable_integration();
    let builder = || world.router().with_integration(everything(&sink)).with_integration(unavailable.clone());
    let router = run(builder()).await;
    router.publish(world.line("0")).await;
    wait(10).await;
    let since = world.now();
    for line in ["1", "2", "3"] {
        router.publish(world.line(line)).await;
    }
    wait(10).await;
    router.stop().await;
    request_replay(&world, since, 1).await;
    let router = run(builder()).await;
    router.publish(world.line("4")).await;
    wait(10).await;
    let lines = |sink: &MockSink| sink.accepted().into_iter().filter(|event| event.len() == 1).collect::<Vec<_>>();
    assert_eq!(lines(&sink), ["0", "1", "2", "3", "1", "2", "3", "4"]);
    router.crash().await;
    let _router = run(builder()).await;
    wait(10).await;
    assert_eq!(lines(&sink).len(), 8, "once");
    let all = ids(&sink);
    assert_eq!(all.iter().collect::<std::collections::BTreeSet<_>>().len(), all.len(), "each delivery has its own ID");
}

#[tokio::test(start_paused = true)]
async fn a_replay_continues_after_a_crash_with_the_same_ids() {
    for crash_after in (0..1_500).step_by(110) {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let unavailable = unavailable_integration();
        let builder = || world.router().with_integration(everything(&sink)).with_integration(unavailable.clone());
        let since = world.now();
        let router = run(builder()).await;
        router.publish(world.level("a", 0.9)).await;
        router.publish(world.notification("n", 0)).await;
        router.publish(world.line("1")).await;
        skip(60).await;
        router.stop().await;
        let before = ids(&sink);
        request_replay(&world, since, 1).await;
        sink.always(Response::Late(std::time::Duration::from_millis(30)));
        world.state.delay(std::time::Duration::from_millis(50));
        let router = run(builder()).await;
        tokio::time::sleep(std::time::Duration::from_millis(crash_after)).await;
        router.crash().await;
        let _router = run(builder()).await;
        wait(60).await;
        let mut again: std::collections::BTreeMap<String, Vec<DeliveryId>> = std::collections::BTreeMap::new();
        for delivery in sink.calls().iter().flat_map(|call| &call.batch).filter(|one| !before.contains(&one.id)) {
            again.entry(summary(&delivery.event)).or_default().push(delivery.id);
        }
        again.retain(|event, _| !event.starts_with("sink-"));
        assert_eq!(again.keys().collect::<Vec<_>>(), ["1", "level a open", "n 0"], "after {crash_after} ms");
        assert!(again.values().all(|ids| ids.iter().all(|id| *id == ids[0])), "after {crash_after} ms: {again:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replay_sends_closes_to_alert_services() {
    let world = World::new();
    let sink = MockSink::with(Profile::new("ops").with_keeps(Keeps::Alerts));
    let unavailable = unavailable_integration();
    let since = world.now();
    let router = run(world.router().with_integration(integration("ops", &sink)).with_integration(unavailable)).await;
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    router.publish(world.level("a", 0.1)).await;
    wait(100).await;
    request_replay(&world, since, 1).await;
    router.handle.replay("ops").await.expect("it exists");
    wait(10).await;
    assert_eq!(sink.accepted(), ["level a open", "level a closed", "level a closed"]);
}

#[tokio::test(start_paused = true)]
async fn a_replay_plan_has_the_events_and_the_start_of_the_logs() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let records = Records::new(world.state.clone());
    let unavailable = unavailable_integration();
    let began = world.now();
    let router = run(world.router().with_integration(everything(&sink)).with_integration(unavailable)).await;
    router.publish(world.level("old", 0.9)).await;
    router.publish(world.line("0")).await;
    skip(600).await;
    let since = world.now();
    router.publish(world.level("new", 0.9)).await;
    router.publish(world.notification("n", 0)).await;
    router.publish(world.notification("n", 1)).await;
    router.publish(world.line("1")).await;
    router.publish(world.line("2")).await;
    wait(10).await;
    router.stop().await;
    let integration = everything(&sink);
    let plan = records.plan_replay(&MemoryLog::new(), &world.bulk, &integration, since).await.expect("readable");
    let events: Vec<String> =
        plan.events.iter().map(|event| summary(event)).filter(|event| !event.starts_with("sink-")).collect();
    assert_eq!(sorted(events), ["level new open", "n 1"]);
    assert_eq!((plan.logs, plan.metrics), (2, 0));
    assert!(
        plan.held_since.iter().all(|held| held.is_some_and(|at| at >= began && at < since)),
        "{:?}",
        plan.held_since
    );

    let empty = World::new();
    let records = Records::new(empty.state.clone());
    let plan = records.plan_replay(&MemoryLog::new(), &empty.bulk, &integration, since).await.expect("readable");
    assert!(plan.events.is_empty() && plan.logs == 0 && plan.held_since == [None, None]);
}

#[tokio::test(start_paused = true)]
async fn an_issue_that_opens_again_during_a_replay_stays_open() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(everything(&sink))).await;
    router.publish(world.line("1")).await;
    let since = world.now();
    for value in [0.9, 0.1] {
        router.publish(world.level("a", value)).await;
        wait(10).await;
    }
    request_replay(&world, since, 1).await;
    world.bulk.delay(std::time::Duration::from_secs(2));
    router.handle.replay("ops").await.expect("it exists");
    wait(1).await;
    router.publish(world.level("a", 0.9)).await;
    wait(60).await;
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level a open"));
}

/// Starts a router whose chat has the group of the alerts on the nodes `a` and `b`, and gets no edits for an hour.
async fn with_group(world: &World, chat: &MockSink) -> Running {
    let policy = Policy::new().with_update_interval(std::time::Duration::from_hours(1));
    let subscription = issues_and_notifications().with_route(Route::default().with_group_by(["alertname"]));
    let router =
        run(world.router().with_integration(Integration::new("ops", chat.clone(), subscription).with_policy(policy)))
            .await;
    submit(&router, &[&alert(world, "Down", "a", ""), &alert(world, "Down", "b", "")]).await;
    wait(10).await;
    assert_eq!((chat.calls().len(), &*last(chat).summary), (1, "2 alerts firing: alertname=Down"));
    router
}

async fn replay_all(world: &World, router: &Running) {
    request_replay(world, DateTime::UNIX_EPOCH, 1).await;
    router.handle.replay("ops").await.expect("it exists");
    wait(10).await;
}

#[tokio::test(start_paused = true)]
async fn a_replay_sends_a_group_with_its_present_members() {
    let (world, chat) = (World::new(), MockSink::new("ops"));
    let router = with_group(&world, &chat).await;
    submit(&router, &[&ending(&world, &alert(&world, "Down", "a", ""), 0)]).await;
    replay_all(&world, &router).await;
    let firing = last(&chat).key.group().expect("a group").firing;
    assert_eq!((chat.calls().len(), firing), (2, 1));
}

#[tokio::test(start_paused = true)]
async fn a_replay_notifies_of_a_new_member() {
    let (world, chat) = (World::new(), MockSink::new("ops"));
    let router = with_group(&world, &chat).await;
    submit(&router, &[&alert(&world, "Down", "c", "")]).await;
    replay_all(&world, &router).await;
    assert_eq!((chat.calls().len(), last(&chat).notice()), (2, Some(Notice::NewAlert)));
}

#[tokio::test(start_paused = true)]
async fn a_replay_sends_a_muted_group_after_its_mute() {
    let (world, chat) = (World::new(), MockSink::with(Profile::new("ops").without_edits()));
    let router = with_group(&world, &chat).await;
    let matcher = MuteMatcher::new().with_kind("Down");
    mute(&world, &router, matcher, 1).await;
    replay_all(&world, &router).await;
    assert_eq!(chat.calls().len(), 1);
    wait(60).await;
    assert_eq!((chat.calls().len(), &*last(&chat).summary), (2, "2 alerts firing: alertname=Down"));
}
