//! The mistakes of a program that embeds the router are reported or harmless.

use std::time::Duration;

use tidegate_detect::IssueDetails;
use tidegate_event::{IssueKey, Severity};
use tidegate_router::{Integration, Route, RouteSettings, Router, RouterBuilder, RouterErrorKind, Selector};
use tidegate_sink::{Keeps, Profile, SinkErrorKind, sink_fn};
use tidegate_store::{MemoryLog, MemoryState};
use tidegate_testkit::acceptance::Log;

use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, resource, run, wait};

fn volatile(world: &World) -> RouterBuilder {
    world.router().with_volatile_storage(MemoryLog::new(), MemoryState::new())
}

async fn raise(router: &Running, node: &str) {
    let details = IssueDetails::new(Severity::Error, "Payments fail");
    router.handle.raise(IssueKey::new("payments", resource(node)), details).await.expect("the router runs");
    wait(1).await;
}

async fn clear(router: &Running, node: &str) {
    router.handle.clear(IssueKey::new("payments", resource(node)), "It works.").await.expect("the router runs");
    wait(1).await;
}

#[tokio::test(start_paused = true)]
async fn stop_closes_a_recovering_issue_of_a_detector_only_if_no_later_run_can() {
    for (is_volatile, closes) in [(true, 2), (false, 1)] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let builder = if is_volatile { volatile(&world) } else { world.router() };
        let router = run(builder.with_integration(integration("ops", &sink))).await;
        raise(&router, "still-broken").await;
        for level in [0.9, 0.1, 0.9, 0.1] {
            router.publish(world.level("a", level)).await;
            wait(1).await;
        }
        router.leftover().await.into_result().expect("all is delivered");
        let closed: Vec<String> = sink.accepted().into_iter().filter(|event| event.ends_with("closed")).collect();
        assert_eq!(closed, vec!["level a closed"; closes]);
    }
}

#[tokio::test(start_paused = true)]
async fn last_stop_ends_the_waits_of_issues_and_groups() {
    let settings = RouteSettings::new()
        .with_own_issues(true)
        .with_group_wait(Duration::from_mins(1))
        .with_group_interval(Duration::from_mins(5));
    let single = Route::new(Selector::default()).with_settings(settings);
    for route in [single.clone(), single.with_group_by(["instance"])] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let ops = Integration::new("ops", sink.clone(), issues_and_notifications().with_route(route));
        let router = run(volatile(&world).with_integration(ops)).await;
        raise(&router, "a").await;
        wait(70).await;
        clear(&router, "a").await;
        raise(&router, "b").await;
        assert_eq!(sink.accepted().len(), 1);

        router.leftover().await.into_result().expect("all is delivered");
        let count = |state| sink.accepted().iter().filter(|event| event.ends_with(state)).count();
        assert_eq!((count("open"), count("closed")), (2, 1), "{:?}", sink.accepted());
    }
}

#[tokio::test(start_paused = true)]
async fn last_stop_reports_the_end_of_a_member() {
    let (world, sink) =
        (World::new(), MockSink::with(Profile::new("ops").with_update_interval(Duration::from_mins(15))));
    let settings =
        RouteSettings::new().with_own_issues(true).with_group_by(["cluster"]).with_group_wait(Duration::from_secs(5));
    let subscription = issues_and_notifications().with_route_defaults(settings);
    let router = run(volatile(&world).with_integration(Integration::new("ops", sink.clone(), subscription))).await;
    raise(&router, "a").await;
    raise(&router, "b").await;
    wait(10).await;
    clear(&router, "a").await;
    assert_eq!(sink.accepted().len(), 1);
    router.leftover().await.into_result().expect("all is delivered");
    assert_eq!(sink.accepted().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn lost_escalation_is_an_error_but_a_later_edit_is_not() {
    for (delay, is_ok) in [(Duration::ZERO, true), (Duration::from_hours(1), false)] {
        let (world, sink) =
            (World::new(), MockSink::with(Profile::new("ops").with_update_interval(Duration::from_mins(15))));
        let subscription =
            issues_and_notifications().with_route_defaults(RouteSettings::new().with_escalate_after(delay));
        let router = run(volatile(&world).with_integration(Integration::new("ops", sink, subscription))).await;
        raise(&router, "a").await;
        wait(310).await;
        let details = IssueDetails::new(Severity::Error, "Payments fail").with_cause("Another cause.");
        router.handle.raise(IssueKey::new("payments", resource("a")), details).await.expect("the router runs");
        let leftover = router.leftover().await;
        assert!(is_ok || leftover.integrations == [("ops".into(), 1, 0)], "{leftover:?}");
        assert_eq!(leftover.into_result().is_ok(), is_ok);
    }
}

#[tokio::test(start_paused = true)]
async fn wrong_credentials_are_an_error_at_the_stop() {
    for (keeps, problem) in [(Keeps::Messages, "has events that still wait"), (Keeps::Alerts, "is failing")] {
        let (world, sink) = (World::new(), MockSink::with(Profile::new("ops").with_keeps(keeps)));
        sink.always(Response::Fail(SinkErrorKind::Unauthorized));
        let router = run(world.router().with_integration(integration("ops", &sink))).await;
        raise(&router, "a").await;
        clear(&router, "a").await;
        let error = router.leftover().await.into_result().expect_err("nobody was notified");
        assert_eq!(error.kind(), RouterErrorKind::Undelivered);
        assert!(error.to_string().starts_with(&format!("the integration `ops` {problem} (")), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn panic_of_a_sink_keeps_its_message() {
    let sink = sink_fn("ops", async |event| panic!("no queue for each {}", event.kind()));
    let router =
        run(World::new().router().with_integration(Integration::new("ops", sink, issues_and_notifications()))).await;
    raise(&router, "a").await;
    let error = router.leftover().await.into_result().expect_err("nobody was notified");
    assert!(error.to_string().contains("the sink panicked: no queue for each issue"), "{error}");
}

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "the sink must block")]
async fn log_names_a_sink_that_blocks_its_thread() {
    let (log, _guard) = Log::capture();
    let sink = sink_fn("desk", async |_| {
        std::thread::sleep(Duration::from_secs(1));
        Ok(())
    });
    let router =
        run(Router::builder().with_integration(Integration::new("tickets", sink, issues_and_notifications()))).await;
    raise(&router, "a").await;
    router.leftover().await.into_result().expect("all is delivered");
    let text = log.text();
    assert!(text.contains("the sink `tickets` has blocked its thread") && text.contains("spawn_blocking"), "{text}");
}
