//! Findings for a sequence of signals. A detector has no clock, so a test covers hours without waiting.

use chrono::TimeDelta;
use serde_json::json;
use tidegate::detect::{Condition, Detector, Finding};
use tidegate::event::{LogRecord, Resource, Signal};
use crate::programs::custom_detector::LogText;
use tidegate_testkit::sample::{self, Episode};

const KIND: &str = "projection-error";

/// A detector that closes an issue after ten quiet minutes.
fn detector() -> LogText {
    let config = json!({ "text": "FAULTED", "quiet": "10m", "remedy": "Start it again." });
    LogText::new(KIND, serde_json::from_value(config).expect("valid settings"))
}

fn log(minute: i64, message: &str) -> Signal {
    LogRecord::new(sample::node(), message, sample::at() + TimeDelta::minutes(minute)).into()
}

/// Returns the conditions that the detector finds for a signal.
fn observe(detector: &mut LogText, signal: impl Into<Signal>) -> Vec<Condition> {
    let mut findings = Vec::new();
    detector.observe(&signal.into(), &mut findings);
    findings.into_iter().map(|finding: Finding| finding.condition).collect()
}

#[test]
fn closes_after_the_quiet_period() {
    let mut detector = detector();
    assert_eq!(observe(&mut detector, log(0, "started")), []);
    assert!(matches!(observe(&mut detector, log(1, "FAULTED"))[..], [Condition::Met(_)]));
    assert_eq!(observe(&mut detector, log(10, "other")), [], "only nine minutes later");
    assert!(matches!(observe(&mut detector, log(11, "other"))[..], [Condition::Cleared { .. }]));
    assert_eq!(observe(&mut detector, log(30, "other")), [], "already closed");
}

#[test]
fn the_quiet_period_starts_again_after_a_restart_or_gap() {
    let gap = Signal::Gap { resource: sample::node(), why: "The file is not readable.".to_owned() };
    for signal in [Episode::new(KIND).open().into(), gap] {
        let mut detector = detector();
        observe(&mut detector, log(0, "FAULTED"));
        observe(&mut detector, signal);
        assert_eq!(observe(&mut detector, log(60, "other")), [], "the first record afterwards");
        assert!(matches!(observe(&mut detector, log(70, "other"))[..], [Condition::Cleared { .. }]));
    }
}

#[test]
fn each_node_has_its_own_issue() {
    let mut detector = detector();
    observe(&mut detector, log(0, "FAULTED"));
    let other_node = Resource::new().with_node("10.0.0.3:2113");
    let record = LogRecord::new(other_node, "other", sample::at() + TimeDelta::hours(1));
    assert_eq!(observe(&mut detector, record), []);
}

#[test]
fn a_retired_node_has_no_issue() {
    let mut detector = detector();
    observe(&mut detector, log(0, "FAULTED"));
    observe(&mut detector, Signal::Retired { resource: sample::node(), why: "It was replaced.".to_owned() });
    assert_eq!(observe(&mut detector, log(60, "other")), []);
}
