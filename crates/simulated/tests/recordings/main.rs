//! Replays recorded failures of real clusters: the detectors must open the issues that an on-call engineer needs, and
//! no others.
//!
//! To print all issues of a recording, such as `partition`, for each second at which it can start:
//!
//! ```text
//! RECORDING=partition cargo test -p tidegate-simulated --test recordings -- --nocapture
//! ```
//!
//! `RECORDING=all` prints the delays of all recordings.

#[path = "../shared/monitor.rs"]
mod monitor;

use std::ops::Range;
use std::time::Duration;

use monitor::{Issue, Monitor};
use serde_json::{Value, json};
use tidegate_event::Severity;
use tidegate_harness::extent::runs_all;
use tidegate_simulated::{Cluster, Recording};

/// The nodes to poll, by the last part of their address.
type Nodes = &'static [u8];
const VOTERS: Nodes = &[11, 12, 13];

/// An issue of a recording.
struct Expected {
    kind: &'static str,
    /// The last part of the node's address; `None` for the cluster.
    node: Option<u8>,
    /// A part of the first summary.
    summary: &'static str,
    /// When its cause begins and ends, in seconds.
    cause: Range<f64>,
}

/// The seconds in which an issue must open after its cause has begun, and close after it has ended. Partitions show in the
/// gossip only after 3 s.
const SOON: f64 = 48.0;

fn node(node: u8, summary: &'static str, cause: Range<f64>) -> Expected {
    Expected { kind: "cluster-consensus", node: Some(node), summary, cause }
}

fn outage(summary: &'static str, cause: Range<f64>) -> Expected {
    Expected { kind: "cluster-unavailable", node: None, summary, cause }
}

/// Returns the recordings with all the issues that must open, in order.
fn recordings() -> Vec<(&'static str, Nodes, Vec<Expected>)> {
    let forever = f64::INFINITY;
    let cut_off = "is cut off from the others; cluster simulated has a leader";
    let restarting = Expected { kind: "node-restarting", ..node(13, "", 1.6..forever) };
    vec![
        (
            "broken-link",
            VOTERS,
            vec![node(12, "10.20.0.11:2113 and 10.20.0.12:2113 cannot reach each other", 1.5..68.3)],
        ),
        ("certificate-expired", VOTERS, vec![node(11, "is down", 102.2..201.1)]),
        // Integrations hold back the second issue.
        ("crash-loop", VOTERS, vec![restarting, node(13, "keeps restarting", 26.0..109.1)]),
        ("leader-frozen", VOTERS, vec![node(11, "does not respond; cluster simulated has a leader", 2.0..43.1)]),
        ("leader-resigns", VOTERS, vec![]),
        ("no-quorum", VOTERS, vec![node(13, "is down", 2.0..200.3), outage("accepts no writes", 72.1..158.0)]),
        // An issue that returns stays open for 15 minutes.
        ("partition", VOTERS, vec![node(12, cut_off, 2.0..72.3), node(12, cut_off, 102.8..forever)]),
        ("power-failure", VOTERS, vec![outage("No node", 1.7..44.1), node(13, "is down", 44.1..95.8)]),
        ("replica-removed", VOTERS, vec![]),
        ("replica-removed", &[11, 12, 13, 14], vec![node(14, "", 1.6..forever)]),
        ("rolling-restart", VOTERS, vec![]),
        ("truncation", VOTERS, vec![node(13, "is down", 5.1..95.1)]),
    ]
}

impl Expected {
    fn matches(&self, issue: &Issue) -> bool {
        let node = self.node.map_or_else(String::new, |node| format!("node 10.20.0.{node}:2113 of "));
        let severity = if self.node.is_some() { Severity::Error } else { Severity::Critical };
        issue.kind == self.kind
            && issue.resource == format!("{node}cluster simulated")
            && issue.severity == severity
            && issue.text.split(" | ").next().is_some_and(|summary| summary.contains(self.summary))
            && issue.opened <= self.cause.start + SOON
            && issue.closed.map_or(self.cause.end.is_infinite(), |closed| (closed - self.cause.end).abs() <= SOON)
    }
}

