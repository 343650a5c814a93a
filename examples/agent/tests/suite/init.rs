//! `tidegate init`, `status`, `schema` and `completions`.

use crate::common::site::Site;
use crate::common::{assert_contains, run, wait_until};

const SINKS: [&str; 7] = [
    "slack=C0123456789",
    "pagerduty",
    "opsgenie",
    "webhook=https://example.com/hook",
    "cloudwatch-logs=eu-west-1",
    "cloudwatch-metrics=eu-west-1",
    "console",
];

#[test]
fn the_first_file_is_valid_and_never_replaces_another() {
    let site = Site::new("");
    let file = site.path("all.toml").display().to_string();
    let mut arguments = vec!["init", &file, "--host", "--node", "http://127.0.0.1:2113", "--cluster", "a \"b\""];
    for sink in SINKS {
        arguments.extend(["--integration", sink]);
    }
    let written = run(&arguments);
    assert_eq!(written.code, Some(0), "{written:?}");
    assert_contains(&written.stdout, &["slack-token", "pagerduty-key", "opsgenie-key", "tidegate test --config "]);
    site.write("slack-token", "xoxb-1");
    site.write("pagerduty-key", "0123456789abcdef0123456789abcdef");
    site.write("opsgenie-key", "01234567-89ab-cdef-0123-456789abcdef");
    let checked = run(&["check", &file]);
    assert_eq!(checked.code, Some(0), "{checked:?}");
    assert_contains(&checked.stdout, &["slack:C0123456789", "kurrentdb", "pagerduty"]);

    assert_contains(&run(&arguments).stderr, &["exists already"]);
    let other = site.path("other.toml").display().to_string();
    assert_contains(&run(&["init", &other, "--integration", "slack"]).stderr, &["--integration slack=…, the ID of"]);
    assert_contains(&run(&["init", &other, "--integration", "slack="]).stderr, &["--integration slack=…, the ID of"]);
    let invalid = run(&["init", &other, "--node", "not a url", "--integration", "slack=C0123456789"]);
    assert!(invalid.code == Some(2) && !site.path("other.toml").exists(), "{invalid:?}");
    assert_contains(&invalid.stderr, &["not a url"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn status_lists_open_issues_and_integrations() {
    let site = Site::new(
        "[[source]]\ntype = \"host\"\ninterval = \"100ms\"\n\n[detector.memory-usage]\nopen = { above = 0.000001 }\n\n\
         [[integration]]\nname = \"ops\"\nsink = \"console\"\n",
    );
    let agent = site.start();
    wait_until("an issue", || site.run(&["status"]).stdout.contains("Memory on node")).await;
    assert_contains(&site.succeed(&["status"]), &["Open issues: ", "  host: working\n", "  ops: working; delivered "]);
    agent.stop().await;
    assert_contains(&site.fail(&["status"]), &["it is not running"]);
}

#[test]
fn schema_prints_the_keys_as_json() {
    let schema: serde_json::Value = serde_json::from_str(&run(&["schema"]).stdout).expect("JSON");
    assert_eq!(schema["properties"]["state_dir"]["type"], serde_json::json!(["string", "object"]));
}

#[test]
fn completions_know_the_commands() {
    assert_contains(&run(&["completions", "bash"]).stdout, &["_tidegate()", "simulate"]);
}
