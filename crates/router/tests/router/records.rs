use tidegate_event::{Event, EventKind, IssueEvent, IssueState};
use tidegate_router::{Integration, Policy, Records, Subscription};
use tidegate_store::{Append, EventLog, MemoryLog, Position};

use crate::mock_sink::MockSink;
use crate::world::{LEVEL, World, integration, run, wait};

#[tokio::test(start_paused = true)]
async fn the_farthest_position_is_that_of_logs_and_metrics() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let all = Subscription::new([EventKind::Issue, EventKind::Notification, EventKind::Log]);
    let router = run(world.router().with_integration(Integration::new("ops", sink.clone(), all))).await;
    router.publish(world.level("a", 0.9)).await;
    for number in 0..5 {
        router.publish(world.line(&number.to_string())).await;
    }
    wait(10).await;
    router.stop().await;
    let end = world.bulk.append(Append::new()).await.expect("memory does not fail");
    let records = Records::new(world.state.clone());
    let farthest = records.farthest().await.expect("memory does not fail");
    assert_eq!(farthest, [Position::START, end], "the log contains no issues");
}

#[tokio::test(start_paused = true)]
async fn the_last_event_of_each_episode_is_kept() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    for level in [0.9, 0.1, 0.9, 0.97] {
        router.publish(world.level("a", level)).await;
        // The IDs of the episodes are sorted by time.
        wait(1).await;
    }
    router.publish(world.level("b", 0.9)).await;
    let records = Records::new(world.state.clone());
    let is_about_a = |issue: &IssueEvent| issue.key.resource().node.as_deref() == Some("a");
    wait(10).await;
    router.stop().await;
    let found = records.issues(&MemoryLog::new(), is_about_a).await.expect("memory does not fail");
    let states: Vec<Vec<_>> =
        found.values().map(|events| events.iter().map(|event| (event.sequence, event.state)).collect()).collect();
    assert_eq!(states, [[(2, IssueState::Closed)], [(2, IssueState::Open)]]);
}

#[tokio::test(start_paused = true)]
async fn the_handle_returns_the_deliveries_of_each_issue() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let limited = integration("ops", &sink).with_policy(Policy::new().with_new_issues_per_minute(1));
    let router = run(world.router().with_integration(limited)).await;
    router.handle.publish(["a", "b", "c"].map(|node| world.level(node, 0.9))).await.expect("the router runs");
    wait(5).await;
    let (snapshot, records) = (router.handle.snapshot().await.expect("the router runs"), router.handle.records());
    let records = records.expect("the router runs");
    let mut found = Vec::new();
    for issue in snapshot.issues.into_iter().filter(|issue| **issue.key.kind() == *LEVEL) {
        assert_eq!(records.issue(issue.episode).await.expect("memory does not fail").as_ref(), Some(&issue));
        let event = Event::from(issue);
        let attempts = records.attempts("ops", &event).await.expect("memory does not fail");
        found.push((attempts.len(), records.is_in_digest("ops", &event).await.expect("memory does not fail")));
    }
    found.sort_unstable();
    assert_eq!(found, [(0, true), (0, true), (1, false)]);
    assert!(snapshot.integrations[0].last_success.is_some() && snapshot.integrations[0].last_error.is_none());
}

#[tokio::test(start_paused = true)]
async fn only_an_open_issue_has_delivery_states() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(5).await;
    let key = router.handle.snapshot().await.expect("the router runs").issues[0].key.clone();
    let open = router.handle.deliveries_of(key.clone()).await.expect("the router runs");
    assert!(open.is_some_and(|states| states.contains_key("ops")));

    router.publish(world.level("a", 0.1)).await;
    wait(5).await;
    assert!(router.handle.deliveries_of(key).await.expect("the router runs").is_none());
}
