//! A rejection concerns the event only if other events pass.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_base::Secret;
use tidegate_detect::IssueDetails;
use tidegate_event::{Event, EventKind, IssueKey, LogRecord, Severity, Signal};
use tidegate_router::{Integration, Policy, Route, RouteSettings, Subscription};
use tidegate_sink::{Keeps, Profile, SinkErrorKind};
use tidegate_store::Space;

use crate::acknowledgements::acknowledge;
use crate::alerts::{alert, ending, last, submit};
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, skip, wait};

const REJECT_BAD: Response =
    Response::RejectIf(|event| matches!(event, Event::Issue(issue) if issue.summary.contains("Bad")));

async fn start() -> (World, MockSink, Running) {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    (world, sink, router)
}

async fn is_reported(router: &Running) -> bool {
    router.open().await.iter().any(|issue| issue.starts_with("sink-unavailable"))
}

async fn can_deliver(router: &Running) -> bool {
    router.handle.snapshot().await.expect("it runs").integrations[0].can_deliver
}

fn letters(world: &World) -> usize {
    world.records(Space::DeadLetter).len()
}

#[tokio::test(start_paused = true)]
async fn a_rejected_alert_is_sent_as_plain_text() {
    let (world, sink, router) = start().await;
    sink.always(Response::RejectIf(|event| matches!(event, Event::Issue(issue) if !issue.is_plain())));
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    let calls = sink.calls();
    assert_eq!((calls.len(), calls[1].accepted, calls[1].at), (2, true, calls[0].at));
    assert_eq!(calls[0].batch[0].id, calls[1].batch[0].id);
    assert_eq!((is_reported(&router).await, letters(&world)), (false, 0));
}

#[tokio::test(start_paused = true)]
async fn events_wait_while_the_service_rejects_all_and_then_arrive_in_full() {
    let (world, sink, router) = start().await;
    sink.always(Response::Reject);
    router.publish(world.level("a", 0.9)).await;
    wait(5).await;
    assert!(is_reported(&router).await);
    router.publish(world.notification("n", 0)).await;
    wait(120).await;
    assert!(sink.calls().len() < 40, "{} requests", sink.calls().len());

    sink.always(Response::Accept);
    wait(60).await;
    let mut accepted = sink.accepted();
    accepted.sort();
    assert_eq!(accepted, ["level a open", "n 0"]);
    let mut last = sink.calls().into_iter().filter(|call| call.accepted).flat_map(|call| call.batch);
    assert!(last.all(|delivery| !matches!(&*delivery.event, Event::Issue(issue) if issue.is_plain())));
    assert_eq!((is_reported(&router).await, letters(&world)), (false, 0));
}

#[tokio::test(start_paused = true)]
async fn an_invalid_event_delays_nothing_and_becomes_a_dead_letter() {
    let (world, sink, router) = start().await;
    sink.always(Response::REJECT_BAD);
    router.publish(world.notification("bad", 0)).await;
    wait(1).await;
    router.publish(world.notification("good", 0)).await;
    wait(1).await;
    assert_eq!((sink.accepted(), letters(&world)), (vec!["good 0".to_owned()], 1));
    let calls = sink.calls().len();
    skip(600).await;
    assert_eq!((is_reported(&router).await, sink.calls().len()), (false, calls));
    assert_eq!(router.handle.snapshot().await.expect("it runs").integrations[0].rejected, 1);
}

