//! An accepted notification is delivered or becomes a dead letter, and delays no issue.

use std::time::Duration;

use tidegate_detect::IssueDetails;
use tidegate_event::{EventKind, IssueKey, Notification, Severity};
use tidegate_router::{Integration, Records, Subscription};
use tidegate_sink::{Profile, Rate, SinkErrorKind};

use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, issues_and_notifications, resource, run, wait};

fn notification(world: &World, id: &str, severity: Severity) -> Notification {
    Notification::new(id, "export", "Failed.", world.now()).with_severity(severity).with_resource(resource("a"))
}

#[tokio::test(start_paused = true)]
async fn waiting_notifications_delay_only_less_severe_issues() {
    for (severity, most_before) in [(Severity::Critical, 1), (Severity::Error, 1), (Severity::Warning, 5)] {
        let world = World::new();
        let ops = MockSink::with(Profile::new("ops").with_rate(Rate::new(1, Duration::from_secs(1))));
        let router = run(world.router().with_integration(integration("ops", &ops))).await;
        let failures = (0..200).map(|run| notification(&world, &run.to_string(), Severity::Error));
        router.handle.publish(failures).await.expect("saved");
        let keys = (0..10).map(|node| IssueKey::new("down", resource(&node.to_string())));
        let notifications_until = async |state: &str| {
            let before = ops.accepted().len();
            wait(60).await;
            let sent = ops.accepted().split_off(before);
            let issues = if severity < Severity::Error { 1 } else { 10 };
            let last = sent.iter().enumerate().filter(|(_, event)| event.ends_with(state)).nth(issues - 1);
            last.expect("the issues were sent").0 + 1 - issues
        };
        for key in keys.clone() {
            router.handle.raise(key, IssueDetails::new(severity, "Down")).await.expect("saved");
        }
        assert!(notifications_until("open").await <= most_before, "{severity}: {:?}", ops.accepted());
        for key in keys {
            router.handle.clear(key, "Back.").await.expect("saved");
        }
        assert!(notifications_until("closed").await <= most_before, "{severity}: {:?}", ops.accepted());
        wait(120).await;
        assert_eq!(ops.accepted().len(), 220);
    }
}

#[derive(Debug, Clone, Copy)]
enum Change {
    Replace,
    Restart,
    ReplaceDestination,
}

#[tokio::test(start_paused = true)]
async fn notifications_that_a_changed_filter_excludes_become_dead_letters() {
    let all = issues_and_notifications;
    for (subscription, rule) in [
        (all().with_mute(true), "the integration is muted"),
        (all().with_min_severity(Severity::Critical), "its severity is below min_severity"),
        (all().with_clusters(["billing"]), "its cluster is not among cluster_ids"),
        (Subscription::new([EventKind::Issue]), "notifications are not among its sources"),
    ] {
        for change in [Change::Replace, Change::Restart, Change::ReplaceDestination] {
            let (world, ops) = (World::new(), MockSink::new("ops"));
            ops.always(Response::FailLate(Duration::from_secs(3), SinkErrorKind::Unavailable));
            let mut router = run(world.router().with_integration(integration("ops", &ops))).await;
            router.handle.publish(["a", "b"].map(|id| notification(&world, id, Severity::Error))).await.expect("saved");
            wait(1).await;
            ops.always(Response::Accept);
            let sink = if matches!(change, Change::ReplaceDestination) { MockSink::new("other") } else { ops };
            let changed = Integration::new("ops", sink.clone(), subscription.clone());
            if matches!(change, Change::Restart) {
                router.crash().await;
                router = run(world.router().with_integration(changed)).await;
            } else {
                router.handle.replace(changed).await.expect("replaced");
            }
            wait(60).await;

            assert_eq!(sink.accepted(), [""; 0], "{rule}, {change:?}");
            let letters = Records::new(world.state.clone()).dead_letters(Some("ops")).await.expect("readable").letters;
            let reasons: Vec<_> = letters.iter().map(|kept| kept.letter.reason.to_string()).collect();
            assert_eq!(reasons, vec![format!("excluded while it waited: {rule}"); 2], "{change:?}");
            router.handle.replace(integration("ops", &sink)).await.expect("replaced");
            router.handle.retry_dead_letters("ops").await.expect("readable");
            wait(5).await;
            assert_eq!(sink.accepted().len(), 2, "{rule}, {change:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_without_a_recipient_is_reported_and_can_be_sent_again() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let pager = || Integration::new("pager", MockSink::new("pager"), Subscription::new([EventKind::Issue]));
    let router = run(world.router().with_integration(pager())).await;
    let (failed, skipped) = (notification(&world, "a", Severity::Error), notification(&world, "b", Severity::Warning));
    router.handle.publish([failed.clone(), skipped.clone()]).await.expect("saved");
    let reason = "no integration subscribes to this notification (pager: notifications are not among its sources)";
    assert_eq!(router.handle.missing_recipient(&failed).await.expect("it runs").as_deref(), Some(reason));
    assert_eq!(router.handle.missing_recipient(&skipped).await.expect("it runs"), None);
    router.crash().await;

    let router = run(world.router().with_integration(pager()).with_integration(integration("ops", &ops))).await;
    for _ in 0..2 {
        router.handle.publish([failed.clone(), skipped.clone()]).await.expect("saved");
        wait(1).await;
    }
    assert_eq!(router.handle.missing_recipient(&failed).await.expect("it runs"), None);
    assert_eq!(ops.accepted(), ["a 0"]);
}

#[tokio::test(start_paused = true)]
async fn a_muted_integration_is_a_recipient_only_within_its_filters() {
    let world = World::new();
    let muted = issues_and_notifications().with_mute(true).with_min_severity(Severity::Critical);
    let router = run(world.router().with_integration(Integration::new("ops", MockSink::new("ops"), muted))).await;
    for (severity, is_missing) in [(Severity::Critical, false), (Severity::Error, true)] {
        let one = notification(&world, severity.as_str(), severity);
        router.publish(one.clone().into()).await;
        assert_eq!(router.handle.missing_recipient(&one).await.expect("it runs").is_some(), is_missing);
    }
}

#[tokio::test(start_paused = true)]
async fn a_used_id_with_another_severity_is_no_repetition() {
    let (world, ops) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &ops))).await;
    for severity in [Severity::Info, Severity::Critical, Severity::Critical, Severity::Info] {
        router.publish(notification(&world, "4711", severity).into()).await;
        wait(1).await;
    }
    assert_eq!(ops.accepted(), ["4711 0", "4711-critical 0"]);
}
