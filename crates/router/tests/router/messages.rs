//! The texts of an open alert stay true, and one crash is one alert.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use tidegate_detect::{ClusterConsensus, Detector, IssueDetails, NodeFatal};
use tidegate_event::{
    ClusterState, ClusterViews, EventLoss, Fields, IssueKey, LogLevel, LogRecord, MemberRole, NodeState, NodeView,
    Presence, Resource, Severity, View, ViewError, ViewErrorKind,
};
use tidegate_router::{
    Integration, Mute, MuteMatcher, Recipients, Records, Route, RouteSettings, Subscription, TimelineKind,
};
use tidegate_sink::{Keeps, Profile};
use tokio::time::Instant;

use crate::acknowledgements::{acknowledge, timeline, with_settings};
use crate::alerts::last;
use crate::mock_sink::MockSink;
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, skip, wait};

const NODES: [&str; 4] = ["db-1.db.prod.svc:2113", "db-2.db.prod.svc:2113", "vm:1", "vm:2"];

fn node_fatal() -> impl Detector {
    NodeFatal::builder().build().expect("the defaults")
}

fn by_kind() -> Subscription {
    let settings = RouteSettings::new().with_group_by(["alertname"]).with_own_issues(true);
    issues_and_notifications().with_route(Route::default().with_settings(settings))
}

/// Publishes a gossip round, in which the last node may lead without a majority.
async fn gossip(world: &World, router: &Running, has_lone_leader: bool) {
    let mut state = ClusterState::default();
    state.nodes = NODES.map(|name| NodeState::new(name.into())).into();
    state.leaders = vec![state.nodes[3].member.clone()];
    state.lone_leader = has_lone_leader.then(|| NODES[3].into());
    publish(world, router, state).await;
}

async fn publish(world: &World, router: &Running, state: ClusterState) {
    let view = |node: &NodeState| {
        let response = (node.presence == Presence::Up).then(|| Ok(View::new(node.name.clone(), [])));
        Some(NodeView { node: node.name.clone(), view: node.error.clone().map(Err).or(response)? })
    };
    let views = ClusterViews {
        resource: Resource::new().with_cluster("orders"),
        at: world.now(),
        expected: None,
        nodes: state.nodes.iter().filter_map(view).collect(),
    };
    router.handle.publish(Arc::new(state).into_signals(views)).await.expect("it runs");
    wait(1).await;
}

async fn crash(world: &World, router: &Running, log: &str) {
    let line = LogRecord::new(resource(log), "Host terminated unexpectedly.", world.now()).with_level(LogLevel::Fatal);
    router.publish(line.with_fields(Fields::from_iter([("ProcessId", 7)])).into()).await;
    wait(1).await;
}

async fn report_down(router: &Running, node: &str) {
    let key = IssueKey::new("cluster-consensus", resource(node));
    router.handle.raise(key, IssueDetails::new(Severity::Error, "Down")).await.expect("a free kind");
    wait(5).await;
}

#[tokio::test(start_paused = true)]
async fn advice_follows_the_cluster_at_once_and_silently_with_a_restart_at_any_point() {
    let rounds = [false, true, true, false, false];
    for restart in 0..=rounds.len() {
        let (world, start) = (World::new(), Instant::now());
        let chat = MockSink::with(Profile::new("chat").with_update_interval(Duration::from_hours(1)));
        let builder = || world.router().with_detector(node_fatal()).with_integration(integration("chat", &chat));
        let mut router = run(builder()).await;
        gossip(&world, &router, false).await;
        crash(&world, &router, NODES[0]).await;
        let (usual, mut shown) = (last(&chat).remedy, false);
        for (index, has_lone_leader) in rounds.into_iter().enumerate() {
            if index == restart {
                router.stop().await;
                router = run(builder()).await;
                // The detector repeats its texts before the first round.
                router.publish(world.line("Started.")).await;
                wait(1).await;
                assert_eq!(last(&chat).remedy != usual, shown, "restart before round {restart}");
            }
            gossip(&world, &router, has_lone_leader).await;
            shown = has_lone_leader;
            let remedy = last(&chat).remedy;
            assert!(
                if shown { remedy.starts_with("Start or restart no node") } else { remedy == usual },
                "{restart}: {remedy}"
            );
        }
        assert_eq!(timeline(&chat, start), ["0 open"; 3]);
    }
}

