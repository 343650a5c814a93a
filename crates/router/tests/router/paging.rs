//! Situations of the promises in `docs/internals/alerting.md` that the random schedules do not have.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_detect::IssueDetails;
use tidegate_event::{Acknowledgement, Event, IssueKey, Notice, Severity, time};
use tidegate_router::{
    Health, InhibitRule, Integration, Mute, MuteMatcher, Policy, RouteSettings, RouterBuilder, Selector,
};
use tidegate_sink::{Keeps, Profile, SinkErrorKind};
use tidegate_store::{Change, Space, StateStore};
use tokio::time::Instant;

use crate::acknowledgements::{acknowledge, lasting, timeline, with_settings};
use crate::alerts::{alert, ending, last, matchers, submit};
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, skip, wait};

fn after(minutes: u64) -> RouteSettings {
    RouteSettings::new().with_escalate_after(Duration::from_mins(minutes))
}

fn grouped() -> RouteSettings {
    RouteSettings::new().with_group_by(["cluster"]).with_own_issues(true)
}

fn pager() -> MockSink {
    MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts))
}

/// Returns a pager whose default `update_interval` is 5 minutes.
fn slow_pager() -> MockSink {
    MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts).with_update_interval(Duration::from_mins(5)))
}

async fn raise(router: &Running, node: &str, severity: Severity) {
    router.handle.raise(IssueKey::new("full", resource(node)), IssueDetails::new(severity, node)).await.expect("valid");
    wait(1).await;
}

async fn clear(router: &Running, node: &str) {
    router.handle.clear(IssueKey::new("full", resource(node)), "Resolved.").await.expect("saved");
    wait(1).await;
}

pub(crate) async fn mute(world: &World, router: &Running, matcher: MuteMatcher, minutes: i64) {
    let mute = Mute::new("m", matcher, world.now(), world.now() + TimeDelta::minutes(minutes)).with_author("anna");
    router.handle.mute(mute).await.expect("saved");
    wait(1).await;
}

#[tokio::test(start_paused = true)]
async fn rises_of_members_share_one_message_a_minute_also_after_a_restart() {
    let (world, chat, start) = (World::new(), MockSink::new("chat"), Instant::now());
    let settings = grouped().with_group_wait(Duration::from_secs(10));
    let builder = || world.router().with_integration(with_settings("chat", &chat, settings.clone()));
    let router = run(builder()).await;
    for node in ["a", "b", "c"] {
        raise(&router, node, Severity::Warning).await;
    }
    wait(10).await;
    for node in ["a", "b", "c"] {
        raise(&router, node, Severity::Critical).await;
    }
    router.crash().await;
    let _router = run(builder()).await;
    skip(600).await;
    assert_eq!(timeline(&chat, start), ["0 open", "0 open", "1 higher_severity"]);
}

#[tokio::test(start_paused = true)]
async fn each_critical_member_of_a_rolling_failure_pages_within_a_minute() {
    let (world, pager) = (World::new(), slow_pager());
    let builder = || world.router().with_integration(with_settings("pager", &pager, grouped()));
    let mut router = run(builder()).await;
    raise(&router, "minor", Severity::Warning).await;
    for node in 0..16 {
        let before = pager.accepted().len();
        raise(&router, &node.to_string(), Severity::Critical).await;
        if node == 8 {
            router.crash().await;
            router = run(builder()).await;
        }
        wait(60).await;
        assert!(pager.accepted().len() > before, "node {node}");
        assert!(node == 0 || last(&pager).notice() == Some(Notice::HigherSeverity), "node {node}");
    }
}

#[tokio::test(start_paused = true)]
async fn returning_critical_member_pages_within_a_minute() {
    let (world, pager, start) = (World::new(), slow_pager(), Instant::now());
    let router =
        run(world.router().with_steady_issues(false).with_integration(with_settings("pager", &pager, grouped()))).await;
    raise(&router, "outage", Severity::Critical).await;
    wait(70).await;
    for _ in 0..3 {
        raise(&router, "disk", Severity::Warning).await;
        clear(&router, "outage").await;
        raise(&router, "outage", Severity::Critical).await;
        wait(58).await;
    }
    assert_eq!(timeline(&pager, start), ["0 open", "1 higher_severity", "2 higher_severity", "3 higher_severity"]);
}

