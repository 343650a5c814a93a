//! Situations of a cluster and the issues that they raise if they last.

use super::*;

/// A situation, the expected number of voters, the response of each node, and the headlines of the issues.
type Case = (&'static str, Option<u32>, &'static [&'static str], &'static [&'static str]);

const SPLIT_BRAIN: [&str; 3] = ["split-brain.node1", "split-brain.node2", "split-brain.node3"];

#[rustfmt::skip]
const CASES: &[Case] = &[
    ("healthy", Some(3), &HEALTHY, &[]),
    ("healthy 24.10", Some(3), &["v24.10-healthy-3.node1", "v24.10-healthy-3.node2", "v24.10-healthy-3.node3"], &[]),
    ("healthy 23.10", Some(3), &["v23.10-healthy-3.node1", "v23.10-healthy-3.node2", "v23.10-healthy-3.node3"], &[]),
    ("healthy 22.10", Some(3), &["v22.10-healthy-3.node1", "v22.10-healthy-3.node2", "v22.10-healthy-3.node3"], &[]),
    ("dead, noticed", Some(3), &["dead-node.node1", "dead-node.node2", "-"], &["Node node3 is down"]),
    ("dead, just noticed by one", Some(3), &["dead-node-detecting.node1", "dead-node-detecting.node2", "-"], &["Node node3 does not respond"]),
    ("dead and removed, still asked", None, &["dead-node-removed.node1", "dead-node-removed.node2", "-"], &["Node node3 is down"]),
    ("dead and removed, size known", Some(3), &["dead-node-removed.node1", "dead-node-removed.node2"], &["A member is missing"]),
    ("split brain, an outage if it lasts", Some(3), &SPLIT_BRAIN, &[]),
    ("split brain in one view", None, &["-", "split-brain-one-view.node2", "-"], &["Node node1 does not respond", "Node node3 does not respond"]),
    ("partition", Some(3), &["partition.node1", "partition.node2", "partition.node3"], &["Node node3 is cut off from the others"]),
    ("election", Some(3), &["-", "election.node2", "election.node3"], &["Node node1 is down", "Node node2 is waiting for a leader", "Node node3 is waiting for a leader"]),
    ("election done", Some(3), &["-", "election-done.node2", "election-done.node3"], &["Node node1 is down", "Node node2 is waiting for a leader", "Node node3 is waiting for a leader"]),
    ("leader resigning", Some(3), &["resigning-leader.node1", "resigning-leader.node2", "resigning-leader.node3"], &["Node node1 is waiting for a leader", "Node node2 is waiting for a leader"]),
    ("catching up", Some(3), &["catching-up.node1", "catching-up.node2", "catching-up.node3"], &[]),
    ("restarting", Some(3), &["healthy-3.node1", "healthy-3.node2", "-"], &["Node node3 does not respond"]),
    ("knows only seeds", Some(3), &["healthy-3.node1", "healthy-3.node2", "starting-placeholders.node3"], &["Node node3 is still starting"]),
    ("knows only seeds, 23.10", Some(3), &["v23.10-healthy-3.node1", "v23.10-healthy-3.node2", "v23.10-starting-placeholders.node3"], &["Node node3 is still starting"]),
    ("first start, empty", Some(3), &["starting-empty-db.node1", "-", "-"], &["Node node1 is waiting for a leader", "Node node2 is down", "Node node3 is down"]),
    ("lingering placeholders", Some(3), &["lingering-placeholders.node1", "lingering-placeholders.node2", "lingering-placeholders.node3"], &[]),
    ("restarted, new instance", Some(3), &["restarted-new-instance.node1", "restarted-new-instance.node2", "restarted-new-instance.node3"], &["Node node2 is listed as dead"]),
    ("read-only replica", Some(3), &["read-only-replica.node1", "read-only-replica.node2", "read-only-replica.node3", "read-only-replica.node4"], &[]),
    ("read-only without leader", Some(3), &["-", "election.node2", "election.node3", "read-only-leaderless.node4"], &["Node node1 is down", "Node node2 is waiting for a leader", "Node node3 is waiting for a leader", "Node node4 is waiting for a leader"]),
    ("upgrade", Some(3), &["mixed-versions.node1", "mixed-versions.node2", "mixed-versions.node3"], &[]),
    ("upgrade, a node down", Some(3), &["mixed-versions.node1", "mixed-versions.node2", "-"], &["Node node3 does not respond"]),
    ("upgrade, one knows no versions", Some(3), &["mixed-versions-old-peer.node1", "healthy-3.node2", "healthy-3.node3"], &[]),
    ("stale epoch", Some(3), &["healthy-3.node1", "healthy-3.node2", "stale-epoch.node3"], &["The nodes disagree"]),
    ("single", None, &["single-node.node1"], &[]),
    ("single, size known", Some(1), &["single-node.node1"], &[]),
    ("single, down", Some(1), &["-"], &["Node node1 does not respond"]),
    ("single, not leading", None, &["starting-empty-db.node1"], &["Node node1 has found no other member"]),
    ("another cluster", Some(3), &["healthy-3.node1", "wrong-cluster.node2", "healthy-3.node3"], &["Node node2 belongs to another cluster"]),
    ("advertised", Some(3), &["advertised.node1", "advertised.node2"], &[]),
    ("ports of one machine", Some(3), &["dev-cluster-ports.node1"], &[]),
];

#[test]
fn lasting_situation_opens_an_issue_for_each_fault() {
    let mut errors = Vec::new();
    for (name, expected, files, headlines) in CASES {
        let issues = Pipeline::new(*expected).issues_after_two_rounds(|| responses(files));
        let headline = |issue: &IssueDetails| {
            issue.summary.split("; ").next().map(|text| text.replace(".kdb.example.net:2113", ""))
        };
        let found: Vec<String> = issues.iter().filter_map(headline).collect();
        errors.extend((found != *headlines).then(|| format!("{name}: {found:?}")));
        assert!(issues.iter().all(|issue| !issue.cause.contains(". ")), "one sentence: {issues:?}");
    }
    assert_eq!(errors, [""; 0]);
}

#[test]
fn passing_situation_opens_nothing_and_open_issues_close() {
    let three = CASES.iter().filter(|(_, expected, files, _)| *expected == Some(3) && files.len() == 3);
    for (name, expected, files, headlines) in three {
        let mut pipeline = Pipeline::new(*expected);
        for files in [&HEALTHY, *files, &HEALTHY, *files] {
            assert_eq!(pipeline.round(responses(files)), [], "{name}");
        }
        assert_eq!(pipeline.round(responses(files)).len(), headlines.len(), "{name} lasts");
        let closed = pipeline.round(responses(&HEALTHY));
        assert_eq!(closed.len(), headlines.len(), "{name}");
        assert!(
            closed.iter().all(|finding| matches!(finding.condition, Condition::Cleared { .. })),
            "{name}: {closed:?}"
        );
    }
}

#[test]
fn leader_that_is_cut_off_counts_next_to_its_successor_only_if_it_stays() {
    let mut pipeline = Pipeline::new(Some(3));
    let leaders = [1, 2].map(|_| pipeline.track(responses(&SPLIT_BRAIN)).state.leaders.len());
    assert_eq!(leaders, [1, 2]);
}

#[test]
fn every_fixture_is_in_the_table() {
    let folder = format!("{}/tests/fixtures/gossip", env!("CARGO_MANIFEST_DIR"));
    for entry in std::fs::read_dir(folder).expect("the fixtures") {
        let name = entry.expect("a file").file_name().to_string_lossy().into_owned();
        let stem = name.strip_suffix(".json").expect("JSON");
        assert!(CASES.iter().any(|(_, _, files, ..)| files.contains(&stem)), "{stem}");
    }
}
