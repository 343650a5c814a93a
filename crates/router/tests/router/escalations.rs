//! Integrations with `escalate_after`.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_detect::IssueDetails;
use tidegate_event::{EventKind, IssueKey, Severity};
use tidegate_router::{
    Hold, Integration, Mute, MuteMatcher, Policy, Records, RouteSettings, RouterBuilder, Subscription,
};
use tidegate_sink::SinkErrorKind;
use tidegate_store::Space;
use tokio::time::Instant;

use crate::acknowledgements::{acknowledge, lasting, timeline, with_settings};
use crate::alerts::{ending, last, submit};
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, resource, run, skip, wait};

/// A chat at once, a pager after 15 minutes, and a phone after 30.
struct Chain {
    world: World,
    start: Instant,
    settings: RouteSettings,
    chat: MockSink,
    pager: MockSink,
    phone: MockSink,
}

impl Chain {
    fn new(settings: RouteSettings) -> Self {
        let [chat, pager, phone] = ["chat", "pager", "phone"].map(MockSink::new);
        Self { world: World::new(), start: Instant::now(), settings, chat, pager, phone }
    }

    fn integrations(&self) -> [Integration; 3] {
        [("chat", &self.chat, 0), ("pager", &self.pager, 15), ("phone", &self.phone, 30)].map(
            |(name, sink, minutes)| {
                with_settings(name, sink, self.settings.clone().with_escalate_after(Duration::from_mins(minutes)))
            },
        )
    }

    fn router(&self) -> RouterBuilder {
        self.integrations().into_iter().fold(self.world.router(), RouterBuilder::with_integration)
    }

    fn timeline(&self, sink: &MockSink) -> Vec<String> {
        timeline(sink, self.start)
    }
}

fn single_and_grouped() -> [RouteSettings; 2] {
    [RouteSettings::new(), RouteSettings::new().with_group_by(["alertname"])]
}

