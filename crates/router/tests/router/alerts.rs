//! Alerts of other programs: their life, routes and inhibition.

use chrono::TimeDelta;
use tidegate_event::{Event, IssueEvent, Labels, Severity};
use tidegate_router::{Alert, AlertSettings, InhibitRule, Integration, Matchers, Policy, Route, Selector};
use tidegate_sink::SinkErrorKind;

use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, issues_and_notifications, run, skip, wait};

/// Returns an alert that begins now, with labels such as `team=db`.
pub(crate) fn alert(world: &World, name: &str, node: &str, labels: &str) -> Alert {
    let labels = labels.split(' ').filter_map(|label| label.split_once('='));
    let mut alert = Alert::new(labels.chain([("alertname", name), ("instance", node)]).collect());
    alert.starts_at = Some(world.now());
    alert
}

/// Returns the alert with an end in this many seconds.
pub(crate) fn ending(world: &World, alert: &Alert, seconds: i64) -> Alert {
    let mut alert = alert.clone();
    alert.ends_at = Some(world.now() + TimeDelta::seconds(seconds));
    alert
}

pub(crate) async fn submit(router: &Running, alerts: &[&Alert]) {
    router.handle.submit_alerts(alerts.iter().copied().cloned().collect()).await.expect("valid alerts");
    wait(1).await;
}

pub(crate) fn matchers(text: &str) -> Matchers {
    text.parse().expect(text)
}

pub(crate) fn last(sink: &MockSink) -> IssueEvent {
    match &*sink.calls().last().expect("a call").batch[0].event {
        Event::Issue(issue) => (**issue).clone(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_alert_opens_once_and_closes_once_through_crashes() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_integration(integration("ops", &sink));
    let firing = alert(&world, "Down", "a", "");
    wait(5).await;
    let resolved = ending(&world, &firing, 0);
    for alert in [&firing, &firing, &resolved, &resolved] {
        let router = run(builder()).await;
        submit(&router, &[alert, alert]).await;
        router.crash().await;
    }
    assert_eq!(sink.accepted(), ["Down a open", "Down a closed"]);

    let (router, again) = (run(builder()).await, alert(&world, "Down", "a", ""));
    submit(&router, &[&again, &resolved]).await;
    assert_eq!(sink.accepted()[2..], ["Down a open"], "the old end does not close it");
    submit(&router, &[&ending(&world, &again, 0)]).await;
    assert_eq!(sink.accepted()[3..], ["Down a closed"], "it is not held open as unstable");
    skip(3_601).await;
    submit(&router, &[&resolved]).await;
    assert_eq!((sink.accepted().len(), world.records(tidegate_store::Space::Catalog)), (4, vec![]));
}

#[tokio::test(start_paused = true)]
async fn labels_and_annotations_become_the_issue() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let settings = AlertSettings::new().with_severity("P1", Severity::Critical);
    let router = run(world.router().with_alert_settings(settings).with_integration(integration("ops", &sink))).await;
    let mut full = ending(&world, &alert(&world, "Full", "a", "cluster=c job=j severity=p1 disk=sda __id__=7"), 900);
    full.annotations = Labels::from_iter([("summary", "Disk\nfull"), ("description", "99 %")]);
    submit(&router, &[&full]).await;
    let issue = last(&sink);
    assert_eq!(issue.key.to_string(), "Full at j on node a of cluster c");
    assert_eq!(
        (issue.severity, &*issue.summary, &*issue.cause),
        (Severity::Critical, "Disk full", "99 %\nLabels: disk=sda")
    );

    full.annotations =
        Labels::from_iter([("summary", "Disk full"), ("description", "99 %"), ("runbook_url", "http://r")]);
    submit(&router, &[&full]).await;
    wait(301).await;
    assert_eq!((last(&sink).episode, &*last(&sink).links()[0].url), (issue.episode, "http://r"));

    submit(&router, &[&alert(&world, "Full", "a", "cluster=c job=j disk=sdb")]).await;
    assert_ne!(last(&sink).key.id(), issue.key.id());
    submit(&router, &[&alert(&world, "issue-digest", "a", "")]).await;
    assert_eq!((last(&sink).severity, &*last(&sink).summary), (Severity::Warning, "alert-issue-digest: node a"));
}

#[tokio::test(start_paused = true)]
async fn alerts_expire_but_not_because_the_router_was_down() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_integration(integration("ops", &sink));
    let router = run(builder()).await;
    let [short, usual, long] = ["short", "usual", "long"].map(|node| alert(&world, "Down", node, ""));
    submit(&router, &[&ending(&world, &short, 10), &usual, &long]).await;
    submit(&router, &[&ending(&world, &long, 2_000)]).await;
    wait(10).await;
    assert!(last(&sink).cause.starts_with("The alert is no longer reported."));
    router.crash().await;
    wait(600).await;

    let router = run(builder()).await;
    wait(299).await;
    assert_eq!(router.open().await, ["Down node long", "Down node usual"]);
    wait(3).await;
    assert_eq!(router.open().await, ["Down node long"]);
}

