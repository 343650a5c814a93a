//! A detector that panics does not end the other alerts.

use chrono::{DateTime, Utc};
use tidegate_detect::{Detector, Finding};
use tidegate_event::{Event, Signal};

use crate::feed::Feed;
use crate::level::Level;
use crate::mock_sink::MockSink;
use crate::world::{World, integration, run, wait};

/// Detects high levels under another name, and panics when it sees a notification.
struct Fragile;

impl Detector for Fragile {
    fn kind(&self) -> &'static str {
        "fragile"
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        assert!(!matches!(signal, Signal::Event(Event::Notification(_))), "unexpected notification");
        let known = findings.len();
        Level.observe(signal, findings);
        for finding in &mut findings[known..] {
            finding.key = tidegate_event::IssueKey::new("fragile", finding.key.resource().clone());
        }
    }

    fn tick(&mut self, _: DateTime<Utc>, _: &mut Vec<Finding>) {}
}

#[tokio::test(start_paused = true)]
async fn detector_that_panics_is_disabled_and_reported() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    let builder =
        || world.router().with_detector(Fragile).with_source(feed.clone()).with_integration(integration("ops", &sink));
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    feed.publish(world.notification("n", 0), "1").await.expect("acknowledged, so that it is not read again");
    router.publish(world.level("b", 0.9)).await;
    wait(1).await;
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    let open: Vec<String> = snapshot.issues.iter().map(|issue| issue.key.id()).collect();
    let failing = snapshot.issues.iter().find(|issue| **issue.key.kind() == *"detector-failing").expect("an issue");
    assert!(failing.cause.contains("fragile has failed with a panic: unexpected notification"), "{}", failing.cause);
    assert_eq!(open.len(), 4, "both kinds on a, only the working detector's on b: {open:?}");
    let stale: Vec<&str> =
        snapshot.issues.iter().filter(|issue| issue.stale).map(|issue| &**issue.key.kind()).collect();
    assert_eq!(stale, ["fragile"]);
    router.crash().await;

    let router = run(builder()).await;
    wait(1).await;
    let open = router.open().await;
    assert!(open.len() == 3 && !open.iter().any(|issue| issue.starts_with("detector-failing")), "{open:?}");
}

#[tokio::test(start_paused = true)]
async fn the_issue_of_a_failed_detector_that_was_removed_closes_with_that_cause() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let builder = || world.router().with_integration(integration("ops", &sink));
    let router = run(builder().with_detector(Fragile)).await;
    router.publish(world.notification("n", 0)).await;
    wait(1).await;
    router.crash().await;
    let router = run(builder()).await;
    wait(1).await;
    assert_eq!(router.open().await, Vec::<String>::new());
    let last = sink.calls().pop().expect("a call");
    let tidegate_event::Event::Issue(issue) = &*last.batch[0].event else { panic!("an issue") };
    assert_eq!(issue.cause, "The detector is not configured any more.");
}
