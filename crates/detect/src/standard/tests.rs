//! The texts of all standard thresholds and of the stalled consumers.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::{Sample, Signal};

use super::*;
use crate::test_util::{at, cause, node, observe, tick};
use crate::{Condition, Finding, IssueDetails};

const KINDS: usize = 15;
const REASON: &str = "The handler failed. It read event 7. Message: no value.";

/// Returns the samples of a node at which everything is wrong by a `degree` of 1 or 2, or healthy at 0.
fn samples(degree: usize, second: i64) -> Vec<Signal> {
    let now = at(0).timestamp() as f64;
    let dates = [now + 9e6, now + 2e6, now - 9.0];
    let moving = second as f64;
    let table: [(&str, [f64; 3]); 24] = [
        ("kurrentdb.tls", [1.0; 3]),
        ("system.cpu.physical.count", [1.0; 3]),
        ("system.load.1m", [1.0, 3.0, 9.0]),
        ("system.memory.total", [100.0; 3]),
        ("system.memory.used", [50.0, 91.0, 99.0]),
        ("system.filesystem.size", [100.0; 3]),
        ("system.filesystem.used", [50.0, 81.0, 99.0]),
        ("system.filesystem.missing_reason", [1.0; 3]),
        ("system.filesystem.missing", [0.0, 1.0, 1.0]),
        ("kurrentdb.metrics_missing_reason", [1.0; 3]),
        ("kurrentdb.metrics_missing", [0.0, 1.0, 1.0]),
        ("kurrentdb.recent_starts", [0.0, 3.0, 9.0]),
        ("kurrentdb.certificate.not_after", dates),
        ("kurrentdb.license.not_after", dates),
        ("kurrentdb.projection_fault", [1.0; 3]),
        ("kurrentdb.projection_status", [0.0, 1.0, 1.0]),
        ("kurrentdb.projection_progress", [1.0, 0.5, 0.5]),
        ("kurrentdb.projection_state_size_bound", [100.0; 3]),
        ("kurrentdb.projection_state_size", [10.0, 60.0, 95.0]),
        ("kurrentdb.persistent_sub_parked_messages", [0.0, 1.0, 500.0]),
        ("kurrentdb.persistent_sub_checkpointed_event_number", [moving, 0.0, 0.0]),
        ("kurrentdb.persistent_sub_last_known_event_number", [moving; 3]),
        ("kurrentdb.gc_pause_duration_max_seconds", [0.1, 1.0, 9.0]),
        ("kurrentdb.queue_queueing_duration_max_seconds", [0.1, 2.0, 9.0]),
    ];
    let labels = [
        ("projection", "$by_category"),
        ("event_stream_id", "$all"),
        ("group_name", "audit eu"),
        ("name", "Readers"),
        ("status", "Faulted"),
        ("bound", "LIMIT"),
        ("reason", REASON),
    ];
    let sample = |(name, values): (&str, [f64; 3])| {
        let mut resource = node("db1:2114");
        resource.part = name.starts_with("system.filesystem").then(|| "/mnt/cold storage".into());
        let sample = Sample::new(name, resource, values[degree], "1", at(second)).expect("finite");
        Signal::from(sample.with_labels(labels.into_iter().collect()))
    };
    table.into_iter().map(sample).collect()
}

/// Returns the findings of problems that begin, get worse and end.
fn play(mut detectors: Vec<Box<dyn Detector>>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (round, degree) in (0..).zip([1, 2, 0].into_iter().flat_map(|degree| [degree; 30])) {
        for detector in &mut detectors {
            findings.extend(tick(detector, round * 30));
            findings.extend(samples(degree, round * 30).iter().flat_map(|signal| observe(detector, signal)));
        }
    }
    findings
}

fn findings() -> Vec<Finding> {
    play(standard().into_iter().filter(|detector| detector.kind() != DiskFullSoon::KIND).collect())
}

