//! Issues that the program itself raises, and invalid calls.

use tidegate_detect::IssueDetails;
use tidegate_event::{EventKind, IssueKey, Labels, Resource, Severity};
use tidegate_router::{Alert, Integration, Route, RouteSettings, Router, RouterErrorKind, Selector, Subscription};
use tidegate_sink::Profile;
#[cfg(feature = "disk")]
use tidegate_store::StoreErrorKind;
use tidegate_testkit::sample;
use tokio::time::{Duration, timeout};

use crate::mock_sink::MockSink;
use crate::world::{LEVEL, World, integration, resource, run, wait};

fn payments() -> IssueKey {
    IssueKey::new("payments-fail", resource("a"))
}

fn details(severity: Severity) -> IssueDetails {
    IssueDetails::new(severity, "Payments fail").with_cause("The bank does not respond.").with_remedy("Call the bank.")
}

#[tokio::test(start_paused = true)]
async fn raised_issue_survives_crashes_until_it_is_cleared() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_integration(integration("ops", &sink));
    let router = run(builder()).await;
    router.handle.raise(payments(), details(Severity::Error)).await.expect("a free kind");
    wait(6).await;
    router.crash().await;

    let router = run(builder()).await;
    wait(1).await;
    assert_eq!(router.open().await, ["payments-fail node a of cluster orders"]);
    router.handle.raise(payments(), details(Severity::Critical)).await.expect("an update");
    wait(6).await;
    router.crash().await;

    let router = run(builder()).await;
    router.handle.clear(payments(), "The bank responds again.").await.expect("an open issue");
    router.handle.clear(payments(), "The bank responds again.").await.expect("no effect");
    wait(1).await;
    assert_eq!(router.open().await, Vec::<String>::new());
    assert_eq!(sink.accepted(), ["payments-fail a open", "payments-fail a open", "payments-fail a closed"]);
}

#[tokio::test(start_paused = true)]
async fn issues_of_detectors_cannot_be_raised_and_no_issue_can_be_published() {
    let world = World::new();
    let router = run(world.router()).await;
    for kind in [LEVEL, "store-failing", "two words"] {
        let key = IssueKey::new(kind, resource("a"));
        let error = router.handle.raise(key, details(Severity::Error)).await.expect_err(kind);
        assert_eq!(error.kind(), RouterErrorKind::InvalidName, "{error}");
    }
    let events = [sample::issue().into(), world.level("a", 0.9)];
    let error = router.handle.publish(events).await.expect_err("an issue");
    assert_eq!(error.kind(), RouterErrorKind::InvalidEvent);
    assert!(error.to_string().contains("issues cannot be published; open them with `Handle::raise`"), "{error}");
    assert_eq!(router.open().await, ["level node a of cluster orders"], "all other events are processed");
}

#[test]
fn sink_that_accepts_none_of_the_selected_events_is_an_error() {
    let sink = MockSink::with(Profile::new("ops").with_kinds([EventKind::Log].into()));
    let selected = Subscription::new([EventKind::Issue, EventKind::Notification]);
    let error = Router::builder().with_integration(Integration::new("ops", sink, selected)).build();
    let error = error.expect_err("no common kind");
    assert_eq!(error.kind(), RouterErrorKind::InvalidSubscription);
    let expected = "the integration `ops` subscribes to issue, notification, but its sink accepts log";
    assert!(error.to_string().starts_with(expected), "{error}");
}

#[tokio::test(start_paused = true)]
async fn end_of_the_router_is_announced() {
    let world = World::new();
    for is_crash in [false, true] {
        let router = run(world.router()).await;
        let handle = router.handle.clone();
        let wait = Duration::from_mins(1);
        assert!(timeout(wait, handle.closed()).await.is_err(), "the router runs");
        if is_crash {
            router.crash().await;
        } else {
            router.stop().await;
        }
        timeout(wait, handle.closed()).await.expect("the router has ended");
    }
}

