use tidegate_event::{Severity, Signal};

use super::*;
use crate::test_util::{at, cause, cluster, gap, node, observe, open_issue, tick, verdicts};
use crate::{Detector, Finding, IssueDetails, standard};

/// Returns the standard detector of `kind` after a restart with an open issue.
fn restarted(kind: &str, resource: Resource) -> Box<dyn Detector> {
    let mut detector = standard().into_iter().find(|detector| detector.kind() == kind).expect("a standard kind");
    observe(&mut detector, &open_issue(kind, resource, IssueDetails::new(Severity::Error, "Open")).into());
    tick(&mut detector, 0);
    detector
}

fn sample(name: &str, resource: Resource, value: f64, second: i64) -> Sample {
    Sample::new(name, resource, value, "1", at(second)).expect("finite")
}

/// Returns the samples of a list of node `a`. Each name is used for the part and for all labels.
fn list(list: &List, names: &[&str], second: i64) -> Vec<Signal> {
    let entry = |name: &&str| {
        let labels = ["projection", "group_name", "event_stream_id", "name"].map(|label| (label, *name));
        let entry = sample(list.entry.expect("entries"), node("a").with_part(*name), 1.0, second);
        Signal::from(entry.with_labels(labels.into_iter().collect()))
    };
    let count = sample(list.count, node("a"), names.len() as f64, second);
    names.iter().map(entry).chain([count.into()]).collect()
}

/// Returns the findings that close an issue, with the signals and an hour of silence after them.
fn closes(mut detector: Box<dyn Detector>, signals: &[Signal]) -> Vec<Finding> {
    let mut findings: Vec<Finding> = signals.iter().flat_map(|signal| observe(&mut detector, signal)).collect();
    findings.extend((1..3_600).flat_map(|second| tick(&mut detector, second)));
    findings.retain(|finding| matches!(finding.condition, crate::Condition::Cleared { .. }));
    findings
}

#[test]
fn issue_closes_if_its_subject_is_missing_in_the_list() {
    let subscription = || cluster().with_part("subscription x on x");
    for (kind, resource, of, closed) in [
        ("disk-usage", node("a").with_part("x"), &VOLUMES, "61 cleared"),
        ("disk-full-soon", node("a").with_part("x"), &VOLUMES, "61 cleared"),
        ("queue-delay", node("a").with_part("queue x"), &QUEUES, "61 cleared"),
        ("projection-faulted", cluster().with_part("projection x"), &PROJECTIONS, "61 cleared"),
        ("projection-stalled", cluster().with_part("projection x"), &PROJECTIONS, "61 cleared"),
        ("projection-state-size", cluster().with_part("projection x"), &PROJECTIONS, "601 cleared"),
        ("projection-state-size", cluster().with_part("partition a of b of projection x"), &PROJECTIONS, "601 cleared"),
        ("subscription-parked", subscription(), &SUBSCRIPTIONS, "61 cleared"),
        ("subscription-stalled", subscription(), &SUBSCRIPTIONS, "61 cleared"),
    ] {
        let closes = |signals: &[Signal]| closes(restarted(kind, resource.clone()), signals);
        for names in [&[][..], &["y"]] {
            let findings = closes(&list(of, names, 0));
            assert_eq!(verdicts(&findings), [closed], "{kind}");
            assert_eq!(cause(&findings[0]), of.cause);
        }
        assert_eq!(closes(&[]), [], "{kind}: no list");
        assert_eq!(closes(&list(of, &["x", "y"], 0)), [], "{kind}: listed");
        assert_eq!(closes(&list(of, &["x", "y"], 0)[1..]), [], "{kind}: an entry was lost");
        assert_eq!(closes(&[list(of, &[], 0), list(of, &["x"], 0)].concat()), [], "{kind}: listed again");
        let elsewhere = sample(of.count, Resource::new().with_cluster("other").with_node("a"), 0.0, 0);
        assert_eq!(closes(&[elsewhere.into()]), [], "{kind}: another cluster");
    }
}

#[test]
fn volume_of_another_node_or_source_stays_open() {
    let volume = node("a").with_part("/logs");
    let closes = |resource: &Resource, then: Vec<Signal>| {
        closes(restarted("disk-usage", resource.clone()), &[list(&VOLUMES, &["/data"], 0), then].concat())
    };
    assert_eq!(closes(&node("b").with_part("/logs"), Vec::new()), []);
    let measured = ["system.filesystem.size", "system.filesystem.used"];
    assert_eq!(closes(&volume, measured.map(|name| sample(name, volume.clone(), 9.0, 0).into()).to_vec()), []);
    assert_eq!(closes(&volume, vec![gap(volume.clone())]), []);
}

#[test]
fn stale_issue_closes_a_minute_after_the_list() {
    let mut detector = restarted("projection-faulted", cluster().with_part("projection x"));
    assert_eq!(verdicts(&tick(&mut detector, 500)), ["500 unknown"]);
    for signal in list(&PROJECTIONS, &["y"], 500) {
        assert_eq!(observe(&mut detector, &signal), []);
    }
    assert_eq!(
        verdicts(&(501..900).flat_map(|second| tick(&mut detector, second)).collect::<Vec<_>>()),
        ["561 cleared"]
    );
}

#[test]
fn expiry_closes_at_once_without_a_certificate_or_a_date() {
    for (kind, name, reason, expected) in [
        ("certificate-expiry", CERTIFICATE.count, "", "The node is now polled without TLS."),
        ("license-expiry", LICENSE.count, "none", "The node no longer has a license key."),
        ("license-expiry", LICENSE.count, "perpetual", "The node now has a license without an expiry date."),
    ] {
        let closes = |of: &str, value| {
            let sample = sample(name, node(of), value, 0).with_labels([("reason", reason)].into_iter().collect());
            closes(restarted(kind, node("a")), &[sample.into()])
        };
        assert_eq!(verdicts(&closes("a", 0.0)), ["0 cleared"]);
        assert_eq!(cause(&closes("a", 0.0)[0]), expected);
        assert_eq!(closes("a", 1.0), []);
        assert_eq!(closes("b", 0.0), []);
    }
}
