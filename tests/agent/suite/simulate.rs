//! `tidegate simulate`.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;
use tidegate_testkit::acceptance::ClosedPort;
use tokio::time::Instant;

use crate::common::services::{Alerting, SECRETS};
use crate::common::site::Site;
use crate::common::slack::{self, Slack};
use crate::common::{Ended, Process, assert_contains, http, run};

const CONSOLE: &str = "[[integration]]\nname = \"lines\"\nsink = \"console\"\nformat = \"json\"\n";

fn start(site: &Site, speed: &str) -> Process {
    let config = site.path("tidegate.toml");
    Process::start(&["simulate", "--config", config.to_str().expect("UTF-8"), "--speed", speed])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn all_issues_open_and_close_in_every_service() {
    let (slack, alerting) = (Slack::start().await, Alerting::start().await);
    let site = Site::new(&format!(
        "[[source]]\ntype = \"host\"\n{CONSOLE}{}{}",
        slack.integration("ops", "cluster_ids = [\"orders\"]"),
        alerting.integrations()
    ));
    let Ended { code, stdout, stderr } = site.run(&["simulate", "--speed", "60"]);
    assert_eq!(code, Some(0), "{stderr}");

    let events: Vec<Value> = stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let count = |key: &str, value: &str| events.iter().filter(|event| event[key] == value).count();
    let opened = events.iter().filter(|event| event["state"] == "open" && event["sequence"] == 1).count();
    assert_eq!((opened, count("state", "closed"), count("type", "notification")), (4, 4, 1), "{stdout}");
    assert!(count("severity", "critical") > 0, "{stdout}");

    let messages = slack.service.messages();
    let closed = messages.iter().filter(|message| message.is_green()).count();
    assert_eq!((messages.len(), closed), (5, 4), "{messages:?}");
    assert!(slack.service.replies()[0].starts_with("Critical: Disk "), "{:?}", slack.service.replies());
    assert_eq!(slack.service.complaints(), [""; 0]);
    // The higher severity also opens another alert.
    assert_eq!((alerting.opsgenie.alerts().len(), alerting.open_alerts()), (5, 0));
    assert_eq!((alerting.pagerduty.alerts().len(), alerting.open_incidents()), (5, 0));
    assert_eq!((alerting.messages("issue.opened"), alerting.messages("issue.closed")), (4, 4));
    alerting.assert_valid_requests();

    assert_contains(
        &stderr,
        &[
            "  integration   ops: issues, notifications to slack:C0TIDE00001\n",
            "-- 10:00  ",
            "4 issues opened and 4 closed; 1 notification.\n",
            "  ops           sent 1",
        ],
    );
    assert!(SECRETS.iter().all(|secret| !stderr.contains(secret)), "{stderr}");
}

/// First one node is down, then a second one, and the cluster accepts no writes.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_cluster_that_stops_accepting_writes_is_an_alert_of_its_own() {
    let (slack, alerting) = (Slack::start().await, Alerting::start().await);
    let site = Site::new(&format!("{CONSOLE}{}{}", slack.integration("ops", ""), alerting.integrations()));
    let Ended { code, stderr, .. } = site.run(&["simulate", "cluster-unavailable", "--speed", "60"]);
    assert_eq!(code, Some(0), "{stderr}");
    let slack: Vec<String> = slack.service.messages().iter().map(|one| one.history[0]["text"].to_string()).collect();
    let pagerduty: Vec<String> = alerting.pagerduty.alerts().iter().map(|one| one.severity().to_owned()).collect();
    let opsgenie: Vec<String> = alerting.opsgenie.alerts().iter().map(|one| one.priority.clone()).collect();
    println!("{slack:#?}");
    assert_eq!(
        (slack.len(), pagerduty, opsgenie),
        (2, vec!["error".into(), "critical".into()], vec!["P2".into(), "P1".into()])
    );
    assert!(slack[0].contains("is down; cluster simulated has a leader and accepts writes"), "{slack:?}");
    assert!(slack[1].starts_with("\"Critical: Cluster simulated accepts no writes"), "{slack:?}");
    assert_eq!((alerting.open_alerts(), alerting.open_incidents()), (0, 0));
}

#[test]
fn plays_a_single_kind_of_issue() {
    // This fault lasts for seconds at this speed, so that a busy machine measures it too.
    let Ended { code, stdout, stderr } = Site::new(CONSOLE).run(&["simulate", "queue-delay", "--speed", "60"]);
    assert_eq!(code, Some(0), "{stderr}");
    let events: Vec<Value> = stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    assert!(events.iter().all(|event| event["key"]["kind"] == "queue-delay"), "{stdout}");
    assert_contains(&stderr, &["A client reads more than the disk of 127.0.0.1:", "1 issue opened and 1 closed"]);
    let Ended { code, stderr, .. } = run(&["simulate", "gc-pauses"]);
    assert_eq!(code, Some(2), "{stderr}");
    assert_contains(&stderr, &["overview, certificate-expiry"]);
}

#[test]
fn each_kind_of_issue_in_the_guide_has_a_scenario() {
    let Ended { stderr, .. } = run(&["simulate", "unknown"]);
    let names: Vec<&str> = stderr.split([' ', ',', ']']).collect();
    let kinds: Vec<&str> =
        include_str!("../../../docs/issues.md").lines().filter_map(|line| line.strip_prefix("## ")).collect();
    assert!(kinds.len() > 25, "{kinds:?}");
    // The simulated cluster has no targets of the source `prometheus`, and a simulation has only one agent, whose
    // settings are all usable.
    let is_exempt = |kind: &str| {
        kind.starts_with("target-")
            || ["api-integrations-failing", "monitoring-down", "setting-unusable", "standby-missing"].contains(&kind)
    };
    assert!(kinds.iter().all(|kind| names.contains(kind) || is_exempt(kind)), "{kinds:?}: {stderr}");
}