#[cfg(feature = "disk")]
#[tokio::test]
async fn issues_in_a_state_folder_survive_a_crash() {
    let dir = tempfile::tempdir().expect("a folder");
    let router = async || Router::builder().with_state_dir(dir.path().join("state")).await.expect("a new folder");
    let running = run(router().await).await;
    let error = Router::builder().with_state_dir(dir.path().join("state")).await.expect_err("a locked folder");
    assert_eq!(error.kind(), StoreErrorKind::InUse);
    running.handle.raise(payments(), details(Severity::Error)).await.expect("a free kind");
    running.crash().await;

    let running = run(router().await).await;
    assert_eq!(running.open().await.len(), 1);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn calls_fail_if_the_router_is_not_started() {
    let world = World::new();
    let router = world.router().build().expect("a router");
    let handle = router.handle();
    let errors = [
        handle.publish([world.level("a", 0.9)]).await.err(),
        handle.raise(payments(), details(Severity::Error)).await.err(),
        handle.snapshot().await.err(),
    ];
    assert_eq!(errors.map(|error| error.map(|error| error.kind())), [Some(RouterErrorKind::NotStarted); 3]);
    tokio::spawn(async {
        wait(9).await;
        router.run().await
    });
    handle.snapshot().await.expect("a late start");
}

fn nightly() -> IssueKey {
    IssueKey::new("backups-fail", resource("a")).with_labels(Labels::from_iter([("job", "nightly")]))
}

fn routed(route: Route, sink: &MockSink) -> Integration {
    Integration::new("ops", sink.clone(), Subscription::new([EventKind::Issue]).with_route(route))
}

#[tokio::test(start_paused = true)]
async fn routes_see_the_usual_labels_of_a_raised_issue_but_not_of_an_alert() {
    for matcher in ["severity=critical", "cluster=orders", "alertname=backups-fail", "env=production", "job=nightly"] {
        let (world, ops) = (World::new(), MockSink::new("ops"));
        let labels = || Labels::from_iter([("env", "production")]);
        let builder = || world.router().with_labels(Resource::new().with_cluster("orders"), labels());
        let router = run(builder()).await;
        router.handle.raise(nightly(), details(Severity::Critical)).await.expect("saved");
        router.crash().await;

        let route = Route::new(Selector::new(matcher.parse().expect("valid")));
        let router = run(builder().with_integration(routed(route, &ops))).await;
        let alert = Alert::new(Labels::from_iter([("alertname", "Other"), ("cluster", "orders")]));
        router.handle.submit_alerts(vec![alert]).await.expect("saved");
        wait(60).await;
        assert_eq!(ops.accepted().len(), 1 + usize::from(matcher == "cluster=orders"), "{matcher}");
        let issues = router.handle.snapshot().await.expect("the router runs").issues;
        let raised = issues.iter().find(|issue| issue.key.id() == nightly().id()).expect("the same ID");
        assert_eq!(raised.label_view(), *nightly().labels());
    }
}

#[tokio::test(start_paused = true)]
async fn each_run_of_a_short_program_closes_its_cleared_issue() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    for runs in 1..=3 {
        let router = run(world.router().with_integration(integration("ops", &ops))).await;
        router.handle.raise(payments(), details(Severity::Error)).await.expect("saved");
        router.handle.clear(payments(), "It works.").await.expect("saved");
        router.leftover().await.into_result().expect("delivered");
        assert_eq!(ops.accepted().iter().filter(|event| event.ends_with("closed")).count(), runs);
    }
}

#[tokio::test(start_paused = true)]
async fn stop_is_an_error_exactly_if_the_close_of_a_cleared_issue_still_waits() {
    let single = RouteSettings::new().with_group_interval(Duration::from_mins(5));
    for settings in [single.clone(), single.with_group_by(["job"])] {
        for seconds in [0, 400] {
            let (world, ops) = (World::new(), MockSink::new("ops"));
            let route = Route::default().with_settings(settings.clone());
            let router = run(world.router().with_integration(routed(route, &ops))).await;
            router.handle.raise(nightly(), details(Severity::Error)).await.expect("saved");
            wait(60).await;
            router.handle.clear(nightly(), "It works.").await.expect("saved");
            wait(seconds).await;
            let result = router.leftover().await.into_result();
            let is_closed = ops.accepted().iter().any(|event| event.ends_with("closed"));
            assert_eq!(result.is_ok(), is_closed, "{settings:?} after {seconds} s: {result:?}");
        }
    }
}
