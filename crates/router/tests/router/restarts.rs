use tidegate_detect::NodeFatal;
use tidegate_event::{Event, Fields, LogLevel, LogRecord, Resource};
use tidegate_router::RouterErrorKind;
use tidegate_store::{Change, Space, StateStore};

use crate::feed::Feed;
use crate::mock_sink::MockSink;
use crate::world::{World, integration, resource, run, wait};

/// Returns the cause of the issue in the last call.
fn cause(sink: &MockSink) -> String {
    match &*sink.calls().pop().expect("a call").batch[0].event {
        Event::Issue(issue) => issue.cause.clone(),
        event => panic!("an issue, not {event:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn an_open_issue_survives_restarts_and_closes_once_with_its_receipt() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    for end in ["crash", "stop", "crash"] {
        let router = run(world.router().with_integration(integration("ops", &sink))).await;
        if end == "crash" && sink.calls().is_empty() {
            router.publish(world.level("a", 0.9)).await;
        }
        wait(10).await;
        assert_eq!(router.open().await.len(), 1);
        if end == "crash" { router.crash().await } else { router.stop().await }
    }
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.1)).await;
    wait(100).await;
    router.crash().await;
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    wait(100).await;
    assert_eq!(sink.accepted(), ["level a open", "level a closed"]);
    assert_eq!(sink.calls()[1].prior(), Some(1));
    assert_eq!(router.open().await, Vec::<String>::new());
    router.stop().await;
    assert_eq!(world.records(Space::Key), Vec::<String>::new(), "nothing is kept of closed issues");
}

#[tokio::test(start_paused = true)]
async fn a_delivery_repeated_after_a_crash_is_marked_as_possibly_applied() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    router.crash().await;
    let _router = run(world.router().with_integration(integration("ops", &sink))).await;
    wait(1).await;
    let calls = sink.calls();
    assert!(calls.len() <= 2 && calls[0].batch[0].id == calls[calls.len() - 1].batch[0].id);
    assert!(calls.iter().skip(1).all(|call| call.batch[0].maybe_applied));
}

#[tokio::test(start_paused = true)]
async fn a_notification_repeated_after_a_crash_is_not_sent_again() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    for _ in 0..3 {
        let router = run(world.router().with_integration(integration("ops", &sink))).await;
        router.publish(world.notification("backup", 1)).await;
        router.publish(world.notification("backup", 0)).await;
        wait(100).await;
        router.crash().await;
    }
    assert_eq!(sink.accepted(), ["backup 1"]);
}

#[tokio::test(start_paused = true)]
async fn the_issue_of_a_removed_detector_closes_with_that_cause() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(1).await;
    router.crash().await;
    let router = run(world.router_without_detector().with_integration(integration("ops", &sink))).await;
    wait(1).await;
    assert_eq!(sink.accepted(), ["level a open", "level a closed"]);
    assert_eq!(cause(&sink), "The detector level is not configured any more.");
    assert_eq!(router.open().await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn the_issue_of_a_removed_source_closes_with_that_cause() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    feed.fail_to_open(usize::MAX);
    let router = run(world.router().with_source(feed).with_integration(integration("ops", &sink))).await;
    wait(1).await;
    router.crash().await;
    let _router = run(world.router().with_integration(integration("ops", &sink))).await;
    wait(1).await;
    assert_eq!(sink.accepted(), ["source-unavailable feed open", "source-unavailable feed closed"]);
    assert_eq!(cause(&sink), "The source is not configured any more.");
}

#[tokio::test(start_paused = true)]
async fn the_issue_of_an_unavailable_source_survives_a_restart_and_closes_after_its_recovery() {
    let (world, sink, feed) = (World::new(), MockSink::new("ops"), Feed::new("feed"));
    feed.fail_to_open(1);
    let builder = || world.router().with_source(feed.clone()).with_integration(integration("ops", &sink));
    let router = run(builder()).await;
    wait(1).await;
    router.crash().await;
    let router = run(builder()).await;
    wait(30).await;
    assert_eq!(router.open().await.len(), 1, "the source has not sent anything yet");
    wait(35).await;
    assert_eq!(sink.accepted(), ["source-unavailable feed open", "source-unavailable feed closed"]);
}

#[tokio::test(start_paused = true)]
async fn issues_of_nodes_removed_from_the_configuration_close_but_not_those_of_discovered_nodes() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let feed = || Feed::new("feed");
    let builder = |nodes: &[&str]| {
        let nodes = nodes.iter().map(|node| resource(node)).collect::<Vec<_>>();
        world.router().with_source_watching(feed(), nodes).with_integration(integration("ops", &sink))
    };
    let router = run(builder(&["a", "b"])).await;
    for node in ["a", "b", "discovered"] {
        router.publish(world.level(node, 0.9)).await;
    }
    wait(1).await;
    router.crash().await;
    let router = run(builder(&["a"])).await;
    wait(1).await;
    assert_eq!(router.open().await.len(), 2);
    assert_eq!(sink.accepted().last().map(String::as_str), Some("level b closed"));
    assert_eq!(cause(&sink), format!("The configuration does not name {} any more.", resource("b")));
    router.crash().await;
    let router = run(world.router().with_source(feed()).with_integration(integration("ops", &sink))).await;
    wait(1).await;
    assert_eq!(router.open().await, [format!("level {}", resource("discovered"))]);
}

