//! Alerts of Prometheus, from the configuration file to Slack.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::common::http::{get, post_notification, send};
use crate::common::site::Site;
use crate::common::slack::Slack;
use crate::common::{TIME_LIMIT, assert_contains, wait_until};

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
name = "screen"
sink = "console"
[[integration.route]]
match = "alertname=Down"
group_by = ["team"]
"#;
const KEYS: &str = r#"
text.summary = "[{{ labels.team }}{{ labels.missing }}] {{ summary }}"
[[integration.route]]
match = 'team=~"db|ops"'
except = ["alertname=Test"]
group_by = ["team"]
"#;

/// Returns the list of the issues, and the page of each.
async fn issue_pages(address: &str) -> String {
    let mut pages = get(address, "/").await.body;
    let issues: Value = serde_json::from_str(&get(address, "/api/v1/issues").await.body).expect("JSON");
    for issue in issues["items"].as_array().expect("a list") {
        let episode = issue["episode"].as_str().expect("an episode");
        pages += &get(address, &format!("/issues/{episode}")).await.body;
    }
    pages
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn selected_alerts_reach_slack_as_text() {
    let slack = Slack::start().await;
    let site = Site::new(&(CONFIG.to_owned() + &slack.integration("ops", KEYS)));
    let agent = site.start();
    agent.wait_until_started().await;
    site.succeed(&["mute", "--match", "alertname=Known", "--for", "1h"]);
    let alerts = ["Down", "Slow", "Night", "Test", "Known"].map(|name| {
        json!({
            "labels": { "alertname": name, "team": "db", "severity": "P1" },
            "annotations": { "summary": "<!channel> {{ 1 + 1 }}", "runbook_url": "https://wiki.example/a|b><!here" },
            "generatorURL": "javascript://alert(1)",
        })
    });
    let response = send(&agent.address(), "POST /api/v2/alerts", &json!(alerts).to_string()).await;
    assert_eq!(response.map(|response| response.status), Some(200));
    wait_until("a message", || slack.is_open()).await;
    let message = slack.message().expect("a message");
    assert_eq!(message.text(), "Critical: [db] &lt;!channel&gt; {{ 1 + 1 }}");
    assert!(message.mentions("<https://wiki.example/a%7Cb%3E%3C!here|Runbook>") && !message.mentions("javascript"));

    // The page shows the state of up to a second ago.
    let parts = [">a group</a>", "inhibited by Down", "no route matches", ">Runbook</a>"];
    let began = Instant::now();
    let mut page = issue_pages(&agent.address()).await;
    while !parts.iter().all(|part| page.contains(part)) && began.elapsed() < TIME_LIMIT {
        sleep(Duration::from_millis(50)).await;
        page = issue_pages(&agent.address()).await;
    }
    assert_contains(&page, &parts);
    assert!(!page.contains("<!channel") && !page.contains("javascript:"), "{page}");
    assert_contains(&site.succeed(&["explain", "Slow"]), &["inhibited by Down"]);
    assert!(!get(&agent.address(), "/metrics").await.body.contains("Down"));
    assert_contains(&get(&agent.address(), "/api/v2/alerts/groups").await.body, &["(none)"]);
    assert_contains(&agent.stop().await, &["cause     Labels: team=db\n              Down\n    runbook   https://"]);
}

#[tokio::test]
async fn refused_posts_are_logged_once_and_without_their_token() {
    let check = "[[check]]\nname = \"backup\"\nheartbeat = \"1h\"\n";
    let site = Site::new(&format!("{CONFIG}{check}[intake]\ntoken = \"secret-right\"\n"));
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address();
    for _ in 0..3 {
        let alerts = send(&address, "POST /api/v2/alerts", "[]").await;
        let heartbeat = send(&address, "POST /v1/heartbeats/backup", "").await;
        let notification = post_notification(&address, "authorization: Bearer secret-wrong", "{}").await;
        assert_eq!([alerts, heartbeat, notification].map(|response| response.expect("a response").status), [401; 3]);
    }
    let output = agent.stop().await;
    let lines: Vec<&str> = output.lines().filter(|line| line.contains("refused a request")).collect();
    assert_eq!(lines.len(), 3, "{output}");
    assert_contains(lines[0], &["WARN", "peer=127.0.0.1", "/api/v2/alerts", "token is missing"]);
    assert_contains(lines[1], &["/v1/heartbeats/backup"]);
    assert_contains(lines[2], &["/v1/notifications", "token is wrong"]);
    assert!(!output.contains("secret-"), "{output}");
}
