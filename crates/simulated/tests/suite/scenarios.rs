//! Each scenario opens and closes its issue, with these texts.

use std::fmt::Write as _;
use std::time::Duration;

use chrono::NaiveDateTime;
use tidegate_detect::{NodeFatal, ScavengeFailed};
use tidegate_event::IssueEvent;
use tidegate_simulated::{Cluster, Scenario};

use crate::is_selected;
use crate::monitor::Monitor;

/// The texts of all scenarios, as an on-call engineer receives them. The nodes are named `node1` to `node3`.
const TEXTS: &str = "tests/suite/scenarios.txt";

/// Plays a scenario. Returns its name, and the first and the last text of each issue.
async fn play(scenario: Scenario) -> String {
    let clock = Monitor::clock();
    let cluster = Cluster::builder().with_scenario(scenario).with_clock(clock).build().expect("valid settings");
    let mut detectors = tidegate_detect::standard();
    detectors.push(Box::new(NodeFatal::builder().build().expect("valid settings")));
    detectors.push(Box::new(ScavengeFailed::new()));
    let detectors = cluster.accelerate_all(detectors);
    let mut monitor = Monitor::open(cluster.clone(), detectors, clock).await;
    monitor.run_until(monitor.started + cluster.duration() + Duration::from_secs(1)).await;

    monitor.events.iter().for_each(assert_no_future_times);
    assert_eq!(crate::agreeing::contradictions(&monitor.events), [].into(), "{scenario:?}");
    let mut text = format!("{}\n", scenario.name());
    if scenario.name() == "issue-digest" {
        let closed = monitor.events.iter().filter(|event| event.is_closed()).count();
        return format!("{text}  {closed} issues opened and closed\n");
    }
    assert!(
        monitor.events.iter().any(|event| **event.key.kind() == *scenario.name()),
        "{scenario:?} opens no such issue"
    );
    for first in monitor.events.iter().filter(|event| event.sequence == 1) {
        let last = monitor.events.iter().rfind(|event| event.episode == first.episode && event.is_closed());
        let closing = last.map_or("never", |last| &last.cause);
        let (kind, severity) = (first.key.kind(), first.severity);
        let predicted = tidegate_event::internal::Kind::named(kind).map(|kind| kind.severities(None));
        assert!(predicted.is_some_and(|all| all.contains(&severity)), "the catalogue lacks {severity} for {kind}");
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {kind}, {severity}: {}\n    {}\n    closed: {closing}", first.summary, first.cause);
    }
    let names = (1..).zip(cluster.addresses());
    names.fold(text, |text, (number, address)| text.replace(&address.to_string(), &format!("node{number}")))
}

/// Checks the times with seconds in the cause. Expiry dates have none.
fn assert_no_future_times(event: &IssueEvent) {
    let texts = event.cause.char_indices().map(|(index, _)| &event.cause[index..]);
    for (time, _) in texts.filter_map(|text| NaiveDateTime::parse_and_remainder(text, "%Y-%m-%d %H:%M:%S UTC").ok()) {
        assert!(time.and_utc() <= event.at, "at {}: {}", event.at, event.cause);
    }
}

#[tokio::test(start_paused = true)]
async fn each_issue_opens_and_closes() {
    let mut texts = String::new();
    for scenario in Scenario::all().skip(1).filter(|scenario| is_selected(scenario.name())) {
        texts += &play(scenario).await;
    }
    let mut expected = String::new();
    let saved = std::fs::read_to_string(TEXTS).expect(TEXTS);
    let mut name = "";
    for line in saved.split_inclusive('\n') {
        if !line.starts_with(' ') {
            name = line.trim_end();
        }
        if is_selected(name) {
            expected += line;
        }
    }
    assert!(texts == expected, "{TEXTS} is different:\n{texts}");
}

#[tokio::test(start_paused = true)]
#[ignore = "a long simulation: run it with --ignored"]
async fn issues_that_take_time_open_although_the_detectors_restart_often() {
    let slow = [
        "client-leak",
        "cluster-consensus",
        "disk-full-soon",
        "disk-usage",
        "projection-stalled",
        "replication-lag",
        "subscription-stalled",
        "unstable-leadership",
    ];
    for scenario in Scenario::all().filter(|scenario| slow.contains(&scenario.name())) {
        let clock = Monitor::clock();
        let cluster = Cluster::builder().with_scenario(scenario).with_clock(clock).build().expect("valid settings");
        let detectors = || cluster.accelerate_all(tidegate_detect::standard());
        let mut monitor = Monitor::open(cluster.clone(), detectors(), clock).await;
        let is_open = |monitor: &Monitor| monitor.events.iter().any(|event| **event.key.kind() == *scenario.name());
        for second in 1..=cluster.duration().as_secs() {
            monitor.run_until(monitor.started + Duration::from_secs(second)).await;
            if is_open(&monitor) {
                break;
            }
            monitor.restart(detectors());
        }
        assert!(is_open(&monitor), "{scenario:?} opens no such issue");
    }
}