#[tokio::test(start_paused = true)]
async fn issue_of_a_pod_stays_while_the_configuration_names_its_machine() {
    let world = World::new();
    let builder = |named: &[Resource]| {
        let detector = NodeFatal::builder().build().expect("the defaults");
        world.router().with_detector(detector).with_source_watching(Feed::new("feed"), named.to_vec())
    };
    let router = run(builder(&[Resource::new().with_cluster("orders"), resource("machine")])).await;
    let pod = Fields::from_iter([("ProcessId", "7"), ("k8s.pod.name", "db-1"), ("k8s.namespace.name", "shop")]);
    let line = LogRecord::new(resource("machine"), "No room", world.now()).with_level(LogLevel::Fatal);
    router.publish(line.with_fields(pod).into()).await;
    wait(1).await;
    assert_eq!(router.open().await.len(), 1);
    router.crash().await;
    let router = run(builder(&[resource("machine")])).await;
    wait(1).await;
    assert_eq!(router.open().await, [format!("node-fatal {}", resource("shop/db-1"))]);
}

#[tokio::test(start_paused = true)]
async fn a_new_destination_after_a_restart_receives_the_open_issues() {
    let (world, old, new) = (World::new(), MockSink::new("ops"), MockSink::new("elsewhere"));
    let router = run(world.router().with_integration(integration("ops", &old))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    router.crash().await;
    let router = run(world.router().with_integration(integration("ops", &new))).await;
    wait(1).await;
    assert_eq!((new.accepted(), new.calls()[0].prior()), (vec!["level a open".to_owned()], None));
    router.crash().await;
    let router = run(world.router().with_integration(integration("ops", &new))).await;
    router.publish(world.level("a", 0.1)).await;
    wait(1).await;
    assert_eq!((new.accepted().len(), new.calls().last().and_then(crate::mock_sink::Call::prior)), (2, Some(1)));
}

#[tokio::test(start_paused = true)]
async fn the_records_of_a_removed_integration_are_deleted_at_the_next_start() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    wait(10).await;
    router.publish(world.level("a", 0.1)).await;
    wait(10).await;
    router.crash().await;
    let _router = run(world.router()).await;
    wait(1).await;
    assert_eq!((world.records(Space::Lane), world.records(Space::Key)), (Vec::new(), Vec::new()));
}

/// An integration is removed while its alert is open, and the problem ends.
#[tokio::test(start_paused = true)]
async fn a_removed_integration_closes_its_alerts_when_it_is_restored_or_renamed() {
    for name in ["ops", "ops-renamed"] {
        let (world, sink) = (World::new(), MockSink::new("ops"));
        let router = run(world.router().with_integration(integration("ops", &sink))).await;
        router.publish(world.level("a", 0.9)).await;
        wait(10).await;
        router.crash().await;
        let other = MockSink::new("other");
        let router = run(world.router().with_integration(integration("other", &other))).await;
        router.publish(world.level("a", 0.1)).await;
        wait(10).await;
        router.crash().await;
        assert_eq!(sink.accepted(), ["level a open"]);
        let router = run(world.router().with_integration(integration(name, &sink))).await;
        wait(1).await;
        assert_eq!(sink.accepted(), ["level a open", "level a closed"], "{name}");
        assert_eq!(
            sink.calls().last().and_then(crate::mock_sink::Call::prior),
            Some(1),
            "with the receipt of the alert"
        );
        assert_eq!(world.records(Space::Key), Vec::<String>::new(), "{name}");
        router.crash().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_position_or_catalog_is_an_error_with_its_name() {
    for (space, key) in [(Space::Snapshot, "source/feed"), (Space::Catalog, "catalog")] {
        let world = World::new();
        world.state.save(&[Change::put(space, key, "{}")]).await.expect("memory does not fail");
        let router = world.router().build().expect("a valid configuration");
        let error = router.run().await.expect_err("an unreadable record");
        assert_eq!(error.kind(), RouterErrorKind::Unreadable);
        let cause = std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default();
        assert!(cause.contains(&format!("`{key}`")), "{error}: {cause}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_delivery_record_does_not_affect_the_others() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.level("a", 0.9)).await;
    // The IDs of the episodes are sorted by time.
    wait(1).await;
    router.publish(world.level("b", 0.9)).await;
    wait(10).await;
    router.crash().await;
    let key = world.records(Space::Key).pop().expect("a record");
    world.state.save(&[Change::put(Space::Key, key.clone(), r#"{"version":2}"#)]).await.expect("memory does not fail");
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    wait(10).await;
    assert_eq!(sink.accepted(), ["level a open", "level b open", "level b open"], "only b is sent again");
    router.publish(world.level("a", 0.1)).await;
    router.publish(world.level("b", 0.1)).await;
    wait(1).await;
    let priors: Vec<_> = sink.calls()[3..].iter().map(crate::mock_sink::Call::prior).collect();
    assert_eq!(
        (&sink.accepted()[3..], priors),
        (&["level a closed".into(), "level b closed".into()][..], vec![Some(1), Some(3)])
    );
}

#[tokio::test(start_paused = true)]
async fn a_closed_issue_is_listed_at_its_worst_also_after_a_restart() {
    let world = World::new();
    let mut router = run(world.router()).await;
    for level in [0.9, 0.99, 0.1] {
        router.publish(world.level("a", level)).await;
        wait(1).await;
    }
    for _ in 0..2 {
        let closed = router.handle.closed_issues().await.expect("the router runs");
        let rows: Vec<_> = closed.iter().map(|issue| (issue.is_closed(), issue.cause.as_str())).collect();
        assert_eq!(rows, [(true, "Level 0.99.")]);
        router.crash().await;
        router = run(world.router()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn issue_stays_open_when_a_node_agent_takes_over_its_node() {
    let world = World::new();
    let router = run(world.router().with_source_watching(Feed::new("host"), ["a", "b"].map(resource))).await;
    for node in ["a", "b"] {
        router.publish(world.level(node, 0.9)).await;
    }
    router.crash().await;
    let router = run(world.router().with_measured([resource("a")])).await;
    wait(1).await;
    assert_eq!(router.open().await, [format!("level {}", resource("a"))]);
}
