//! Rounds that follow each other within seconds while something is wrong.

use super::*;
use crate::test_util::{Receive, restart};

/// Plays one round every 3 s, with the samples of the KurrentDB source. Returns the findings.
fn play(detector: &mut ClusterConsensus, rounds: impl IntoIterator<Item = Vec<NodeView>>) -> Vec<Finding> {
    play_from(detector, 0, rounds)
}

fn play_from(
    detector: &mut ClusterConsensus,
    start: i64,
    rounds: impl IntoIterator<Item = Vec<NodeView>>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (second, nodes) in (start..).step_by(3).zip(rounds) {
        for (name, value) in [(ClusterConsensus::INTERVAL_METRIC, 30.0), (ClusterConsensus::CONFIRM_METRIC, 15.0)] {
            detector
                .receive(&Sample::new(name, cluster(), value, "s", at(second)).expect("finite").into(), &mut findings);
        }
        detector.receive(&round(second, Some(3), nodes), &mut findings);
    }
    findings
}

/// Returns a bad round for each `x`, and a good one for each `.`.
fn pattern(text: &str) -> impl Iterator<Item = Vec<NodeView>> {
    text.chars().map(|round| if round == 'x' { broken() } else { healthy() })
}

#[test]
fn fault_must_last_for_the_time_of_a_restart_and_may_flicker() {
    for (rounds, expected) in [
        ("xxxxx..", &[][..]),
        ("xxxxxx..", &["15 met", "21 cleared"]),
        ("xx.x.x.x..", &["15 met", "21 met", "27 cleared"]),
        ("xxx..xxx", &[]),
    ] {
        assert_eq!(verdicts(&play(&mut detector(), pattern(rounds))), expected, "{rounds}");
    }
}

#[test]
fn configured_rounds_take_as_long_as_regular_ones() {
    for (rounds, opens, closes) in [(1, 0, 93), (2, 15, 120), (3, 30, 147), (4, 57, 177)] {
        let builder = ClusterConsensus::builder().with_open_rounds(rounds).with_close_rounds(rounds);
        let findings = play(&mut builder.build().expect("valid"), pattern(&("x".repeat(30) + &".".repeat(40))));
        let verdicts = verdicts(&findings);
        assert_eq!(verdicts.first(), Some(&format!("{opens} met")));
        assert_eq!(verdicts.last(), Some(&format!("{closes} cleared")));
    }
}

#[test]
fn broken_link_is_named_although_the_last_round_shows_only_one_end() {
    let link = |leader_sees: &str| {
        vec![
            response("a", 1, &["a Leader", leader_sees, "c Follower"]),
            response("b", 2, &["a -Leader", "b PreReplica", "c Follower"]),
            response("c", 3, &["a Leader", "b -PreReplica", "c Follower"]),
        ]
    };
    let rounds = ["b PreReplica", "b -PreReplica"].into_iter().chain(["b PreReplica"; 4]).map(link);
    let findings = play(&mut detector(), rounds);
    assert_eq!(findings.iter().map(|finding| finding.key.resource()).collect::<Vec<_>>(), [&node("b")]);
    let expected = "Nodes a and b cannot reach each other; cluster orders has a leader";
    assert_eq!(details(&findings[0]).summary, expected);
}

#[test]
fn broken_link_between_followers_opens_although_some_rounds_look_healthy() {
    let rounds = "x..x..x".chars().map(|round| if round == 'x' { link_between_followers() } else { healthy() });
    assert_eq!(verdicts(&play(&mut detector(), rounds)), ["18 met"]);
}

#[test]
fn each_start_gets_the_time_of_a_restart_until_it_is_a_crash_loop() {
    let mut detector = detector();
    let mut findings = play(&mut detector, pattern("xxxx"));
    for (starts, second) in [(1.0, 12), (2.0, 24), (3.0, 36)] {
        assert_eq!(findings, []);
        observe(
            &mut detector,
            &Sample::new(crate::kinds::metrics::RECENT_STARTS, node("c"), starts, "1", at(second))
                .expect("finite")
                .into(),
        );
        findings = play_from(&mut detector, second, pattern("xxxx"));
    }
    assert_eq!(verdicts(&findings)[0], "39 met");
    assert_eq!(details(&findings[0]).summary, "Node c keeps restarting; cluster orders has a leader");
    assert_eq!(details(&findings[0]).cause, "c has started 3 times in the last 15 minutes.");
    let later = play_from(&mut detector, 99, pattern("x"));
    assert!(details(&later[0]).summary.starts_with("Node c is down"), "it no longer starts");
}

