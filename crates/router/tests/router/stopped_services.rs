//! Subscriptions with the same group name that stall together notify once.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use chrono::TimeDelta;
use tidegate_detect::Stalled;
use tidegate_event::{Acknowledgement, Event, IssueEvent, Labels, Resource, Sample};
use tidegate_router::{
    HoldReason, Integration, MuteMatcher, MuteSchedule, MuteWindow, Overrides, Route, RouteSettings, Selector,
};

use crate::alerts::{last, matchers};
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, skip, wait};

/// The group, the stream, and the minutes without a consumer.
type Outage = (&'static str, &'static str, Range<u32>);

async fn start(world: &World, integrations: impl IntoIterator<Item = Integration>) -> Running {
    let builder = world.router().with_detector(Stalled::subscription().build().expect("valid"));
    run(integrations.into_iter().fold(builder, tidegate_router::RouterBuilder::with_integration)).await
}

async fn play(world: &World, router: &Running, minutes: Range<u32>, outages: &[Outage]) {
    for round in minutes.start * 4..minutes.end * 4 {
        for (group, stream, outage) in outages {
            let is_down = outage.contains(&(round / 4));
            let done = if is_down { outage.start * 4 } else { round } * 100;
            let values = [
                ("checkpointed_event_number", done),
                ("items_processed", done),
                ("last_known_event_number", round * 100),
                ("connections", u32::from(!is_down)),
            ];
            let samples = values.map(|(name, value)| {
                let sample = Sample::new(
                    format!("kurrentdb.persistent_sub_{name}"),
                    resource("a"),
                    value.into(),
                    "1",
                    world.now(),
                );
                sample
                    .expect("finite")
                    .with_labels([("group_name", *group), ("event_stream_id", *stream)].into_iter().collect())
            });
            router.handle.publish(samples).await.expect("saved");
        }
        skip(15).await;
    }
}

/// Returns the first event of each alert.
fn alerts(sink: &MockSink) -> Vec<IssueEvent> {
    let mut episodes = BTreeSet::new();
    let first = |delivery: tidegate_sink::Delivery| match &*delivery.event {
        Event::Issue(issue) if episodes.insert(issue.episode) => Some((**issue).clone()),
        _ => None,
    };
    sink.calls().into_iter().flat_map(|call| call.batch).filter_map(first).collect()
}

fn streams(sink: &MockSink) -> Vec<String> {
    alerts(sink).iter().map(|alert| alert.label_view().value("stream").expect("a label").to_string()).collect()
}

#[tokio::test(start_paused = true)]
async fn first_message_lists_all_streams_and_a_crash_adds_none() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let outages = [("shop", "c", 1..30), ("shop", "a", 1..30), ("shop", "b", 5..31)];
    for minutes in [0..20, 20..40] {
        let router = start(&world, [integration("ops", &ops)]).await;
        play(&world, &router, minutes, &outages).await;
        router.crash().await;
    }
    assert_eq!(streams(&ops), ["c"]);
    let first = alerts(&ops).remove(0);
    assert!(first.summary.ends_with("also on 2 other streams") && first.cause.contains("streams a, b."), "{first:?}");
}

#[tokio::test(start_paused = true)]
async fn reload_with_a_shorter_time_still_notifies_once() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let outages = ["a", "b", "c"].map(|stream| ("shop", stream, 1..99));
    for (minutes, open_after) in [(0..8, 10), (8..12, 2)] {
        let detector = Stalled::subscription().with_open_after(Duration::from_mins(open_after)).build().expect("valid");
        let router = run(world.router().with_detector(detector).with_integration(integration("ops", &ops))).await;
        play(&world, &router, minutes, &outages).await;
        router.stop().await;
    }
    assert_eq!(streams(&ops), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn override_that_replaces_a_mute_opens_no_alert() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let detector = || Stalled::subscription().build().expect("valid");
    let builder = || world.router().with_integration(integration("ops", &ops));
    let always = MuteSchedule::once(world.now(), world.now() + TimeDelta::days(1));
    let window = MuteWindow::new("shop", MuteMatcher::new().with_kind("subscription-stalled"), always);
    let router = run(builder().with_detector(detector()).with_mute_windows([window])).await;
    play(&world, &router, 0..13, &[("shop", "a", 1..99)]).await;
    assert_eq!(router.handle.snapshot().await.expect("running").issues.len(), 1);
    assert_eq!(alerts(&ops), []);
    router.stop().await;
    let ignored = Selector::new("subscription=shop".parse().expect("valid"));
    let _router = run(builder().with_detector(Overrides::new(detector()).without(ignored))).await;
    wait(60).await;
    assert!(alerts(&ops).iter().all(IssueEvent::is_closed), "{:?}", alerts(&ops));
}

