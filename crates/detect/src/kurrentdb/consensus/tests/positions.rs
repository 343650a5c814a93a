//! Rounds with samples about the positions in the log.

use super::*;
use crate::kinds::metrics::{COMMIT_WAIT, HAS_COMMITTED, INDEX_REBUILD, WRITER_BLOCKED};
use crate::test_util::{cause, pending};

/// Observes a round after its samples, each with its node.
fn play(
    detector: &mut ClusterConsensus,
    second: i64,
    nodes: Vec<NodeView>,
    samples: &[(&str, &str, f64)],
) -> Vec<Finding> {
    for (name, of, value) in samples {
        let resource = if of.is_empty() { cluster() } else { node(of) };
        observe(detector, &Sample::new(*name, resource, *value, "1", at(second)).expect("finite").into());
    }
    observe(detector, &round(second, Some(3), nodes))
}

fn availability() -> ClusterConsensus {
    ClusterConsensus::availability().build().expect("valid")
}

#[test]
fn write_that_waits_for_20_s_is_an_outage_of_its_nodes() {
    for (samples, expected) in [
        (&[(COMMIT_WAIT, "a", 20.0), (WRITER_BLOCKED, "a", 20.0)][..], "the writer of its leader a is blocked"),
        (&[(COMMIT_WAIT, "a", 20.0)], "its leader a does not complete them"),
        (
            &[
                (COMMIT_WAIT, "b", 20.0),
                (COMMIT_WAIT, "c", 20.0),
                (WRITER_BLOCKED, "b", 19.0),
                (WRITER_BLOCKED, "c", 20.0),
            ],
            "the writer is blocked on b and c",
        ),
        (&[(COMMIT_WAIT, "b", 20.0), (COMMIT_WAIT, "c", 20.0)], "replication to b and c has stopped"),
    ] {
        let mut detector = availability();
        for second in 0..3 {
            assert_eq!(play(&mut detector, second, healthy(), &[(COMMIT_WAIT, "a", 19.0)]), []);
        }
        let opened = play(&mut detector, 3, healthy(), samples);
        assert_eq!(details(&opened[0]).summary, format!("Cluster orders commits no writes: {expected}"));
        assert_eq!(details(&opened[0]).severity, Severity::Critical);
    }
}

#[test]
fn restart_of_the_agent_closes_nothing_while_the_write_may_still_wait() {
    for (mut detector, resource, metric) in
        [(availability(), cluster(), COMMIT_WAIT), (detector(), node("b"), WRITER_BLOCKED)]
    {
        let issue = open_issue(detector.kind(), resource, IssueDetails::new(Severity::Error, "Blocked"));
        observe(&mut detector, &issue.into());
        assert_eq!(play(&mut detector, 0, healthy(), &[(metric, "b", 0.0)]), []);
        assert_eq!(verdicts(&play(&mut detector, 30, healthy(), &[])), ["30 cleared"]);
    }
}

#[test]
fn only_a_cluster_with_commits_accepts_writes() {
    let mut detector = detector();
    let mut summary = |second, samples: &[_]| {
        play(&mut detector, second, broken(), samples).first().map(|finding| details(finding).summary.clone())
    };
    summary(0, &[]);
    let accepts = "Node c is down; cluster orders has a leader and accepts writes";
    assert_eq!(summary(3, &[(HAS_COMMITTED, "", 1.0)]).as_deref(), Some(accepts));
    assert_eq!(summary(6, &[]).as_deref(), Some("Node c is down; cluster orders has a leader"));
}

#[test]
fn outage_names_the_nodes_that_rebuild_their_index() {
    let starting = || ["a", "b", "c"].map(|name| response(name, 1, &[&format!("{name} Initializing")])).to_vec();
    let samples = [(INDEX_REBUILD, "a", 0.419), (INDEX_REBUILD, "b", 0.1)];
    let mut detector = availability();
    play(&mut detector, 0, starting(), &samples);
    let opened = play(&mut detector, 30, starting(), &samples);
    assert!(details(&opened[0]).summary.ends_with("; node a is rebuilding its index (41 %)"), "{opened:?}");
    assert!(cause(&opened[0]).contains("b has indexed 10 % of its log"), "{opened:?}");
    assert!(details(&opened[0]).remedy.starts_with("Do not restart a node that rebuilds its index"));
}

#[test]
fn wait_of_4_s_is_pending_until_it_ends_or_opens_an_issue() {
    for (mut detector, resource, metric) in
        [(availability(), cluster(), COMMIT_WAIT), (detector(), node("b"), WRITER_BLOCKED)]
    {
        for (second, waited, count) in [(0, 3.0, 0), (1, 4.0, 1), (2, 0.0, 0)] {
            play(&mut detector, second, healthy(), &[(metric, "b", waited)]);
            assert_eq!(pending(&detector), vec![resource.clone(); count], "{metric} is {waited}");
        }
        play(&mut detector, 32, healthy(), &[(metric, "b", 30.0)]);
        assert_eq!(verdicts(&play(&mut detector, 62, healthy(), &[(metric, "b", 60.0)])), ["62 met"]);
        assert_eq!(pending(&detector), [], "{metric} has opened an issue");
    }
}