#[tokio::test(start_paused = true)]
async fn leader_line_reaches_no_pager_with_a_restart_at_any_point() {
    let rounds = [true, false, true, false];
    for restart in 0..=rounds.len() {
        let world = World::new();
        let sink = |name, keeps| {
            MockSink::with(Profile::new(name).with_keeps(keeps).with_update_interval(Duration::from_secs(30)))
        };
        let (chat, pager, group) =
            (sink("chat", Keeps::Messages), sink("pager", Keeps::Alerts), sink("group", Keeps::Alerts));

        let builder = || {
            let router = world.router().with_detector(node_fatal()).with_integration(integration("chat", &chat));
            let router = router.with_integration(integration("pager", &pager));
            router.with_integration(Integration::new("group", group.clone(), by_kind()))
        };
        let mut router = run(builder()).await;
        crash(&world, &router, NODES[0]).await;
        for (index, has_leader) in rounds.into_iter().enumerate() {
            if index == restart {
                router.crash().await;
                router = run(builder()).await;
            }
            let mut state = ClusterState::default();
            state.nodes = NODES.map(|name| NodeState::new(name.into())).into();
            state.leaders.extend(has_leader.then(|| state.nodes[3].member.clone()));
            state.nodes[3].presence = Presence::Up;
            publish(&world, &router, state).await;
            assert_eq!(last(&chat).summary.ends_with("the cluster has a leader"), has_leader, "restart {restart}");
            wait(60).await;
        }
        assert_eq!([&pager, &group].map(|sink| sink.calls().len()), [1, 1], "restart {restart}");

        // Another change is still an edit.
        crash(&world, &router, NODES[0]).await;
        wait(301).await;
        assert_ne!(pager.calls().len(), 1);
        assert!(last(&chat).summary.ends_with("no leader") && !last(&pager).summary.contains("leader"));
        assert!(
            [&pager, &group].iter().all(|sink| last(sink).cause.starts_with(&last(&chat).cause)),
            "restart {restart}"
        );
    }
}

/// Publishes a gossip round with a leader, in which the first node follows or is down, and waits for the next one.
async fn first_node_round(world: &World, router: &Running, is_member: bool) {
    let mut state = ClusterState::default();
    state.nodes = NODES.map(|name| NodeState::new(name.into())).into();
    state.leaders.push(state.nodes[3].member.clone());
    state.nodes[3].presence = Presence::Up;
    if is_member {
        (state.nodes[0].presence, state.nodes[0].role) = (Presence::Up, Some(MemberRole::Follower));
    }
    publish(world, router, state).await;
    wait(30).await;
}

#[tokio::test(start_paused = true)]
async fn group_of_a_pager_has_no_comeback_to_correct() {
    let world = World::new();
    let profile = Profile::new("pager").with_keeps(Keeps::Alerts).with_update_interval(Duration::from_mins(15));
    let pager = MockSink::with(profile);
    let grouped = Integration::new("pager", pager.clone(), by_kind());
    let router = run(world.router().with_detector(node_fatal()).with_integration(grouped)).await;
    crash(&world, &router, NODES[0]).await;
    for is_member in [false, true, true] {
        first_node_round(&world, &router, is_member).await;
    }
    acknowledge(&world, &router, last(&pager).episode).await;
    wait(1).await;
    assert_eq!(pager.calls().len(), 2);
    crash(&world, &router, NODES[0]).await;
    wait(60).await;
    assert_eq!(pager.calls().len(), 2, "an edit would reopen an incident that was resolved by hand");
}

