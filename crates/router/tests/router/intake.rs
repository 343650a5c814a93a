use std::time::Duration;

use futures::FutureExt;
use tidegate_router::{Integration, Subscription};
use tidegate_testkit::sample;

use crate::feed::Feed;
use crate::mock_sink::MockSink;
use crate::world::{World, integration, run, settle, wait};

#[tokio::test(start_paused = true)]
async fn events_are_acknowledged_once_they_are_saved() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.block();
    let mut publishing = Box::pin(router.handle.publish([world.notification("backup", 0)]));
    assert!(
        tokio::time::timeout(Duration::from_secs(9), &mut publishing).await.is_err(),
        "not acknowledged before the save"
    );
    assert_eq!(sink.accepted(), Vec::<String>::new());
    world.state.unblock();
    publishing.await.expect("acknowledged");
    settle().await;
    assert_eq!(sink.accepted(), ["backup 0"]);
    assert!(router.leftover().await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_failed_save_is_retried_before_later_events() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_next_saves(3);
    let first = router.handle.publish([world.level("a", 0.9)]);
    let later = async {
        settle().await;
        router.handle.publish([world.level("a", 0.1)]).await
    };
    let (first, later) = tokio::join!(first, later);
    first.and(later).expect("both acknowledged");
    let attempts = world.state.attempts();
    assert!(attempts[..4].iter().all(|events| events[0] == "level a open"), "{attempts:?}");
    assert_eq!(attempts[3..].concat(), ["level a open", "level a closed"]);
    wait(1).await;
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    assert_eq!((snapshot.store_failing, snapshot.issues.len()), (None, 0));
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level a closed"));
}

#[tokio::test(start_paused = true)]
async fn while_the_state_fails_new_issues_are_sent_and_notifications_wait() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    world.state.fail_saves(true);
    let mut publishing = Box::pin(router.handle.publish([world.level("a", 0.9), world.notification("backup", 0)]));
    assert!(tokio::time::timeout(Duration::from_mins(10), &mut publishing).await.is_err());
    assert_eq!(sink.accepted(), ["store-failing stores open", "level a open"]);
    world.state.fail_saves(false);
    wait(60).await;
    publishing.now_or_never().expect("a result").expect("acknowledged");
    let mut accepted = sink.accepted();
    accepted.retain(|event| !event.starts_with("store-failing"));
    assert_eq!(accepted, ["level a open", "backup 0"]);
}

#[tokio::test(start_paused = true)]
async fn issues_are_saved_before_logs_and_both_before_the_acknowledgement() {
    let world = World::new();
    let archive = Integration::new("archive", MockSink::new("s3"), Subscription::new([tidegate_event::EventKind::Log]));
    let router = run(world.router().with_integration(archive)).await;
    world.bulk.block();
    world.state.block();
    let signals = [world.line("up"), world.notification("backup", 0)];
    let mut publishing = Box::pin(router.handle.publish(signals));
    assert!(tokio::time::timeout(Duration::from_secs(5), &mut publishing).await.is_err());
    assert_eq!(world.bulk.waiting(), 0, "the state is saved first");
    world.state.unblock();
    assert!(tokio::time::timeout(Duration::from_secs(5), &mut publishing).await.is_err());
    assert_eq!((world.state.attempts().concat(), world.bulk.len()), (vec!["backup 0".to_owned()], 0));
    world.bulk.unblock();
    publishing.await.expect("acknowledged");
    assert_eq!(world.bulk.attempts(), [["up"]]);
}

#[tokio::test(start_paused = true)]
async fn a_repeated_notification_is_sent_once_and_a_revision_edits_it() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    for revision in [0, 0, 1, 0, 1] {
        router.publish(world.notification("backup", revision)).await;
        settle().await;
    }
    assert_eq!(sink.accepted(), ["backup 0", "backup 1"]);
    assert_eq!(sink.calls()[1].prior(), Some(1), "the receipt of the first call");
    assert_eq!(world.state.attempts().concat(), ["backup 0", "backup 1"]);
}

#[tokio::test(start_paused = true)]
async fn issues_from_a_source_are_rejected_and_counted() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let router = run(world.router().with_source(feed.clone()).with_integration(integration("ops", &sink))).await;
    feed.publish(sample::issue().into(), "1").await.expect("acknowledged");
    wait(1).await;
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    assert_eq!((snapshot.refused, snapshot.issues.len(), sink.calls().len()), (1, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn an_issue_opens_is_updated_and_closes_with_its_detector() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    for value in [0.9, 0.97, 0.1, 0.9] {
        router.publish(world.level("a", value)).await;
        settle().await;
    }
    assert_eq!(sink.accepted(), ["level a open", "level a open", "level a closed", "level a open"]);
    let priors: Vec<Option<u64>> = sink.calls().iter().map(crate::mock_sink::Call::prior).collect();
    assert_eq!(priors, [None, Some(1), Some(2), None]);
    assert_eq!(router.open().await.len(), 1);
}
