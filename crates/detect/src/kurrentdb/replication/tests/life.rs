//! When the issue opens and closes, and when the state is unknown.

use super::*;
use crate::test_util::pending;

fn check(rows: Vec<(&str, Vec<Step>, &[&str])>) {
    for (what, steps, expected) in rows {
        assert_eq!(verdicts(&steps), expected, "{what}");
    }
}

fn open() -> Vec<Step> {
    each(0, 600, |second| Lag(second, 65))
}

/// Returns the steps that open the issue, followed by `steps`.
fn then(steps: Vec<Step>) -> Vec<Step> {
    [open(), steps].concat()
}

#[test]
fn opens_after_ten_minutes_and_closes_after_two_rounds_and_a_minute() {
    check(vec![
        ("not over", each(0, 1_200, |second| Lag(second, 63)), &[]),
        ("exactly at the limit", each(0, 1_200, |second| Lag(second, 64)), &[]),
        ("over for less than ten minutes", each(0, 570, |second| Lag(second, 65)), &[]),
        ("over for ten minutes", open(), &["600 met"]),
        (
            "at the limit once",
            [each(0, 570, |s| Lag(s, 65)), vec![Lag(590, 64)], each(600, 1_170, |s| Lag(s, 65))].concat(),
            &[],
        ),
        ("below for less than a minute", then(vec![Lag(630, 63), Lag(689, 63)]), &["600 met"]),
        ("in one round", then(vec![Lag(690, 63)]), &["600 met"]),
        ("below for a minute", then(vec![Lag(630, 63), Lag(690, 63)]), &["600 met", "690 cleared"]),
        ("exactly at the limit", then(each(630, 900, |second| Lag(second, 64))), &["600 met"]),
        ("over again between", then(vec![Lag(630, 63), Lag(660, 65), Lag(690, 63)]), &["600 met"]),
    ]);
}

#[test]
fn member_that_is_catching_up_must_make_progress() {
    let shrinking = |from: i64, to: i64, step: u64| {
        each(from, to, move |second| Catching(second, 100_000 - step * (second / 30).unsigned_abs()))
    };
    check(vec![
        ("a little less each round", shrinking(0, 7_200, 1), &[]),
        ("constant", each(0, 600, |second| Catching(second, 500)), &["600 met"]),
        ("grows", each(0, 600, |second| Catching(second, 500 + second.unsigned_abs())), &["600 met"]),
        (
            "shrank once by 1/64 of the limit",
            [vec![Catching(0, 500)], each(30, 600, |s| Catching(s, 499))].concat(),
            &[],
        ),
        ("constant after that", [vec![Catching(0, 500)], each(30, 630, |s| Catching(s, 499))].concat(), &["630 met"]),
        (
            "a follower has its own ten minutes after it caught up",
            [shrinking(0, 3_000, 1), each(3_030, 3_570, |s| Lag(s, 70))].concat(),
            &[],
        ),
        ("and not more", [shrinking(0, 3_000, 1), each(3_030, 3_600, |s| Lag(s, 70))].concat(), &["3600 met"]),
        (
            "starts again when a follower begins to catch up",
            [each(0, 570, |s| Lag(s, 70 + s.unsigned_abs())), vec![Catching(585, 640), Catching(600, 630)]].concat(),
            &[],
        ),
        ("stays open while it shrinks", then(shrinking(630, 2_000, 1)), &["600 met"]),
    ]);
}

#[test]
fn new_replica_must_make_progress() {
    // A real one was `ReadOnlyReplica` at once, while 951 MB behind.
    let replica = |lag: fn(u64) -> u64| {
        let rounds =
            each(0, 1_800, |second| Step::Signal(behind(second, "ReadOnlyReplica", lag(second.unsigned_abs()) * MIB)));
        verdicts(&rounds)
    };
    assert_eq!(replica(|second| 951 - second / 3), [""; 0]);
    assert_eq!(replica(|_| 951), ["600 met"]);
}

