//! `tidegate route`, the routes that amtool reads, and the warning about issues without a route.

use serde_json::{Value, json};

use crate::common::assert_contains;
use crate::common::http::{get, send};
use crate::common::site::Site;

const CONFIG: &str = r#"
[status]
listen = "127.0.0.1:0"
[[source]]
type = "alertmanager"
severities = { p1 = "critical" }
[[inhibit]]
source = "alertname=Down"
target = "alertname=Slow"
[[mute]]
match = "alertname=Night"
start = "00:00"
end = "00:00"
[[integration]]
name = "db"
sink = "console"
group_by = ["site"]
repeat_interval = "4h"
[[integration.route]]
match = "env=staging"
[[integration.route]]
match = "team=db"
except = ["env=dev"]
group_wait = "30s"
"#;
const PAGER: &str = r#"
[[integration]]
name = "pager"
sink = "console"
min_severity = "critical"
"#;

#[test]
fn route_needs_only_the_file() {
    let secret =
        "[[integration]]\nname = \"chat\"\nsink = \"slack\"\nchannel_id = \"C01\"\ntoken = { file = \"missing\" }\n";
    let site = Site::new(&format!("{CONFIG}{PAGER}{secret}"));
    assert_contains(
        &site.succeed(&["route", "team=\"db\"", "site=1"]),
        &[
            "{site=\"1\", team=\"db\"}, with the severity warning:\ndb\n",
            "  route         2: {team=\"db\"} except {env=\"dev\"}\n  group         {site=\"1\"}\n",
            "  times         group_wait 30 s, repeat_interval 4 h, send_resolved true\n  held          no\nchat\n",
            "not pager: its severity is below min_severity\n",
        ],
    );
    let night = site.succeed(&["route", "alertname=Night", "severity=P1"]);
    assert_contains(&night, &["\npager\n", "held          muted until ", "not db: no route matches its labels\n"]);
    let own = site.succeed(&["route", "origin=tidegate", "alertname=Night", "severity=critical"]);
    assert!(own.contains("\npager\n") && !own.contains("muted"), "{own}");
    assert_eq!(site.run(&["route", "team"]).code, Some(2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn route_shows_the_holds_of_the_agent() {
    let site = Site::new(CONFIG);
    let agent = site.start();
    agent.wait_until_started().await;
    let alerts = json!([
        { "labels": { "alertname": "Down", "team": "db" } },
        { "labels": { "alertname": "Full", "env": "staging" } },
    ]);
    let response = send(&agent.address(), "POST /api/v2/alerts", &alerts.to_string()).await;
    assert_eq!(response.map(|response| response.status), Some(200));
    site.succeed(&["mute", "--match", "alertname=Known", "--for", "1h", "--by", "anna"]);
    assert_contains(&site.succeed(&["route", "alertname=Slow", "team=db"]), &["held          inhibited by Down\n"]);
    assert_contains(&site.succeed(&["route", "team=web"]), &["No integration would receive it."]);
    assert_contains(&site.succeed(&["explain", "Down"]), &["    db, in the group {}\n"]);
    let groups: Value = serde_json::from_str(&get(&agent.address(), "/api/v2/alerts/groups").await.body).unwrap();
    assert_eq!(groups.as_array().map(Vec::len), Some(2), "two routes are two groups: {groups}");
    let expected = json!({ "receiver": "db", "matchers": ["team=\"db\"", "env!=\"dev\""], "continue": true });
    assert_eq!(original(&agent.address()).await["route"]["routes"][1], expected);
    assert_contains(&agent.stop().await, &["warning: no integration receives these issues about tidegate itself"]);
    assert_contains(&site.succeed(&["route", "alertname=Known", "team=db"]), &["by anna", "is not running"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn amtool_gets_no_routes_that_differ_from_the_real_ones() {
    let site = Site::new(&format!("{CONFIG}{PAGER}"));
    let agent = site.start();
    agent.wait_until_started().await;
    let config = original(&agent.address()).await;
    assert_eq!(config["route"], json!({ "receiver": "(none)" }));
    assert_eq!(config["these_routes_need_the_command_tidegate_route"], true);
}

async fn original(address: &str) -> Value {
    let status: Value = serde_json::from_str(&get(address, "/api/v2/status").await.body).unwrap();
    let (_comment, config) = status["config"]["original"].as_str().unwrap().split_once('\n').unwrap();
    serde_json::from_str(config).unwrap()
}

#[test]
fn check_warns_about_own_issues_without_a_route() {
    let file = format!("{CONFIG}[[source]]\ntype = \"host\"\ncluster = \"orders\"\n");
    assert_contains(
        &Site::new(&file).succeed(&["check", "--verbose"]),
        &[
            ", group_by [site], repeat_interval 4 h, routes: 2\n",
            "    route       {team=\"db\"} except {env=\"dev\"}, group_wait 30 s\n",
            "warning: no integration receives these issues of cluster orders: ",
            "about tidegate itself: alerts-refused, detector-failing, sink-unavailable, store-failing\n",
        ],
    );
    for file in [file.replace("env=staging", "origin=tidegate"), file + PAGER] {
        let text = Site::new(&file).succeed(&["check"]);
        assert!(!text.contains("warning:"), "{text}");
    }
}

#[test]
fn clusters_that_lose_the_same_issues_share_a_warning() {
    let source = |number| {
        format!(
            "[[source]]\ntype = 'kurrentdb'\nname = 'c{number}'\ncluster = 'c{number}'\nnodes = ['http://127.0.0.1:1']\n"
        )
    };
    let text = Site::new(&[CONFIG.to_owned(), (0..7).map(source).collect()].concat()).succeed(&["check"]);
    assert_contains(&text, &["no integration receives these issues of clusters c0, c1, c2, c3, c4 and 2 more: "]);
    assert_eq!(text.matches("these issues of cluster").count(), 1, "{text}");
}

#[test]
fn check_warns_about_a_chain_without_a_first_step() {
    let pager = format!("{PAGER}escalate_after = \"15m\"\n");
    let chat = "[[integration]]\nname = \"chat\"\nsink = \"console\"\n";
    for source in ["host", "alertmanager"] {
        let start = format!("[status]\nlisten = \"127.0.0.1:0\"\n[[source]]\ntype = \"{source}\"\n{pager}{chat}");
        let site = Site::new(&format!("{start}[[integration.route]]\nmatch = \"severity=warning\"\n"));
        let expected = ["warning: no integration is notified at once of", "the first is pager, after 15 min"];
        assert_contains(&site.succeed(&["check"]), &expected);
        assert_contains(&site.succeed(&["route", "severity=critical"]), &["escalate_after 15 min"]);
        let text = Site::new(&start).succeed(&["check"]);
        assert!(!text.contains("warning:"), "{text}");
    }
}
