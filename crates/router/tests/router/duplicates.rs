//! One incident that opens issues of several kinds notifies once.

use chrono::TimeDelta;
use tidegate_detect::IssueDetails;
use tidegate_event::{IssueKey, Severity};
use tidegate_router::{Mute, MuteMatcher};

use crate::mock_sink::MockSink;
use crate::world::{Running, World, integration, resource, run, skip, wait};

const FORECAST: &str = "disk-full-soon";
const USAGE: &str = "disk-usage";

async fn raise(router: &Running, kind: &str, severity: Severity) {
    let raised = router.handle.raise(IssueKey::new(kind, resource("a")), IssueDetails::new(severity, "A problem"));
    raised.await.expect("a free kind");
    wait(10).await;
}

async fn clear(router: &Running, kind: &str) {
    router.handle.clear(IssueKey::new(kind, resource("a")), "It has ended.").await.expect("an open issue");
    wait(10).await;
}

async fn start(world: &World, sink: &MockSink) -> Running {
    run(world.router().with_integration(integration("ops", sink))).await
}

#[tokio::test(start_paused = true)]
async fn filling_disk_notifies_once_also_after_a_crash() {
    for [first, second] in [[FORECAST, USAGE], [USAGE, FORECAST]] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = start(&world, &ops).await;
        raise(&router, first, Severity::Warning).await;
        raise(&router, second, Severity::Warning).await;
        assert_eq!(router.open().await.len(), 2);
        router.crash().await;
        let router = start(&world, &ops).await;
        wait(60).await;
        clear(&router, second).await;
        clear(&router, first).await;
        assert_eq!(ops.accepted(), [format!("{first} a open"), format!("{first} a closed")]);
    }
}

#[tokio::test(start_paused = true)]
async fn second_issue_is_sent_whenever_the_first_does_not_cover_it() {
    for reason in ["more severe", "outlasts", "much later", "first is muted"] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = start(&world, &ops).await;
        if reason == "first is muted" {
            let mute =
                Mute::new("m", MuteMatcher::new().with_kind(USAGE), world.now(), world.now() + TimeDelta::days(1));
            router.handle.mute(mute).await.expect("valid");
        }
        raise(&router, USAGE, Severity::Warning).await;
        skip(if reason == "much later" { 4 * 3_600 } else { 0 }).await;
        raise(&router, FORECAST, Severity::Warning).await;
        match reason {
            "more severe" => raise(&router, FORECAST, Severity::Critical).await,
            "outlasts" => clear(&router, USAGE).await,
            _ => {}
        }
        assert_eq!(ops.accepted().last().map(String::as_str), Some("disk-full-soon a open"), "{reason}");
    }
}

#[tokio::test(start_paused = true)]
async fn node_that_fails_again_notifies_again() {
    for (minutes, has_recovered, is_sent) in [(0, false, false), (8, false, true), (0, true, true)] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = start(&world, &ops).await;
        raise(&router, "node-fatal", Severity::Critical).await;
        if has_recovered {
            // The second episode stays open for 15 minutes.
            clear(&router, "node-fatal").await;
            raise(&router, "node-fatal", Severity::Critical).await;
            clear(&router, "node-fatal").await;
        }
        skip(minutes * 60).await;
        raise(&router, "cluster-consensus", Severity::Error).await;
        assert_eq!(
            ops.accepted().contains(&"cluster-consensus a open".to_owned()),
            is_sent,
            "{minutes} {has_recovered}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn restarts_are_reported_only_if_they_continue_after_the_first_alert() {
    for continues in [false, true] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = start(&world, &ops).await;
        raise(&router, "cluster-consensus", Severity::Error).await;
        raise(&router, "node-restarting", Severity::Error).await;
        clear(&router, "cluster-consensus").await;
        skip(15 * 60).await;
        if !continues {
            clear(&router, "node-restarting").await;
        }
        skip(60).await;
        let expected: &[&str] = if continues { &["node-restarting a open"] } else { &[] };
        assert_eq!(ops.accepted()[2..], *expected);
    }
}

#[tokio::test(start_paused = true)]
async fn problem_that_ended_during_a_mute_is_sent_only_if_it_returns() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let router = start(&world, &ops).await;
    let node = MuteMatcher::new().with_resource(resource("a"));
    router.handle.mute(Mute::new("m", node, world.now(), world.now() + TimeDelta::minutes(1))).await.expect("valid");
    // The second episode stays open for 15 minutes.
    for value in [0.9, 0.1, 0.9, 0.1] {
        router.publish(world.level("a", value)).await;
        wait(1).await;
    }
    wait(120).await;
    assert_eq!((router.open().await.len(), ops.accepted().len()), (1, 0));
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    assert_eq!(ops.accepted(), ["level a open"]);
}
