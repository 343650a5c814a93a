//! Listeners: their connections, and the responses of people.

use std::time::Duration;

use tidegate_event::Notice;
use tidegate_router::{Integration, Policy, Route, RouteSettings, RouterErrorKind};
use tidegate_sink::{Reply, Response, ResponseAction, SinkErrorKind};
use tidegate_store::Space;
use tokio::sync::watch;

use crate::acknowledgements::lasting;
use crate::alerts::{alert, last, submit};
use crate::mock_listener::{Channel, Mode, Service};
use crate::mock_sink::{self, MockSink};
use crate::world::{Running, World, integration, issues_and_notifications, run, settle, skip, wait};

async fn acknowledged_by(router: &Running) -> Vec<String> {
    let issues = router.handle.snapshot().await.expect("the router runs").issues;
    issues.iter().filter_map(|issue| Some(issue.acknowledgement()?.author.clone())).collect()
}

async fn mutes(router: &Running) -> Vec<String> {
    let mutes = router.handle.snapshot().await.expect("the router runs").mutes;
    mutes.iter().map(|mute| format!("{} {}", mute.matcher, mute.describe())).collect()
}

fn saved(text: &str) -> Reply {
    Reply::Saved(text.to_owned())
}

fn with_settings(channel: &Channel, settings: RouteSettings) -> Integration {
    let subscription = issues_and_notifications().with_route(Route::default().with_settings(settings));
    let policy = Policy::new().with_update_interval(Duration::ZERO);
    Integration::new("ops", channel.clone(), subscription).with_policy(policy)
}

#[tokio::test(start_paused = true)]
async fn a_click_acknowledges_only_an_open_episode_of_its_destination_and_by_an_allowed_user() {
    let world = World::new();
    let service = Service::new(Mode::Works);
    let ops = Channel::new("ops", &service, "anna");
    let other = Channel::new("other", &service, "ben");
    let quiet = Integration::new("other", other.clone(), issues_and_notifications().with_clusters(["billing"]));
    let router = run(world.router().with_integration(integration("ops", &ops)).with_integration(quiet)).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let episode = ops.episode();
    for (destination, user, why) in [("other", "ben", "no longer open"), ("ops", "ben", "not on the list")] {
        let reply = service.click(destination, episode, ResponseAction::Acknowledge, user).await;
        assert!(matches!(&reply, Reply::Refused(text) if text.contains(why)), "{reply:?}");
    }
    assert_eq!(acknowledged_by(&router).await, [""; 0]);

    assert_eq!(ops.click(episode, ResponseAction::Acknowledge).await, saved("Acknowledged."));
    assert_eq!(ops.click(episode, ResponseAction::Acknowledge).await, saved("Already acknowledged by anna."));
    let alerts = service.open_alerts().await;
    let [alert] = alerts.as_slice() else { panic!("{alerts:?}") };
    assert_eq!(alert.episode, episode);
    assert!(alert.receipt.is_some());
    assert_eq!(alert.acknowledgement.as_ref().and_then(|given| given.origin.as_deref()), Some("ops"));
    assert!(matches!(ops.click(episode, ResponseAction::Unacknowledge).await, Reply::Saved(_)));
    assert_eq!(acknowledged_by(&router).await, [""; 0]);

    for value in [0.1, 0.9] {
        router.publish(world.level("a", value)).await;
        wait(1).await;
    }
    assert_ne!(ops.episode(), episode);
    for action in [ResponseAction::Acknowledge, ResponseAction::MuteUntilResolved] {
        assert!(matches!(ops.click(episode, action).await, Reply::Refused(_)));
    }
    assert_eq!(acknowledged_by(&router).await, [""; 0]);
    assert_eq!(mutes(&router).await, [""; 0]);
    assert_eq!(service.attempts(), 1, "both integrations share the connection");
}

