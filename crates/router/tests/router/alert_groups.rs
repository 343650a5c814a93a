//! Alerts that share one message.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_event::{Onset, Severity};
use tidegate_router::{InhibitRule, Integration, Mute, MuteMatcher, Policy, Route, RouteSettings, Selector};
use tidegate_sink::Profile;
use tidegate_store::Space;

use crate::alerts::{alert, ending, last, matchers, submit};
use crate::mock_sink::MockSink;
use crate::world::{World, integration, issues_and_notifications, run, wait};

pub(crate) fn grouped(sink: &MockSink, wait: u64) -> Integration {
    let subscription = issues_and_notifications().with_route(Route::default().with_group_by(["alertname"]));
    let policy = Policy::new().with_update_interval(Duration::ZERO).with_group_wait(Duration::from_secs(wait));
    Integration::new("chat", sink.clone(), subscription).with_policy(policy)
}

fn members(world: &World) -> usize {
    world.records(Space::Catalog).iter().filter(|name| name.starts_with("listed/")).count()
}

#[tokio::test(start_paused = true)]
async fn group_is_one_message_that_shows_each_close_through_crashes() {
    let (world, chat, pager) = (World::new(), MockSink::new("chat"), MockSink::new("pager"));
    let builder = || world.router().with_integration(grouped(&chat, 5)).with_integration(integration("pager", &pager));
    let (first, second) = (alert(&world, "Down", "a", ""), alert(&world, "Down", "b", "severity=critical"));
    let router = run(builder()).await;
    submit(&router, &[&first]).await;
    submit(&router, &[&second]).await;
    wait(4).await;
    let opened = last(&chat);
    assert_eq!(
        (chat.calls().len(), opened.severity, &*opened.summary),
        (1, Severity::Critical, "2 alerts firing: alertname=Down")
    );
    submit(&router, &[&ending(&world, &first, 0)]).await;
    let expected = "Firing:\n- critical, instance=b: Down: node b\n\
                    Closed:\n- resolved 2026-11-24 03:00:06 UTC, instance=a: Down: node a\nLabels: alertname=Down";
    assert_eq!(last(&chat).cause, expected);
    router.crash().await;

    let _router = run(builder()).await;
    wait(302).await;
    let closed = last(&chat);
    assert_eq!((chat.calls().len(), closed.episode, closed.is_closed(), members(&world)), (3, opened.episode, true, 0));
    assert!(closed.cause.contains("- no longer reported") && closed.cause.contains("instance=a"), "{closed:?}");
    assert_eq!(pager.accepted(), ["Down a open", "Down b open", "Down a closed", "Down b closed"]);
}

#[tokio::test(start_paused = true)]
async fn group_is_as_new_as_its_newest_member_through_a_crash() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let builder = || world.router().with_integration(grouped(&chat, 5));
    let earlier = alert(&world, "Down", "a", "");
    wait(10).await;
    let router = run(builder()).await;
    submit(&router, &[&earlier]).await;
    router.crash().await;

    let router = run(builder()).await;
    wait(10).await;
    assert_eq!(Onset::of(&last(&chat)), Onset::BeforeFirstMeasurement);
    let began_at = world.now();
    submit(&router, &[&alert(&world, "Down", "b", "severity=critical")]).await;
    assert_eq!(Onset::of(&last(&chat)), Onset::At(began_at));
}

#[tokio::test(start_paused = true)]
async fn muted_alert_joins_its_group_after_the_mute() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(grouped(&chat, 0))).await;
    let others = MuteMatcher::new().with_labels(Selector::new(matchers("instance!=a")));
    router
        .handle
        .mute(Mute::new("m", others, world.now(), world.now() + TimeDelta::seconds(30)))
        .await
        .expect("a mute");
    router.publish(world.level("z", 0.9)).await;
    let [first, second, brief] = ["a", "b", "brief"].map(|node| alert(&world, "Down", node, ""));
    submit(&router, &[&first, &second, &brief]).await;
    submit(&router, &[&ending(&world, &brief, 0)]).await;
    assert_eq!((chat.calls().len(), &*last(&chat).summary), (2, "Down: node a"), "only alerts have labels");
    wait(30).await;
    assert_eq!(last(&chat).summary, "2 alerts firing: alertname=Down");
    assert!(!last(&chat).cause.contains("brief"));
}

