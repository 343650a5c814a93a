//! Single situations of the pipeline. The reference model checks its times with random schedules.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_event::{Event, Labels, Notice};
use tidegate_router::{InhibitRule, Integration, Mute, MuteMatcher, Policy, Route, RouteSettings, Selector};
use tidegate_sink::{Keeps, Profile, Rate};

use crate::alerts::{alert, ending, last, matchers, submit};
use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, issues_and_notifications, run, skip, wait};

pub(crate) fn routed(name: &str, sink: &MockSink, routes: impl IntoIterator<Item = Route>) -> Integration {
    let subscription = routes.into_iter().fold(issues_and_notifications(), tidegate_router::Subscription::with_route);
    Integration::new(name, sink.clone(), subscription)
}

fn by_name(selector: &str) -> Route {
    Route::new(Selector::new(matchers(selector))).with_group_by(["alertname"])
}

/// Returns the number of different episodes that the sink has as open, and as closed.
fn episodes(sink: &MockSink) -> (usize, usize) {
    let mut states = std::collections::BTreeMap::new();
    for delivery in sink.calls().iter().flat_map(|call| &call.batch) {
        if let Event::Issue(issue) = &*delivery.event {
            states.insert(issue.episode, issue.is_closed());
        }
    }
    let closed = states.values().filter(|is_closed| **is_closed).count();
    (states.len() - closed, closed)
}

#[tokio::test(start_paused = true)]
async fn critical_alert_is_the_next_request_and_others_get_a_share() {
    let world = World::new();
    let chat = MockSink::with(Profile::new("chat").with_rate(Rate::new(1, Duration::from_secs(2))));
    let router = run(world.router().with_integration(integration("chat", &chat))).await;
    let many = |name: &str, labels: &str, count: usize| -> Vec<_> {
        (0..count).map(|node| alert(&world, name, &node.to_string(), labels)).collect()
    };
    router.handle.submit_alerts(many("Noise", "", 2_000)).await.expect("alerts");
    wait(9).await;
    let before = chat.accepted().len();
    router.handle.submit_alerts(many("Down", "severity=critical", 9)).await.expect("alerts");
    wait(24).await;
    let kinds: String = chat.accepted()[before..before + 11].iter().filter_map(|event| event.chars().next()).collect();
    assert_eq!(kinds, "DDDDNDDDDND");
}

#[tokio::test(start_paused = true)]
async fn critical_alert_does_not_wait_for_a_long_call_of_a_slow_webhook() {
    let world = World::new();
    let hook = MockSink::with(Profile::new("hook").with_batch(100).with_separate_requests());
    hook.always(Response::Late(Duration::from_secs(1)));
    let router = run(world.router().with_integration(integration("hook", &hook))).await;
    submit(&router, &[&alert(&world, "First", "a", "")]).await;
    wait(1).await;
    let many = (0..50).map(|node| alert(&world, "Noise", &node.to_string(), ""));
    router.handle.submit_alerts(many.collect()).await.expect("alerts");
    wait(3).await;
    assert!(hook.calls().iter().all(|call| call.batch.len() == 1));
}