#[tokio::test(start_paused = true)]
async fn storm_of_critical_members_pages_once_a_minute() {
    let (world, pager, start) = (World::new(), pager(), Instant::now());
    let router = run(world.router().with_integration(with_settings("pager", &pager, grouped()))).await;
    for node in 0..100 {
        submit(&router, &[&alert(&world, "Down", &node.to_string(), "severity=critical")]).await;
    }
    wait(60).await;
    assert_eq!(timeline(&pager, start), ["0 open", "0 higher_severity", "1 higher_severity", "2 higher_severity"]);
}

#[tokio::test(start_paused = true)]
async fn muted_alert_shows_its_mute_and_acknowledgement_and_rings_for_a_rise_afterwards() {
    for settings in [RouteSettings::new(), grouped()] {
        let (world, chat) = (World::new(), MockSink::with(Profile::new("chat").with_mute_notes()));
        let builder = || world.router().with_integration(with_settings("chat", &chat, settings.clone()));
        let router = run(builder()).await;
        raise(&router, "a", Severity::Warning).await;
        mute(&world, &router, MuteMatcher::new().with_kind("full"), 10).await;
        assert!(last(&chat).cause.starts_with("Muted until 2026-11-24 03:10:01 UTC, by anna\n"), "{:?}", last(&chat));
        raise(&router, "a", Severity::Critical).await;
        let issues = router.handle.snapshot().await.expect("the router runs").issues;
        let issue = issues.iter().find(|issue| **issue.key.kind() == *"full").expect("the issue");
        acknowledge(&world, &router, issue.episode).await;
        let shown = last(&chat);
        assert_eq!((shown.severity, shown.acknowledgement().is_some()), (Severity::Warning, true));

        router.stop().await;
        let _router = run(builder()).await;
        wait(500).await;
        assert_eq!(chat.calls().len(), 3);
        wait(200).await;
        let shown = last(&chat);
        assert_eq!((chat.calls().len(), shown.severity, shown.cause.contains("Muted")), (4, Severity::Critical, false));
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_note_about_a_mute_loses_no_rise() {
    let (world, chat) = (World::new(), MockSink::with(Profile::new("chat").with_mute_notes()));
    let router = run(world.router().with_integration(integration("chat", &chat))).await;
    raise(&router, "a", Severity::Warning).await;
    chat.always(Response::RejectIf(
        |event| matches!(event, Event::Issue(issue) if issue.severity == Severity::Warning),
    ));
    mute(&world, &router, MuteMatcher::new().with_kind("full"), 10).await;
    router.publish(world.notification("n", 0)).await;
    raise(&router, "a", Severity::Critical).await;
    skip(700).await;
    assert_eq!((chat.accepted().len(), last(&chat).severity), (3, Severity::Critical));
}

#[tokio::test(start_paused = true)]
async fn pager_pages_again_if_its_own_acknowledgement_ends_before_the_update() {
    let (world, pager) = (World::new(), pager());
    let policy = Policy::new().with_update_interval(Duration::from_mins(15));
    let router = run(world.router().with_integration(integration("pager", &pager).with_policy(policy))).await;
    submit(&router, &[&lasting(&world, "a")]).await;
    let episode = last(&pager).episode;
    pager.always(Response::Fail(SinkErrorKind::Unreachable));
    router
        .handle
        .acknowledge(episode, Acknowledgement::new("anna", world.now()).with_origin("pager"))
        .await
        .expect("saved");
    router.handle.unacknowledge(episode, "ben").await.expect("saved");
    pager.always(Response::Accept);
    wait(30).await;
    assert_eq!((pager.accepted().len(), last(&pager).notice()), (2, Some(Notice::AcknowledgementEnded)));
}

#[tokio::test(start_paused = true)]
async fn integration_is_failing_while_it_has_rejected_an_open_alert() {
    let (world, pager) = (World::new(), pager());
    let builder = || world.router().with_integration(integration("pager", &pager));
    let router = run(builder()).await;
    let health = async |router: &Running| {
        router.handle.snapshot().await.expect("the router runs").integrations[0].health.clone()
    };
    let down = lasting(&world, "a");
    pager.always(Response::RejectIf(|event| matches!(event, Event::Issue(_))));
    submit(&router, &[&down]).await;
    assert!(matches!(health(&router).await, Health::Failing { why, .. } if why == "invalid"));
    router.publish(world.notification("n", 0)).await;
    wait(1).await;
    router.stop().await;
    let router = run(builder()).await;
    assert!(matches!(health(&router).await, Health::Failing { .. }));
    pager.always(Response::RejectIf(|event| matches!(event, Event::Issue(issue) if !issue.is_closed())));
    submit(&router, &[&ending(&world, &down, 0)]).await;
    assert_eq!(health(&router).await, Health::Working);
}

#[tokio::test(start_paused = true)]
async fn rise_that_brings_in_the_pager_restarts_the_chain() {
    let (world, pager, manager, start) = (World::new(), pager(), MockSink::new("manager"), Instant::now());
    let critical =
        Integration::new("pager", pager.clone(), issues_and_notifications().with_min_severity(Severity::Critical));
    let later = with_settings("manager", &manager, after(15));
    let subscription = later.subscription().clone().with_min_severity(Severity::Critical);
    let router =
        run(world.router().with_integration(critical).with_integration(later.with_subscription(subscription))).await;
    raise(&router, "a", Severity::Warning).await;
    skip(3_600).await;
    raise(&router, "a", Severity::Critical).await;
    skip(1_000).await;
    assert_eq!((timeline(&pager, start), timeline(&manager, start)), (vec!["60 open".into()], vec!["75 open".into()]));
}

#[tokio::test(start_paused = true)]
async fn neither_a_mute_of_the_first_step_nor_a_flapping_inhibitor_stops_the_chain() {
    for is_muted in [true, false] {
        let (world, chat, pager, start) = (World::new(), MockSink::new("chat"), pager(), Instant::now());
        let rule = InhibitRule::new(matchers("alertname=Flap"), matchers("alertname=Down"));
        let builder = world.router().with_inhibit_rules([rule]).with_integration(integration("chat", &chat));
        let router = run(builder.with_integration(with_settings("pager", &pager, after(15)))).await;
        if is_muted {
            mute(&world, &router, MuteMatcher::new().with_integration("chat"), 60).await;
        }
        submit(&router, &[&lasting(&world, "a")]).await;
        for _ in 0..4 {
            let flap = alert(&world, "Flap", "b", "");
            if !is_muted {
                submit(&router, &[&flap]).await;
                wait(60).await;
                submit(&router, &[&ending(&world, &flap, 0)]).await;
            }
            wait(240).await;
        }
        assert_eq!(timeline(&pager, start), [if is_muted { "15 open" } else { "16 open" }]);
    }
}

#[tokio::test(start_paused = true)]
async fn episode_that_closes_below_the_severity_of_the_later_step_counts() {
    for first in [Severity::Warning, Severity::Critical] {
        let (world, pager, start) = (World::new(), pager(), Instant::now());
        let later = with_settings("pager", &pager, after(15));
        let subscription = later.subscription().clone().with_min_severity(Severity::Critical);
        let router = run(world.router().with_integration(later.with_subscription(subscription))).await;
        raise(&router, "a", first).await;
        raise(&router, "a", Severity::Warning).await;
        skip(660).await;
        raise(&router, "a", Severity::Warning).await;
        clear(&router, "a").await;
        wait(300).await;
        raise(&router, "a", Severity::Critical).await;
        skip(1_000).await;
        assert_eq!(timeline(&pager, start), ["20 open"], "{first}");
    }
}

#[tokio::test(start_paused = true)]
async fn issue_without_a_later_step_at_any_severity_leaves_no_record() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(integration("chat", &chat))).await;
    raise(&router, "a", Severity::Warning).await;
    clear(&router, "a").await;
    assert!(!world.records(Space::Catalog).iter().any(|name| name.starts_with("flapping/")));
}