#[tokio::test(start_paused = true)]
async fn pager_keeps_the_remedy_of_the_crash_and_so_needs_no_edit_after_a_relapse() {
    let both = [true, false];
    let cases = both.into_iter().flat_map(|a| both.into_iter().flat_map(move |b| both.map(|c| (a, b, c))));
    for (has_stopped, is_acknowledged, logs_again) in cases {
        let world = World::new();
        let profile = Profile::new("pager").with_keeps(Keeps::Alerts).with_update_interval(Duration::from_mins(15));
        let pager = MockSink::with(profile);
        let router =
            run(world.router().with_detector(node_fatal()).with_integration(integration("pager", &pager))).await;
        let round = async |is_member| first_node_round(&world, &router, is_member).await;
        crash(&world, &router, NODES[0]).await;
        for is_member in [false, true, true] {
            round(is_member).await;
        }
        if has_stopped {
            round(false).await;
        }
        let first = last(&pager);
        if is_acknowledged {
            acknowledge(&world, &router, last(&pager).episode).await;
            wait(1).await;
            assert_eq!(last(&pager).summary, first.summary, "a pager would keep a remark that has become false");
        }
        if logs_again {
            crash(&world, &router, NODES[0]).await;
        } else {
            round(false).await;
        }
        let case = format!("{has_stopped} {is_acknowledged} {logs_again}");
        assert_eq!((last(&pager).cause, last(&pager).remedy), (first.cause, first.remedy), "{case}");
        assert_eq!(pager.calls().len(), 1 + usize::from(is_acknowledged), "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn crash_notifies_once_under_each_name_of_its_log_but_never_hides_a_neighbour() {
    let of_first = [NODES[0], "db-1.db.prod.svc", "db-1", "prod/db-1"].map(|log| (log, NODES[0], 1));
    let others = [("db-2", NODES[0], 2), ("vm:1", "vm:2", 2), ("vm", "vm:2", 2)];
    for (log, node, alerts) in of_first.into_iter().chain(others) {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let router = run(world.router().with_detector(node_fatal()).with_integration(integration("chat", &chat))).await;
        gossip(&world, &router, false).await;
        crash(&world, &router, log).await;
        report_down(&router, node).await;
        assert_eq!(chat.accepted().len(), alerts, "log {log}, node {node}");
    }
}

#[tokio::test(start_paused = true)]
async fn timeline_has_the_opening_as_it_was_and_each_rise() {
    let world = World::new();
    for level in [0.9, 0.99, 0.9, 0.99, 0.1] {
        let router = run(world.router().with_steady_issues(false)).await;
        router.publish(world.level("a", level)).await;
        wait(10).await;
        router.stop().await;
    }
    let entries = Records::new(world.state.clone()).timeline("orders", &[]).await.expect("readable");
    let course: Vec<_> = entries.iter().filter_map(|entry| Some((entry.kind, entry.severity?))).collect();
    let rise = (TimelineKind::SeverityRose, Severity::Critical);
    assert_eq!(
        course,
        [(TimelineKind::Opened, Severity::Warning), rise, rise, (TimelineKind::Resolved, Severity::Critical)]
    );
}

#[tokio::test(start_paused = true)]
async fn predicted_escalation_allows_for_a_planned_mute_and_for_the_alert_of_the_same_incident() {
    let (world, pager, start) = (World::new(), MockSink::new("pager"), Instant::now());
    let step = with_settings("pager", &pager, RouteSettings::new().with_escalate_after(Duration::from_mins(15)));
    let router = run(world.router().with_detector(node_fatal()).with_integration(step)).await;
    let minute = {
        let now = world.now();
        move |minutes| now + TimeDelta::minutes(minutes)
    };
    let matcher = MuteMatcher::new().with_kind("level");
    router.handle.mute(Mute::new("m", matcher, minute(10), minute(30))).await.expect("valid");
    router.publish(world.level("a", 0.9)).await;
    crash(&world, &router, NODES[0]).await;
    report_down(&router, NODES[0]).await;

    let (snapshot, integrations) =
        (router.handle.snapshot().await.expect("it runs"), router.handle.integrations().await.expect("it runs"));
    let (holds, deliveries) = (snapshot.holds(world.now()), router.handle.deliveries().await.expect("it runs"));
    let recipients = Recipients::new(&integrations, &holds).with_open(&snapshot.issues, &deliveries);
    let predicted = |issue| recipients.of_open(&[issue]).standings[0].at.map(|at| (at - minute(0)).num_minutes());
    assert_eq!(snapshot.issues.iter().map(predicted).collect::<Vec<_>>(), [None, Some(45), Some(15)]);
    skip(880).await;
    wait(40).await;
    skip(2_700).await;
    assert_eq!(timeline(&pager, start), ["15 open", "45 open"]);
}

#[tokio::test(start_paused = true)]
async fn outage_is_edited_at_once_when_the_last_copy_starts() {
    let world = World::new();
    let chat = MockSink::with(Profile::new("chat").with_update_interval(Duration::from_hours(1)));
    let detector = ClusterConsensus::availability().with_open_rounds(1).build().expect("valid settings");
    let router = run(world.router().with_detector(detector).with_integration(integration("chat", &chat))).await;
    let mut state = ClusterState::default();
    state.nodes = NODES.map(|name| NodeState::new(name.into())).into();
    state.nodes[0].presence = Presence::Dead;
    state.nodes[0].error = Some(ViewError { kind: ViewErrorKind::Refused, message: "refused".to_owned() });
    state.losses.push(EventLoss::default());
    state.losses[0].copies.push(NODES[0].into());
    publish(&world, &router, state.clone()).await;
    wait(5).await;
    assert!(last(&chat).remedy.starts_with("Disable the automatic restart"), "{}", last(&chat).remedy);

    state.nodes[0].presence = Presence::Up;
    publish(&world, &router, state).await;
    assert!(last(&chat).remedy.starts_with("Start or restart no node yet."), "{}", last(&chat).remedy);
}
