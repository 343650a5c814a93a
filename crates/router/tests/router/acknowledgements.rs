//! Acknowledgements of issues, groups and the digest, and the reminders that they stop.

use std::collections::HashSet;
use std::time::Duration;

use chrono::TimeDelta;
use tidegate_event::{Acknowledgement, EpisodeId, Event, Severity};
use tidegate_router::{Alert, Integration, Policy, Route, RouteSettings, RouterErrorKind};
use tidegate_sink::{Keeps, Profile, SinkErrorKind};
use tokio::time::Instant;

use crate::alerts::{alert, ending, last, submit};
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, run, skip, wait};

pub(crate) fn with_settings(name: &str, sink: &MockSink, settings: RouteSettings) -> Integration {
    Integration::new(
        name,
        sink.clone(),
        issues_and_notifications().with_route(Route::default().with_settings(settings)),
    )
}

fn reminding() -> RouteSettings {
    RouteSettings::new().with_repeat_interval(Duration::from_mins(10))
}

/// Returns an alert that fires for a day.
pub(crate) fn lasting(world: &World, node: &str) -> Alert {
    ending(world, &alert(world, "Down", node, "severity=warning"), 86_400)
}

/// Returns the accepted events, such as `3 open anna`: the minute, the state or notice, and who has acknowledged.
pub(crate) fn timeline(sink: &MockSink, start: Instant) -> Vec<String> {
    let mut lines = Vec::new();
    for call in sink.calls().iter().filter(|call| call.accepted) {
        for delivery in &call.batch {
            let Event::Issue(issue) = &*delivery.event else { continue };
            let minute = (call.at - start).as_secs() / 60;
            let state = if issue.is_closed() { "closed" } else { issue.notice().map_or("open", |why| why.as_str()) };
            let author = issue.acknowledgement().map_or("", |given| &given.author);
            lines.push(format!("{minute} {state} {author}").trim_end().to_owned());
        }
    }
    lines
}

pub(crate) async fn acknowledge(world: &World, router: &Running, episode: EpisodeId) {
    router.handle.acknowledge(episode, Acknowledgement::new("anna", world.now())).await.expect("saved");
    wait(1).await;
}

/// Returns who has acknowledged each open issue and group.
async fn authors(router: &Running) -> Vec<Option<String>> {
    let issues = router.handle.snapshot().await.expect("the router runs").issues;
    issues.iter().map(|issue| issue.acknowledgement().map(|given| given.author.clone())).collect()
}

#[tokio::test(start_paused = true)]
async fn acknowledgement_stops_reminders_through_a_crash_until_it_is_taken_back() {
    for settings in [reminding(), reminding().with_group_by(["alertname"])] {
        let (world, start) = (World::new(), Instant::now());
        let (chat, mail) = (MockSink::new("chat"), MockSink::with(Profile::new("mail").without_edits()));
        let builder = || {
            let builder = world.router().with_integration(with_settings("chat", &chat, settings.clone()));
            builder.with_integration(with_settings("mail", &mail, settings.clone()))
        };
        let router = run(builder()).await;
        submit(&router, &[&lasting(&world, "a")]).await;
        skip(660).await;
        let episode = last(&chat).episode;
        acknowledge(&world, &router, episode).await;
        acknowledge(&world, &router, episode).await;
        router.crash().await;
        let router = run(builder()).await;
        wait(240).await;
        router.handle.unacknowledge(episode, "ben").await.expect("saved");
        wait(1).await;
        assert!(authors(&router).await.iter().all(Option::is_none));
        wait(360).await;
        acknowledge(&world, &router, episode).await;
        skip(3_600).await;
        let expected = ["0 open", "10 reminder", "11 open anna", "15 reminder", "21 open anna"];
        assert_eq!(timeline(&chat, start), expected);
        assert_eq!(timeline(&mail, start), expected);
        let ids: HashSet<_> = chat.calls().iter().map(|call| call.batch[0].id).collect();
        assert_eq!(ids.len(), 5);
    }
}

#[tokio::test(start_paused = true)]
async fn acknowledgement_survives_an_update_but_no_rise_and_no_close() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(integration("chat", &chat))).await;
    let level = async |value| {
        router.publish(world.level("a", value)).await;
        skip(700).await;
        last(&chat)
    };
    let episode = level(0.85).await.episode;
    acknowledge(&world, &router, episode).await;
    let updated = level(0.9).await;
    assert_eq!(updated.cause, "Level 0.9.");
    assert!(updated.acknowledgement().is_some());
    let risen = level(0.99).await;
    assert_eq!((risen.severity, risen.acknowledgement()), (Severity::Critical, None));
    acknowledge(&world, &router, episode).await;
    assert!(level(0.1).await.is_closed());
    assert_eq!(level(0.9).await.acknowledgement(), None);
    let late = router.handle.acknowledge(episode, Acknowledgement::new("anna", world.now())).await;
    assert_eq!(late.expect_err("an old episode").kind(), RouterErrorKind::NotFound);
}