#[test]
fn missing_responses_or_leaders_make_the_state_unknown() {
    let leaderless =
        |second| Step::Signal(round(second, vec![response("a", "Unknown", FAR), response("b", "Follower", FAR)]));
    let two = |second| Step::Signal(round(second, vec![response("a", "Leader", FAR), response("b", "Leader", FAR)]));
    let silent = |second| Step::Signal(round(second, vec![response("a", "Leader", FAR), failure("b")]));
    let no_position =
        |second| Step::Signal(round(second, vec![response("a", "Leader", FAR), response("b", "Follower", None)]));
    let no_leader_position =
        |second| Step::Signal(round(second, vec![response("a", "Leader", None), response("b", "Follower", FAR)]));
    for (what, step) in [
        ("no leader", &leaderless as &dyn Fn(i64) -> Step),
        ("two leaders", &two),
        ("no response", &silent),
        ("no position", &no_position),
        ("no position of the leader", &no_leader_position),
    ] {
        let steps = then([each(630, 2_000, step), vec![Tick(700), Tick(701), Tick(5_000)]].concat());
        assert_eq!(verdicts(&steps), ["600 met", "701 unknown"], "{what}");
    }
    check(vec![
        ("the longest silence", then(vec![Tick(700)]), &["600 met"]),
        ("known again", then(vec![Tick(701), Lag(710, 65)]), &["600 met", "701 unknown", "710 met"]),
        ("the longest gap", [each(0, 500, |s| Lag(s, 65)), vec![Lag(580, 65), Lag(600, 65)]].concat(), &["600 met"]),
        ("too long a gap", [each(0, 480, |s| Lag(s, 65)), vec![Lag(581, 65), Lag(600, 65)]].concat(), &[]),
        ("a gap does not count as below", then(vec![Lag(630, 63), Lag(731, 63)]), &["600 met"]),
        ("repeated or out of order", then(vec![Lag(600, 1), Lag(560, 1), Lag(590, 1)]), &["600 met"]),
    ]);
    let gap = |resource| Step::Signal(gap(resource));
    check(vec![
        ("a gap of the cluster", then(vec![Tick(601), gap(cluster()), gap(cluster())]), &["600 met", "601 unknown"]),
        (
            "a gap in between",
            [each(0, 570, |s| Lag(s, 65)), vec![gap(node("b"))], each(590, 1_160, |s| Lag(s, 65))].concat(),
            &["570 unknown"],
        ),
        ("a gap of another node", then(vec![Tick(601), gap(node("c"))]), &["600 met"]),
    ]);
}

#[test]
fn leader_has_no_lag() {
    let leads =
        |second| Step::Signal(round(second, vec![response("a", "Follower", FAR - MIB), response("b", "Leader", FAR)]));
    assert_eq!(verdicts(&then(vec![leads(630), leads(690)])), ["600 met", "690 cleared"]);
    let mut detector = detector();
    let alone = |second| Step::Signal(round(second, vec![response("a", "Leader", FAR)]));
    assert_eq!(play(&mut detector, &each(0, 3_000, alone)), []);
    assert_eq!(detector.nodes(), 0, "a leader is not remembered");
}

#[test]
fn node_ahead_of_the_leader_has_no_lag() {
    let ahead = |second| {
        Step::Signal(round(second, vec![response("a", "Leader", FAR), response("b", "Follower", FAR + 500 * MIB)]))
    };
    assert_eq!(verdicts(&each(0, 1_200, ahead)), [""; 0]);
}

#[test]
fn nodes_are_independent() {
    let nodes = |second| {
        let far = |state: &str, name: &str| response(name, state, FAR - 500 * MIB);
        let late = if second < 300 { FAR } else { FAR - 500 * MIB };
        Step::Signal(round(
            second,
            vec![
                far("PreReplica", "d"),
                response("a", "Leader", FAR),
                far("ReadOnlyReplica", "b"),
                response("c", "Follower", late),
            ],
        ))
    };
    assert_eq!(verdicts(&each(0, 900, nodes)), ["600 met", "600 met d", "900 met c"]);
}

#[test]
fn retired_and_restored_nodes_start_again() {
    let retired = |resource| Step::Signal(retired(resource));
    let restored = Step::Signal(restored(node("b")));
    check(vec![
        ("retired", then(vec![retired(cluster()), Tick(9_999)]), &["600 met"]),
        ("another one", then(vec![retired(node("c")), Lag(630, 1), Lag(690, 1)]), &["600 met", "690 cleared"]),
        ("restored", then(vec![restored, Lag(630, 1), Lag(690, 1)]), &["600 met"]),
    ]);
}

fn issue_from_before() -> Step {
    let findings = play(&mut detector(), &open());
    Step::Signal(open_issue("replication-lag", node("b"), details(&findings[0]).clone()).into())
}

#[test]
fn issue_from_before_a_restart_closes_only_after_rounds_below_the_limit() {
    check(vec![
        ("silent", vec![issue_from_before(), Tick(500), Tick(600), Tick(601)], &["601 unknown"]),
        ("still behind", vec![issue_from_before(), Tick(500), Lag(501, 65)], &["501 met"]),
        ("below the limit", vec![issue_from_before(), Lag(500, 1), Lag(560, 1)], &["500 met", "560 cleared"]),
    ]);
}

