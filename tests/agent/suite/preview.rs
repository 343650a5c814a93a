//! `tidegate preview`.

use crate::common::assert_contains;
use crate::common::site::Site;

const KEY: &str = "0123456789abcdef0123456789abcdef";
const CONFIG: &str = r#"
[status]
listen = "127.0.0.1:0"
[[source]]
type = "alertmanager"
[[integration]]
name = "pager"
sink = "pagerduty"
endpoint = "http://127.0.0.1:9"
routing_key = { file = "key" }
min_severity = "critical"
cluster_ids = ["orders"]
[[integration]]
name = "chat"
sink = "slack"
webhook_url = "http://127.0.0.1:9/services/s3cretPath"
group_by = ["alertname"]
text = { summary = "{{ summary }} for {{ labels.team }}" }
[[integration]]
name = "hook"
sink = "webhook"
url = "http://127.0.0.1:9"
bearer_token = { file = "key" }
format = "alertmanager"
[[integration]]
name = "mail"
sink = "email"
host = "127.0.0.1"
from = "tidegate@example.org"
to = ["ops@example.org"]
"#;

fn site() -> Site {
    let site = Site::new(CONFIG);
    site.write("key", KEY);
    site
}

#[test]
fn preview_prints_the_request_without_its_secrets() {
    let text = site().succeed(&["preview", "pager"]);
    assert_contains(&text, &["POST 127.0.0.1\n", r#""event_action": "trigger""#, r#""routing_key": "***""#]);
    assert!(!text.contains(KEY), "{text}");
}

#[test]
fn preview_prints_webhooks_and_mail() {
    let site = site();
    assert_contains(&site.succeed(&["preview", "hook"]), &["authorization: ***\n", r#""version": "4""#]);
    assert_contains(&site.succeed(&["preview", "mail"]), &["To: ops@example.org\nSubject: [Critical] Disk "]);
}

#[test]
fn preview_applies_groups_and_templates() {
    let site = site();
    let args = ["preview", "chat", "alertname=Down", "team=db", "--annotation", "summary=No response"];
    let text = site.succeed(&args);
    assert_contains(&text, &["2 alerts firing", " for db", "node2:2113", "No response"]);
    assert!(!text.contains("s3cret"), "{text}");
    assert_contains(&site.succeed(&[&args[..], &["--resolved"]].concat()), &["Resolved: All alerts closed"]);
}

#[test]
fn preview_names_the_rule_that_excludes_the_sample() {
    let error = site().fail(&["preview", "pager", "alertname=Down", "cluster=orders"]);
    assert_contains(&error, &["pager would not receive the sample: its severity is below min_severity"]);
}

#[test]
fn preview_has_the_links_of_a_delivery() {
    let config = CONFIG.replace("[status]", "[status]\nexternal_url = 'https://t.example'");
    let site = Site::new(&config.replace(r#"format = "alertmanager""#, "body.text = '{{ url }} {{ guide }}'"));
    site.write("key", KEY);
    assert_contains(&site.succeed(&["preview", "hook"]), &["https://t.example/issues/", "https://t.example/guide#"]);
}
