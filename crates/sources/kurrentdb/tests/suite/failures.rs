//! Failures that no single value shows, with the source and the standard detectors.

use std::collections::BTreeSet;

use tidegate_testkit::server::text;

use super::scene::{SYSTEM, Scene, listed, subscription};

async fn leader() -> Scene {
    let scene = Scene::start().await;
    scene.set_lists(SYSTEM, "");
    scene
}

fn queue(wait: f64, busy: u32) -> String {
    format!(
        "kurrentdb_queue_queueing_duration_max_seconds{{name=\"Writer\"}} {wait}\n\
         kurrentdb_queue_busy_seconds_total{{queue=\"Writer\"}} {busy}\n"
    )
}

#[tokio::test(start_paused = true)]
async fn queue_that_no_message_leaves_is_blocked() {
    let mut scene = leader().await;
    scene.run(7, |_| queue(0.0, 0)).await;
    scene.run(7, |scrape| queue(0.01, scrape * 15)).await;
    assert_eq!(scene.open_kinds(), [""; 0], "idle, then busy");
    scene.run(6, |scrape| queue(0.0, scrape * 15)).await;
    let expected =
        "Queue Writer on node a of cluster orders is blocked | The queue is busy, but no message has left it for";
    assert!(scene.texts()[0].starts_with(expected), "{:?}", scene.texts());
    assert_eq!(scene.run(6, |_| queue(0.01, 9_999)).await.len(), 1);
}

fn calls(all: u32, ended: u32, timeouts: u32, appends: u32) -> String {
    let count = |kind, value| format!("kurrentdb_incoming_grpc_calls_total{{kind=\"{kind}\"}} {value}\n");
    let appends =
        format!("kurrentdb_grpc_method_duration_seconds_count{{activity=\"append\",status=\"failed\"}} {appends}\n");
    [count("total", all), count("failed", ended), count("deadline-exceeded", timeouts), appends].concat()
}

#[tokio::test(start_paused = true)]
async fn calls_that_time_out_and_appends_that_fail_open_an_issue() {
    type Metrics = fn(u32) -> String;
    let cases: [(Metrics, Option<&str>); 4] = [
        (|scrape| calls(scrape * 100, scrape * 80, 0, 0), None),
        // A change of the leader.
        (|scrape| calls(scrape * 100, 0, 0, u32::from(scrape > 3) * 90), None),
        (
            |scrape| calls(scrape * 100, 0, scrape * 9, 0),
            Some(
                "Calls time out on node a of cluster orders | In the last minute, 9.0 % of the gRPC calls exceeded their",
            ),
        ),
        (
            |scrape| calls(scrape * 100, 0, scrape, scrape * 20),
            Some(
                "Appends fail on node a of cluster orders | In the last minute, 20.0 % of the gRPC calls were appends that",
            ),
        ),
    ];
    for (metrics, expected) in cases {
        let mut scene = leader().await;
        scene.run(7, metrics).await;
        let texts = scene.texts();
        assert_eq!(texts.len(), usize::from(expected.is_some()), "{texts:?}");
        assert!(expected.is_none_or(|expected| texts[0].starts_with(expected)), "{texts:?}");
    }
}

fn status(component: &str, status: &str, seconds: u32) -> String {
    format!("kurrentdb_statuses{{name=\"{component}\",status=\"{status}\"}} {}\n", 1_800_000_000 + seconds)
}

#[tokio::test(start_paused = true)]
async fn scavenge_is_a_warning_after_an_observed_day_and_stays_open_after_a_restart() {
    let running =
        |scrape: u32| status("Scavenge", "Idle", 0) + &status("Scavenge", "Chunk Execution", 200_000 + scrape * 4_200);
    let mut scene = leader().await;
    scene.run(4, running).await;
    assert_eq!(scene.open_kinds(), [""; 0]);
    scene.run(2, running).await;
    scene.restart_agent().await;
    scene.run(1, |_| running(24)).await;
    assert!(
        scene.texts()[0].starts_with("Scavenge on node a of cluster orders has not finished in 1 d"),
        "{:?}",
        scene.texts()
    );
    scene.restart_agent().await;
    let closed = scene.run(1, |_| status("Scavenge", "Idle", 900_000)).await;
    assert_eq!(Vec::from_iter(closed), ["scavenge-slow: No scavenge is running."]);
}