#[tokio::test(start_paused = true)]
async fn acknowledgement_expires_after_a_restart() {
    let (world, chat, start) = (World::new(), MockSink::new("chat"), Instant::now());
    let builder = || world.router().with_integration(with_settings("chat", &chat, reminding()));
    let router = run(builder()).await;
    submit(&router, &[&lasting(&world, "a")]).await;
    let given = Acknowledgement::new("anna", world.now()).with_until(world.now() + TimeDelta::minutes(25));
    router.handle.acknowledge(last(&chat).episode, given).await.expect("saved");
    router.stop().await;
    let _router = run(builder()).await;
    wait(2_200).await;
    assert_eq!(timeline(&chat, start), ["0 open", "0 open anna", "25 reminder", "35 reminder"]);
}

#[tokio::test(start_paused = true)]
async fn first_acknowledgement_stays_unless_a_note_is_added_and_invalid_ones_are_refused() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(integration("chat", &chat))).await;
    submit(&router, &[&lasting(&world, "a")]).await;
    let episode = last(&chat).episode;
    let by = |author| Acknowledgement::new(author, world.now());
    for invalid in [by(" "), by("anna").with_until(world.now())] {
        let error = router.handle.acknowledge(episode, invalid).await.expect_err("invalid");
        assert_eq!(error.kind(), RouterErrorKind::InvalidAcknowledgement);
    }
    let pager = by("pager").with_origin("pager").with_until(world.now() + TimeDelta::hours(1));
    for given in [by("anna"), by("ben"), pager, by("eva").with_note(format!("a\n{}", "b".repeat(600)))] {
        router.handle.acknowledge(episode, given).await.expect("saved");
        wait(1).await;
    }
    assert_eq!(chat.calls().len(), 3);
    let given = last(&chat).acknowledgement().cloned().expect("acknowledged");
    assert!(given.author == "eva" && given.note.starts_with("a b") && given.note.chars().count() <= 500);
}

#[tokio::test(start_paused = true)]
async fn new_member_of_an_acknowledged_group_notifies_and_is_reminded_of() {
    let (world, chat, start) = (World::new(), MockSink::new("chat"), Instant::now());
    let settings = reminding().with_group_by(["alertname"]).with_group_interval(Duration::from_mins(5));
    let router = run(world.router().with_integration(with_settings("chat", &chat, settings))).await;
    submit(&router, &[&lasting(&world, "a"), &lasting(&world, "b")]).await;
    acknowledge(&world, &router, last(&chat).episode).await;
    wait(60).await;
    let third = lasting(&world, "c");
    submit(&router, &[&third]).await;
    assert_eq!(authors(&router).await.iter().flatten().count(), 2);
    skip(660).await;
    submit(&router, &[&ending(&world, &third, 0)]).await;
    skip(3_600).await;
    assert_eq!(timeline(&chat, start), ["0 open", "0 open anna", "1 new_alert", "11 reminder", "12 open anna"]);
}

#[tokio::test(start_paused = true)]
async fn acknowledgement_does_not_hide_a_member_that_waits_for_its_message() {
    let (world, chat, start) = (World::new(), MockSink::new("chat"), Instant::now());
    let settings = RouteSettings::new().with_group_by(["alertname"]).with_group_interval(Duration::from_mins(5));
    let router = run(world.router().with_integration(with_settings("chat", &chat, settings))).await;
    submit(&router, &[&lasting(&world, "a")]).await;
    submit(&router, &[&lasting(&world, "b")]).await;
    acknowledge(&world, &router, last(&chat).episode).await;
    assert_eq!(timeline(&chat, start), ["0 open", "0 new_alert anna"]);
}

#[tokio::test(start_paused = true)]
async fn digest_is_acknowledged_with_its_members() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let limited = integration("chat", &chat).with_policy(Policy::new().with_new_issues_per_minute(1));
    let router = run(world.router().with_integration(limited)).await;
    router.handle.publish(["a", "b", "c"].map(|node| world.level(node, 0.9))).await.expect("the router runs");
    wait(5).await;
    acknowledge(&world, &router, last(&chat).episode).await;
    assert!(last(&chat).summary == "2 more issues are open" && last(&chat).acknowledgement().is_some());
    assert_eq!(authors(&router).await.iter().flatten().count(), 3);
    router.publish(world.level("d", 0.9)).await;
    wait(5).await;
    assert!(last(&chat).notice().is_some() && last(&chat).acknowledgement().is_none());
}

