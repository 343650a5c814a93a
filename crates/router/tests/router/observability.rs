//! The logs and the status that a program gets from its router.

use std::time::Duration;

use serde_json::json;
use tidegate_event::EventKind;
use tidegate_router::{Integration, Subscription, send_test};
use tidegate_sink::{SinkErrorKind, sink_fn};
use tidegate_testkit::acceptance::Log;

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, run, wait};

#[tokio::test(start_paused = true)]
async fn changes_are_logged_and_a_sink_logs_in_a_span_with_its_integration() {
    let (log, _guard) = Log::capture();
    let sink = sink_fn("table", async |_| {
        tracing::error!("from the client library");
        Ok(())
    });
    let archive = Integration::new("archive", sink, Subscription::new([EventKind::Notification]));
    let world = World::new();
    let router = run(world.router()).await;
    router.handle.add(archive.clone()).await.expect("new");
    router.handle.replace(archive).await.expect("it exists");
    router.publish(world.notification("n", 0)).await;
    router.handle.close_and_remove("archive").await.expect("it exists");
    router.handle.add_source(Feed::new("feed"), []).await.expect("new");
    router.handle.replace_source(Feed::new("feed"), []).await.expect("it exists");
    router.handle.remove_source("feed").await.expect("it exists");
    router.stop().await;
    let text = log.text();
    let has_line = |parts: [&str; 2]| text.lines().any(|line| parts.iter().all(|part| line.contains(part)));
    assert!(has_line(["sink{integration=archive}", "from the client library"]), "{text}");
    for change in ["added", "replaced", "removed"] {
        assert!(has_line(["DEBUG", &format!("{change} the integration integration=archive")]), "{text}");
        assert!(has_line(["DEBUG", &format!("{change} the source source=feed")]), "{text}");
    }
    assert!(has_line(["DEBUG", "the router has stopped"]), "{text}");
}

#[tokio::test(start_paused = true)]
async fn the_status_serialises_and_its_issue_names_no_command() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    sink.always(Response::FailLate(Duration::from_millis(1500), SinkErrorKind::Unauthorized));
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    router.publish(world.notification("n", 0)).await;
    wait(5).await;
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    let status = serde_json::to_value(&snapshot.integrations[0]).expect("JSON");
    let (at, why) = snapshot.integrations[0].last_error.clone().expect("an error");
    assert_eq!(status["health"], json!({ "state": "paused", "since": at, "why": why }));
    assert_eq!(status["last_error"], json!({ "at": at, "why": why }));
    assert_eq!((&status["name"], &status["calls"]["total_duration"]), (&json!("ops"), &json!(1.5)));
    let remedy = "Correct its credentials or destination. tidegate keeps the events and tries again once a minute.";
    assert_eq!(&*snapshot.issues[0].remedy, remedy);

    let mut errors: Vec<Box<dyn std::error::Error>> = Vec::new();
    send_test(&integration("ops", &sink), None, |_, result| errors.extend(result.err().map(Into::into))).await;
    assert_eq!(errors.iter().map(ToString::to_string).collect::<Vec<_>>(), [why]);
}