#[tokio::test(start_paused = true)]
async fn record_of_a_flapping_issue_from_an_earlier_version_continues_its_escalation() {
    let (world, pager, start) = (World::new(), pager(), Instant::now());
    let key = IssueKey::new("full", resource("a"));
    let [since, until] = [-10, 5].map(|minutes| time::format(world.now() + TimeDelta::minutes(minutes)));
    let issue = serde_json::to_string(&key).expect("JSON");
    let record = format!(r#"{{"version":1,"issue":{issue},"since":"{since}","until":"{until}"}}"#);
    world.state.save(&[Change::put(Space::Catalog, format!("flapping/{}", key.id()), record)]).await.expect("saved");
    let router = run(world.router().with_integration(with_settings("pager", &pager, after(15)))).await;
    raise(&router, "a", Severity::Critical).await;
    skip(1_000).await;
    assert_eq!(timeline(&pager, start), ["5 open"]);
}

#[tokio::test(start_paused = true)]
async fn each_audience_has_a_digest_and_a_member_follows_its_audience() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let limited = integration("chat", &chat).with_policy(Policy::new().with_new_issues_per_minute(1));
    let limited = limited.with_audiences(|issue| issue.severity.to_string());
    let router = run(world.router().with_integration(limited)).await;
    for (node, severity) in [("a", Severity::Critical), ("b", Severity::Warning), ("c", Severity::Critical)] {
        raise(&router, node, severity).await;
    }
    raise(&router, "b", Severity::Critical).await;
    // A fall moves nothing.
    raise(&router, "c", Severity::Warning).await;
    skip(660).await;
    let digests = chat.calls().into_iter().skip(1).filter_map(|call| {
        let Event::Issue(digest) = &*call.batch[0].event else { return None };
        let text = if digest.is_moved() { "moved" } else { &digest.summary };
        Some(format!("{}: {text}", digest.key.annotations().value(Integration::AUDIENCE)?))
    });
    let expected = [
        "warning: 1 more issue is open",
        "critical: 1 more issue is open",
        "critical: 2 more issues are open",
        "warning: moved",
        "critical: 2 more issues are open",
    ];
    assert_eq!(digests.collect::<Vec<_>>(), expected);
}