#[test]
fn forgets_silent_nodes_without_an_issue() {
    let mut detector = detector();
    play(&mut detector, &[Lag(0, 1), Tick(3_600)]);
    assert_eq!(detector.nodes(), 1);
    play(&mut detector, &[Tick(3_601)]);
    assert_eq!(detector.nodes(), 0);
    play(&mut detector, &[open(), vec![Tick(99_999)]].concat());
    assert_eq!(detector.nodes(), 1);
}

#[test]
fn uses_all_settings() {
    let builder = ReplicationLag::builder()
        .with_open(Rule::consistently(1000.0, Duration::ZERO).with_samples(2))
        .with_close(Rule::at_once(500.0))
        .with_severity(Severity::Critical)
        .with_remedy("Look.")
        .with_stale_after(Duration::from_secs(10));
    let mut detector = builder.build().expect("valid");
    let lag = |second, lag| Step::Signal(behind(second, "Follower", lag));
    let steps = [lag(0, 1001), lag(5, 1001), lag(8, 500), Tick(19), lag(20, 499)];
    let findings = play(&mut detector, &steps);
    assert_eq!(changes(&findings), ["5 met", "19 unknown", "20 cleared"]);
    assert_eq!((details(&findings[0]).severity, &*details(&findings[0]).remedy), (Severity::Critical, "Look."));
}

#[test]
fn rejects_invalid_settings() {
    let builder = ReplicationLag::builder;
    let cases = [
        (builder().with_open(Rule::at_once(f64::NAN)), "open.above is NaN; it must be a finite number"),
        (builder().with_close(Rule::at_once(0.5).with_samples(0)), "close.rounds is 0; it must be at least 1"),
        (
            builder().with_open(Rule::at_once(1024.0)),
            "close.below is 64.0 MiB; it must be at most open.above, which is 1.0 KiB",
        ),
        (
            builder().with_source_interval(Duration::from_secs(34)),
            "stale_after is 100 s; it must be at least 102 s, three times the source's interval of 34 s",
        ),
    ];
    for (builder, text) in cases {
        assert_eq!(builder.build().expect_err(text).to_string(), text);
    }
}

#[test]
fn closes_when_the_node_has_left_the_cluster() {
    let without = |second| Step::Signal(round(second, vec![response("a", "Leader", FAR)]));
    // The leader's other member is `z`.
    let no_member = |second| {
        Step::Signal(round(second, vec![response("a", "Leader", FAR), failure("b"), response("z", "Follower", FAR)]))
    };
    let down = |second| Step::Signal(round(second, vec![response("a", "Leader", FAR), failure("b")]));
    check(vec![
        ("not polled", then(each(630, 900, without)), &["600 met", "720 cleared"]),
        ("no member", then(each(630, 900, no_member)), &["600 met", "720 cleared"]),
        ("perhaps a member with another name", then(each(630, 900, down)), &["600 met"]),
        ("after a restart", [vec![issue_from_before(), Tick(0)], each(0, 300, without)].concat(), &["120 cleared"]),
    ]);
}

#[test]
fn fast_rounds_neither_open_nor_close_earlier() {
    let fast = |from: i64, to: i64, mib| (from..=to).step_by(3).map(|second| Lag(second, mib)).collect::<Vec<_>>();
    assert_eq!(verdicts(&[fast(0, 600, 65), fast(603, 900, 1)].concat()), ["600 met", "663 cleared"]);
    let three_rounds = Rule::at_once((64 * MIB) as f64).with_samples(3);
    let builder = ReplicationLag::builder().with_open(three_rounds).with_source_interval(Duration::from_secs(30));
    let opens = |steps: Vec<Step>| changes(&play(&mut builder.clone().build().expect("valid"), &steps));
    assert_eq!(opens(each(0, 300, |second| Lag(second, 65))), ["60 met"]);
    assert_eq!(opens(fast(0, 300, 65)), ["45 met"]);
}

#[test]
fn lag_is_pending_while_it_is_counted() {
    for (end, steps) in [("recovered", vec![Lag(30, 1)]), ("opened", open()), ("silent", vec![Tick(600)])] {
        let mut detector = detector();
        play(&mut detector, &[Tick(0), Lag(0, 65)]);
        assert_eq!(pending(&detector), [node("b")]);
        play(&mut detector, &steps);
        assert_eq!(pending(&detector), [], "{end}");
    }
}
