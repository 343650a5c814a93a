//! The edits that the random schedules in `model/edits.rs` lack.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_event::{Event, IssueEvent, Severity};
use tidegate_router::{Integration, Route, RouteSettings, Selector, Subscription};
use tidegate_sink::{Keeps, Profile, SinkErrorKind};

use crate::alerts::{last, matchers};
use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, issues_and_notifications, run, skip, wait};

fn pager(key: &str) -> MockSink {
    MockSink::with(
        Profile::new("pager").with_keeps(Keeps::Alerts).with_secret_address(&Secret::literal(key)).with_shared_ids(),
    )
}

fn routed(selector: &str) -> Subscription {
    issues_and_notifications().with_route(Route::new(Selector::new(matchers(selector))))
}

fn after_ten_minutes(scope: Subscription) -> Subscription {
    scope.with_route_defaults(RouteSettings::new().with_escalate_after(Duration::from_mins(10)))
}

fn is_moved(event: &Event) -> bool {
    matches!(event, Event::Issue(issue) if issue.is_moved())
}

/// Returns whether each request was a move, and whether it had a receipt.
fn requests(sink: &MockSink) -> Vec<(bool, bool)> {
    sink.calls().iter().map(|call| (is_moved(&call.batch[0].event), call.prior().is_some())).collect()
}

#[tokio::test(start_paused = true)]
async fn second_team_of_an_account_gets_its_own_id_while_the_first_has_the_alert() {
    for (key, has_own_id) in [("a", false), ("b", true)] {
        let (world, old, new) = (World::new(), pager("a"), pager(key));
        let router = run(world.router().with_integration(integration("a", &old))).await;
        router.publish(world.level("a", 0.9)).await;
        wait(1).await;
        let edited = vec![integration("b", &new), Integration::new("a", old.clone(), routed("cluster=billing"))];
        router.handle.configure(edited).await.expect("valid");
        wait(1).await;
        let id = last(&new).key.pager_id();
        assert_eq!(id != last(&old).key.pager_id(), has_own_id);
        router.publish(world.level("a", 0.1)).await;
        wait(1).await;
        assert!(last(&old).is_closed() && last(&new).is_closed() && last(&new).key.pager_id() == id);
    }
}

