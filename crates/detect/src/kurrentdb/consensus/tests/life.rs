//! When the issue opens and closes, and when the state is unknown.

use super::*;
use crate::test_util::pending;

/// A step of a test: a round, a tick, or any other signal.
enum Step {
    Bad(i64),
    Clean(i64),
    Tick(i64),
    Signal(Signal),
}
use Step::{Bad, Clean, Tick};

fn play(detector: &mut ClusterConsensus, steps: Vec<Step>) -> Vec<String> {
    let mut findings = Vec::new();
    for step in steps {
        match step {
            Bad(seconds) => detector.observe(&round(seconds, Some(3), broken()), &mut findings),
            Clean(seconds) => detector.observe(&round(seconds, Some(3), healthy()), &mut findings),
            Tick(seconds) => detector.tick(at(seconds), &mut findings),
            Step::Signal(signal) => detector.observe(&signal, &mut findings),
        }
    }
    verdicts(&findings)
}

fn cluster_gap() -> Step {
    Step::Signal(gap(cluster()))
}

fn issue_from_before(resource: Resource) -> Step {
    Step::Signal(open_issue("cluster-consensus", resource, IssueDetails::new(Severity::Error, "Down")).into())
}

fn check(rows: Vec<(&str, Vec<Step>, &[&str])>) {
    for (what, steps, expected) in rows {
        assert_eq!(play(&mut detector(), steps), expected, "{what}");
    }
}

#[test]
fn opens_after_two_bad_rounds_and_closes_after_a_good_one() {
    check(vec![
        ("one bad round", vec![Bad(0), Clean(6), Bad(36), Clean(42)], &[]),
        ("two in a row", vec![Bad(0), Bad(6)], &["6 met"]),
        ("each round is a finding", vec![Bad(0), Bad(6), Bad(36)], &["6 met", "36 met"]),
        ("a good round", vec![Bad(0), Bad(6), Clean(36)], &["6 met", "36 cleared"]),
        ("opens again", vec![Bad(0), Bad(6), Clean(36), Bad(66), Bad(72)], &["6 met", "36 cleared", "72 met"]),
        ("the longest gap", vec![Bad(0), Bad(100)], &["100 met"]),
        ("too long a gap", vec![Bad(0), Bad(101)], &[]),
        ("after too long a gap", vec![Bad(0), Bad(101), Bad(107)], &["107 met"]),
        ("repeated or out of order", vec![Bad(10), Bad(10), Bad(4)], &[]),
        ("clock set back", vec![Bad(1_000), Bad(800)], &[]),
        ("after the clock was set back", vec![Bad(1_000), Bad(800), Bad(806)], &["806 met"]),
    ]);
}

#[test]
fn missing_rounds_make_the_state_unknown() {
    let node_gap = || Step::Signal(gap(node("c")));
    check(vec![
        ("the longest silence", vec![Bad(0), Bad(6), Tick(106)], &["6 met"]),
        ("silent", vec![Bad(0), Bad(6), Tick(107), Tick(108), Tick(99_999)], &["6 met", "107 unknown"]),
        ("known again", vec![Bad(0), Bad(6), Tick(107), Bad(110)], &["6 met", "107 unknown", "110 met"]),
        ("closed after silence", vec![Bad(0), Bad(6), Tick(107), Clean(110)], &["6 met", "107 unknown", "110 cleared"]),
        ("a gap", vec![Bad(0), Bad(6), Tick(7), cluster_gap(), cluster_gap()], &["6 met", "7 unknown"]),
        ("a gap between bad rounds", vec![Bad(0), Tick(1), cluster_gap(), Bad(6)], &["1 unknown"]),
        ("a gap of one node", vec![Bad(0), Bad(6), node_gap()], &["6 met"]),
        (
            "a round without nodes",
            vec![Bad(0), Bad(6), Step::Signal(round(60, None, Vec::new())), Tick(107)],
            &["6 met", "107 unknown"],
        ),
    ]);
}

#[test]
fn retired_and_restored_clusters_start_again() {
    let retired = || Step::Signal(retired(cluster()));
    let restored = || Step::Signal(restored(cluster()));
    check(vec![
        ("retired", vec![Bad(0), Bad(6), retired(), Tick(999), Bad(1_000)], &["6 met"]),
        ("restored", vec![Bad(0), Bad(6), restored(), Bad(12), Bad(18)], &["6 met", "18 met"]),
    ]);
}

#[test]
fn issue_from_before_a_restart_closes_only_after_a_good_round() {
    // Earlier versions opened the issue for the cluster.
    for resource in [node("c"), cluster()] {
        let before = || issue_from_before(resource.clone());
        check(vec![
            ("silent", vec![before(), Tick(500), Tick(600), Tick(601)], &["601 unknown"]),
            ("still bad", vec![before(), Tick(500), Bad(501)], &["501 met"]),
            ("good", vec![before(), Clean(501)], &["501 cleared"]),
        ]);
    }
}

