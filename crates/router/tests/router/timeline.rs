use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{
    Acknowledgement, ClusterViews, Detail, EpisodeId, IssueEvent, IssueKey, LogRecord, Member, MemberRole, NodeView,
    Notification, Resource, Sample, Severity, Signal, View,
};
use tidegate_router::{Mute, MuteMatcher, Records};
use tidegate_store::{Change, Space, StateStore};

use crate::world::{LEVEL, World, resource, run, wait};

/// Returns a round of gossip. Each member is a name, an address and an instance; the first is the leader.
fn gossip(world: &World, members: &[[&str; 3]]) -> Signal {
    let member = |(index, [node, address, instance]): (usize, &[&str; 3])| {
        let detail = |name: &str, value: &str| Detail { name: name.into(), value: value.into() };
        Member {
            node: (*node).into(),
            state: "any".into(),
            role: if index == 0 { MemberRole::Leader } else { MemberRole::Follower },
            alive: true,
            read_only: false,
            written: None,
            details: vec![detail("address", address), detail("instance", instance)],
        }
    };
    let view = View { digest: 0, own: None, seeds: 0, members: members.iter().enumerate().map(member).collect() };
    let nodes = vec![NodeView { node: "a".into(), view: Ok(view) }];
    Signal::Views(ClusterViews {
        resource: Resource::new().with_cluster("orders"),
        at: world.now(),
        expected: None,
        nodes,
    })
}

async fn lines(world: &World, start: DateTime<Utc>) -> Vec<String> {
    let entries = Records::new(world.state.clone()).timeline("orders", &[]).await.expect("memory does not fail");
    let lines = entries.into_iter().map(|entry| {
        let subject = entry.name.map_or(entry.summary, |name| name.to_string());
        let details = entry.details.map(|details| format!(" ({details})")).unwrap_or_default();
        format!("{} {:?} {subject}{details}", (entry.at - start).num_seconds(), entry.kind)
    });
    lines.collect()
}

#[tokio::test(start_paused = true)]
async fn restarts_and_new_leaders_are_found_once_also_across_a_restart() {
    let world = World::new();
    let start = world.now();
    let router = run(world.router()).await;
    for members in [
        [["10.0.0.1", "10.0.0.1", "a1"], ["b", "10.0.0.2", "b1"]],
        // The leader has only got its name.
        [["a", "10.0.0.1", "a1"], ["b", "10.0.0.2", "b1"]],
        [["b", "10.0.0.2", "b1"], ["a", "10.0.0.1", "a2"]],
        // An outdated view.
        [["b", "10.0.0.2", "b1"], ["a", "10.0.0.1", "a1"]],
    ] {
        router.signal(gossip(&world, &members)).await;
        wait(10).await;
    }
    router.stop().await;

    let router = run(world.router()).await;
    router.signal(gossip(&world, &[["b", "10.0.0.2", "b2"], ["a", "10.0.0.1", "a2"]])).await;
    router.stop().await;
    let expected = [
        "20 Restarted a has restarted",
        "20 LeaderChanged b has replaced a as the leader",
        "40 Restarted b has restarted (Noticed after a gap in the monitoring; it may have happened earlier.)",
    ];
    assert_eq!(lines(&world, start).await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_keeps_the_last_changes_in_one_record() {
    let world = World::new();
    let start = world.now();
    let router = run(world.router()).await;
    for instance in 0..250 {
        router.signal(gossip(&world, &[["a", "1", "a1"], ["b", "2", &instance.to_string()]])).await;
    }
    router.stop().await;
    let lines = lines(&world, start).await;
    assert_eq!(lines.len(), 200);
    assert!(lines.iter().all(|line| line.ends_with("b has restarted")), "{lines:?}");
    assert_eq!(world.records(Space::Catalog).iter().filter(|key| key.starts_with("timeline/")).count(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_timeline_has_the_issues_responses_mutes_and_notifications_of_its_cluster() {
    let world = World::new();
    let start = world.now();
    let router = run(world.router()).await;
    router.publish(world.level("a", 0.9)).await;
    let episode = router.handle.snapshot().await.expect("the router runs").issues[0].episode;
    let other = Resource::new().with_cluster("billing").with_node("orders");
    router.publish(Sample::new(LEVEL, other.clone(), 0.9, "1", world.now()).expect("finite").into()).await;
    router.publish(LogRecord::new(resource("a"), "not in the timeline", world.now()).into()).await;
    wait(10).await;
    for (id, resource) in [("here", resource("a")), ("there", other)] {
        router.publish(Notification::new(id, id, "Deployed.", world.now()).with_resource(resource).into()).await;
    }
    router.handle.acknowledge(episode, Acknowledgement::new("anna", world.now())).await.expect("saved");
    for kind in [LEVEL, "unrelated"] {
        let mute = Mute::new(kind, MuteMatcher::new().with_kind(kind), world.now(), world.now() + TimeDelta::hours(1));
        router.handle.mute(mute).await.expect("saved");
    }
    wait(10).await;
    router.handle.unmute_as(LEVEL, "ben").await.expect("saved");
    router.handle.unmute("unrelated").await.expect("saved");
    wait(10).await;
    router.publish(world.level("a", 0.1)).await;
    router.stop().await;

    let found = lines(&world, start).await;
    let kinds: Vec<String> = found.iter().map(|line| line.split(' ').take(2).collect::<Vec<_>>().join(" ")).collect();
    assert_eq!(kinds, ["0 Opened", "10 Notification", "10 Muted", "10 Acknowledged", "20 Unmuted", "30 Resolved"]);
    assert!(found[3].ends_with("(Acknowledged by anna)") && found[4].ends_with("(Ended by ben)"), "{found:?}");
}

#[tokio::test(start_paused = true)]
async fn updated_issue_of_an_earlier_version_has_an_opening_without_a_severity() {
    let world = World::new();
    let key = IssueKey::new("level", resource("a"));
    let opening =
        IssueEvent::new(key, EpisodeId::new(world.now(), [1; 10]), Severity::Critical, "It is full", world.now());
    let record = serde_json::to_string(&IssueEvent { sequence: 2, ..opening.clone() }).expect("JSON");
    world
        .state
        .save(&[Change::put(Space::Snapshot, format!("issue/{}", opening.episode), record)])
        .await
        .expect("saved");
    let entries = Records::new(world.state.clone()).timeline("orders", &[]).await.expect("readable");
    assert_eq!((entries[0].severity, &*entries[0].summary), (None, "level at node a of cluster orders"));
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_majority_is_no_new_leader() {
    let world = World::new();
    let start = world.now();
    let router = run(world.router()).await;
    router.signal(gossip(&world, &[["a", "1", "a1"], ["b", "2", "b1"]])).await;
    let Signal::Views(alone) = gossip(&world, &[["b", "2", "b1"]]) else { panic!("a round") };
    router.signal(Signal::Views(ClusterViews { expected: Some(3), ..alone })).await;
    router.stop().await;
    assert_eq!(lines(&world, start).await, [""; 0]);
}