#[tokio::test(start_paused = true)]
async fn other_group_and_later_stall_notify() {
    for other in [("shops", "x", 1..30), ("shop", "x", 14..30)] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = start(&world, [integration("ops", &ops)]).await;
        play(&world, &router, 0..36, &[("shop", "a", 1..30), ("shop", "b", 1..30), other.clone()]).await;
        assert_eq!(streams(&ops), ["a", "x"], "{other:?}");
        assert!(!alerts(&ops)[1].cause.contains("also stopped"), "{other:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn acknowledgement_covers_the_streams_with_the_same_route() {
    let (world, [chat, pager]) = (World::new(), ["chat", "pager"].map(MockSink::new));
    let own_route = Route::new(Selector::new("stream=x".parse().expect("valid")));
    let at_once = issues_and_notifications().with_route(own_route).with_route(Route::default());
    let later = at_once.clone().with_route_defaults(RouteSettings::new().with_escalate_after(Duration::from_mins(5)));
    let router = start(
        &world,
        [Integration::new("chat", chat.clone(), at_once), Integration::new("pager", pager.clone(), later)],
    )
    .await;
    let outages = ["a", "b", "x"].map(|stream| ("shop", stream, 1..99));
    play(&world, &router, 0..13, &outages).await;
    assert_eq!(streams(&chat), ["a", "x"]);
    router.handle.acknowledge(alerts(&chat)[0].episode, Acknowledgement::new("anna", world.now())).await.expect("open");
    play(&world, &router, 13..25, &outages).await;
    assert_eq!(streams(&pager), ["x"]);
}

#[tokio::test(start_paused = true)]
async fn stream_with_another_urgency_gets_its_own_alert() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let router =
        start(&world, [integration("ops", &ops).with_urgency(|issue| issue.key.id().ends_with('x').to_string())]).await;
    play(&world, &router, 0..13, &["a", "b", "x"].map(|stream| ("shop", stream, 1..99))).await;
    assert_eq!(streams(&ops), ["a", "x"]);
}

#[tokio::test(start_paused = true)]
async fn response_to_the_alert_lasts_while_the_other_streams_recover() {
    for mutes in [false, true] {
        let (world, [chat, pager]) = (World::new(), ["chat", "pager"].map(MockSink::new));
        let later = issues_and_notifications()
            .with_route_defaults(RouteSettings::new().with_escalate_after(Duration::from_mins(5)));
        let router = start(&world, [integration("chat", &chat), Integration::new("pager", pager.clone(), later)]).await;
        let outages = [("shop", "a", 1..20), ("shop", "b", 1..22)];
        play(&world, &router, 0..13, &outages).await;
        let episode = alerts(&chat)[0].episode;
        if mutes {
            router.handle.mute_episode(episode, None, "anna").await.expect("open");
        } else {
            router.handle.acknowledge(episode, Acknowledgement::new("anna", world.now())).await.expect("open");
        }
        play(&world, &router, 13..30, &outages).await;
        assert_eq!((streams(&chat).len(), streams(&pager).len()), (1, 0), "mutes: {mutes}");
    }
}

/// The stream `b` has its issue before `a` recovers, or only after that.
#[tokio::test(start_paused = true)]
async fn alert_stays_open_until_the_last_stream_recovers() {
    for (second_stall, response) in
        [(1, Response::Accept), (8, Response::Accept), (1, Response::Late(Duration::from_secs(100)))]
    {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        ops.always(response);
        let outages = [("shop", "a", 1..12), ("shop", "b", second_stall..30), ("shop", "c", second_stall..35)];
        for minutes in [0..16, 16..34] {
            let router = start(&world, [integration("ops", &ops)]).await;
            play(&world, &router, minutes, &outages).await;
            router.stop().await;
            assert!(ops.accepted().iter().all(|event| event.ends_with("open")), "{second_stall}: {:?}", ops.accepted());
        }
        let router = start(&world, [integration("ops", &ops)]).await;
        play(&world, &router, 34..42, &outages).await;
        assert_eq!(streams(&ops), ["a"], "{second_stall}");
        assert!(last(&ops).is_closed() && last(&ops).key == alerts(&ops)[0].key, "{:?}", last(&ops));
    }
}

#[tokio::test(start_paused = true)]
async fn response_covers_listed_streams_that_have_no_issue_yet() {
    for mutes in [false, true] {
        let (world, [chat, pager]) = (World::new(), ["chat", "pager"].map(MockSink::new));
        let later = issues_and_notifications()
            .with_route_defaults(RouteSettings::new().with_escalate_after(Duration::from_mins(5)));
        let integrations = [integration("chat", &chat), Integration::new("pager", pager.clone(), later)];
        let router = start(&world, integrations.clone()).await;
        let outages = [("shop", "a", 1..25), ("shop", "b", 8..99), ("shop", "late", 15..99)];
        play(&world, &router, 0..13, &outages).await;
        let episode = alerts(&chat)[0].episode;
        if mutes {
            router.handle.mute_episode(episode, None, "anna").await.expect("open");
        } else {
            router.handle.acknowledge(episode, Acknowledgement::new("anna", world.now())).await.expect("open");
        }
        play(&world, &router, 13..17, &outages).await;
        router.stop().await;
        let router = start(&world, integrations).await;
        play(&world, &router, 17..45, &outages).await;
        assert_eq!(streams(&chat), ["a", "late"], "mutes: {mutes}");
        assert_eq!(streams(&pager), ["late"], "mutes: {mutes}");
    }
}