#[tokio::test(start_paused = true)]
async fn inhibitor_that_keeps_the_first_step_held_does_not_stop_the_chain() {
    let (world, chat, pager, start) = (World::new(), MockSink::new("chat"), pager(), Instant::now());
    let rule = InhibitRule::new(matchers("alertname=Flap"), matchers("alertname=Down"));
    let slow = with_settings("chat", &chat, RouteSettings::new().with_group_interval(Duration::from_mins(5)));
    let builder = world.router().with_inhibit_rules([rule]).with_integration(slow);
    let router = run(builder.with_integration(with_settings("pager", &pager, after(15)))).await;
    for _ in 0..4 {
        let flap = alert(&world, "Flap", "b", "");
        submit(&router, &[&flap, &lasting(&world, "a")]).await;
        wait(239).await;
        submit(&router, &[&ending(&world, &flap, 0)]).await;
        wait(239).await;
    }
    assert!(pager.accepted().contains(&"Down a open".to_owned()), "{:?}", timeline(&pager, start));
}

#[tokio::test(start_paused = true)]
async fn next_event_of_a_group_rings_for_a_rejected_member() {
    let (world, chat, start) = (World::new(), MockSink::new("chat"), Instant::now());
    let router = run(world.router().with_integration(with_settings("chat", &chat, grouped()))).await;
    let [a, b, c] = ["a", "b", "c"].map(|node| lasting(&world, node));
    submit(&router, &[&a, &b]).await;
    chat.next([Response::Reject; 2]);
    submit(&router, &[&c]).await;
    submit(&router, &[&ending(&world, &b, 0)]).await;
    wait(10).await;
    assert_eq!(timeline(&chat, start), ["0 open", "0 new_alert"]);
}