#[tokio::test(start_paused = true)]
async fn exactly_the_expected_issues_open() {
    let selected = std::env::var("RECORDING").ok();
    let is_selected = |name: &str| match &selected {
        Some(selected) => selected == name || selected == "all",
        None => runs_all() || ["leader-frozen", "power-failure"].contains(&name),
    };
    let mut errors = Vec::new();
    for (name, nodes, expected) in recordings().into_iter().filter(|(name, ..)| is_selected(name)) {
        // All 360 replays take a minute.
        let mut replays = replay(name, nodes, if selected.is_some() { 1 } else { 4 }).await;
        let mut right = 0;
        for (offset, issues) in &mut replays {
            let report = format!("{name}, {} nodes, offset {offset}:{}", nodes.len(), list(issues));
            let certificates = issues.extract_if(.., |issue| issue.kind == "certificate-expiry").count();
            let is_right = issues.len() == expected.len()
                && expected.iter().zip(issues).all(|(expected, issue)| expected.matches(issue))
                && (certificates > 0) == (name == "certificate-expired");
            right += usize::from(is_right);
            if selected.as_deref() == Some(name) {
                println!("{report}");
            }
            errors.extend((!is_right).then_some(report));
        }
        println!("{name}, {} nodes: {right} of {} right", nodes.len(), replays.len());
        for (index, expected) in expected.iter().enumerate() {
            let opened = replays.iter().filter_map(|(_, issues)| issues.get(index));
            let mut delays: Vec<f64> = opened.map(|issue| issue.opened - expected.cause.start).collect();
            delays.sort_by(f64::total_cmp);
            let (Some(median), Some(longest)) = (delays.get(delays.len() / 2), delays.last()) else { continue };
            println!("  {} after {median:.0} s (median), {longest:.0} s at most", expected.kind);
            if expected.kind == "cluster-unavailable" && *median > 20.0 {
                errors.push(format!("{name}: the outage is reported after {median:.0} s"));
            }
        }
    }
    assert!(errors.is_empty(), "missing or unexpected issues:\n{}", errors.join("\n"));
}

/// Replays a recording that starts 0 to 29 seconds later relative to the rounds of gossip, in steps of `step`. Returns the
/// issues of each replay, with their seconds since the start of the recording.
async fn replay(name: &str, nodes: Nodes, step: usize) -> Vec<(u32, Vec<Issue>)> {
    let path = format!("{}/tests/recordings/data/{name}.jsonl", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).expect(&path);
    let mut lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    if name == "crash-loop" {
        // The recording has no response of this node from before its first crash.
        let mut healthy = lines.iter().find(|line| line["gossip"].is_object()).expect("a response").clone();
        healthy["node"] = json!("10.20.0.13");
        healthy["gossip"]["serverIp"] = json!("10.20.0.13");
        lines.insert(0, healthy);
    }
    let mut replays = Vec::new();
    for offset in (0..30).step_by(step) {
        let recording = Recording::parse(&delay(&lines, nodes, offset)).expect("valid");
        let clock = Monitor::clock();
        let cluster = Cluster::builder().with_recording(recording).with_clock(clock).build().expect("valid settings");
        let detectors = cluster.accelerate_all(tidegate_detect::standard());
        let mut monitor = Monitor::open(cluster.clone(), detectors, clock).await;
        monitor.run_until(monitor.started + cluster.duration() + Duration::from_secs(1)).await;
        let begins = cluster.scenes()[1].at + Duration::from_secs(offset.into());
        replays.push((offset, monitor.issues(monitor.started + begins.div_f64(cluster.speed()), cluster.speed())));
    }
    replays
}

/// Returns the lines of these nodes, `offset` seconds later.
fn delay(lines: &[Value], nodes: Nodes, offset: u32) -> String {
    let is_polled = |line: &&Value| {
        line["node"].as_str().is_none_or(|node| nodes.iter().any(|number| node == format!("10.20.0.{number}")))
    };
    let first = json!({ "at": 0, "event": "the recording begins later" });
    lines.iter().filter(is_polled).fold(format!("{first}\n"), |text, line| {
        let mut line = line.clone();
        line["at"] = json!(line["at"].as_f64().expect("a time") + f64::from(offset));
        text + &line.to_string() + "\n"
    })
}

fn list(issues: &[Issue]) -> String {
    issues.iter().fold(String::new(), |list, issue| format!("{list}\n  {issue}"))
}