#[tokio::test(start_paused = true)]
async fn integration_can_deliver_while_it_rejects_only_some_alerts() {
    for rejected in [&["bad"][..], &["bad", "bad-too"]] {
        let (world, sink) = (World::new(), MockSink::with(Profile::new("ops").with_concurrency(4)));
        let mut router = run(world.router().with_integration(integration("ops", &sink))).await;
        sink.always(Response::RejectIf(
            |event| matches!(event, Event::Issue(issue) if issue.key.resource().to_string().contains("bad")),
        ));
        // Their requests run at the same time.
        futures::future::join_all(rejected.iter().map(|node| router.publish(world.level(node, 0.9)))).await;
        wait(1).await;
        assert!(!can_deliver(&router).await, "it may reject everything");
        router.publish(world.level("good", 0.9)).await;
        for second in 0..400 {
            wait(1).await;
            assert!(can_deliver(&router).await, "{rejected:?} after {second} s");
            if second == 200 {
                router.stop().await;
                router = run(world.router().with_integration(integration("ops", &sink))).await;
            }
        }
        sink.always(if rejected.len() == 1 { Response::Reject } else { Response::Fail(SinkErrorKind::Unreachable) });
        router.publish(world.level("next", 0.9)).await;
        wait(1).await;
        assert!(!can_deliver(&router).await, "{rejected:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn accepted_end_or_acknowledgement_does_not_show_that_a_service_accepts_alerts() {
    for end in ["close", "recovery", "acknowledgement"] {
        let (world, sink, router) = start().await;
        // An issue that has returned waits before it closes.
        for level in if end == "recovery" { &[0.9, 0.1, 0.9][..] } else { &[0.9] } {
            router.publish(world.level("old", *level)).await;
            wait(1).await;
        }
        let (episode, accepted) = (last(&sink).episode, sink.accepted().len());
        sink.always(Response::RejectIf(
            |event| matches!(event, Event::Issue(issue) if issue.key.resource().to_string().contains("new")),
        ));
        router.publish(world.level("new", 0.9)).await;
        wait(30).await;
        if end == "acknowledgement" {
            acknowledge(&world, &router, episode).await;
        } else {
            router.publish(world.level("old", 0.1)).await;
        }
        // Any success counts until the next attempt.
        wait(60).await;
        assert_eq!(sink.accepted().len(), accepted + 1, "{end}");
        for second in 0..200 {
            wait(1).await;
            let status = router.handle.snapshot().await.expect("it runs").integrations.remove(0);
            assert!(!status.can_deliver, "{end} after {second} s");
        }
        router.publish(world.level("good", 0.9)).await;
        for second in 0..600 {
            wait(1).await;
            let status = router.handle.snapshot().await.expect("it runs").integrations.remove(0);
            assert!(status.can_deliver, "{end}, and {second} s after an accepted alert");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn probe_resumes_the_heartbeat_after_a_notification_has_become_a_dead_letter() {
    let (world, sink, router) = start().await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    sink.always(Response::RejectIf(|event| matches!(event, Event::Notification(_))));
    router.publish(world.notification("n", 0)).await;
    wait(1).await;
    assert!(!can_deliver(&router).await);
    router.publish(world.level("a", 0.1)).await;
    wait(60).await;
    assert_eq!((letters(&world), can_deliver(&router).await), (1, true));
}

#[tokio::test(start_paused = true)]
async fn a_higher_severity_does_not_wait_for_a_rejected_event() {
    let (world, sink, router) = start().await;
    sink.next([Response::Reject; 2]);
    router.publish(world.level("a", 0.85)).await;
    wait(1).await;
    router.publish(world.level("a", 0.99)).await;
    wait(1).await;
    assert_eq!(sink.accepted(), ["level a open"]);
}

#[tokio::test(start_paused = true)]
async fn a_page_that_became_a_dead_letter_arrives_when_the_quota_ends() {
    let (world, sink, router) = start().await;
    sink.always(Response::Reject);
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    sink.next([Response::Accept]);
    router.publish(world.notification("n", 0)).await;
    wait(5).await;
    assert_eq!((letters(&world), is_reported(&router).await), (1, false));
    sink.always(Response::Accept);
    wait(60).await;
    assert_eq!((sink.accepted().last().map(String::as_str), letters(&world)), (Some("level a open"), 0));
}

#[tokio::test(start_paused = true)]
async fn a_rejected_close_does_not_delay_the_next_episode() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_steady_issues(false).with_integration(integration("ops", &sink))).await;
    sink.always(Response::RejectIf(|event| matches!(event, Event::Issue(issue) if issue.is_closed())));
    for level in [0.9, 0.1, 0.9] {
        router.publish(world.level("a", level)).await;
        wait(1).await;
    }
    assert_eq!(sink.accepted(), ["level a open"; 2]);
}

#[tokio::test(start_paused = true)]
async fn the_dead_letter_of_an_overtaken_close_is_deleted_when_the_close_arrives() {
    let (world, sink) = (World::new(), MockSink::with(Profile::new("ops").with_keeps(Keeps::Alerts)));
    let router = run(world.router().with_steady_issues(false).with_integration(integration("ops", &sink))).await;
    sink.always(Response::RejectIf(|event| matches!(event, Event::Issue(issue) if issue.is_closed())));
    for (node, level) in [("a", 0.9), ("a", 0.1), ("b", 0.9)] {
        router.publish(world.level(node, level)).await;
        wait(15).await;
    }
    assert_eq!(letters(&world), 1);
    // The close and its plain text, and then the new episode.
    sink.next([Response::Reject, Response::Reject]).always(Response::Accept);
    router.publish(world.level("a", 0.9)).await;
    wait(120).await;
    assert_eq!(sink.accepted()[2..], ["level a open", "level a closed", "level a open"]);
    assert_eq!(letters(&world), 0);
}

#[tokio::test(start_paused = true)]
async fn a_quota_that_lets_one_event_pass_at_a_time_loses_none() {
    let (world, sink, router) = start().await;
    sink.always(Response::Reject);
    for number in 0..20 {
        router.publish(world.notification(&format!("n{number}"), 0)).await;
    }
    for _ in 0..20 {
        wait(65).await;
        sink.next([Response::Accept]);
    }
    wait(65).await;
    assert_eq!((sink.accepted().len(), letters(&world)), (20, 0));
}

async fn start_logs(policy: Policy) -> (World, MockSink, Running) {
    let (world, sink) = (World::new(), MockSink::with(Profile::new("logs").with_batch(100)));
    let logs = Integration::new("logs", sink.clone(), Subscription::new([EventKind::Log])).with_policy(policy);
    let router = run(world.router().with_integration(logs)).await;
    sink.always(Response::REJECT_BAD);
    (world, sink, router)
}

/// Publishes lines of this age, and returns the valid ones.
async fn publish(world: &World, router: &Running, lines: usize, hours: i64, is_bad: fn(usize) -> bool) -> Vec<String> {
    let texts: Vec<_> =
        (0..lines).map(|line| format!("{} {line}", if is_bad(line) { "bad" } else { "good" })).collect();
    let at = world.now() - TimeDelta::hours(hours);
    let signals: Vec<_> = texts.iter().map(|text| Signal::from(LogRecord::new(resource("a"), text, at))).collect();
    router.handle.publish(signals).await.expect("it runs");
    texts.into_iter().filter(|text| text.starts_with("good")).collect()
}

#[tokio::test(start_paused = true)]
async fn only_the_invalid_lines_of_a_batch_become_dead_letters() {
    let patterns: [fn(usize) -> bool; 5] =
        [|line| line == 0, |line| line == 299, |line| line % 7 == 0, |line| line < 40, |line| line < 150];
    for is_bad in patterns {
        let (world, sink, router) = start_logs(Policy::new()).await;
        let mut good = publish(&world, &router, 300, 0, is_bad).await;
        wait(5).await;
        let mut accepted = sink.accepted();
        accepted.sort();
        good.sort();
        assert_eq!((letters(&world), is_reported(&router).await), (300 - good.len(), false));
        assert_eq!(accepted, good);
    }
}

#[tokio::test(start_paused = true)]
async fn lines_wait_in_order_while_the_service_rejects_all() {
    let (world, sink, router) = start_logs(Policy::new()).await;
    sink.always(Response::Reject);
    let mut lines = publish(&world, &router, 300, 48, |_| false).await;
    for _ in 0..24 {
        wait(5).await;
        lines.extend(publish(&world, &router, 2, 0, |_| false).await);
    }
    assert!(is_reported(&router).await && sink.calls().len() < 300, "{} requests", sink.calls().len());
    sink.always(Response::Accept);
    wait(20).await;
    assert_eq!((sink.accepted(), letters(&world), is_reported(&router).await), (lines, 0, false));
}

#[tokio::test(start_paused = true)]
async fn a_large_backlog_of_old_invalid_lines_does_not_block_new_ones() {
    let (world, sink, router) = start_logs(Policy::new().with_buffer_bytes(50_000)).await;
    publish(&world, &router, 3_000, 200, |_| true).await;
    let good = publish(&world, &router, 1, 0, |_| false).await;
    wait(120).await;
    assert_eq!(sink.accepted(), good);
    skip(1_000).await;
    assert!(!is_reported(&router).await);
}

#[tokio::test(start_paused = true)]
async fn a_close_and_the_next_episode_arrive_in_order_whenever_the_rejections_end() {
    for rejections in 1..12 {
        let (world, sink) = (World::new(), MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts)));
        let router = run(world.router().with_steady_issues(false).with_integration(integration("ops", &sink))).await;
        sink.next([Response::Accept]).next(vec![Response::Reject; rejections]);
        for level in [0.9, 0.1, 0.9] {
            router.publish(world.level("a", level)).await;
            wait(1).await;
        }
        wait(120).await;
        let accepted = sink.accepted();
        assert_eq!(accepted[accepted.len() - 2..], ["level a closed", "level a open"], "{rejections}");
        assert_eq!(letters(&world), 0, "{rejections}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_member_does_not_wait_for_the_retry_of_its_group() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let route = Route::default().with_settings(RouteSettings::new().with_group_by(["alertname"]));
    let grouped = Integration::new("ops", sink.clone(), issues_and_notifications().with_route(route));
    let router = run(world.router().with_integration(grouped)).await;
    sink.always(Response::Reject);
    submit(&router, &[&alert(&world, "Down", "a", "")]).await;
    wait(165).await;
    let before = sink.calls().len();
    submit(&router, &[&alert(&world, "Down", "b", "")]).await;
    assert_eq!(sink.calls().len(), before + 2, "the full and the plain text");
}

#[tokio::test(start_paused = true)]
async fn alerts_that_have_passed_a_group_say_nothing_about_its_next_member() {
    for rejected in [&["Bad"][..], &["Bad", "BadToo", "BadAsWell"]] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let route = Route::default().with_settings(RouteSettings::new().with_group_by(["alertname"]));
        let grouped = Integration::new("ops", sink.clone(), issues_and_notifications().with_route(route));
        let router = run(world.router().with_integration(grouped)).await;
        sink.always(REJECT_BAD);
        for name in rejected.iter().chain(&["Good", "Better"]) {
            submit(&router, &[&ending(&world, &alert(&world, name, "a", ""), 3600)]).await;
            wait(15).await;
        }
        wait(15).await;
        assert!(can_deliver(&router).await, "{rejected:?}");
        sink.always(Response::Reject);
        submit(&router, &[&ending(&world, &alert(&world, "Bad", "b", ""), 3600)]).await;
        wait(360).await;
        assert!(!can_deliver(&router).await, "{rejected:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_that_have_passed_a_group_still_count_after_a_change_without_news() {
    for change in ["acknowledgement", "close", "text"] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let route = Route::default().with_settings(RouteSettings::new().with_group_by(["alertname"]));
        let grouped = Integration::new("ops", sink.clone(), issues_and_notifications().with_route(route));
        let router = run(world.router().with_integration(grouped)).await;
        sink.always(REJECT_BAD);
        let firing = |name, node| ending(&world, &alert(&world, name, node, ""), 3600);
        let mut member = firing("Bad", "b");
        submit(&router, &[&firing("Bad", "a"), &member]).await;
        wait(15).await;
        let group = last(&sink);
        for name in ["Good", "Better"] {
            submit(&router, &[&firing(name, "a")]).await;
            wait(30).await;
        }
        match change {
            "acknowledgement" => acknowledge(&world, &router, group.episode).await,
            "close" => submit(&router, &[&ending(&world, &member, 0)]).await,
            _ => {
                member.annotations = [("summary", "Bad and worse")].into_iter().collect();
                submit(&router, &[&member]).await;
            }
        }
        for second in 0..1200 {
            wait(1).await;
            assert!(can_deliver(&router).await, "{second} s after the {change}");
        }
        assert!(last(&sink).sequence > group.sequence, "{change}");
    }
}

/// Lets two alerts pass a rejected one, and end. From then on, the sink rejects everything.
async fn pass_others_and_reject_all(world: &World, router: &Running, sink: &MockSink) {
    for name in ["Good", "Better"] {
        submit(router, &[&ending(world, &alert(world, name, "a", ""), 20)]).await;
        wait(30).await;
    }
    wait(300).await;
    assert!(can_deliver(router).await);
    sink.always(Response::Reject);
}

#[tokio::test(start_paused = true)]
async fn alerts_that_have_passed_an_edit_say_nothing_about_the_next_page() {
    let single = RouteSettings::new().with_repeat_interval(Duration::from_mins(20));
    for settings in [single.clone(), single.with_group_by(["alertname"])] {
        for (is_acknowledged, has_restart) in [(false, false), (true, false), (true, true)] {
            let (world, sink) = (World::new(), MockSink::new("ops"));
            let subscription = issues_and_notifications().with_route(Route::default().with_settings(settings.clone()));
            let builder =
                || world.router().with_integration(Integration::new("ops", sink.clone(), subscription.clone()));
            let mut router = run(builder()).await;
            let mut firing = ending(&world, &alert(&world, "Bad", "a", ""), 3600);
            submit(&router, &[&firing]).await;
            wait(15).await;
            let episode = last(&sink).episode;
            if is_acknowledged {
                acknowledge(&world, &router, episode).await;
                wait(15).await;
            }
            sink.always(REJECT_BAD);
            firing.annotations = [("summary", "Bad and worse")].into_iter().collect();
            submit(&router, &[&firing]).await;
            // An edit waits five minutes.
            wait(330).await;
            pass_others_and_reject_all(&world, &router, &sink).await;
            if has_restart {
                router.stop().await;
                router = run(builder()).await;
            }
            if is_acknowledged {
                router.handle.unacknowledge(episode, "anna").await.expect("saved");
            }
            // The take-back pages before the reminder is due.
            wait(if is_acknowledged { 120 } else { 1200 }).await;
            assert!(!can_deliver(&router).await, "{settings:?} {is_acknowledged} {has_restart}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_that_have_passed_a_warning_say_nothing_about_its_rise() {
    let (world, sink, router) = start().await;
    sink.always(Response::RejectIf(
        |event| matches!(event, Event::Issue(issue) if issue.key.resource().to_string().contains("bad")),
    ));
    let key = IssueKey::new("outage", resource("bad"));
    router.handle.raise(key.clone(), IssueDetails::new(Severity::Warning, "Slow")).await.expect("saved");
    wait(1).await;
    pass_others_and_reject_all(&world, &router, &sink).await;
    router.handle.raise(key, IssueDetails::new(Severity::Critical, "Down")).await.expect("saved");
    wait(60).await;
    assert!(!can_deliver(&router).await);
}

#[tokio::test(start_paused = true)]
async fn alerts_that_have_passed_with_a_former_key_say_nothing_about_the_new_one() {
    let pager = |key: &str| MockSink::with(Profile::new("pager").with_secret_address(&Secret::literal(key)));
    for has_restart in [false, true] {
        let (world, old, new) = (World::new(), pager("old"), pager("new"));
        let mut router = run(world.router().with_integration(integration("ops", &old))).await;
        old.always(REJECT_BAD);
        new.always(Response::Reject);
        submit(&router, &[&ending(&world, &alert(&world, "Bad", "a", ""), 3600)]).await;
        pass_others_and_reject_all(&world, &router, &old).await;
        if has_restart {
            router.stop().await;
            router = run(world.router().with_integration(integration("ops", &new))).await;
        } else {
            router.handle.replace(integration("ops", &new)).await.expect("replaced");
        }
        wait(300).await;
        assert!(!can_deliver(&router).await, "{has_restart}");
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_that_have_passed_a_close_say_nothing_about_the_next_episode() {
    let (world, sink) = (World::new(), MockSink::with(Profile::new("ops").with_keeps(Keeps::Alerts)));
    let router = run(world.router().with_steady_issues(false).with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(5).await;
    sink.always(Response::RejectIf(|event| matches!(event, Event::Issue(issue) if issue.is_closed())));
    for (node, level) in [("a", 0.1), ("good", 0.9), ("better", 0.9)] {
        router.publish(world.level(node, level)).await;
        wait(20).await;
    }
    sink.always(Response::Reject);
    router.publish(world.level("a", 0.9)).await;
    for second in 0..300 {
        wait(1).await;
        assert!(!can_deliver(&router).await, "after {second} s");
    }
}
