//! A state folder that commit 232e2cba wrote more than an hour ago.
//!
//! `team` has received all issues and gets a reminder each hour. `lead` has `escalate_after = "1h"` and has received none.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use tidegate_base::{Clock, SystemClock};
use tidegate_testkit::server::{self, Server};
use tokio::time::{Instant, sleep};

use super::{bind, forward};
use crate::{Site, TIME_LIMIT, folder, unpack};

/// The port of both webhooks and of the metrics.
const PORT: u16 = 24410;

/// The starts of the summaries of the open issues.
const ACKNOWLEDGED: &str = "2 alerts firing: alertname=Acknowledged";
const WAITS: &str = "Waits: node c";
const STEADY: &str = "steady-queue";
const UNSTABLE: &str = "unstable-queue";
const RECOVERING: &str = "Recovered: Rule recovering-queue";
const PAYMENTS: &str = "Rule payment-errors";

/// Returns the last message about an issue before the upgrade.
fn saved(site: &Site, summary: &str) -> Value {
    let lines = std::fs::read_to_string(site.path("received.jsonl")).expect("readable");
    let mut issues = lines.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")["data"].take());
    issues.rfind(|issue| starts(&issue["summary"], summary)).expect("an issue")
}

/// Returns the issues that an integration has received since the upgrade.
pub(super) fn received(server: &Server, integration: &str) -> Vec<Value> {
    let requests = server.received().into_iter().map(|received| received.request);
    let messages = requests.filter(|request| request.uri().path().ends_with(integration));
    messages.map(|request| serde_json::from_slice::<Value>(request.body()).expect("JSON")["data"].take()).collect()
}

pub(super) async fn wait_for(server: &Server, integration: &str, condition: impl Fn(&Value) -> bool) -> Value {
    let began = Instant::now();
    loop {
        let issues = received(server, integration);
        if let Some(issue) = issues.iter().find(|issue| condition(issue)) {
            return issue.clone();
        }
        assert!(began.elapsed() < TIME_LIMIT, "{integration} received only {issues:#?}");
        sleep(Duration::from_millis(20)).await;
    }
}

fn starts(text: &Value, start: &str) -> bool {
    text.as_str().is_some_and(|text| text.starts_with(start))
}

pub(super) fn contains(text: &Value, part: &str) -> bool {
    text.as_str().is_some_and(|text| text.contains(part))
}

/// Serves the webhooks, and the metrics with the `depth` of the steady and the unstable queue.
async fn serve(depth: Arc<AtomicU32>) -> Server {
    Server::start(move |_| {
        let depth = depth.load(Ordering::SeqCst);
        let queues = [("steady", depth), ("unstable", depth), ("recovering", 0)];
        let lines = queues.map(|(queue, depth)| format!("queue_depth{{queue=\"{queue}\"}} {depth}\n"));
        server::text(200, lines.concat())
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn escalations_acknowledgements_rules_and_heartbeats_continue() {
    let depth = Arc::new(AtomicU32::new(500));
    let server = serve(Arc::clone(&depth)).await;
    tokio::spawn(forward(bind(PORT).await, server.address()));
    let site = unpack(&folder("upgrade/232e2cba"));
    let line = json!({ "@t": SystemClock::new().now(), "@mt": "payment 2 failed" });
    std::fs::create_dir(site.path("logs")).expect("created");
    std::fs::write(site.path("logs/log20260726.json"), format!("{line}\n")).expect("written");
    // After an outage of the agent, a job gets one more period for its heartbeat.
    let config = std::fs::read_to_string(site.path("tidegate.toml")).expect("readable");
    std::fs::write(site.path("tidegate.toml"), config.replace(r#"heartbeat = "1h""#, r#"heartbeat = "5s""#))
        .expect("written");
    let agent = site.start();
    let is = |issue: &Value, summary: &str| issue["episode"] == saved(&site, summary)["episode"];

    for summary in [WAITS, STEADY, UNSTABLE, PAYMENTS] {
        wait_for(&server, "team", |issue| is(issue, summary) && issue["notice"] == "reminder").await;
        wait_for(&server, "lead", |issue| starts(&issue["summary"], summary)).await;
    }
    wait_for(&server, "team", |issue| is(issue, PAYMENTS) && contains(&issue["cause"], "payment 2 failed")).await;
    let recovered = wait_for(&server, "team", |issue| is(issue, RECOVERING)).await;
    assert_eq!(recovered["state"], "closed");
    assert!(contains(&recovered["cause"], "above 100. The problem has not recurred"), "{recovered:#}");

    let late = wait_for(&server, "team", |issue| issue["key"]["kind"] == "backup").await;
    assert!(starts(&late["cause"], "The last heartbeat arrived at 2026-12-25 16:41:48 UTC"), "{late:#}");

    depth.store(0, Ordering::SeqCst);
    wait_for(&server, "team", |issue| is(issue, STEADY) && issue["state"] == "closed").await;
    let is_good = |issue: &Value| is(issue, UNSTABLE) && starts(&issue["cause"], "Measured 0");
    assert_eq!(wait_for(&server, "team", is_good).await["state"], "open");

    assert!(!received(&server, "team").iter().any(|issue| is(issue, ACKNOWLEDGED)));
    let is_held = |issue: &Value| contains(&issue["summary"], "Acknowledged") || is(issue, RECOVERING);
    assert!(!received(&server, "lead").iter().any(is_held));
    site.run(&["ack", "Acknowledged", "--all", "--undo", "--by", "anna"]);
    wait_for(&server, "team", |issue| is(issue, ACKNOWLEDGED)).await;
    wait_for(&server, "lead", |issue| starts(&issue["summary"], ACKNOWLEDGED)).await;
    agent.stop().await;
}
