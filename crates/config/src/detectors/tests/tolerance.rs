//! A more tolerant threshold never makes an issue more severe.

use std::time::Duration;

use tidegate_detect::{Lag, LagReading};
use tidegate_event::{Detail, ViewError, ViewErrorKind};

use super::*;

const FOR: &str = "open.for = '20m'";
const SAMPLES: &str = "open.samples = 30";
const SHARE: &[&str] = &["open.above = 0.92", "open.above = 0.97", "critical = 0.98", FOR, SAMPLES];
const EXPIRY: &[&str] = &["open.below = '10d'", "open.below = '3d'", "critical = '1d'"];
/// Each detector with a threshold, and settings that are more tolerant than its defaults.
const TOLERANT: &[(&str, &[&str])] = &[
    ("calls-failing", &["open.above = 0.05", FOR, SAMPLES]),
    ("certificate-expiry", EXPIRY),
    ("client-leak", &["open.for = '5h'"]),
    ("cluster-consensus", &["open.rounds = 5"]),
    ("cluster-unavailable", &["open.rounds = 5"]),
    ("core-load", &["open.above = 3", FOR, SAMPLES]),
    ("disk-full-soon", &["open.below = '2h'", "open.below = '30m'", "critical = '10m'"]),
    ("disk-usage", SHARE),
    ("gc-pause", &["open.above = '1s'", FOR, SAMPLES]),
    ("license-expiry", EXPIRY),
    ("memory-usage", SHARE),
    ("not-measured", &[FOR]),
    ("projection-stalled", &[FOR]),
    ("projection-state-size", SHARE),
    ("queue-delay", &["open.above = '5s'", FOR, SAMPLES]),
    ("replication-lag", &["open.above = '256MiB'", FOR, "open.rounds = 30"]),
    ("scavenge-slow", &["open.above = '3d'", FOR, SAMPLES]),
    ("secondary-index-stalled", &["open.above = '30m'", FOR, SAMPLES]),
    ("subscription-parked", &["open.above = 50", "open.above = 500", "critical = 500", FOR, SAMPLES]),
    ("subscription-stalled", &[FOR]),
    ("unstable-leadership", &["open.changes = 4", "open.within = '10m'"]),
];
/// The number of measurements, which are 30 s apart. The values start to grow after `CALM` of them.
const STEPS: i64 = 800;
const CALM: i64 = 100;

fn cluster() -> Resource {
    Resource::new().with_cluster("orders")
}

fn samples(step: i64) -> Vec<Signal> {
    let growth = (step - CALM).max(0) as f64;
    let share = 0.3 + growth / 1_000.0;
    let date = at(0).timestamp() as f64 + 3.5e6 - growth * 5_000.0;
    let group = &[("event_stream_id", "orders"), ("group_name", "billing")];
    let projection = &[("projection", "totals")];
    let values: &[(&str, &[_], f64)] = &[
        ("kurrentdb.gc_pause_single", &[], 1.0),
        ("kurrentdb.failed_calls_few", &[], 1.0),
        ("kurrentdb.gc_pause_duration_max_seconds", &[], 2.0),
        ("kurrentdb.failed_calls", &[], 0.5),
        ("kurrentdb.certificate.not_after", &[], date),
        ("kurrentdb.license.not_after", &[], date),
        ("kurrentdb.kestrel_connections", &[], growth * 10.0),
        ("kurrentdb.metrics_missing", &[], 1.0),
        ("kurrentdb.projection_progress", projection, 0.5),
        ("kurrentdb.projection_state_size_bound", &[("bound", "LIMIT")], 1e6),
        ("kurrentdb.projection_state_size", projection, share * 1e6),
        ("kurrentdb.queue_queueing_duration_max_seconds", &[("name", "MainQueue")], growth),
        ("kurrentdb.maintenance_seconds", &[("task", "scavenge")], growth * 1_000.0),
        ("kurrentdb.secondary_index_stalled_seconds", &[], growth * 30.0),
        ("kurrentdb.persistent_sub_parked_messages", group, 600.0 + growth.min(1.0)),
        ("kurrentdb.persistent_sub_items_processed", group, 5.0),
        ("kurrentdb.persistent_sub_last_known_event_number", group, 5.0 + growth),
        ("system.cpu.physical.count", &[], 4.0),
        ("system.load.1m", &[], growth),
        ("system.memory.total", &[], 1e9),
        ("system.memory.used", &[], share * 1e9),
        ("system.filesystem.size", &[], 1e12),
        ("system.filesystem.used", &[], share * 1e12),
    ];
    let sample = |(name, labels, value): &(&str, &[(&str, &str)], f64)| {
        let sample = Sample::new(*name, cluster().with_node("0"), *value, "1", at(step * 30)).expect("finite");
        Signal::from(sample.with_labels(labels.iter().copied().collect()))
    };
    values.iter().skip(if step < CALM { 0 } else { 2 }).map(sample).collect()
}

