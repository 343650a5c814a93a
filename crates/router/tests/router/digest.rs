//! Many issues open at once: some are sent, the others are listed in one.

use std::collections::BTreeSet;
use std::time::Duration;

use tidegate_event::{Event, Notice};
use tidegate_router::{Integration, Policy};
use tidegate_sink::{Keeps, Profile};
use tokio::time::Instant;

use crate::acknowledgements::acknowledge;
use crate::alerts::last;
use crate::mock_sink::{Call, MockSink};
use crate::world::{Running, World, integration, issues_and_notifications, run, skip, wait};

const NODES: usize = 30;

async fn publish(router: &Running, world: &World, nodes: std::ops::Range<usize>, value: f64) {
    let levels: Vec<Event> = nodes.map(|node| world.level(&format!("n{node:02}"), value)).collect();
    router.handle.publish(levels).await.expect("the router runs");
}

fn limited(sink: &MockSink) -> Integration {
    integration("ops", sink).with_policy(Policy::new().with_new_issues_per_minute(10))
}

#[tokio::test(start_paused = true)]
async fn many_issues_are_ten_messages_and_a_digest_that_closes_last() {
    let (world, ops, all) = (World::new(), MockSink::new("ops"), MockSink::new("all"));
    let start = async || {
        let builder = world.router().with_integration(limited(&ops));
        run(builder.with_integration(Integration::new("all", all.clone(), issues_and_notifications()))).await
    };
    let router = start().await;
    publish(&router, &world, 0..NODES, 0.9).await;
    wait(5).await;
    let accepted = ops.accepted();
    assert_eq!(accepted.len(), 11, "{accepted:?}");
    assert_eq!(accepted.last().map(String::as_str), Some("issue-digest ops open"));
    let digest = || async {
        let issues = router.handle.snapshot().await.expect("the router runs").issues;
        issues.into_iter().find(|issue| **issue.key.kind() == *"issue-digest").expect("a digest")
    };
    assert_eq!(digest().await.summary, "20 more issues are open");
    assert_eq!(all.accepted().len(), NODES, "all issues, but not the digest of another integration");

    publish(&router, &world, 20..NODES, 0.1).await;
    skip(400).await;
    assert_eq!(digest().await.summary, "10 more issues are open");
    router.crash().await;

    let router = start().await;
    wait(5).await;
    assert!(ops.accepted().iter().skip(11).all(|event| event.starts_with("issue-digest")), "{:?}", ops.accepted());
    publish(&router, &world, 0..20, 0.1).await;
    skip(400).await;
    let closed = ops.accepted().iter().filter(|event| event.ends_with("closed")).count();
    assert_eq!(closed, 11, "{:?}", ops.accepted());
    assert!(router.handle.snapshot().await.expect("the router runs").issues.is_empty());
    router.crash().await;
}

#[tokio::test(start_paused = true)]
async fn the_digest_of_a_removed_integration_closes() {
    let world = World::new();
    let router = run(world.router().with_integration(limited(&MockSink::new("ops")))).await;
    publish(&router, &world, 0..11, 0.9).await;
    wait(5).await;
    let issues = router.handle.snapshot().await.expect("the router runs").issues;
    assert!(issues.iter().any(|issue| issue.summary == "1 more issue is open"), "{issues:?}");
    router.handle.remove("ops").await.expect("the router runs");
    wait(1).await;
    assert_eq!(router.open().await.len(), 11, "without the digest");
}

#[tokio::test(start_paused = true)]
async fn critical_issues_leave_the_digest_up_to_the_limit() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(limited(&ops))).await;
    publish(&router, &world, 0..NODES, 0.9).await;
    wait(5).await;
    publish(&router, &world, 10..NODES, 0.99).await;
    wait(5).await;
    router.crash().await;
    let _router = run(world.router().with_integration(limited(&ops))).await;
    skip(400).await;
    let later = ops.accepted().split_off(11);
    assert_eq!((later.iter().filter(|event| event.starts_with("level")).count(), later.len()), (10, 11), "{later:?}");
}