#[tokio::test(start_paused = true)]
async fn alert_mentions_a_scavenge_only_while_it_runs() {
    for (scavenge, is_mentioned) in [("Accumulation", true), ("Idle", false)] {
        let mut scene = leader().await;
        scene.run(1, |_| status("Scavenge", "Accumulation", 1)).await;
        scene.run(6, |_| status("Scavenge", scavenge, 2) + &queue(3.0, 0)).await;
        assert_eq!(scene.texts()[0].ends_with(" A scavenge was running on a."), is_mentioned, "{:?}", scene.texts());
    }
}

#[tokio::test(start_paused = true)]
async fn new_leader_that_has_not_loaded_the_parked_messages_closes_nothing() {
    let parked =
        |count, delivered| move |_| subscription("bank", &[("parked_messages", count), ("items_processed", delivered)]);
    for has_restarted_subscriptions in [false, true] {
        let mut scene = Scene::start().await;
        scene.set_lists(SYSTEM, &listed("bank"));
        scene.run(11, parked(30, 30)).await;
        let delivered = if has_restarted_subscriptions { 0 } else { 30 };
        if !has_restarted_subscriptions {
            scene.run(1, |_| status("Node", "Follower", 2)).await;
        }
        assert_eq!(scene.run(1, parked(0, delivered)).await, BTreeSet::new());
        assert_eq!(scene.run(1, parked(30, delivered)).await, BTreeSet::new());
        assert_eq!(scene.run(1, parked(0, delivered)).await.len(), 1, "they are replayed");
    }
}

#[tokio::test(start_paused = true)]
async fn list_that_fails_is_a_dead_subsystem_only_if_the_metrics_stand() {
    let projection = |processed: u32| {
        format!(
            "kurrentdb_projection_running{{projection=\"$streams\"}} 1\n\
             kurrentdb_projection_progress{{projection=\"$streams\"}} 0.5\n\
             kurrentdb_projection_events_processed_after_restart_total{{projection=\"$streams\"}} {processed}\n"
        )
    };
    for (status, step, expected) in [(408, 0, 1), (408, 1, 0), (401, 1, 0)] {
        let mut scene = leader().await;
        scene.pages.set("/projections/any", text(status, ""));
        scene.run(15, |scrape| projection(scrape * step)).await;
        let texts = scene.texts();
        assert_eq!(texts.len(), expected, "{texts:?}");
        assert!(texts.iter().all(|text| text.starts_with("The projections of cluster orders do not run")), "{texts:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn faulted_projection_stays_open_while_it_starts_again() {
    let faulted = |_| "kurrentdb_projection_status{projection=\"x\",status=\"Faulted\"} 0\n".to_owned();
    let mut scene = Scene::start().await;
    for (status, closed) in [("Faulted (Enabled)", 0), ("Starting/LoadStateRequested", 0), ("Running", 1)] {
        scene.set_lists(&format!(r#"{{"name":"x","status":"{status}"}}"#), "");
        assert_eq!(scene.run(1, faulted).await.len(), closed, "{status}");
    }
}

#[tokio::test(start_paused = true)]
async fn group_that_has_faulted_before_the_start_of_the_agent_opens() {
    let mut scene = Scene::start().await;
    let group = r#"{"eventStreamId":"orders","groupName":"x","status":"Behind, OutstandingPageRequest"}"#;
    scene.set_lists(SYSTEM, group);
    scene.run(11, |_| subscription("x", &[("items_processed", 0)])).await;
    assert!(scene.texts()[0].starts_with("Subscription x on stream orders in cluster orders cannot read its stream"));
}