#[tokio::test(start_paused = true)]
async fn large_group_stays_short_and_ends_with_its_integration() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router()).await;
    let alerts: Vec<_> = (0..100).map(|node| alert(&world, "Down", &format!("{node:080}"), "")).collect();
    submit(&router, &alerts.iter().collect::<Vec<_>>()).await;
    router.handle.add(grouped(&chat, 0)).await.expect("a new name");
    wait(1).await;
    assert!(last(&chat).cause.contains("more, not shown"), "{}", last(&chat).cause);
    router
        .handle
        .submit_alerts(alerts[..50].iter().map(|alert| ending(&world, alert, 0)).collect())
        .await
        .expect("alerts");
    wait(1).await;
    let group = last(&chat);
    assert_eq!((&*group.summary, members(&world)), ("50 alerts firing: alertname=Down", 50));
    assert!(group.cause.len() < 2_500 && group.cause.contains("- resolved"), "{}", group.cause);
    router.handle.remove("chat").await.expect("an integration");
    wait(1).await;
    assert_eq!((router.open().await.len(), members(&world)), (50, 0));
}

#[tokio::test(start_paused = true)]
async fn service_that_tracks_each_alert_gets_whole_groups() {
    for (send_resolved, listed) in [(true, 150), (false, 120)] {
        let world = World::new();
        let hook = MockSink::with(Profile::new("hook").with_whole_groups());
        let settings = RouteSettings::new().with_group_by(["alertname"]).with_send_resolved(send_resolved);
        let route = Route::default().with_settings(settings);
        let integration = Integration::new("hook", hook.clone(), issues_and_notifications().with_route(route));
        let router = run(world.router().with_integration(integration)).await;
        let alerts: Vec<_> = (0..150).map(|node| alert(&world, "Down", &node.to_string(), "")).collect();
        submit(&router, &alerts.iter().collect::<Vec<_>>()).await;
        let ends: Vec<_> = alerts[..30].iter().map(|alert| ending(&world, alert, 0)).collect();
        submit(&router, &ends.iter().collect::<Vec<_>>()).await;
        let content = last(&hook).key.group().cloned().expect("a group");
        assert_eq!((content.firing, content.alerts.len()), (120, listed));
    }
}

#[tokio::test(start_paused = true)]
async fn group_wait_lets_a_later_alert_inhibit_an_earlier_one() {
    let (world, chat, pager) = (World::new(), MockSink::new("chat"), MockSink::new("pager"));
    let alone = integration("pager", &pager).with_policy(Policy::new().with_group_wait(Duration::from_secs(5)));
    let rule = InhibitRule::new(matchers("alertname=Down"), matchers("alertname=Slow"));
    let router =
        run(world.router().with_inhibit_rules([rule]).with_integration(grouped(&chat, 5)).with_integration(alone))
            .await;
    let [slow, down] = ["Slow", "Down"].map(|name| alert(&world, name, "a", ""));
    submit(&router, &[&slow]).await;
    submit(&router, &[&down]).await;
    wait(10).await;
    assert_eq!((chat.calls().len(), &*last(&chat).summary), (1, "Down: node a"));
    submit(&router, &[&ending(&world, &down, 0)]).await;
    assert_eq!(pager.accepted(), ["Down a open", "Down a closed"], "the released alert waits again");
    wait(5).await;
    assert_eq!([last(&chat).summary, last(&pager).summary], ["Slow: node a"; 2]);
}