/// Returns a gossip round: first a rolling restart, then leader changes, lag, one failed node, and an outage.
fn gossip(step: i64) -> Signal {
    let leader = if (CALM..200).contains(&step) { step / 4 % 5 } else { (step / 4).min(4) };
    let is_up = |node| step < if node == 1 { 500 } else { 600 };
    let member = |node: i64| {
        let instance = format!("{node}-{}", node < (step / 4).min(4));
        Member {
            node: node.to_string().into(),
            state: if node == leader { "Leader" } else { "Follower" }.into(),
            role: if node == leader { MemberRole::Leader } else { MemberRole::Follower },
            alive: is_up(node),
            read_only: false,
            written: Some(10_000_000 * if node == 0 { step.min(300) } else { step }.unsigned_abs()),
            details: vec![Detail { name: Detail::INSTANCE.into(), value: instance.into() }],
        }
    };
    let view = |node: i64| {
        let name = Name::from(node.to_string());
        let view = View { digest: 0, own: Some(name.clone()), seeds: 0, members: (0..5).map(member).collect() };
        let error = ViewError { kind: ViewErrorKind::Refused, message: String::new() };
        NodeView { node: name, view: is_up(node).then_some(view).ok_or(error) }
    };
    let nodes = (0..5).map(view).collect();
    Signal::Views(ClusterViews { resource: cluster(), at: at(step * 30), expected: None, nodes })
}

/// Returns the readings of a consumer that falls behind, and then stops.
fn consumer(max_lag: Duration) -> Vec<Vec<Signal>> {
    let reading = |step: i64| {
        let checkpoint = step.min(CALM).unsigned_abs();
        let age = Duration::from_secs(step.unsigned_abs() * 30 - checkpoint * 10);
        let lag =
            Lag::Behind { checkpoint: Some(checkpoint), event: checkpoint.to_string().into(), age, done_in: None };
        let reading = LagReading::new("mail".into(), "orders".into(), max_lag, lag);
        vec![reading.to_sample(&cluster(), at(step * 30)).expect("a sample").into()]
    };
    (0..STEPS).map(reading).collect()
}

/// Returns the highest severity up to each step.
fn severities(kind: &str, section: &str, history: &[Vec<Signal>]) -> Vec<Option<Severity>> {
    let mut detector = detector(kind, section);
    let mut highest = None;
    let play = |signals: &Vec<Signal>| {
        let mut findings = Vec::new();
        for signal in signals {
            detector.observe(signal, &mut findings);
        }
        highest = findings.chunks(1).filter_map(opened).map(|(_, severity)| severity).chain(highest).max();
        highest
    };
    let all = history.iter().map(play).collect();
    assert!(highest.is_some(), "the history opens no {kind} with {section:?}");
    all
}

#[test]
fn more_tolerant_threshold_never_makes_an_issue_more_severe() {
    for table in include_str!("../../../keys/detectors.toml").split("[\"detector.").skip(1) {
        let (kind, keys) = table.split_once('"').expect("a header");
        assert!(!keys.contains("\n\"open.") || TOLERANT.iter().any(|(name, _)| *name == kind), "add {kind}");
    }
    let history: Vec<_> = (0..STEPS).map(|step| [samples(step), vec![gossip(step)]].concat()).collect();
    let mut more_severe = Vec::new();
    for (kind, settings) in TOLERANT {
        let default = severities(kind, "", &history);
        let headers =
            [format!("[detector.{kind}]"), format!("[[detector.{kind}.override]]\nmatch = 'cluster=\"orders\"'")];
        for section in headers.iter().flat_map(|header| settings.iter().map(move |keys| format!("{header}\n{keys}"))) {
            if severities(kind, &section, &history).iter().zip(&default).any(|(tolerant, default)| tolerant > default) {
                more_severe.push(section);
            }
        }
    }
    assert_eq!(more_severe, [""; 0]);
    let [strict, tolerant] = [1, 10].map(|lag| severities("consumer-lagging", "", &consumer(Duration::from_mins(lag))));
    assert!(tolerant.iter().zip(&strict).all(|(tolerant, strict)| tolerant <= strict));
}

#[test]
fn equal_or_stricter_threshold_removes_the_exception() {
    // The defaults excuse a rolling restart for only 15 minutes.
    let calm: Vec<_> = (0..30).map(|step| [samples(step), vec![gossip(step)]].concat()).collect();
    for (kind, settings, severity) in [
        ("calls-failing", &["open.above = '1%'", "open.above = 0.005"][..], Severity::Warning),
        ("gc-pause", &["open.above = '700ms'", "open.above = '500ms'"], Severity::Warning),
        ("subscription-parked", &["critical = 100", "critical = 50\nopen.above = 10"], Severity::Critical),
        ("unstable-leadership", &["open.changes = 3", "open = { changes = 4, within = '1h' }"], Severity::Warning),
    ] {
        for keys in settings {
            let highest = severities(kind, &format!("[detector.{kind}]\n{keys}"), &calm).pop().flatten();
            assert_eq!(highest, Some(severity), "{kind}: {keys}");
        }
    }
}