fn open(findings: &[Finding]) -> impl Iterator<Item = (&str, &IssueDetails)> {
    findings.iter().filter_map(|finding| match &finding.condition {
        Condition::Met(details) => Some((&**finding.key.kind(), details)),
        _ => None,
    })
}

/// The ledger may add a third one.
#[test]
fn causes_have_at_most_two_sentences() {
    let findings = findings();
    let closed = findings.iter().filter(|finding| matches!(finding.condition, Condition::Cleared { .. }));
    assert_eq!(closed.map(|finding| finding.key.kind()).collect::<BTreeSet<_>>().len(), KINDS);
    for cause in findings.iter().map(cause) {
        assert!(cause.ends_with('.') && cause.matches(". ").count() <= 1, "{cause}");
    }
}

#[test]
fn title_and_readings_name_the_same_limit() {
    let findings = findings();
    let mut severities = BTreeSet::new();
    for (_, details) in open(&findings) {
        let Some((_, named)) = details.summary.split_once("(limit ") else { continue };
        let limit = details.evidence[0].limit.expect("a limit");
        let spellings = [percent(limit), decimal(limit), format!("{} s", decimal(limit))];
        assert!(spellings.iter().any(|limit| named == format!("{limit})")), "{details:?}");
        severities.insert(details.severity);
    }
    assert_eq!(severities.len(), 2, "also when critical");
}

#[test]
fn commands_name_the_node_and_the_subject() {
    let findings = findings();
    let remedies: BTreeMap<&str, &str> = open(&findings).map(|(kind, details)| (kind, &*details.remedy)).collect();
    assert_eq!(remedies.len(), KINDS);
    for remedy in remedies.values() {
        assert!(!["NODE", "NAME", "STREAM", "GROUP", "$"].iter().any(|word| remedy.contains(word)), "{remedy}");
    }
    for (kind, command) in [
        ("disk-usage", "`du -xhd1 '/mnt/cold storage'` "),
        ("certificate-expiry", "curl -u admin -f -d '{}' https://db1:2114/admin/reloadconfig"),
        ("projection-faulted", " https://db1:2114/projection/%24by_category/command/enable"),
        ("projection-stalled", " https://db1:2114/projection/%24by_category/command/disable && "),
        ("subscription-parked", " https://db1:2114/subscriptions/%24all/audit%20eu/replayParked"),
        ("subscription-stalled", " https://db1:2114/subscriptions/%24all/audit%20eu/info"),
    ] {
        assert!(remedies[kind].contains(command), "{}", remedies[kind]);
    }
}

#[test]
fn configured_remedy_stays_as_written() {
    let remedy = "Open https://NODE:2113/projection/{projection}/NAME";
    let faulted = Threshold::projection_faulted().with_remedy(remedy).build().expect("valid");
    let stalled = Stalled::projection().with_remedy(remedy).build().expect("valid");
    let findings = play(vec![Box::new(faulted), Box::new(stalled)]);
    let remedies: BTreeSet<_> = open(&findings).map(|(kind, details)| (kind, &*details.remedy)).collect();
    assert_eq!(Vec::from_iter(remedies), [("projection-faulted", remedy), ("projection-stalled", remedy)]);
}

#[test]
fn samples_outside_the_inputs_change_no_finding() {
    let without_tls = Signal::from(Sample::new("kurrentdb.tls", node("db1:2114"), 0.0, "1", at(0)).expect("finite"));
    for (mut selective, mut complete) in standard().into_iter().zip(standard()) {
        assert!(selective.inputs().metrics().is_some(), "{} reads all metrics", selective.kind());
        for (round, degree) in (0..).zip([1, 2, 0].into_iter().flat_map(|degree| [degree; 30])) {
            assert_eq!(tick(&mut selective, round * 30), tick(&mut complete, round * 30));
            for signal in samples(degree, round * 30).iter().flat_map(|signal| [&without_tls, signal]) {
                let mut expected = Vec::new();
                complete.observe(signal, &mut expected);
                assert_eq!(observe(&mut selective, signal), expected);
            }
        }
    }
}