#[tokio::test(start_paused = true)]
async fn a_click_on_a_continued_alert_applies_to_the_present_episode() {
    let world = World::new();
    let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
    let settings = RouteSettings::new().with_group_interval(Duration::from_mins(5));
    let router = run(world.router().with_integration(with_settings(&ops, settings))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let first = ops.episode();
    router.publish(world.level("a", 0.1)).await;
    assert!(matches!(ops.click(first, ResponseAction::Acknowledge).await, Reply::Refused(_)));
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    assert_eq!(ops.click(first, ResponseAction::Acknowledge).await, saved("Acknowledged."));
    assert_eq!(acknowledged_by(&router).await, ["anna"]);
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_ends_after_the_timeout_which_another_click_does_not_extend() {
    let world = World::new();
    let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
    let builder = world.router().with_acknowledgement_timeout(Duration::from_mins(1));
    let router = run(builder.with_integration(integration("ops", &ops))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    for seconds in [55, 10] {
        ops.click(ops.episode(), ResponseAction::Acknowledge).await;
        assert_eq!(acknowledged_by(&router).await, ["anna"]);
        wait(seconds).await;
    }
    assert_eq!(acknowledged_by(&router).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_response_that_cannot_be_saved_fails() {
    let world = World::new();
    let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let episode = ops.episode();
    world.state.fail_saves(true);
    for action in [ResponseAction::Acknowledge, ResponseAction::MuteUntilResolved] {
        assert!(matches!(ops.click(episode, action).await, Reply::Failed(_)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_failing_listener_is_an_issue_and_delays_no_alert() {
    for mode in [Mode::Refuses, Mode::Drops, Mode::Hangs, Mode::Panics] {
        let world = World::new();
        let service = Service::new(mode);
        let ops = Channel::new("ops", &service, "anna");
        let builder = || world.router().with_integration(integration("ops", &ops));
        let router = run(builder()).await;
        router.publish(world.level("a", 0.9)).await;
        settle().await;
        assert_eq!(ops.sink.accepted(), ["level a open"]);
        wait(110).await;
        assert_eq!(ops.sink.accepted().len(), 1);
        assert!(service.attempts() < 12, "it backs off");
        wait(20).await;
        assert_eq!(ops.sink.accepted()[1..], ["listener-unavailable ops open"]);
        assert_eq!(last(&ops.sink).cause.contains("the token is invalid"), mode == Mode::Refuses);
        router.crash().await;

        let router = run(builder()).await;
        wait(30).await;
        assert_eq!(router.open().await.len(), 2, "a restart is no recovery");
        service.mode.send_replace(Mode::Works);
        if mode == Mode::Hangs {
            router.handle.replace(integration("ops", &ops)).await.expect("it exists");
        }
        wait(80).await;
        assert_eq!(ops.sink.accepted().last().map(String::as_str), Some("listener-unavailable ops closed"));
    }
}

/// Starts a router whose integration `ops` has a failing listener. The integration `other` works.
async fn with_failing_listener(world: &World) -> (Running, Channel, MockSink) {
    let (ops, other) = (Channel::new("ops", &Service::new(Mode::Refuses), "anna"), MockSink::new("other"));
    let builder = world.router().with_integration(integration("ops", &ops));
    (run(builder.with_integration(integration("other", &other))).await, ops, other)
}

#[tokio::test(start_paused = true)]
async fn an_integration_gets_no_alert_about_an_outage_that_is_over() {
    for kind in [SinkErrorKind::Unreachable, SinkErrorKind::Unavailable] {
        for seconds in [110, 118, 125, 200, 330] {
            let (_router, ops, other) = with_failing_listener(&World::new()).await;
            ops.sink.always(mock_sink::Response::Fail(kind));
            wait(seconds).await;
            ops.sink.always(mock_sink::Response::Accept);
            ops.service.set_mode(Mode::Works);
            wait(200).await;

            let mut received = ops.sink.accepted();
            // The service may have applied the failed request, so it needs the close.
            received.retain(|line| !(kind.may_have_applied() && line == "listener-unavailable ops closed"));
            assert_eq!(received, [""; 0], "{kind:?} for {seconds} s");
            let is_reported = other.accepted().contains(&"listener-unavailable ops open".to_owned());
            assert_eq!(is_reported, seconds > 120, "{kind:?} for {seconds} s");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_integration_gets_the_alert_about_a_listener_that_fails_beyond_the_outage() {
    let (_router, ops, _) = with_failing_listener(&World::new()).await;
    ops.sink.always(mock_sink::Response::Fail(SinkErrorKind::Unreachable));
    wait(200).await;
    ops.sink.always(mock_sink::Response::Accept);
    wait(200).await;
    assert_eq!(ops.sink.accepted(), ["listener-unavailable ops open"]);
}

#[tokio::test(start_paused = true)]
async fn single_failures_hold_the_alert_about_a_listener_only_once() {
    let world = World::new();
    let (router, ops, _) = with_failing_listener(&world).await;
    for number in 0..4 {
        wait(70).await;
        ops.sink.next([mock_sink::Response::Fail(SinkErrorKind::Unavailable)]);
        router.publish(world.notification(&number.to_string(), 0)).await;
    }
    assert!(ops.sink.accepted().contains(&"listener-unavailable ops open".to_owned()), "{:?}", ops.sink.accepted());
}

#[tokio::test(start_paused = true)]
async fn a_restart_at_the_end_of_an_outage_sends_no_alert_about_it() {
    let world = World::new();
    let (router, ops, _) = with_failing_listener(&world).await;
    ops.sink.always(mock_sink::Response::Fail(SinkErrorKind::Unreachable));
    wait(200).await;
    router.crash().await;
    ops.sink.always(mock_sink::Response::Accept);
    ops.service.set_mode(Mode::Works);
    let _router = run(world.router().with_integration(integration("ops", &ops))).await;
    wait(200).await;
    assert!(!ops.sink.accepted().contains(&"listener-unavailable ops open".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn a_response_carries_its_note() {
    let (world, service) = (World::new(), Service::new(Mode::Works));
    let ops = Channel::new("ops", &service, "anna");
    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    router.publish(world.level("a", 0.9)).await;
    settle().await;
    let response = |action, note: &str| Response::new("ops".into(), ops.episode(), action, "anna").with_note(note);

    service.respond(response(ResponseAction::Acknowledge, &"on it ".repeat(200))).await;
    let note = last(&ops.sink).acknowledgement().expect("an acknowledgement").note.clone();
    assert!(note.starts_with("on it on it") && note.chars().count() <= 500, "{note}");

    service.respond(response(ResponseAction::MuteUntilResolved, "a new disk")).await;
    assert!(mutes(&router).await[0].ends_with("by anna: a new disk"));
}

#[tokio::test(start_paused = true)]
async fn listeners_follow_the_integrations() {
    let world = World::new();
    let service = Service::new(Mode::Works);
    let [a, b] = ["a", "b"].map(|name| Channel::new(name, &service, "anna"));
    let router = run(world.router()).await;
    for (name, channel) in [("a", &a), ("b", &b)] {
        router.handle.add(integration(name, channel)).await.expect("a new name");
        settle().await;
        assert_eq!(service.attempts(), 1);
    }
    router.handle.remove("a").await.expect("it exists");
    settle().await;
    assert!(service.is_connected() && service.attempts() == 2, "the other integration takes over");

    let refusing = Channel::new("b", &Service::new(Mode::Refuses), "anna");
    router.handle.replace(integration("b", &refusing)).await.expect("it exists");
    wait(130).await;
    assert!(!service.is_connected());
    assert_eq!(router.open().await, ["listener-unavailable b"]);
    router.handle.remove("b").await.expect("it exists");
    assert_eq!(router.open().await, [""; 0]);

    router.handle.add(integration("a", &a)).await.expect("a new name");
    settle().await;
    assert!(service.is_connected());
    router.stop().await;
    assert!(!service.is_connected());
}

#[tokio::test(start_paused = true)]
async fn a_mute_until_resolved_outlasts_a_restart_but_not_its_episode() {
    let world = World::new();
    let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
    let settings = RouteSettings::new().with_repeat_interval(Duration::from_mins(10));
    let builder = || world.router().with_integration(with_settings(&ops, settings.clone()));
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let episode = ops.episode();
    assert_eq!(ops.click(episode, ResponseAction::Mute(Duration::from_hours(1))).await, saved("Muted for 1 h."));
    skip(3_590).await;
    assert_eq!(ops.sink.accepted().len(), 1);
    wait(20).await;
    assert_eq!(ops.sink.accepted().len(), 2, "the reminders resume");

    assert_eq!(ops.click(episode, ResponseAction::MuteUntilResolved).await, saved("Muted until it is resolved."));
    router.crash().await;
    let router = run(builder()).await;
    skip(1_000).await;
    assert_eq!(mutes(&router).await, ["one episode of level on node a of cluster orders until resolved, by anna"]);
    router.handle.publish([world.level("a", 0.1), world.level("a", 0.9)]).await.expect("the router runs");
    wait(3).await;
    assert_eq!(ops.sink.accepted()[2..], ["level a closed", "level a open"]);
    assert_eq!(mutes(&router).await, [""; 0]);
    assert!(!world.records(Space::Catalog).iter().any(|name| name.starts_with("mute/")));
    let error = router.handle.mute_episode(episode, None, "anna").await.expect_err("it is resolved");
    assert_eq!(error.kind(), RouterErrorKind::NotFound);
}

#[tokio::test(start_paused = true)]
async fn the_mute_of_a_group_covers_the_members_of_that_moment() {
    let world = World::new();
    let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
    let settings = RouteSettings::new().with_group_by(["alertname"]).with_group_wait(Duration::from_secs(5));
    let router = run(world.router().with_integration(with_settings(&ops, settings))).await;
    submit(&router, &[&alert(&world, "Down", "a", ""), &alert(&world, "Down", "b", "")]).await;
    wait(6).await;
    let episode = ops.episode();
    for action in [ResponseAction::Mute(Duration::from_hours(1)), ResponseAction::MuteUntilResolved] {
        assert!(matches!(ops.click(episode, action).await, Reply::Saved(_)));
    }
    assert_eq!(mutes(&router).await, ["2 selected issues until resolved, by anna"]);
    submit(&router, &[&alert(&world, "Down", "c", "")]).await;
    wait(6).await;
    assert_eq!(ops.sink.accepted().len(), 2);
    assert_eq!(last(&ops.sink).key.group().map(|group| group.firing), Some(1));
    ops.click(episode, ResponseAction::MuteUntilResolved).await;
    assert_eq!(mutes(&router).await, ["3 selected issues until resolved, by anna"]);
}

#[tokio::test(start_paused = true)]
async fn a_click_does_not_cover_a_member_that_the_destination_lacks() {
    for action in [ResponseAction::Acknowledge, ResponseAction::MuteUntilResolved] {
        let world = World::new();
        let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
        let settings = RouteSettings::new().with_group_by(["alertname"]).with_group_interval(Duration::from_mins(5));
        let router = run(world.router().with_integration(with_settings(&ops, settings))).await;
        for node in ["a", "b"] {
            submit(&router, &[&lasting(&world, node)]).await;
        }
        assert!(matches!(ops.click(ops.episode(), action).await, Reply::Saved(_)));
        assert_eq!(acknowledged_by(&router).await.len() + mutes(&router).await.len(), 1);
        wait(300).await;
        let announced = last(&ops.sink);
        assert_eq!(announced.notice(), Some(Notice::NewAlert), "{action:?}");
        assert_eq!(announced.acknowledgement(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_click_does_not_mute_a_severity_that_the_destination_lacks() {
    let world = World::new();
    let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    ops.sink.always(crate::mock_sink::Response::Hang);
    router.publish(world.level("a", 0.99)).await;
    wait(1).await;
    let reply = ops.click(ops.episode(), ResponseAction::MuteUntilResolved).await;
    assert!(matches!(&reply, Reply::Refused(why) if why.contains("risen from warning to critical")), "{reply:?}");
    assert_eq!(mutes(&router).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_mute_ends_after_a_restart_if_its_episode_has_closed_just_before() {
    let world = World::new();
    let ops = Channel::new("ops", &Service::new(Mode::Works), "anna");
    let builder = || world.router().with_integration(integration("ops", &ops));
    let router = run(builder()).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    ops.click(ops.episode(), ResponseAction::MuteUntilResolved).await;
    router.publish(world.level("a", 0.1)).await;
    router.crash().await;
    let router = run(builder()).await;
    wait(2).await;
    assert_eq!(mutes(&router).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_links_to_the_page_of_its_episode() {
    let world = World::new();
    let ops = MockSink::new("ops");
    let router =
        run(world.router().with_integration(integration("ops", &ops)).with_external_url("https://t.example")).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let issue = last(&ops);
    assert_eq!(issue.url(), Some(&*format!("https://t.example/issues/{}", issue.episode)));
}

#[tokio::test(start_paused = true)]
async fn listener_is_connected_only_while_the_lease_is_valid() {
    let (world, service) = (World::new(), Service::new(Mode::Works));
    let (lease, leased) = watch::channel(crate::lease::for_seconds(8));
    let chat = integration("chat", &Channel::new("chat", &service, "ada"));
    let router = run(world.router().with_lease(leased).with_integration(chat)).await;
    assert!(service.is_connected());
    wait(9).await;
    assert!(!service.is_connected());
    wait(300).await;
    lease.send_replace(crate::lease::for_seconds(60));
    wait(30).await;
    assert!(service.is_connected());
    assert_eq!((service.attempts(), router.open().await), (2, Vec::new()));
}