#[test]
fn each_node_has_an_issue_of_its_own() {
    let five = |stopped: &[&str]| {
        let members = ["a Leader", "b Follower", "c Follower", "d Follower", "e Follower"];
        let poll = |name| if stopped.contains(&name) { refused(name) } else { response(name, 1, &members) };
        ["a", "b", "c", "d", "e"].map(poll).to_vec()
    };
    let mut detector = detector();
    let mut play = |second, stopped: &[&str]| {
        let findings = observe(&mut detector, &round(second, Some(5), five(stopped)));
        let nodes = findings.iter().map(|finding| finding.key.resource().node.clone().expect("a node"));
        nodes.zip(verdicts(&findings)).map(|(node, verdict)| format!("{node} {verdict}")).collect::<Vec<_>>()
    };
    assert_eq!(play(0, &["d"]), [""; 0]);
    assert_eq!(play(30, &["d", "e"]), ["d 30 met"]);
    assert_eq!(play(60, &["d", "e"]), ["d 60 met", "e 60 met"]);
    assert_eq!(play(90, &["e"]), ["d 90 cleared", "e 90 met"]);
}

#[test]
fn issue_of_a_node_that_is_no_longer_listed_closes_once_it_is_replaced() {
    let polled = |members: &[&str]| vec![response("a", 1, members), response("b", 1, members)];
    let mut detector = detector();
    play(&mut detector, vec![issue_from_before(node("c"))]);
    assert_eq!(observe(&mut detector, &round(0, Some(3), vec![refused("a"), refused("b")])), [], "not observed");
    for second in [30, 60] {
        let findings = observe(&mut detector, &round(second, Some(3), polled(&THREE[..2])));
        let summaries: Vec<&str> = findings.iter().map(|finding| &*details(finding).summary).collect();
        assert_eq!(summaries, ["Node c is missing; cluster orders has a leader"]);
    }
    let findings = observe(&mut detector, &round(90, Some(3), polled(&["a Leader", "b Follower", "d Follower"])));
    assert_eq!(verdicts(&findings), ["90 cleared"]);
    assert_eq!(crate::test_util::cause(&findings[0]), "No node lists c as a member any more.");
}

#[test]
fn ignores_the_order_of_the_responses() {
    let mut reversed = broken();
    reversed.reverse();
    let findings = evaluate(detector(), Some(3), &reversed);
    assert_eq!(verdicts(&findings), ["6 met"]);
    assert_eq!(findings, evaluate(detector(), Some(3), &broken()));
}

#[test]
fn settings_change_the_rounds_severity_and_remedy() {
    let builder = ClusterConsensus::builder().with_open_rounds(3).with_close_rounds(2);
    let mut detector = builder.with_severity(Severity::Warning).with_remedy("Look.").build().expect("valid");
    assert_eq!(play(&mut detector, vec![Bad(0), Bad(6)]), [""; 0]);
    let first = observe(&mut detector, &round(36, Some(3), broken()));
    let details = details(&first[0]);
    assert_eq!((details.severity, &*details.remedy), (Severity::Warning, "Look."));
    assert_eq!(
        play(&mut detector, vec![Clean(66), Bad(96), Clean(126)]),
        ["66 recovered", "96 met", "126 recovered"],
        "counts again"
    );
    assert_eq!(play(&mut detector, vec![Clean(156)]), ["156 cleared"]);
}

#[test]
fn explains_why_the_issue_closed() {
    let mut detector = detector();
    play(&mut detector, vec![Bad(0), Bad(6)]);
    let findings = observe(&mut detector, &round(36, Some(3), agree(&["a Leader", "b Follower", "c Clone"])));
    let Condition::Cleared { cause, evidence } = &findings[0].condition else { panic!("not cleared") };
    let expected = "c is in state Clone; the leader is a.";
    assert_eq!(cause, expected);
    assert_eq!(evidence.len(), 3);
}

#[test]
fn explains_why_the_state_is_unknown() {
    let mut detector = detector();
    play(&mut detector, vec![Bad(0), Bad(6)]);
    let findings = tick(&mut detector, 107);
    let why = "No gossip has been received for 100 s.".to_owned();
    assert_eq!(findings[0].condition, Condition::Unknown { why });
}

#[test]
fn forgets_silent_clusters_without_an_issue() {
    let mut detector = detector();
    play(&mut detector, vec![Clean(0), Tick(3_600)]);
    assert_eq!(detector.clusters.len(), 1);
    play(&mut detector, vec![Tick(3_601)]);
    assert_eq!(detector.clusters.len(), 0);
    play(&mut detector, vec![Bad(4_000), Bad(4_006), Tick(99_999)]);
    assert_eq!(detector.subjects.len(), 1);
}

#[test]
fn rejects_invalid_settings() {
    let builder = ClusterConsensus::builder;
    let cases = [
        (builder().with_open_rounds(0), "open.rounds is 0; it must be at least 1"),
        (builder().with_close_rounds(0), "close.rounds is 0; it must be at least 1"),
        (
            builder().with_stale_after(Duration::ZERO),
            "stale_after is 0; it must be at least three times the source's interval",
        ),
        (
            builder().with_source_interval(Duration::from_secs(34)),
            "stale_after is 100 s; it must be at least 102 s, three times the source's interval of 34 s",
        ),
    ];
    for (builder, text) in cases {
        assert_eq!(builder.build().expect_err(text).to_string(), text);
    }
    assert!(builder().with_source_interval(Duration::from_secs(30)).build().is_ok());
}

#[test]
fn fault_is_pending_after_its_first_round() {
    for (end, step) in [("recovered", Clean(6)), ("opened", Bad(6)), ("a gap", cluster_gap()), ("silent", Tick(600))] {
        let mut detector = detector();
        play(&mut detector, vec![Tick(0), Bad(0)]);
        assert_eq!(pending(&detector), [node("c")]);
        play(&mut detector, vec![step]);
        assert_eq!(pending(&detector), [], "{end}");
    }
}
