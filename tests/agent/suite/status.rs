//! `status` and `explain` with many alerts and a failing service.

use serde_json::{Value, json};
use tidegate_testkit::server::{self, Server};

use crate::common::http::send;
use crate::common::site::{Agent, Site};
use crate::common::{assert_contains, wait_until};
use crate::paging;

const CONFIG: &str = r#"
[status]
listen = "127.0.0.1:0"
[[source]]
type = "alertmanager"
[[integration]]
name = "hook"
sink = "webhook"
url = "URL"
"#;

/// Starts an agent whose webhook fails, with 100 warnings and one critical alert.
async fn start(keys: &str) -> (Server, Site, Agent) {
    start_with(503, keys).await
}

async fn start_with(status: u16, keys: &str) -> (Server, Site, Agent) {
    let server = Server::start(move |_| server::json(status, &json!({}))).await;
    let site = Site::new(&(CONFIG.replace("URL", &server.url()) + keys));
    let agent = site.start();
    agent.wait_until_started().await;
    let alert = |name: &str, severity: &str, number: u32| {
        let labels = json!({ "alertname": name, "severity": severity, "instance": format!("db{number}:2113") });
        json!({ "labels": labels, "annotations": { "summary": name } })
    };
    let mut alerts: Vec<Value> = (0..100).map(|number| alert("Slow", "warning", number)).collect();
    alerts.push(alert("Unreachable", "critical", 7));
    let response = send(&agent.address(), "POST /api/v2/alerts", &json!(alerts).to_string()).await;
    assert_eq!(response.map(|response| response.status), Some(200));
    (server, site, agent)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_sorts_groups_and_filters() {
    let (_server, site, agent) = start("group_by = [\"alertname\"]\n").await;
    let explain = || site.succeed(&["explain", "Unreachable"]);
    wait_until("an attempt", || explain().contains("deliveries of its group to hook:")).await;
    assert_contains(&explain(), &["unavailable: ", "503"]);

    let text = site.succeed(&["status"]);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[0], "Open issues: 101 (1 critical, 100 warning)");
    assert_contains(lines[1], &["  critical  ", "Unreachable (db7:2113), since "]);
    assert_contains(lines[2], &["  warning     100 issues  Slow on 100 nodes, since "]);
    assert_eq!(lines[4], "Sources:");
    let episode = lines[1].split_whitespace().nth(1).expect("an episode");
    assert_contains(&site.succeed(&["explain", episode]), &["critical: Unreachable"]);

    assert_eq!(site.succeed(&["status", "--all"]).matches("  Slow (db").count(), 100);
    let filtered = site.succeed(&["status", "slow", "instance=~\"db[12]:.*\""]);
    assert_contains(&filtered, &["Open issues: 2 of 101 (2 warning)\n", "Slow (db1:2113)", "Slow (db2:2113)"]);
    let invalid = site.run(&["status", "instance=~\"(\""]);
    assert_eq!(invalid.code, Some(2));
    assert_contains(&invalid.stderr, &["invalid filter: "]);

    site.succeed(&["mute", "--match", "alertname=Unreachable", "--for", "1h"]);
    let status: Value = serde_json::from_str(&site.succeed(&["status", "--json", "db7:"])).expect("JSON");
    let issues = status["issues"].as_array().expect("issues");
    let found: Vec<_> = issues.iter().map(|issue| (issue["severity"].as_str(), issue["held"].is_string())).collect();
    assert_eq!(found, [(Some("critical"), true), (Some("warning"), false)]);
    assert_eq!(status["integrations"][0]["name"], "hook");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn explain_summarises_many_issues_and_names_the_error() {
    let (_server, site, agent) = start("").await;
    wait_until("a failure", || site.succeed(&["explain", "Slow"]).contains("to hook (failing: ")).await;
    let summary = site.succeed(&["explain", "Slow"]);
    assert_contains(&summary, &["100 episodes match, 100 of them open:\n", "  and 90 more\n", "503"]);
    assert!(summary.lines().count() <= 20, "{summary}");

    let all = site.succeed(&["explain", "Slow", "--all"]);
    assert_eq!(all.matches("  hook is failing: ").count(), 100);
    assert!(!all.contains("untouched"), "{all}");
    agent.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn inhibited_alerts_do_not_count_as_muted() {
    let rule = "[[inhibit]]\nsource = \"alertname=Unreachable\"\ntarget = \"alertname=Slow\"\n";
    let (_server, site, agent) = start(rule).await;
    site.succeed(&["mute", "--match", "instance=db1:2113", "--for", "1h"]);
    assert_contains(&site.succeed(&["status"]), &["; 1 muted; 99 inhibited\n"]);
    agent.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn explain_shows_who_has_received_a_member_of_a_group() {
    let (_server, site, agent) = start_with(200, "group_by = [\"alertname\"]\ngroup_wait = \"0s\"\n").await;
    let summary = || site.succeed(&["explain", "Slow"]);
    wait_until("a delivery", || summary().contains("its group: accepted")).await;
    site.succeed(&["mute", "--match", "instance=new", "--for", "1h"]);
    let alerts = json!([{ "labels": { "alertname": "Slow", "instance": "new" } }]).to_string();
    send(&agent.address(), "POST /api/v2/alerts", &alerts).await.expect("a response");
    assert_contains(&site.succeed(&["explain", "db42"]), &["  Notified: "]);
    assert_contains(
        &site.succeed(&["explain", "instance=new"]),
        &["Nobody has been notified. Not sent to ", ": muted until "],
    );
    agent.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn explain_names_the_wait_of_an_alert_that_was_not_sent() {
    let server = Server::start(|request| {
        let is_bad = String::from_utf8_lossy(request.body()).contains("Bad");
        server::json(if is_bad { 400 } else { 200 }, &json!({}))
    })
    .await;
    let routes = "route = [{ match = \"alertname=Late\", group_wait = \"1h\" }, { group_by = [\"alertname\"] }]\n";
    let site = Site::new(&(CONFIG.replace("URL", &server.url()) + routes));
    let agent = site.start();
    agent.wait_until_started().await;
    let post = async |name: &str, instance: &str| {
        paging::post(&agent, [json!({ "alertname": name, "instance": instance })]).await;
    };
    let explain = |instance: &str| site.succeed(&["explain", instance]);
    post("Slow", "db1").await;
    wait_until("the first message", || explain("db1").contains("Notified: hook.")).await;
    post("Slow", "db2").await;
    post("Late", "db3").await;
    let waits = [
        ("db2", "Nobody has been notified. Waiting for hook: the next message of its group is due at 20"),
        ("db3", "Nobody has been notified. Waiting for hook: `group_wait` ends at 20"),
    ];
    for (instance, wait) in waits {
        assert_contains(&explain(instance), &[wait]);
    }

    post("Bad", "db4").await;
    wait_until("the rejection", || explain("db4").contains("Failed for hook: ")).await;
    for (instance, wait) in waits {
        let text = explain(instance);
        assert_contains(&text, &[wait, "; the integration has another failure: ", "400"]);
        assert!(!text.contains("Failed for"), "{text}");
    }
    agent.stop().await;
}