/// Returns the states of the events of one kind of issue.
fn states(stdout: &str, kind: &str) -> Vec<Value> {
    let events = stdout.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let mut states: Vec<Value> =
        events.filter(|event| event["key"]["kind"] == kind).map(|event| event["state"].clone()).collect();
    states.dedup();
    states
}

#[test]
fn plays_faults_of_tidegate_and_issues_from_logs_at_the_same_time() {
    let site = Site::new(CONSOLE);
    let config = site.path("tidegate.toml");
    let start =
        |kind| Process::start(&["simulate", kind, "--config", config.to_str().expect("UTF-8"), "--speed", "60"]);
    let kinds =
        ["sink-unavailable", "test-failed", "detector-failing", "alerts-refused", "scavenge-failed", "issue-digest"];
    for (kind, process) in kinds.into_iter().zip(kinds.map(start)) {
        let Ended { code, stdout, stderr } = process.wait();
        assert_eq!(code, Some(0), "{kind}: {stderr}");
        assert_eq!(states(&stdout, kind), ["open", "closed"], "{kind}: {stdout}");
    }
}

/// These take 30 s and more until they close by themselves.
#[test]
fn a_signal_closes_the_issue_of_a_failing_source_or_store() {
    let site = Site::new(CONSOLE);
    let config = site.path("tidegate.toml");
    for kind in ["source-unavailable", "store-failing"] {
        let mut process = Process::start(&["simulate", kind, "--config", config.to_str().expect("UTF-8")]);
        assert_eq!(process.read_json()["key"]["kind"], kind);
        process.signal(Signal::INT);
        let Ended { stdout, stderr, .. } = process.wait();
        assert_eq!(states(&stdout, kind).last(), Some(&"closed".into()), "{stdout}{stderr}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn nodes_respond_and_a_signal_closes_open_issues() {
    let site = Site::new(CONSOLE);
    let mut process = start(&site, "24");
    let opened = process.read_json();
    assert_eq!((&opened["key"]["kind"], &opened["state"]), (&"core-load".into(), &"open".into()), "{opened}");
    let node = opened["key"]["resource"]["node"].as_str().expect("a node");
    assert!(http::get(node, "/gossip").await.body.contains("\"state\": \"Leader\""));
    assert!(http::get(node, "/metrics").await.body.contains("kurrentdb_sys_load_avg{"));
    process.signal(Signal::INT);
    let Ended { code, stdout, stderr } = process.wait();
    let last: Value = serde_json::from_str(stdout.lines().last().expect("a line")).expect("JSON");
    assert_eq!((&last["episode"], &last["state"]), (&opened["episode"], &"closed".into()), "{last}");
    assert_eq!((code, &last["cause"]), (Some(1), &"The simulation was stopped.".into()), "{stderr}");
    assert_contains(
        &stderr,
        &[
            &format!("curl http://{node}/gossip"),
            "stopped by Ctrl-C before the end of the simulation\n1 issue opened and 1 closed",
        ],
    );
}

#[tokio::test]
async fn a_signal_does_not_wait_long_for_an_unavailable_service() {
    let port = ClosedPort::reserve();
    let site = Site::new(&format!("{CONSOLE}{}", slack::integration("dead", &port.url(), "")));
    let mut process = start(&site, "120");
    assert_eq!(process.read_json()["state"], "open");
    let began = Instant::now();
    process.signal(Signal::INT);
    let Ended { code, stderr, .. } = process.wait();
    assert!(began.elapsed() < Duration::from_secs(12), "{:?}: {stderr}", began.elapsed());
    assert_eq!(code, Some(1), "{stderr}");
    assert_contains(
        &stderr,
        &["Waiting up to 3 s for dead (", "Integration dead was failing: ", &port.address().to_string()],
    );
}

#[test]
fn fails_without_issues_and_at_an_invalid_speed() {
    let disabled = ["disk-usage", "memory-usage", "core-load", "cluster-consensus"]
        .map(|kind| format!("[detector.{kind}]\nenabled = false\n"));
    let Ended { code, stderr, .. } = Site::new(&(disabled.concat() + CONSOLE)).run(&["simulate", "--speed", "120"]);
    assert_eq!(code, Some(1), "{stderr}");
    assert_contains(&stderr, &["tidegate: no issue opened"]);
    for speed in ["0", "-1", "nan", "121"] {
        let Ended { code, stdout, stderr } = run(&["simulate", &format!("--speed={speed}")]);
        assert_eq!((code, stdout.as_str()), (Some(2), ""), "{stderr}");
        assert_contains(&stderr, &["0.1", "120"]);
    }
}

#[tokio::test]
async fn status_page_has_its_own_port_and_the_token_of_the_file() {
    let agent = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let listen = agent.local_addr().expect("bound");
    for (token, status) in [("", 200), ("token = 'the-token-of-the-real-agent-1234'", 401)] {
        let site = Site::new(&format!("[status]\nlisten = '{listen}'\n{token}\n{CONSOLE}"));
        let mut simulation = start(&site, "1");
        let opening = simulation.read_log_until("Status page: ");
        let address = opening.rsplit_once("http://").and_then(|(_, rest)| rest.split('/').next()).expect("an address");
        let page = http::get(address, "/").await;
        assert_eq!(page.status, status);
        assert_contains(&page.body, &["This is a simulation."]);
        simulation.signal(Signal::INT);
        simulation.wait();
    }
}