#[tokio::test(start_paused = true)]
async fn refused_move_still_pages_the_new_responders() {
    let (world, sink) = (World::new(), pager("a"));
    sink.always(Response::RejectIf(is_moved));
    let to = |team: &'static str| integration("ops", &sink).with_addresses(move |_| team.to_owned());
    let router = run(world.router().with_integration(to("a"))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    let first = last(&sink).key.pager_id();
    router.handle.replace(to("b")).await.expect("valid");
    wait(5).await;
    assert_eq!(requests(&sink), [(false, false), (true, true), (false, false)]);
    assert_ne!(last(&sink).key.pager_id(), first);
}

#[tokio::test(start_paused = true)]
async fn another_severity_alone_moves_no_alert() {
    let (world, sink) = (World::new(), MockSink::new("chat"));
    for level in [0.9, 0.99, 0.9, 0.91] {
        let by_severity = integration("ops", &sink).with_addresses(|issue: &IssueEvent| issue.severity.to_string());
        let router = run(world.router().with_steady_issues(false).with_integration(by_severity)).await;
        router.publish(world.level("a", level)).await;
        skip(400).await;
        router.stop().await;
    }
    assert_eq!(requests(&sink), [(false, false), (false, true), (false, true), (false, true)]);
}

#[tokio::test(start_paused = true)]
async fn new_default_channel_ends_the_old_message_only_with_the_same_token() {
    for (token, expected) in [("a", &[(true, true), (false, false)][..]), ("b", &[(false, false)])] {
        let chat = |channel, token| {
            MockSink::with(Profile::new(channel).with_credentials([&Secret::literal(token)]).with_portable_receipts())
        };
        let (world, new) = (World::new(), chat("new", token));
        let router = run(world.router().with_integration(integration("ops", &chat("old", "a")))).await;
        router.publish(world.level("a", 0.9)).await;
        wait(1).await;
        router.handle.replace(integration("ops", &new)).await.expect("valid");
        wait(1).await;
        assert_eq!(requests(&new), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn new_key_closes_by_id_unless_its_routes_belong_to_another_team() {
    for (route, closes) in [("instance!=a", 1), ("cluster=billing", 0)] {
        let (world, new) = (World::new(), pager("b"));
        let router =
            run(world.router().with_integration(Integration::new("ops", pager("a"), routed("cluster=orders")))).await;
        router.publish(world.level("a", 0.9)).await;
        router.stop().await;
        let router = run(world.router().with_integration(Integration::new("ops", new.clone(), routed(route)))).await;
        router.publish(world.level("a", 0.1)).await;
        wait(1).await;
        assert_eq!(new.accepted(), vec!["level a closed"; closes]);
        assert!(closes == 0 || (last(&new).title().is_empty() && last(&new).cause.is_empty()));
    }
}

#[tokio::test(start_paused = true)]
async fn issue_below_min_severity_has_no_reminders_and_pages_when_it_rises_again() {
    let (world, sink) = (World::new(), pager("a"));
    let reminders = RouteSettings::new().with_repeat_interval(Duration::from_mins(5));
    let scope = issues_and_notifications().with_min_severity(Severity::Critical).with_route_defaults(reminders);
    let router =
        run(world.router().with_steady_issues(false).with_integration(Integration::new("ops", sink.clone(), scope)))
            .await;
    for (level, seconds, count) in [(0.99, 1, 1), (0.9, 900, 2), (0.91, 900, 2), (0.99, 1, 3)] {
        router.publish(world.level("a", level)).await;
        wait(seconds).await;
        assert_eq!(sink.calls().len(), count, "{level}");
    }
}

#[tokio::test(start_paused = true)]
async fn new_step_has_its_own_delay_and_postpones_no_other() {
    let (world, [old, new]) = (World::new(), ["old", "new"].map(MockSink::new));
    let step =
        |name, sink: &MockSink| Integration::new(name, sink.clone(), after_ten_minutes(issues_and_notifications()));
    let router = run(world.router().with_integration(step("old", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    skip(400).await;
    router.stop().await;
    for expected in [(1, 0), (1, 1)] {
        let router =
            run(world.router().with_integration(step("renamed", &old)).with_integration(step("new", &new))).await;
        wait(310).await;
        assert_eq!((old.calls().len(), new.calls().len()), expected);
        router.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn failure_does_not_shorten_the_escalation_of_another_tenant() {
    let (world, [chat, own, other, operator]) = (World::new(), ["chat", "own", "other", "operator"].map(MockSink::new));
    chat.always(Response::Fail(SinkErrorKind::Unreachable));
    let scope = |tenant| routed("alertname=level").with_clusters(["orders"]).with_tenant_scope(tenant);
    let builder = world.router().with_integration(Integration::new("chat", chat, scope("a")));
    let builder = builder.with_integration(Integration::new("own", own.clone(), after_ten_minutes(scope("a"))));
    let backup = Integration::new("operator", operator.clone(), after_ten_minutes(routed("alertname=level")));
    let router = run(builder.with_integration(backup).with_integration(Integration::new(
        "other",
        other.clone(),
        after_ten_minutes(scope("b")),
    )))
    .await;
    router.publish(world.level("a", 0.9)).await;
    wait(120).await;
    assert_eq!((own.calls().len(), operator.calls().len(), other.calls().len()), (1, 1, 0));
    wait(500).await;
    assert_eq!(other.calls().len(), 1);
}

fn grouped(scope: Subscription) -> Subscription {
    scope.with_route_defaults(RouteSettings::new().with_own_issues(true).with_group_by(["alertname"]))
}

#[tokio::test(start_paused = true)]
async fn responder_that_stays_does_not_wait_for_the_escalation_again() {
    for (responders, count) in [("a\nb", 3), ("b", 2)] {
        let (world, sink) = (World::new(), pager("a"));
        let step = Integration::new("ops", sink.clone(), after_ten_minutes(issues_and_notifications()));
        let router = run(world.router().with_integration(step.clone().with_addresses(|_| "a".to_owned()))).await;
        router.publish(world.level("a", 0.9)).await;
        skip(610).await;
        router.handle.replace(step.with_addresses(|_| responders.to_owned())).await.expect("valid");
        wait(2).await;
        assert_eq!(sink.calls().len(), count, "{responders}");
    }
}

#[tokio::test(start_paused = true)]
async fn group_gets_its_own_id_whether_the_former_integration_stays_or_is_removed() {
    for stays in [true, false] {
        let (world, old, new) = (World::new(), pager("a"), pager("b"));
        let team = |name, sink: &MockSink, cluster| {
            Integration::new(name, sink.clone(), grouped(issues_and_notifications().with_clusters([cluster])))
        };
        let router = run(world.router().with_integration(team("a", &old, "orders"))).await;
        router.publish(world.level("a", 0.9)).await;
        wait(60).await;
        router.stop().await;
        let builder = world.router().with_integration(team("b", &new, "orders"));
        let _router = run(if stays { builder.with_integration(team("a", &old, "billing")) } else { builder }).await;
        wait(60).await;
        assert_ne!(last(&new).key.pager_id(), last(&old).key.pager_id(), "{stays}");
    }
}

#[tokio::test(start_paused = true)]
async fn new_default_channel_moves_no_pinned_or_excluded_alert() {
    let chat = |channel| {
        MockSink::with(Profile::new(channel).with_credentials([&Secret::literal("a")]).with_portable_receipts())
    };
    for (route, channel) in [("cluster=orders", "old"), ("instance!=a", "")] {
        let (world, new) = (World::new(), chat("slack:#new"));
        let router = run(world.router().with_integration(integration("ops", &chat("slack:#old")))).await;
        router.publish(world.level("a", 0.9)).await;
        wait(1).await;
        let edited = Integration::new("ops", new.clone(), routed(route)).with_addresses(|_| channel.to_owned());
        router.handle.replace(edited).await.expect("valid");
        wait(1).await;
        router.publish(world.level("a", 0.1)).await;
        wait(1).await;
        assert!(last(&new).is_closed() && requests(&new).iter().all(|request| *request == (false, true)), "{route}");
    }
}
