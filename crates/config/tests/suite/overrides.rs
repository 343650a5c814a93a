//! Overrides of detectors, and the labels of sources.

use std::time::Duration;

use chrono::DateTime;
use tidegate_config::{Config, Plan, Registry};
use tidegate_detect::{Condition, Detector, Finding};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Resource, Sample, Severity};

const PARKED: &str = r#"
[[source]]
type = "kurrentdb"
cluster = "lab"
nodes = "http://127.0.0.1:1"
labels = { env = "test" }
[detector.subscription-parked]
open = { above = 0, for = "60s" }
severity = "error"
[[detector.subscription-parked.override]]
match = 'cluster="orders", subscription="imports"'
open = { above = 50 }
[[detector.subscription-parked.override]]
match = 'env="test"'
enabled = false
[[detector.subscription-parked.override]]
match = 'subscription=~"imports|mail"'
severity = "info"
"#;

fn build(text: &str) -> Result<Plan, String> {
    let config = Config::parse("t.toml", format!("{text}\n[[integration]]\nname = 'out'\nsink = 'console'\n"));
    config.and_then(|config| config.build(&Registry::standard())).map_err(|errors| errors.to_string())
}

fn parked() -> Box<dyn Detector> {
    build(PARKED)
        .expect("valid")
        .take_detectors()
        .into_iter()
        .find(|one| one.kind() == "subscription-parked")
        .expect("on")
}

fn subscription(cluster: &str, group: &str) -> Resource {
    Resource::new().with_cluster(cluster).with_part(format!("subscription {group} on s"))
}

fn play(
    detector: &mut dyn Detector,
    (cluster, group, count): (&str, &str, f64),
    seconds: std::ops::Range<i64>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for at in seconds.step_by(15).filter_map(|second| DateTime::from_timestamp(second, 0)) {
        let node = Resource::new().with_cluster(cluster).with_node("a");
        let sample = Sample::new("kurrentdb.persistent_sub_parked_messages", node, count, "1", at).expect("finite");
        let sample = sample.with_labels([("group_name", group), ("event_stream_id", "s")].into_iter().collect());
        detector.tick(at, &mut findings);
        detector.observe(&sample.into(), &mut findings);
    }
    findings
}

fn opening(findings: &[Finding]) -> Option<(i64, Severity)> {
    findings.iter().find_map(|finding| match &finding.condition {
        Condition::Met(details) => Some((finding.at.timestamp(), details.severity)),
        _ => None,
    })
}

#[test]
fn first_match_applies_and_inherits_the_other_keys() {
    for (input, expected) in [
        (("orders", "billing", 7.0), Some(Severity::Error)),
        (("orders", "imports", 7.0), None),
        (("orders", "imports", 51.0), Some(Severity::Error)),
        (("lab", "mail", 7.0), None),
        (("other", "imports", 7.0), Some(Severity::Info)),
    ] {
        let mut detector = parked();
        play(&mut detector, input, 0..45);
        assert_eq!(detector.pending(&Resource::new().with_cluster(input.0)).pop().map(|one| one.severity), expected);
        let mut restarted = parked();
        restarted.restore_progress(&detector.save_progress().expect("progress"), Duration::ZERO);
        assert_eq!(
            opening(&play(&mut restarted, input, 45..200)),
            expected.map(|severity| (60, severity)),
            "{input:?}"
        );
    }
}

#[test]
fn open_issue_closes_under_a_new_override() {
    for (cluster, group, closes) in [("lab", "mail", true), ("orders", "imports", true), ("orders", "billing", false)] {
        let mut detector = parked();
        let key = IssueKey::new(detector.kind(), subscription(cluster, group));
        let issue = IssueEvent::new(
            key,
            EpisodeId::new(DateTime::UNIX_EPOCH, [0; 10]),
            Severity::Error,
            "",
            DateTime::UNIX_EPOCH,
        );
        detector.observe(&issue.into(), &mut Vec::new());
        let findings = play(&mut detector, (cluster, group, 7.0), 0..900);
        assert_eq!(findings.iter().any(|one| matches!(one.condition, Condition::Cleared { .. })), closes, "{group}");
    }
}

#[test]
fn charts_coverage_and_probe_get_the_settings_that_apply() {
    let variation = parked().variation().expect("overrides");
    let resources = [subscription("orders", "imports"), subscription("orders", "billing"), subscription("lab", "mail")];
    assert_eq!(resources.each_ref().map(|one| variation.threshold(one)), [Some(50.0), Some(0.0), None]);
    assert_eq!(resources.each_ref().map(|one| variation.is_enabled(&one.without_part())), [true, true, false]);
    assert_eq!(variation.unused(&resources.into()), [r#"{subscription=~"imports|mail"}"#]);
}

#[test]
fn every_detector_accepts_an_override() {
    for kind in
        Registry::standard().schema()["properties"]["detector"]["properties"].as_object().expect("a table").keys()
    {
        let plan = build(&format!("[[detector.{kind}.override]]\nmatch = 'cluster=a'\nseverity = 'info'")).expect(kind);
        assert!(plan.detector_rule(kind).contains(r#"; for {cluster="a"}: "#), "{kind}");
    }
}

#[test]
fn errors_name_the_key() {
    for (text, expected) in [
        ("[[detector.disk-usage.override]]\nenabled = false", "`match` is missing in an override"),
        ("[[detector.disk-usage.override]]\nmatch = 'a=b'\nopne = {}", "did you mean `open`"),
        ("[[detector.disk-usage.override]]\nmatch = 'severity=error'", "cannot match `severity`"),
        ("[detector.disk-usage.override]\nmatch = 'a=b'", "`[[detector.disk-usage.override]]`"),
        ("[[source]]\ntype = 'host'\nlabels = { cluster = 'a' }", "sets the label `cluster` itself"),
        ("[[source]]\ntype = 'host'\nlabels = { 'a b' = 'a' }", "invalid label"),
    ] {
        let error = build(text).expect_err(text);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn pattern_for_prometheus_alerts_on_a_built_in_label_causes_a_warning() {
    for (matchers, count) in [("volume=~\".+\"", 1), ("volume=~\".+\", origin!=tidegate", 0), ("volume=a", 0)] {
        let start = "[status]\nlisten = '127.0.0.1:1'\n[[source]]\ntype = 'alertmanager'\n[[integration]]\nname = 'a'\nsink = 'console'";
        let plan = build(&format!("{start}\n[[integration.route]]\nexcept = ['{matchers}']")).expect("valid");
        assert_eq!(plan.warnings().len(), count, "{matchers}");
    }
}
