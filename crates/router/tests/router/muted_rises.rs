//! A mute of open issues ends for one whose severity rises.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_detect::IssueDetails;
use tidegate_event::{EpisodeId, Event, IssueKey, Severity};
use tidegate_router::{Mute, MuteMatcher, RouteSettings};

use crate::acknowledgements::with_settings;
use crate::mock_sink::MockSink;
use crate::world::{Running, World, integration, resource, run, wait};

async fn raise(router: &Running, node: &str, severity: Severity) -> EpisodeId {
    let key = IssueKey::new("full", resource(node));
    router.handle.raise(key.clone(), IssueDetails::new(severity, node)).await.expect("valid");
    wait(2).await;
    let issues = router.handle.snapshot().await.expect("the router runs").issues;
    issues.iter().find(|issue| issue.key == key).expect("it is open").episode
}

fn sent(sink: &MockSink) -> Vec<String> {
    let events = sink.calls().into_iter().flat_map(|call| call.batch).map(|delivery| delivery.event);
    let text = |event: &Event| match event {
        Event::Issue(issue) => format!("{} {}", issue.summary, issue.severity),
        other => panic!("{other:?}"),
    };
    events.map(|event| text(&event)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_rise_notifies_at_once_and_ends_the_mute_of_its_episode() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let settings = RouteSettings::new().with_group_interval(Duration::from_mins(5));
    let router = run(world.router().with_integration(with_settings("ops", &ops, settings))).await;
    let episode = raise(&router, "a", Severity::Warning).await;
    router.handle.mute_episode(episode, None, "anna").await.expect("saved");
    raise(&router, "a", Severity::Critical).await;
    assert_eq!(sent(&ops), ["a warning", "a critical"]);

    let snapshot = router.handle.snapshot().await.expect("the router runs");
    assert_eq!(snapshot.mutes, []);
    let stories = router.handle.records().expect("the router runs").stories(&snapshot.issues, &[]).await;
    let story: Vec<_> = stories.expect("memory does not fail")[0].iter().map(ToString::to_string).collect();
    for entry in ["Muted by anna", "The mute ended: the severity has risen"] {
        assert!(story.iter().any(|line| line == entry), "{story:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_other_episodes_stay_muted_and_a_fall_mutes_nothing_again() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_steady_issues(false).with_integration(integration("ops", &ops));
    let router = run(builder()).await;
    let (a, b) = (raise(&router, "a", Severity::Warning).await, raise(&router, "b", Severity::Error).await);
    let matcher = MuteMatcher::new().with_episodes([(a, Severity::Warning), (b, Severity::Error)]);
    router.handle.mute(Mute::new("m", matcher, world.now(), world.now() + TimeDelta::days(1))).await.expect("saved");
    raise(&router, "a", Severity::Error).await;
    router.crash().await;

    let router = run(builder()).await;
    for severity in [Severity::Warning, Severity::Error] {
        raise(&router, "a", severity).await;
        raise(&router, "b", severity).await;
    }
    assert_eq!(sent(&ops)[2..], ["a error", "a warning", "a error"]);
}

#[tokio::test(start_paused = true)]
async fn mutes_by_kind_and_those_of_earlier_versions_hold_a_rise() {
    for criteria in [r#""kind": "full""#, r#""episodes": ["EPISODE"]"#] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(integration("ops", &ops))).await;
        let episode = raise(&router, "a", Severity::Warning).await.to_string();
        let matcher = serde_json::from_str(&format!("{{{}}}", criteria.replace("EPISODE", &episode))).expect("valid");
        router
            .handle
            .mute(Mute::new("m", matcher, world.now(), world.now() + TimeDelta::days(1)))
            .await
            .expect("saved");
        raise(&router, "a", Severity::Critical).await;
        assert_eq!(sent(&ops), ["a warning"], "{criteria}");
    }
}