#[tokio::test(start_paused = true)]
async fn issue_that_returns_loses_its_acknowledgement_and_keeps_its_button() {
    let (world, chat, start) = (World::new(), MockSink::new("chat"), Instant::now());
    let settings = RouteSettings::new().with_group_interval(Duration::from_mins(5));
    let router = run(world.router().with_integration(with_settings("chat", &chat, settings))).await;
    let first = lasting(&world, "a");
    submit(&router, &[&first]).await;
    let episode = last(&chat).episode;
    acknowledge(&world, &router, episode).await;
    submit(&router, &[&ending(&world, &first, 0)]).await;
    wait(60).await;
    submit(&router, &[&lasting(&world, "a")]).await;
    acknowledge(&world, &router, episode).await;
    assert_eq!(timeline(&chat, start), ["0 open", "0 open anna", "1 reminder", "1 open anna"]);
}

#[tokio::test(start_paused = true)]
async fn rejected_acknowledgement_is_not_repeated_for_ever() {
    for settings in [reminding(), reminding().with_group_by(["alertname"])] {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let builder = || world.router().with_integration(with_settings("chat", &chat, settings.clone()));
        let router = run(builder()).await;
        submit(&router, &[&lasting(&world, "a")]).await;
        chat.always(Response::Reject);
        acknowledge(&world, &router, last(&chat).episode).await;
        router.stop().await;
        let router = run(builder()).await;
        wait(3_600).await;
        assert!(chat.calls().len() < 140, "two requests a minute");
        chat.always(Response::RejectIf(|event| matches!(event, Event::Issue(_))));
        router.publish(world.notification("n", 0)).await;
        wait(1).await;
        let calls = chat.calls().len();
        skip(3_600).await;
        assert_eq!(chat.calls().len(), calls);
    }
}

#[tokio::test(start_paused = true)]
async fn acknowledgement_that_cannot_be_saved_is_refused_and_never_sent() {
    for hangs in [false, true] {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let router = run(world.router().with_integration(integration("chat", &chat))).await;
        submit(&router, &[&lasting(&world, "a")]).await;
        let first = last(&chat).episode;
        acknowledge(&world, &router, first).await;
        submit(&router, &[&lasting(&world, "b")]).await;
        let second = last(&chat).episode;
        if hangs {
            world.state.block();
        } else {
            world.state.fail_saves(true);
        }
        let give = || router.handle.acknowledge(second, Acknowledgement::new("ben", world.now()));
        let results = tokio::join!(give(), give(), router.handle.unacknowledge(first, "ben"));
        for result in <[_; 3]>::from(results) {
            assert_eq!(result.expect_err("not saved").kind(), RouterErrorKind::Store);
        }
        world.state.unblock();
        world.state.fail_saves(false);
        skip(3_600).await;
        assert!(timeline(&chat, Instant::now()).iter().all(|line| !line.ends_with("ben")));
        router.crash().await;
        assert_eq!(authors(&run(world.router()).await).await, [Some("anna".to_owned()), None]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_pager_pages_again_if_the_receipt_of_an_ended_acknowledgement_was_lost_in_a_crash() {
    for settings in [RouteSettings::new(), RouteSettings::new().with_group_by(["alertname"])] {
        let world = World::new();
        let start = Instant::now();
        let pager = MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts));
        let builder = || world.router().with_integration(with_settings("pager", &pager, settings.clone()));
        let router = run(builder()).await;
        submit(&router, &[&lasting(&world, "a")]).await;
        wait(60).await;
        pager.next([Response::Hang]);
        let given = Acknowledgement::new("anna", world.now()).with_until(world.now() + TimeDelta::minutes(1));
        router.handle.acknowledge(last(&pager).episode, given).await.expect("saved");
        wait(1).await;
        router.crash().await;
        wait(120).await;
        pager.next([Response::Fail(SinkErrorKind::Unavailable)]);
        let _router = run(builder()).await;
        skip(600).await;
        assert_eq!(timeline(&pager, start), ["0 open", "3 acknowledgement_ended"]);
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_acknowledgement_is_sent_once_more_after_a_restart() {
    for settings in [reminding(), reminding().with_group_by(["alertname"])] {
        let (world, chat, start) = (World::new(), MockSink::new("chat"), Instant::now());
        let builder = || world.router().with_integration(with_settings("chat", &chat, settings.clone()));
        let router = run(builder()).await;
        submit(&router, &[&lasting(&world, "a")]).await;
        wait(60).await;
        chat.next([Response::Reject]);
        acknowledge(&world, &router, last(&chat).episode).await;
        router.stop().await;

        let _router = run(builder()).await;
        skip(3_600).await;
        assert_eq!(timeline(&chat, start), ["0 open", "1 open anna"]);
    }
}