#[tokio::test(start_paused = true)]
async fn rejected_group_sends_nothing_while_it_is_muted() {
    let (world, chat) = (World::new(), MockSink::with(Profile::new("chat").with_mute_notes()));
    let router = run(world.router().with_integration(with_settings("chat", &chat, grouped()))).await;
    chat.next([Response::Reject; 2]);
    raise(&router, "a", Severity::Warning).await;
    mute(&world, &router, MuteMatcher::new().with_kind("full"), 10).await;
    wait(120).await;
    assert_eq!(chat.calls().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn note_follows_an_extended_mute() {
    let (world, chat) = (World::new(), MockSink::with(Profile::new("chat").with_mute_notes()));
    let router = run(world.router().with_integration(integration("chat", &chat))).await;
    raise(&router, "a", Severity::Warning).await;
    for minutes in [10, 30] {
        mute(&world, &router, MuteMatcher::new().with_kind("full"), minutes).await;
        assert!(last(&chat).cause.starts_with(&format!("Muted until 2026-11-24 03:{minutes}:")), "{:?}", last(&chat));
    }
}

#[tokio::test(start_paused = true)]
async fn next_step_does_not_wait_after_a_rejection() {
    for settings in [RouteSettings::new(), grouped()] {
        let (world, pager, lead, start) = (World::new(), pager(), MockSink::new("lead"), Instant::now());
        let builder = world.router().with_integration(with_settings("pager", &pager, settings));
        let router = run(builder.with_integration(with_settings("lead", &lead, after(15)))).await;
        pager.always(Response::Reject);
        submit(&router, &[&lasting(&world, "a")]).await;
        assert_eq!(timeline(&lead, start), ["0 open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn group_has_the_current_remedy_for_lost_events() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = run(world.router().with_integration(with_settings("chat", &chat, grouped()))).await;
    raise(&router, "a", Severity::Critical).await;
    for remedy in ["Stop a.", "Restore a backup."] {
        let details = IssueDetails::new(Severity::Critical, "Lost").with_remedy(remedy);
        router.handle.raise(IssueKey::new("events-lost", resource("b")), details).await.expect("valid");
        skip(1_800).await;
        assert_eq!(&*last(&chat).remedy, remedy);
    }
}

#[tokio::test(start_paused = true)]
async fn critical_alert_has_a_free_call_while_warnings_await_their_confirmation() {
    let (world, slow) = (World::new(), MockSink::with(Profile::new("pager").with_concurrency(4)));
    slow.always(Response::Late(Duration::from_secs(25)));
    let router = run(world.router().with_integration(integration("pager", &slow))).await;
    for node in 0..8 {
        raise(&router, &node.to_string(), Severity::Warning).await;
    }
    assert_eq!(slow.calls().len(), 3);
    raise(&router, "down", Severity::Critical).await;
    assert_eq!(last(&slow).severity, Severity::Critical);
    wait(100).await;
    assert_eq!(slow.accepted().len(), 9);
}

#[tokio::test(start_paused = true)]
async fn step_counts_from_the_end_of_its_own_mute_also_after_a_restart() {
    let (world, start) = (World::new(), Instant::now());
    let [chat, backup, manager] = ["chat", "backup", "manager"].map(MockSink::new);
    let builder = || {
        let steps = [with_settings("backup", &backup, after(15)), with_settings("manager", &manager, after(30))];
        steps
            .into_iter()
            .fold(world.router().with_integration(integration("chat", &chat)), RouterBuilder::with_integration)
    };
    let router = run(builder()).await;
    mute(&world, &router, MuteMatcher::new().with_integration("backup"), 60).await;
    raise(&router, "a", Severity::Warning).await;
    skip(3_900).await;
    router.crash().await;
    let _router = run(builder()).await;
    skip(3_600).await;
    assert_eq!([&chat, &backup, &manager].map(|sink| timeline(sink, start)), [["0 open"], ["75 open"], ["30 open"]]);
}

#[tokio::test(start_paused = true)]
async fn lower_severity_applies_at_once_only_after_its_settings_have_changed() {
    for (hashes, expected) in [([1, 2], Severity::Critical), ([2, 1], Severity::Warning)] {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let builder = |hashes: [u32; 2]| {
            let settings = ["level", "other"].map(String::from).into_iter().zip(hashes).collect();
            world.router().with_detector_settings(settings).with_integration(integration("chat", &chat))
        };
        let router = run(builder([1, 1])).await;
        router.publish(world.level("a", 0.99)).await;
        router.stop().await;
        let router = run(builder(hashes)).await;
        for level in [0.99, 0.9] {
            wait(15).await;
            router.publish(world.level("a", level)).await;
        }
        wait(1).await;
        assert_eq!(router.handle.snapshot().await.expect("it runs").issues[0].severity, expected);
    }
}

/// A warning becomes critical after 40 minutes. A later step has either quiet hours or `min_severity`.
#[tokio::test(start_paused = true)]
async fn rise_out_of_quiet_hours_delays_no_page_and_keeps_the_steps_apart() {
    for (first, muted, expected) in [
        (Keeps::Messages, &["first"][..], [40, 40]),
        (Keeps::Alerts, &["first"], [50, 65]),
        (Keeps::Messages, &["pager", "backup"], [40, 55]),
        (Keeps::Messages, &["first", "pager", "backup"], [50, 65]),
    ] {
        let (world, start) = (World::new(), Instant::now());
        let (first, pagers) = (MockSink::with(Profile::new("first").with_keeps(first)), [pager(), pager()]);
        let mut builder = world.router().with_integration(integration("first", &first));
        builder = builder.with_integration(integration("chat", &MockSink::new("chat")));
        for (name, sink, minutes) in [("pager", &pagers[0], 10), ("backup", &pagers[1], 25)] {
            let step = with_settings(name, sink, after(minutes));
            let lowest = if muted.contains(&name) { Severity::Info } else { Severity::Critical };
            let subscription = step.subscription().clone().with_min_severity(lowest);
            builder = builder.with_integration(step.with_subscription(subscription));
        }
        let router = run(builder).await;
        for name in muted {
            let warnings =
                MuteMatcher::new().with_labels(Selector::new(matchers("severity=warning"))).with_own_issues(true);
            let mute =
                Mute::new(*name, warnings.with_integration(*name), world.now(), world.now() + TimeDelta::hours(9));
            router.handle.mute(mute).await.expect("saved");
        }
        raise(&router, "a", Severity::Warning).await;
        skip(40 * 60).await;
        raise(&router, "a", Severity::Critical).await;
        for _ in 0..26 * 2 {
            skip(30).await;
        }
        let opened = pagers.each_ref().map(|pager| timeline(pager, start).remove(0));
        assert_eq!(opened, expected.map(|minute| format!("{minute} open")), "{muted:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn issues_that_leave_the_digest_do_not_push_a_new_one_into_it() {
    let (world, pager) = (World::new(), pager());
    let limited = integration("pager", &pager).with_policy(Policy::new().with_new_issues_per_minute(1));
    let router = run(world.router().with_integration(limited)).await;
    for node in ["a", "b", "c"] {
        raise(&router, node, Severity::Warning).await;
    }
    wait(120).await;
    for node in ["b", "c", "new"] {
        raise(&router, node, Severity::Critical).await;
    }
    let singles: Vec<_> = pager.accepted().into_iter().filter(|line| line.starts_with("full")).collect();
    assert_eq!(singles, ["full a open", "full b open", "full new open"]);
}