/// Returns the rounds of an outage in which `a` lists `b` as alive for one more round. `c` is down from the start.
fn second_failure(outage_rounds: usize) -> impl Iterator<Item = Vec<NodeView>> {
    let unnoticed = vec![response("a", 1, &["a Leader", "b Follower", "c -Follower"]), refused("b"), refused("c")];
    pattern("xxxxxx").chain([unnoticed]).chain(std::iter::repeat_n(down(&["b", "c"]), outage_rounds))
}

fn of_node(mut findings: Vec<Finding>, name: &str) -> Vec<String> {
    findings.retain(|finding| *finding.key.resource() == node(name));
    verdicts(&findings)
}

#[test]
fn node_that_causes_an_outage_does_not_open_before_the_outage() {
    let mut availability = ClusterConsensus::availability().build().expect("valid");
    assert_eq!(verdicts(&play(&mut availability, second_failure(6))), ["36 met"]);
    let findings = play(&mut detector(), second_failure(6));
    assert_eq!(of_node(findings.clone(), "b"), ["36 met"]);
    assert_eq!(of_node(findings, "c").len(), 8, "an open issue is updated in each round");
}

#[test]
fn node_opens_as_soon_as_a_short_outage_has_ended() {
    let findings = play(&mut detector(), second_failure(5).chain([down(&["b"])]));
    assert_eq!(of_node(findings, "b"), ["36 met"]);
}

#[test]
fn outage_that_flickers_does_not_hold_its_node_for_ever() {
    let rounds = "xxxx.xxxx.".chars().map(|round| if round == 'x' { down(&["b", "c"]) } else { down(&["c"]) });
    let findings = play(&mut detector(), rounds);
    assert_eq!(of_node(findings, "b").first().map(String::as_str), Some("15 met"));
}

/// Returns a round in which the followers list each other as dead.
fn link_between_followers() -> Vec<NodeView> {
    vec![
        response("a", 1, &THREE),
        response("b", 2, &["a Leader", "b Follower", "c -Follower"]),
        response("c", 3, &["a Leader", "b -Follower", "c Follower"]),
    ]
}

#[test]
fn single_round_with_a_broken_link_opens_nothing() {
    let mut detector = detector();
    for second in 0..20 {
        observe(
            &mut detector,
            &Sample::new(ClusterConsensus::CONFIRM_METRIC, cluster(), 1.0, "s", at(second)).expect("finite").into(),
        );
        let nodes = if second == 0 { link_between_followers() } else { healthy() };
        assert_eq!(observe(&mut detector, &round(second, Some(3), nodes)), []);
    }
}

#[test]
fn healed_partition_stays_the_fault_of_the_node_that_was_cut_off() {
    let cut_off = vec![
        response("a", 1, &["a Leader", "b -Follower", "c Follower"]),
        response("b", 2, &["a -Leader", "b PreReplica", "c -Follower"]),
        response("c", 1, &["a Leader", "b -Follower", "c Follower"]),
    ];
    let rounds = std::iter::repeat_n(cut_off, 8).chain(std::iter::repeat_n(link_between_followers(), 28));
    let findings = play(&mut detector(), rounds.chain(pattern(".....")));
    assert!(findings.iter().all(|finding| *finding.key.resource() == node("b")), "{findings:?}");
    assert_eq!(verdicts(&findings).last().map(String::as_str), Some("117 cleared"));
}

#[test]
fn running_nodes_get_time_to_agree_after_an_outage() {
    let leaderless = || agree(&["a Unknown", "b Unknown", "c Unknown"]);
    let mut converging = healthy();
    converging[1] = response("b", 2, &["a Unknown", "b Follower", "c Follower"]);
    let mut detector = detector();
    play(&mut detector, std::iter::repeat_with(leaderless).take(10));
    let findings = play_from(&mut detector, 30, std::iter::repeat_n(converging, 5));
    assert_eq!(of_node(findings, "b"), ["42 met"]);
}

#[test]
fn reloads_change_nothing_about_an_outage_or_a_node_that_has_started() {
    let outage = vec![response("a", 1, &["a Unknown", "b -Follower", "c -Follower"]), refused("b"), refused("c")];
    for (nodes, starts) in [(outage, 0.0), (broken(), 1.0)] {
        let [steady, reloaded] = [false, true].map(|reloads| {
            let (mut running, mut findings) = (detector(), Vec::new());
            for second in (0..30).step_by(3) {
                let starts = Sample::new("kurrentdb.recent_starts", node("c"), starts, "{start}", at(second));
                observe(&mut running, &starts.expect("finite").into());
                findings.extend(play_from(&mut running, second, [nodes.clone()]));
                if reloads {
                    restart(&mut running, detector(), &findings, 0);
                }
            }
            verdicts(&findings)
        });
        assert_eq!(steady[0], "15 met");
        assert_eq!(reloaded, steady);
    }
}
