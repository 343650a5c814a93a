use std::time::Duration;

use chrono::TimeDelta;
use tidegate_event::{Acknowledgement, Severity};
use tidegate_router::{Integration, Mute, MuteMatcher, RouteSettings};

use crate::mock_sink::MockSink;
use crate::world::{LEVEL, World, issues_and_notifications, run, wait};

#[tokio::test(start_paused = true)]
async fn the_story_has_deliveries_responses_and_mutes_across_a_restart() {
    let world = World::new();
    let start = world.now();
    let step = |name: &str, settings| {
        Integration::new(name, MockSink::new(name), issues_and_notifications().with_route_defaults(settings))
    };
    let builder = || {
        let chat = step("chat", RouteSettings::new().with_repeat_interval(Duration::from_secs(100)));
        let pager = step("pager", RouteSettings::new().with_escalate_after(Duration::from_secs(130)));
        world.router().with_integration(chat).with_integration(pager)
    };
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    let episode = router.handle.snapshot().await.expect("the router runs").issues[0].episode;
    wait(140).await;
    router.handle.acknowledge(episode, Acknowledgement::new("anna", world.now())).await.expect("saved");
    wait(10).await;
    let times = router.handle.snapshot().await.expect("the router runs").times_to_acknowledge;
    assert_eq!(times[&Severity::Warning].total_duration.as_secs(), 140);
    router.stop().await;

    let router = run(builder()).await;
    let mute = Mute::new("work", MuteMatcher::new().with_kind(LEVEL), world.now(), world.now() + TimeDelta::hours(1));
    router.handle.mute(mute.with_author("ben")).await.expect("saved");
    wait(10).await;
    router.publish(world.level("a", 0.97)).await;
    wait(10).await;
    router.handle.acknowledge(episode, Acknowledgement::new("ben", world.now())).await.expect("saved");
    wait(10).await;
    router.handle.unacknowledge(episode, "carl").await.expect("saved");
    wait(10).await;
    router.handle.unmute("work").await.expect("saved");
    wait(10).await;
    router.publish(world.level("a", 0.1)).await;

    let records = router.handle.records().expect("the router runs");
    let issue = records.issue(episode).await.expect("memory does not fail").expect("a known episode");
    let stories = records.stories(&[issue], &[]).await.expect("memory does not fail");
    let lines: Vec<_> = stories[0].iter().map(|step| format!("{} {step}", (step.at - start).num_seconds())).collect();
    let expected = [
        "0 The issue opened.",
        "0 Notified chat",
        "100 Reminded chat",
        "130 Escalated to pager",
        "140 Acknowledged by anna",
        "150 Muted by ben",
        "160 The acknowledgement ended: the severity has risen",
        "170 Acknowledged by ben",
        "180 Acknowledgement taken back by carl",
        "190 The mute ended",
        "190 Notified chat",
        "190 Notified pager",
        "200 The issue was resolved.",
    ];
    assert_eq!(lines, expected);
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    assert!(snapshot.times_to_acknowledge.values().all(|times| times.count == 0), "only the first one counts");
    assert_eq!(snapshot.times_to_resolve.values().map(|times| times.total_duration.as_secs()).sum::<u64>(), 200);
}