#[tokio::test(start_paused = true)]
async fn service_moves_to_another_team_as_one_alert() {
    let (world, sinks) = (World::new(), ["a", "b"].map(MockSink::new));
    let outages = ["x", "y", "z"].map(|stream| ("shop", stream, 1..99));
    for (owner, minutes) in [("a", 0..13), ("b", 13..25)] {
        let mut builder = world.router().with_detector(Stalled::subscription().build().expect("valid"));
        for (team, sink) in ["a", "b"].into_iter().zip(&sinks) {
            let route = Route::new(Selector::new(matchers(&format!("team={team}"))));
            builder = builder.with_integration(Integration::new(
                team,
                sink.clone(),
                issues_and_notifications().with_route(route),
            ));
        }
        let router =
            run(builder.with_labels(Resource::new().with_cluster("orders"), Labels::from_iter([("team", owner)])))
                .await;
        play(&world, &router, minutes, &outages).await;
        let open = router.handle.snapshot().await.expect("running").issues;
        let hold = router.handle.deliveries().await.expect("running")[owner].get(open[1].episode).hold;
        assert_eq!(hold, Some(HoldReason::Duplicate(open[0].key.clone())));
        router.stop().await;
    }
    assert_eq!(sinks.each_ref().map(streams), [["x"], ["x"]]);
}

#[tokio::test(start_paused = true)]
async fn resolution_omits_a_stalled_stream_with_its_own_route() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let scope = issues_and_notifications().with_route(Route::new(Selector::new(matchers("stream=a"))));
    let router = start(&world, [Integration::new("ops", ops.clone(), scope)]).await;
    play(&world, &router, 0..20, &[("shop", "a", 1..15), ("shop", "b", 1..99)]).await;
    assert!(alerts(&ops)[0].summary.contains("also"));
    assert!(last(&ops).is_closed() && !last(&ops).title().contains("also"), "{:?}", last(&ops));
}

fn pager(sink: &MockSink, selector: &str, minutes: u64) -> Integration {
    let scope = issues_and_notifications().with_route(Route::new(Selector::new(matchers(selector))));
    let delay = RouteSettings::new().with_escalate_after(Duration::from_mins(minutes));
    Integration::new(format!("after-{minutes}"), sink.clone(), scope.with_route_defaults(delay))
}

#[tokio::test(start_paused = true)]
async fn mute_of_a_separately_routed_stream_covers_no_other() {
    let (world, [all, own]) = (World::new(), ["all", "own"].map(MockSink::new));
    let router = start(&world, [pager(&all, "cluster=orders", 5), pager(&own, "stream=b", 0)]).await;
    let outages = ["a", "b"].map(|stream| ("shop", stream, 1..99));
    play(&world, &router, 0..13, &outages).await;
    router.handle.mute_episode(alerts(&own)[0].episode, None, "anna").await.expect("open");
    play(&world, &router, 13..18, &outages).await;
    assert_eq!(streams(&all), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn edit_that_separates_the_streams_notifies_at_once() {
    for (selector, expected) in [("stream!=a", &["a", "b"][..]), ("stream!=z", &["a"])] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let router = start(&world, [pager(&ops, "cluster=orders", 0)]).await;
        play(&world, &router, 0..13, &["a", "b", "c"].map(|stream| ("shop", stream, 1..99))).await;
        router.handle.replace(pager(&ops, selector, 0)).await.expect("valid");
        wait(5).await;
        assert_eq!(streams(&ops), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn partial_recovery_keeps_the_escalation_time_and_pages_for_no_recovered_stream() {
    let (world, [chat, all, own]) = (World::new(), ["chat", "all", "own"].map(MockSink::new));
    let outages = [("shop", "a", 1..13), ("shop", "b", 8..99)];
    let router = start(&world, [integration("chat", &chat), pager(&all, "cluster=orders", 9)]).await;
    play(&world, &router, 0..22, &outages).await;
    assert_eq!(streams(&all), ["b"]);
    let snapshot = router.handle.snapshot().await.expect("running");
    let (alert, open) = &snapshot.continued[0];
    assert_eq!((alert.episode, *open), (alerts(&chat)[0].episode, snapshot.issues[0].episode));

    let world = World::new();
    let router = start(&world, [pager(&own, "stream=a", 4)]).await;
    play(&world, &router, 0..22, &outages).await;
    assert_eq!(alerts(&own), []);
}