#[tokio::test(start_paused = true)]
async fn alert_that_ends_with_a_sentence_of_tidegate_escalates_and_stays_open() {
    for settings in single_and_grouped() {
        let chain = Chain::new(settings);
        let mut quoting = lasting(&chain.world, "a");
        let description = "It is full. The issue closes in 15 minutes unless the problem returns.";
        quoting.annotations = [("description", description)].into_iter().collect();
        let router = run(chain.router()).await;
        submit(&router, &[&quoting]).await;
        wait(1_200).await;
        router.crash().await;
        let _router = run(chain.router()).await;
        wait(1_200).await;
        assert_eq!(chain.timeline(&chain.chat), ["0 open"]);
        assert_eq!(chain.timeline(&chain.pager), ["15 open"]);
        assert_eq!(chain.timeline(&chain.phone), ["30 open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn restarts_neither_repeat_nor_postpone_a_step_and_an_acknowledgement_stops_the_next() {
    for settings in single_and_grouped() {
        let chain = Chain::new(settings.with_group_wait(Duration::from_mins(2)));
        let down = lasting(&chain.world, "a");
        let mut router = run(chain.router()).await;
        submit(&router, &[&down]).await;
        for _ in 0..2 {
            skip(600).await;
            router.crash().await;
            router = run(chain.router()).await;
        }
        acknowledge(&chain.world, &router, last(&chain.chat).episode).await;
        skip(1_200).await;
        submit(&router, &[&ending(&chain.world, &down, 0)]).await;
        assert_eq!(chain.timeline(&chain.pager)[..2], ["15 open", "20 open anna"]);
        assert!(last(&chain.pager).is_closed() && chain.pager.calls().len() == 3);
        assert!(chain.phone.calls().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn end_of_an_acknowledgement_escalates_at_once() {
    for settings in single_and_grouped() {
        let chain = Chain::new(settings.with_group_interval(Duration::from_mins(5)));
        let router = run(chain.router()).await;
        submit(&router, &[&lasting(&chain.world, "a")]).await;
        acknowledge(&chain.world, &router, last(&chain.chat).episode).await;
        skip(1_200).await;
        router.handle.unacknowledge(last(&chain.chat).episode, "anna").await.expect("saved");
        skip(1_200).await;
        assert_eq!(chain.timeline(&chain.pager), ["20 open"]);
        assert_eq!(chain.timeline(&chain.phone), ["30 open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn snapshot_explains_the_hold_and_a_rise_restarts_the_time() {
    let chain = Chain::new(RouteSettings::new());
    let router = run(chain.router()).await;
    let due = chain.world.now() + TimeDelta::minutes(15);
    let assert_hold = async |expected| {
        let snapshot = router.handle.snapshot().await.expect("the router runs");
        assert_eq!(snapshot.holds(chain.world.now()).reason(&snapshot.issues[0], "pager"), expected);
    };
    router.publish(chain.world.level("a", 0.9)).await;
    router.handle.retell("pager").await.expect("an integration");
    wait(1).await;
    assert_hold(Some(Hold::Escalation(due))).await;
    acknowledge(&chain.world, &router, last(&chain.chat).episode).await;
    assert_hold(Some(Hold::Acknowledged)).await;
    skip(1_200).await;
    router.publish(chain.world.level("a", 0.99)).await;
    assert_hold(Some(Hold::Escalation(chain.world.now() + TimeDelta::minutes(15)))).await;
    skip(901).await;
    assert_hold(None).await;
    assert_eq!(chain.timeline(&chain.pager), ["35 open"]);
}

#[tokio::test(start_paused = true)]
async fn muted_issue_escalates_after_its_mute_unless_it_is_acknowledged() {
    for settings in single_and_grouped() {
        for (acknowledges, expected) in [(false, vec!["35 open"]), (true, vec![])] {
            let chain = Chain::new(settings.clone());
            let router = run(chain.router()).await;
            submit(&router, &[&lasting(&chain.world, "a")]).await;
            let now = chain.world.now();
            let mute = Mute::new("m", MuteMatcher::new().with_integration("pager"), now, now + TimeDelta::minutes(20));
            router.handle.mute(mute).await.expect("saved");
            skip(1_000).await;
            if acknowledges {
                acknowledge(&chain.world, &router, last(&chain.chat).episode).await;
            }
            skip(1_500).await;
            assert_eq!(chain.timeline(&chain.pager), expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_step_after_a_failing_one_does_not_wait() {
    for settings in single_and_grouped() {
        for (failing, pager, phone) in [
            (&["chat"][..], vec!["0 open"], "30 open"),
            (&["pager"], vec![], "15 open"),
            (&["chat", "pager"], vec![], "1 open"),
        ] {
            let chain = Chain::new(settings.clone());
            for (name, sink) in [("chat", &chain.chat), ("pager", &chain.pager)] {
                if failing.contains(&name) {
                    sink.always(Response::Fail(SinkErrorKind::Unavailable));
                }
            }
            let router = run(chain.router()).await;
            wait(5).await;
            submit(&router, &[&lasting(&chain.world, "a")]).await;
            wait(90).await;
            skip(1_720).await;
            // The issue about the failing integration follows.
            assert_eq!(chain.timeline(&chain.pager).first().map(String::as_str), pager.first().copied());
            assert_eq!(chain.timeline(&chain.phone)[0], phone, "{failing:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn neither_a_retry_nor_a_failure_after_the_delivery_escalates() {
    for settings in single_and_grouped() {
        let chain = Chain::new(settings);
        chain.chat.next([Response::Fail(SinkErrorKind::Unavailable)]);
        let router = run(chain.router()).await;
        submit(&router, &[&lasting(&chain.world, "a")]).await;
        wait(60).await;
        chain.chat.always(Response::Fail(SinkErrorKind::Unavailable));
        router.publish(chain.world.level("b", 0.9)).await;
        wait(120).await;
        assert_eq!(chain.pager.calls().len(), 1);
        assert_eq!(last(&chain.pager).summary, "The level is high");
    }
}

#[tokio::test(start_paused = true)]
async fn issue_escalates_while_the_store_fails() {
    for settings in single_and_grouped() {
        let chain = Chain::new(settings);
        let router = run(chain.router()).await;
        submit(&router, &[&lasting(&chain.world, "a")]).await;
        skip(600).await;
        chain.world.state.fail_saves(true);
        skip(360).await;
        assert_eq!(chain.timeline(&chain.pager), ["15 open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn issue_that_returns_continues_an_escalated_alert() {
    for settings in single_and_grouped() {
        let chain = Chain::new(settings.with_group_interval(Duration::from_mins(5)));
        let router = run(chain.router()).await;
        let first = lasting(&chain.world, "a");
        submit(&router, &[&first]).await;
        skip(1_000).await;
        submit(&router, &[&ending(&chain.world, &first, 0)]).await;
        submit(&router, &[&lasting(&chain.world, "a")]).await;
        skip(600).await;
        assert!(chain.pager.accepted().iter().all(|event| event.ends_with("open")), "{:?}", chain.pager.accepted());
    }
}

#[tokio::test(start_paused = true)]
async fn reload_applies_a_new_time_to_open_issues() {
    let chain = Chain::new(RouteSettings::new());
    let router = run(chain.router()).await;
    submit(&router, &[&lasting(&chain.world, "a")]).await;
    skip(300).await;
    for (name, sink, minutes) in [("pager", &chain.pager, 20), ("phone", &chain.phone, 1)] {
        let settings = RouteSettings::new().with_escalate_after(Duration::from_mins(minutes));
        router.handle.replace(with_settings(name, sink, settings)).await.expect("an integration");
    }
    skip(1_800).await;
    assert_eq!(chain.timeline(&chain.pager), ["20 open"]);
    assert_eq!(chain.timeline(&chain.phone), ["5 open"]);
}

#[tokio::test(start_paused = true)]
async fn duplicate_escalates_only_once_no_acknowledged_issue_covers_it() {
    for (change, paged) in [("take back", "disk-full-soon"), ("close", "disk-usage"), ("rise", "disk-usage")] {
        let chain = Chain::new(RouteSettings::new());
        let forecast = IssueKey::new("disk-full-soon", resource("a"));
        let usage = IssueKey::new("disk-usage", resource("a:2113"));
        let raise = async |router: &Running, key: &IssueKey, severity| {
            router.handle.raise(key.clone(), IssueDetails::new(severity, "A problem")).await.expect("a free kind");
            wait(1).await;
        };
        let router = run(chain.router()).await;
        raise(&router, &forecast, Severity::Warning).await;
        raise(&router, &usage, Severity::Warning).await;
        let episode = last(&chain.chat).episode;
        acknowledge(&chain.world, &router, episode).await;
        skip(960).await;
        router.crash().await;
        let router = run(chain.router()).await;
        router.handle.retell("pager").await.expect("an integration");
        skip(60).await;
        assert_eq!(chain.pager.accepted(), [""; 0]);
        let snapshot = router.handle.snapshot().await.expect("the router runs");
        let hold = snapshot.holds(chain.world.now()).reason(&snapshot.issues[1], "pager").map(|hold| hold.to_string());
        assert_eq!(hold, Some(format!("does not escalate while {forecast} is acknowledged")));

        match change {
            "take back" => router.handle.unacknowledge(episode, "anna").await.expect("saved"),
            "close" => router.handle.clear(forecast, "It has ended.").await.expect("an open issue"),
            _ => raise(&router, &usage, Severity::Critical).await,
        }
        wait(1).await;
        assert_eq!(chain.pager.calls().len(), 1, "{change}");
        assert_eq!(&**last(&chain.pager).key.kind(), paged, "{change}");
    }
}

#[tokio::test(start_paused = true)]
async fn issue_about_a_failing_step_does_not_wait_for_that_step() {
    let chain = Chain::new(RouteSettings::new());
    chain.chat.always(Response::Fail(SinkErrorKind::Unauthorized));
    let router = run(chain.router()).await;
    router.publish(chain.world.notification("n", 0)).await;
    skip(600).await;
    assert_eq!(chain.pager.accepted(), ["n 0", "sink-unavailable chat open"]);
    assert_eq!(chain.phone.accepted(), ["n 0"]);
}

#[tokio::test(start_paused = true)]
async fn issue_about_a_failing_second_step_reaches_the_third_at_the_time_of_the_second() {
    let chain = Chain::new(RouteSettings::new());
    chain.pager.always(Response::Fail(SinkErrorKind::Unauthorized));
    let router = run(chain.router()).await;
    router.publish(chain.world.notification("n", 0)).await;
    wait(14 * 60).await;
    assert_eq!(chain.phone.accepted(), ["n 0"]);
    wait(2 * 60).await;
    assert_eq!(chain.phone.accepted(), ["n 0", "sink-unavailable pager open"]);
}

#[tokio::test(start_paused = true)]
async fn integration_without_issues_is_no_step() {
    let (chain, archive) = (Chain::new(RouteSettings::new()), MockSink::new("archive"));
    archive.always(Response::Fail(SinkErrorKind::Unauthorized));
    let archive = Integration::new("archive", archive, Subscription::new([EventKind::Notification]));
    let router = run(chain.router().with_integration(archive)).await;
    router.publish(chain.world.notification("n", 0)).await;
    skip(600).await;
    assert_eq!(chain.chat.accepted(), ["n 0", "sink-unavailable archive open"]);
    assert_eq!(chain.pager.accepted(), ["n 0"]);
}

#[tokio::test(start_paused = true)]
async fn flapping_alert_escalates_across_restarts_and_reloads() {
    for settings in single_and_grouped() {
        for interruption in ["none", "restart", "reload"] {
            let chain = Chain::new(settings.clone().with_group_interval(Duration::from_mins(5)));
            let interrupt = async |router: Running| {
                if interruption == "restart" {
                    router.crash().await;
                    return run(chain.router()).await;
                }
                if interruption == "reload" {
                    for integration in chain.integrations() {
                        router.handle.replace(integration).await.expect("an integration");
                    }
                }
                router
            };
            let mut router = run(chain.router()).await;
            for episode in 0..7 {
                let due = chain.world.now() + TimeDelta::minutes(10);
                let alert = lasting(&chain.world, "a");
                submit(&router, &[&alert]).await;
                router = interrupt(router).await;
                skip(300).await;
                if episode == 1 {
                    assert_escalates_at(&chain, &router, due).await;
                }
                submit(&router, &[&ending(&chain.world, &alert, 0)]).await;
                router = interrupt(router).await;
                skip(60).await;
            }
            assert_eq!(chain.timeline(&chain.pager)[0], "17 open", "{interruption}");
            assert_eq!(chain.timeline(&chain.phone)[0], "35 open", "{interruption}");
            skip(3_600).await;
            assert!(!chain.world.records(Space::Catalog).iter().any(|name| name.starts_with("flapping/")));
        }
    }
}

/// Checks the time for the pager, in the running router and in its records.
async fn assert_escalates_at(chain: &Chain, router: &Running, due: DateTime<Utc>) {
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    let issue = snapshot.issues.iter().find(|issue| issue.key.group().is_none()).expect("an alert");
    let since = Records::new(chain.world.state.clone()).escalation_start(issue).await.expect("readable");
    let saved = since + TimeDelta::minutes(15);
    assert_eq!(snapshot.holds(chain.world.now()).reason(issue, "pager"), Some(Hold::Escalation(saved)));
    assert!((saved - due).abs() < TimeDelta::seconds(2), "{saved} instead of {due}");
}

#[tokio::test(start_paused = true)]
async fn unacknowledged_time_adds_up_over_the_episodes_of_an_hour() {
    for settings in single_and_grouped() {
        for (acknowledged_after, gap, expected) in
            [(None, 4, "19 open"), (Some(2), 4, "27 open"), (None, 61, "86 open")]
        {
            let chain = Chain::new(settings.clone());
            let router = run(chain.router()).await;
            let first = lasting(&chain.world, "a");
            submit(&router, &[&first]).await;
            if let Some(minutes) = acknowledged_after {
                skip(minutes * 60).await;
                acknowledge(&chain.world, &router, last(&chain.chat).episode).await;
            }
            skip(600 - acknowledged_after.unwrap_or(0) * 60).await;
            submit(&router, &[&ending(&chain.world, &first, 0)]).await;
            skip(gap * 60).await;
            submit(&router, &[&lasting(&chain.world, "a")]).await;
            skip(960).await;
            assert_eq!(chain.timeline(&chain.pager), [expected]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn replay_repeats_the_close_of_an_escalated_issue() {
    for is_early in [false, true] {
        let chain = Chain::new(RouteSettings::new());
        let since = chain.world.now();
        if is_early {
            chain.chat.always(Response::Fail(SinkErrorKind::Unavailable));
        }
        let router = run(chain.router()).await;
        router.publish(chain.world.level("a", 0.9)).await;
        skip(if is_early { 60 } else { 960 }).await;
        if !is_early {
            acknowledge(&chain.world, &router, last(&chain.pager).episode).await;
        }
        router.publish(chain.world.level("a", 0.1)).await;
        wait(10).await;
        let records = Records::new(chain.world.state.clone());
        records.replay("pager", since, &mut Random::seeded(1)).await.expect("saved");
        router.handle.replay("pager").await.expect("an integration");
        wait(10).await;
        assert_eq!(chain.pager.accepted().iter().filter(|event| *event == "level a closed").count(), 2, "{is_early}");
    }
}

#[tokio::test(start_paused = true)]
async fn acknowledgement_expires_only_when_a_problem_that_has_ended_returns() {
    let (world, pager, start) = (World::new(), MockSink::new("pager"), Instant::now());
    let builder = world.router().with_acknowledgement_timeout(Duration::from_mins(10));
    let router = run(builder.with_integration(with_settings("pager", &pager, RouteSettings::new()))).await;
    // The second episode is unstable, so it stays open for 15 minutes after its problem.
    for value in [0.9, 0.1, 0.9] {
        router.publish(world.level("a", value)).await;
        skip(60).await;
    }
    acknowledge(&world, &router, last(&pager).episode).await;
    router.publish(world.level("a", 0.1)).await;
    skip(720).await;
    assert!(last(&pager).acknowledgement().is_some(), "{:?}", timeline(&pager, start));
    router.publish(world.level("a", 0.9)).await;
    wait(2).await;
    assert_eq!(last(&pager).acknowledgement(), None);
}

#[tokio::test(start_paused = true)]
async fn digest_of_escalated_issues_does_not_wait_again() {
    let (world, pager, start) = (World::new(), MockSink::new("pager"), Instant::now());
    let late = with_settings("pager", &pager, RouteSettings::new().with_escalate_after(Duration::from_mins(15)));
    let router =
        run(world.router().with_integration(late.with_policy(Policy::new().with_new_issues_per_minute(1)))).await;
    router.handle.publish(["a", "b", "c"].map(|node| world.level(node, 0.9))).await.expect("the router runs");
    skip(1_000).await;
    assert_eq!(timeline(&pager, start), ["15 open", "15 open"]);
    assert_eq!(last(&pager).summary, "2 more issues are open");
}

#[tokio::test(start_paused = true)]
async fn problem_that_has_ended_neither_escalates_nor_reminds_until_it_returns() {
    let chain = Chain::new(RouteSettings::new().with_repeat_interval(Duration::from_mins(12)));
    let router = run(chain.router()).await;
    // The second episode is unstable, so it stays open for 15 minutes after its problem.
    for (value, minutes) in [(0.9, 1), (0.1, 1), (0.9, 10), (0.1, 10), (0.9, 1)] {
        router.publish(chain.world.level("a", value)).await;
        skip(minutes * 60).await;
    }
    assert_eq!(chain.timeline(&chain.chat), ["0 open", "1 closed", "2 open", "12 open", "22 reminder"]);
    assert_eq!(chain.timeline(&chain.pager), ["22 open"]);
}

#[tokio::test(start_paused = true)]
async fn log_service_with_the_only_delay_is_a_step() {
    for is_chat_down in [false, true] {
        let (world, chat) = (World::new(), MockSink::new("chat"));
        let log = MockSink::with(tidegate_sink::Profile::new("log").for_log_service());
        if is_chat_down {
            chat.always(Response::Fail(SinkErrorKind::Unreachable));
        }
        let later = RouteSettings::default().with_escalate_after(Duration::from_mins(15));
        let router = world.router().with_integration(with_settings("chat", &chat, RouteSettings::default()));
        let router = run(router.with_integration(with_settings("log", &log, later))).await;
        // Each episode is shorter than the delay.
        for _ in 0..if is_chat_down { 1 } else { 4 } {
            let alert = lasting(&world, "a");
            submit(&router, &[&alert]).await;
            skip(300).await;
            submit(&router, &[&ending(&world, &alert, 0)]).await;
            skip(60).await;
        }
        let accepted = log.accepted();
        assert!(accepted.iter().any(|event| event.ends_with(" a open")), "{is_chat_down}: {accepted:?}");
    }
}