#[tokio::test(start_paused = true)]
async fn alerts_that_end_during_an_outage_are_reported() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let [missed, throttled] = ["missed", "throttled"].map(|node| alert(&world, "Down", node, ""));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    sink.always(Response::Fail(SinkErrorKind::Throttled));
    submit(&router, &[&throttled]).await;
    submit(&router, &[&ending(&world, &throttled, 0), &ending(&world, &missed, 0)]).await;
    sink.always(Response::Accept);
    wait(90).await;
    let mut accepted = sink.accepted();
    accepted.sort();
    assert_eq!(accepted, ["Down missed closed", "Down throttled closed"]);
}

#[tokio::test(start_paused = true)]
async fn routes_select_alerts_and_the_issues_of_detectors() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let subscription = issues_and_notifications()
        .with_route(Route::new(Selector::new(matchers("team=db")).with_exception(matchers("env=dev"))))
        .with_route(Route::new(Selector::new(matchers("alertname=level, instance=d"))).with_group_by(["cluster"]));
    let router = run(world.router().with_integration(Integration::new("ops", sink.clone(), subscription))).await;
    router
        .handle
        .publish([world.level("d", 0.9), world.level("e", 0.9), world.notification("n", 0)])
        .await
        .expect("events");
    for (node, labels) in [("a", "team=db"), ("b", "team=db env=dev"), ("c", "team=web")] {
        submit(&router, &[&alert(&world, "Down", node, labels)]).await;
    }
    assert_eq!(sink.accepted(), ["level d open", "Down a open"]);
}

#[tokio::test(start_paused = true)]
async fn inhibited_alert_is_sent_if_it_outlasts_its_source() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let rule = InhibitRule::new(matchers("alertname=Down"), matchers("alertname!=Other")).with_equal(["instance"]);
    let builder = || world.router().with_inhibit_rules([rule.clone()]).with_integration(integration("ops", &sink));
    let [slow, brief, down] = ["Slow", "Brief", "Down"].map(|name| alert(&world, name, "a", ""));
    let router = run(builder()).await;
    submit(&router, &[&slow, &brief, &down, &alert(&world, "Slow", "b", "")]).await;
    router.crash().await;

    let router = run(builder()).await;
    wait(1).await;
    assert_eq!(sink.accepted(), ["Down a open", "Slow b open"]);
    submit(&router, &[&ending(&world, &down, 0), &ending(&world, &brief, 0)]).await;
    assert_eq!(sink.accepted()[2..], ["Slow a open", "Down a closed"]);
}

#[tokio::test(start_paused = true)]
async fn senders_that_lag_or_are_ahead_do_not_repeat_an_alert() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    let firing = alert(&world, "Down", "a", "");
    submit(&router, &[&firing]).await;
    let resolved = ending(&world, &firing, 3);
    submit(&router, &[&resolved, &resolved, &firing]).await;
    assert!(last(&sink).cause.starts_with("The alert is resolved."));
    wait(65).await;
    for alert in [&firing, &resolved, &firing, &resolved] {
        submit(&router, &[alert]).await;
    }
    assert_eq!(sink.accepted(), ["Down a open", "Down a closed", "Down a open"], "one sender still reports it");
}

#[tokio::test(start_paused = true)]
async fn alerts_are_never_moved_to_the_digest() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let ops = integration("ops", &sink).with_policy(Policy::new().with_new_issues_per_minute(1));
    let router = run(world.router().with_integration(ops)).await;
    submit(&router, &[&alert(&world, "Down", "a", ""), &alert(&world, "Down", "b", "")]).await;
    assert_eq!(sink.accepted(), ["Down a open", "Down b open"]);
}