#[tokio::test(start_paused = true)]
async fn two_routes_have_two_groups() {
    let (world, pager) = (World::new(), MockSink::new("pager"));
    let both = [by_name("env=staging"), by_name("env=production")];
    let router = run(world.router().with_integration(routed("pager", &pager, both))).await;
    submit(&router, &[&alert(&world, "Down", "a", "env=staging")]).await;
    submit(&router, &[&alert(&world, "Down", "b", "env=production")]).await;
    assert_eq!(episodes(&pager), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn alert_stays_open_exactly_once_whatever_happens_to_routes_and_names() {
    let alone = || Route::default();
    let other_labels = || Route::default().with_group_by(["instance"]);
    let grouped = || by_name("env=a");
    // With the number of alerts after a second one has fired.
    for (before, after, open) in [
        (grouped(), grouped(), 1),
        (grouped(), by_name("env!=b"), 1),
        (grouped(), alone(), 2),
        (grouped(), other_labels(), 2),
        (grouped(), by_name("env=b"), 1),
        (alone(), grouped(), 2),
    ] {
        let (world, pager) = (World::new(), MockSink::new("pager"));
        let first = alert(&world, "Down", "a", "env=a");
        let router = run(world.router().with_integration(routed("old", &pager, [before]))).await;
        submit(&router, &[&first]).await;
        router.stop().await;
        let router = run(world.router().with_integration(routed("new", &pager, [after.clone()]))).await;
        submit(&router, &[&first]).await;
        assert_eq!(pager.calls().len(), 1, "{after:?}");
        let second = alert(&world, "Down", "b", "env=a");
        submit(&router, &[&second]).await;
        assert_eq!(episodes(&pager), (open, 0), "{after:?}");
        submit(&router, &[&ending(&world, &first, 0), &ending(&world, &second, 0)]).await;
        assert_eq!(episodes(&pager), (0, open), "{after:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn silenced_member_does_not_keep_its_group_open() {
    let world = World::new();
    let pager = MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts));
    let router = run(world.router().with_integration(routed("pager", &pager, [by_name("env!=x")]))).await;
    let [a, b, c] = ["a", "b", "c"].map(|node| alert(&world, "Down", node, ""));
    submit(&router, &[&a, &b]).await;
    let only_a = MuteMatcher::new().with_labels(Selector::new(matchers("instance=a")));
    router.handle.mute(Mute::new("m", only_a, world.now(), world.now() + TimeDelta::hours(1))).await.expect("a mute");
    submit(&router, &[&ending(&world, &b, 0)]).await;
    assert_eq!(last(&pager).summary, "Only muted or inhibited alerts are left: alertname=Down");
    submit(&router, &[&c]).await;
    assert_eq!(episodes(&pager), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn member_that_ends_with_its_inhibitor_is_never_sent() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let rule = InhibitRule::new(matchers("alertname=Down"), matchers("alertname=Slow"));
    let builder = world.router().with_inhibit_rules([rule]);
    let router = run(builder.with_integration(routed("chat", &chat, [by_name("alertname=Slow")]))).await;
    let [down, slow] = ["Down", "Slow"].map(|name| alert(&world, name, "a", ""));
    submit(&router, &[&slow, &down]).await;
    submit(&router, &[&ending(&world, &down, 0), &ending(&world, &slow, 0)]).await;
    assert_eq!(chat.accepted(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn own_issues_are_grouped_and_inhibited_only_on_request() {
    for own_issues in [false, true] {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let settings = RouteSettings::new().with_group_by(["cluster"]).with_own_issues(own_issues);
        let rule = InhibitRule::new(matchers("alertname=Down"), matchers("origin=tidegate")).with_equal(["instance"]);
        let route = Route::new(Selector::new(matchers("alertname!=Down"))).with_settings(settings);
        let builder = world.router().with_inhibit_rules([rule.with_own_issues(own_issues)]);
        let router = run(builder.with_integration(routed("chat", &chat, [route]))).await;
        submit(&router, &[&alert(&world, "Down", "c", "")]).await;
        router.handle.publish(["a", "b", "c"].map(|node| world.level(node, 0.9))).await.expect("samples");
        wait(1).await;
        assert_eq!(episodes(&chat), (if own_issues { 1 } else { 3 }, 0));
        assert_eq!(last(&chat).key.group().map(|group| group.firing), own_issues.then_some(2));
    }
}

#[tokio::test(start_paused = true)]
async fn changing_value_is_no_message_for_a_service_that_cannot_edit_but_a_reminder_is() {
    for settings in [RouteSettings::new(), RouteSettings::new().with_group_by(["alertname"])] {
        let world = World::new();
        let chat = MockSink::with(Profile::new("chat").without_edits());
        let route = Route::default().with_settings(settings.with_repeat_interval(Duration::from_hours(1)));
        let router = run(world.router().with_integration(routed("chat", &chat, [route]))).await;
        let mut full = alert(&world, "Full", "a", "");
        for minute in 0..70 {
            full.annotations = Labels::from_iter([("summary", format!("{minute} %"))]);
            submit(&router, &[&full]).await;
            skip(59).await;
        }
        let reminder = last(&chat);
        assert_eq!((chat.calls().len(), reminder.notice()), (2, Some(Notice::Reminder)));
        assert_ne!(reminder.summary, "0 %");
        assert_ne!(chat.calls()[0].batch[0].id, chat.calls()[1].batch[0].id);
    }
}

#[tokio::test(start_paused = true)]
async fn without_send_resolved_a_close_is_only_an_edit() {
    let chat = || Profile::new("chat");
    for (profile, expected) in
        [(chat(), (0, 1)), (chat().with_separate_updates(), (1, 0)), (chat().without_edits(), (1, 0))]
    {
        let (world, sink) = (World::new(), MockSink::with(profile));
        let route = Route::default().with_settings(RouteSettings::new().with_send_resolved(false));
        let router = run(world.router().with_integration(routed("chat", &sink, [route]))).await;
        let watchdog = alert(&world, "Watchdog", "a", "");
        submit(&router, &[&watchdog]).await;
        submit(&router, &[&ending(&world, &watchdog, 0)]).await;
        skip(600).await;
        assert_eq!(episodes(&sink), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn integrations_with_one_destination_and_other_filters_share_no_group() {
    let (world, first, second) = (World::new(), MockSink::new("pager"), MockSink::new("pager"));
    let team = |name: &str, sink: &MockSink| {
        let subscription = issues_and_notifications().with_clusters([name]).with_route(by_name("env!=x"));
        Integration::new(name, sink.clone(), subscription)
    };
    let router = run(world.router().with_integration(team("a", &first)).with_integration(team("b", &second))).await;
    submit(&router, &[&alert(&world, "Full", "1", "cluster=a"), &alert(&world, "Full", "2", "cluster=b")]).await;
    assert_ne!(last(&first).key.id(), last(&second).key.id());
}

#[tokio::test(start_paused = true)]
async fn alert_that_returns_in_time_stays_in_its_episode() {
    let (world, hook) = (World::new(), MockSink::new("hook"));
    let route = Route::default().with_settings(RouteSettings::new().with_group_interval(Duration::from_mins(5)));
    let router = run(world.router().with_integration(routed("hook", &hook, [route]))).await;
    for summary in ["91 %", "92 %", "93 %"] {
        let mut full = alert(&world, "Full", "a", "");
        full.annotations = Labels::from_iter([("summary", summary)]);
        submit(&router, &[&full]).await;
        wait(30).await;
        submit(&router, &[&ending(&world, &full, 0)]).await;
        wait(30).await;
    }
    skip(600).await;
    assert_eq!(episodes(&hook), (0, 1));
    let sequences: Vec<u32> = hook.calls().iter().filter_map(|call| sequence(&call.batch[0].event)).collect();
    assert!(sequences.is_sorted_by(|earlier, later| earlier < later), "{sequences:?}");
}

fn sequence(event: &Event) -> Option<u32> {
    let Event::Issue(issue) = event else { return None };
    Some(issue.sequence)
}

#[tokio::test(start_paused = true)]
async fn inhibitor_that_comes_and_goes_does_not_hold_its_target_for_ever() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let rule = InhibitRule::new(matchers("alertname=Down"), matchers("alertname=Slow"));
    let settings = RouteSettings::new().with_group_interval(Duration::from_mins(5));
    let route = Route::new(Selector::new(matchers("alertname=Slow"))).with_settings(settings);
    let router = run(world.router().with_inhibit_rules([rule]).with_integration(routed("chat", &chat, [route]))).await;
    let slow = alert(&world, "Slow", "a", "");
    for _ in 0..2 {
        let down = alert(&world, "Down", "a", "");
        submit(&router, &[&down, &slow]).await;
        wait(15).await;
        submit(&router, &[&ending(&world, &down, 0)]).await;
        wait(200).await;
    }
    assert_eq!(episodes(&chat), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn alerts_that_were_muted_from_the_start_take_the_present_route() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(integration("chat", &chat))).await;
    let all = MuteMatcher::new().with_labels(Selector::new(matchers("alertname=Down")));
    router.handle.mute(Mute::new("m", all, world.now(), world.now() + TimeDelta::minutes(1))).await.expect("a mute");
    submit(&router, &[&alert(&world, "Down", "a", ""), &alert(&world, "Down", "b", "")]).await;
    router.stop().await;
    let _router = run(world.router().with_integration(routed("chat", &chat, [by_name("env!=x")]))).await;
    wait(90).await;
    assert_eq!(episodes(&chat), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn close_of_a_large_group_says_that_its_list_is_incomplete() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(routed("chat", &chat, [by_name("env!=x")]))).await;
    let alerts: Vec<_> = (0..30).map(|node| alert(&world, "Full", &node.to_string(), "")).collect();
    let ends = alerts.iter().map(|alert| ending(&world, alert, 10)).collect();
    router.handle.submit_alerts(ends).await.expect("alerts");
    wait(60).await;
    assert!(last(&chat).cause.starts_with("Closed (the latest 20):\n"), "{}", last(&chat).cause);
}

#[tokio::test(start_paused = true)]
async fn text_of_a_group_is_sorted_and_has_the_descriptions() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(routed("chat", &chat, [by_name("env!=x")]))).await;
    let described = |node: &str, labels: &str| {
        let mut alert = alert(&world, "Full", node, labels);
        alert.annotations =
            Labels::from_iter([("summary", "Full".to_owned()), ("description", format!("Disk of {node}"))]);
        alert
    };
    submit(&router, &[&described("b", ""), &described("c", "severity=critical"), &described("a", "")]).await;
    let expected = "Firing:\n- critical, instance=c: Full\n  Disk of c\n- warning, instance=a: Full\n  Disk of a\n\
                    - warning, instance=b: Full\n  Disk of b\nLabels: alertname=Full";
    assert_eq!(last(&chat).cause, expected);
    assert_eq!(last(&chat).key.group().map(|group| group.alerts.len()), Some(3));
}

#[tokio::test(start_paused = true)]
async fn new_issue_in_the_digest_notifies_and_a_muted_one_does_not() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let limited = integration("chat", &chat).with_policy(Policy::new().with_new_issues_per_minute(1));
    let router = run(world.router().with_integration(limited)).await;
    for node in ["a", "b", "c"] {
        router.publish(world.level(node, 0.9)).await;
        wait(3).await;
    }
    assert_eq!((&*last(&chat).summary, last(&chat).notice()), ("2 more issues are open", Some(Notice::NewAlert)));
    let only_b = MuteMatcher::new().with_resource(crate::world::resource("b"));
    router.handle.mute(Mute::new("m", only_b, world.now(), world.now() + TimeDelta::hours(1))).await.expect("a mute");
    wait(3).await;
    assert_eq!((&*last(&chat).summary, last(&chat).notice()), ("1 more issue is open", None));
}

#[tokio::test(start_paused = true)]
async fn alert_does_not_wait_for_a_clock_that_was_set_back() {
    for settings in [RouteSettings::new(), RouteSettings::new().with_group_by(["alertname"])] {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let route = Route::default().with_settings(settings.with_group_wait(Duration::from_secs(30)));
        let start = |world: &World| run(world.router().with_integration(routed("chat", &chat, [route.clone()])));
        skip(3_600).await;
        let router = start(&world).await;
        submit(&router, &[&alert(&world, "Down", "a", "")]).await;
        router.crash().await;
        assert_eq!(chat.calls().len(), 0);

        let _router = start(&world.set_back()).await;
        wait(31).await;
        assert_eq!(chat.calls().len(), 1);
    }
}
