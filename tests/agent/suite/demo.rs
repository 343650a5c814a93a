//! `tidegate demo`.

use chrono::{DateTime, TimeDelta, Utc};
use rustix::process::Signal;
use serde_json::Value;
use tidegate_base::{Clock as _, SystemClock};

use crate::common::{Process, assert_contains, http, tidegate};

async fn json(address: &str, path: &str) -> Value {
    http::get(address, path).await.body.parse().expect("JSON")
}

fn time(value: &Value) -> DateTime<Utc> {
    value.as_str().and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{value} is no time"))
}

/// Returns the first link to an issue after `text`.
fn issue_after<'a>(page: &'a str, text: &str) -> &'a str {
    let rest = page.split_once(text).unwrap_or_else(|| panic!("{text} is not in {page}")).1;
    let link = &rest[rest.find("/issues/").expect("a link")..];
    link.split('"').next().expect("a link")
}

#[tokio::test]
async fn shows_a_past_outage_and_an_open_alert_and_leaves_nothing_behind() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = tidegate(&["demo"]);
    command.current_dir(folder.path()).env("HOME", folder.path()).env("TMPDIR", folder.path());
    let mut demo = Process::of(command.spawn().expect("started"));
    let opening = demo.read_log_until("Simulating the last hour");
    let started = SystemClock::new().now();
    let opening = opening + &demo.read_log_until("Ctrl-C");
    assert!(opening.contains("simulated") && !opening.contains("WARN"), "{opening}");
    let address = opening.split_once("http://").and_then(|(_, rest)| rest.split('/').next()).expect("an address");
    assert!(address.starts_with("127.0.0.1:") && !address.ends_with(":2115"), "{address}");

    let home = http::get(address, "/").await.body;
    assert_contains(&home, &["This is a demo", "orders-1:2113", "<h1>2 open issues</h1>", "</b> uptime"]);
    assert_contains(
        &http::get(address, "/integrations").await.body,
        &["Who gets which alert", "team-lead after 30 min"],
    );
    let closed = http::get(address, "/?view=closed").await.body;
    assert_contains(&closed, &["Fatal error on node orders-2:2113", "Fatal error on node orders-3:2113"]);
    let outage = http::get(address, issue_after(&home, "</figure>")).await.body;
    assert_contains(
        &outage,
        &["orders accepts no writes", "working nodes", "Input/output error", "NO QUORUM", "<code>"],
    );
    assert!(!outage.contains("@mt"), "a log line was not parsed: {outage}");
    let cluster_page = http::get(address, "/clusters/orders").await.body;
    assert_eq!(cluster_page.matches(">Closed <time").count(), 1, "the outage stands for the faults of its nodes");
    assert!([&home, &outage, &cluster_page].iter().all(|page| !page.contains("127.0.0.1")), "{outage}{cluster_page}");
    let restarts: Vec<_> = cluster_page.split("<h3>").skip(1).map(|node| node.contains("marker-restart")).collect();
    assert_eq!(restarts, [false, true, true], "each node marks only its own restarts");

    let now = SystemClock::new().now();
    let cluster = json(address, "/api/v1/clusters/orders").await;
    let alert = &cluster["problems"][0];
    assert_eq!(alert["kind"], "subscription-stalled");
    assert!((15..=17).contains(&(started - time(&alert["began_at"])).num_minutes()), "{alert}");
    assert!((now - time(&cluster["nodes"][0]["readings"][0]["at"])).abs() < TimeDelta::minutes(1), "{cluster}");
    // The scenario lacks a majority for two minutes and the start of a node. It can span a midnight.
    let days = cluster["figures"]["uptime"].as_array().expect("a list");
    let seconds: f64 = days.iter().rev().take(2).filter_map(|day| day["outage_seconds"].as_f64()).sum();
    assert!(days.len() == 30 && (100.0..140.0).contains(&seconds), "{days:?}");

    let path = format!("POST /api/v1/issues/{}/ack", alert["episode"].as_str().expect("an episode"));
    let response = http::send(address, &path, r#"{"author":"Anna"}"#).await.expect("a response");
    assert_eq!(response.status, 204, "{response:?}");
    assert_contains(&http::get(address, "/").await.body, &["acknowledged by Anna"]);

    demo.signal(Signal::INT);
    let ended = demo.wait();
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!(folder.path().read_dir().expect("readable").count(), 0);
}

#[test]
fn stops_while_it_plays_the_past() {
    let mut demo = Process::start(&["demo"]);
    demo.read_log_until("Simulating the last hour");
    demo.signal(Signal::INT);
    let ended = demo.wait();
    assert_eq!((ended.code, ended.stderr.matches("Stopped by Ctrl-C").count()), (Some(0), 1), "{ended:?}");
}