#[tokio::test(start_paused = true)]
async fn muted_issue_that_becomes_critical_does_not_resolve_the_digest() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(limited(&ops))).await;
    publish(&router, &world, 0..11, 0.9).await;
    wait(5).await;
    crate::paging::mute(&world, &router, tidegate_router::MuteMatcher::new().with_kind("level"), 60).await;
    publish(&router, &world, 10..11, 0.99).await;
    skip(400).await;
    assert!(!crate::alerts::last(&ops).is_closed(), "{:?}", ops.accepted());
}

/// Returns the second, the notice and the title of each delivery of a digest.
fn digests(sink: &MockSink, start: Instant) -> Vec<String> {
    let line = |call: &Call| match &*call.batch[0].event {
        Event::Issue(issue) if **issue.key.kind() == *"issue-digest" => {
            let notice = issue.notice().map_or("-", Notice::as_str);
            Some(format!("{} {notice} {}", (call.at - start).as_secs(), issue.summary))
        }
        _ => None,
    };
    sink.calls().iter().filter_map(line).collect()
}

fn chat() -> MockSink {
    MockSink::with(Profile::new("ops").with_update_interval(Duration::from_mins(10)))
}

#[tokio::test(start_paused = true)]
async fn edits_correct_the_count_at_doubling_intervals_and_the_new_members_still_notify() {
    for restarts in [false, true] {
        let (world, ops, start) = (World::new(), chat(), Instant::now());
        let mut router = run(world.router().with_integration(limited(&ops))).await;
        publish(&router, &world, 0..11, 0.9).await;
        for (pause, nodes) in [(10, 11..50), (40, 50..65), (40, 65..80), (100, 80..95)] {
            wait(pause).await;
            publish(&router, &world, nodes, 0.9).await;
        }
        wait(300).await;
        if restarts {
            router.crash().await;
            router = run(world.router().with_integration(limited(&ops))).await;
        }
        wait(200).await;
        let expected = [
            "0 - 1 more issue is open",
            "60 - 55 more issues are open",
            "180 - 60 more issues are open",
            "420 - 65 more issues are open",
            "600 new_alert 65 more issues are open",
        ];
        assert_eq!(digests(&ops, start), expected);
        let ids: BTreeSet<_> = ops.calls().iter().map(|call| call.batch[0].id).collect();
        assert_eq!(ids.len(), ops.calls().len());
        router.crash().await;
    }
}

#[tokio::test(start_paused = true)]
async fn members_that_were_acknowledged_or_have_closed_after_the_correction_notify_nobody() {
    for is_acknowledged in [true, false] {
        let (world, ops, start) = (World::new(), chat(), Instant::now());
        let router = run(world.router().with_integration(limited(&ops))).await;
        publish(&router, &world, 0..11, 0.9).await;
        wait(10).await;
        publish(&router, &world, 11..20, 0.9).await;
        wait(60).await;
        if is_acknowledged {
            let issues = router.handle.snapshot().await.expect("the router runs").issues;
            let digest = issues.iter().find(|issue| issue.summary == "10 more issues are open").expect("a digest");
            acknowledge(&world, &router, digest.episode).await;
        } else {
            publish(&router, &world, 11..20, 0.1).await;
        }
        skip(1_500).await;
        let digests = digests(&ops, start);
        assert!(digests.len() == 3 && digests.iter().all(|line| line.contains(" - ")), "{digests:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_pager_and_a_service_without_edits_get_no_count() {
    let profile = || Profile::new("ops").with_update_interval(Duration::from_mins(10));
    for profile in [profile().with_keeps(Keeps::Alerts), profile().without_edits()] {
        let (world, ops, start) = (World::new(), MockSink::with(profile), Instant::now());
        let router = run(world.router().with_integration(limited(&ops))).await;
        publish(&router, &world, 0..11, 0.9).await;
        wait(10).await;
        publish(&router, &world, 11..50, 0.9).await;
        wait(700).await;
        assert_eq!(digests(&ops, start), ["0 - More issues are open", "600 new_alert More issues are open"]);
        assert!(last(&ops).cause.ends_with("\n- and more, not shown"), "{}", last(&ops).cause);
    }
}
