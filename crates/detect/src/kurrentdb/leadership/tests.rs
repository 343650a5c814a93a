use tidegate_event::{Detail, Member, MemberRole, NodeView, View};

use super::*;
use crate::test_util::{at, cause, cluster, details, leader, open_issue, verdicts};

/// Creates a round of gossip in which every node sees these leaders.
fn round(minute: i64, leaders: &[&str]) -> Signal {
    let view = View { digest: 0, own: None, seeds: 0, members: leaders.iter().copied().map(leader).collect() };
    let nodes = ["a", "b"].map(|node| NodeView { node: node.into(), view: Ok(view.clone()) });
    Signal::Views(ClusterViews { resource: cluster(), at: at(minute * 60), expected: None, nodes: nodes.into() })
}

fn play(detector: &mut UnstableLeadership, rounds: &[(i64, &str)]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (minute, leaders) in rounds {
        detector.observe(&round(*minute, &leaders.split_terminator(' ').collect::<Vec<_>>()), &mut findings);
    }
    findings
}

fn detector() -> UnstableLeadership {
    UnstableLeadership::builder().build().expect("valid")
}

/// Creates a round for each letter, a minute apart.
fn rounds(from: i64, leaders: &'static str) -> Vec<(i64, &'static str)> {
    (from..).zip(leaders.split('|')).collect()
}

#[test]
fn opens_after_three_changes_within_fifteen_minutes() {
    let result = |leaders| verdicts(&play(&mut detector(), &rounds(0, leaders)));
    assert_eq!(result("a|a|a|b|b|b|c|c|c"), [""; 0], "two changes, as in an upgrade");
    assert_eq!(result("a|b|a|b"), ["180 met"]);
    assert_eq!(result("a|b|a|a|a|a|a|a|a|a|a|a|a|a|a|a|b"), [""; 0], "the first change was 15 minutes ago");
    assert_eq!(result("a||a||a||a||a"), [""; 0], "elected again");
    assert_eq!(result("a|a b|a|a b|a|a b|a"), [""; 0], "two leaders");
}

#[test]
fn closes_after_fifteen_minutes_without_a_change() {
    let mut detector = detector();
    play(&mut detector, &rounds(0, "a|b|a|b"));
    let calm: Vec<_> = (4..=18).map(|minute| (minute, "b")).collect();
    let closed = play(&mut detector, &calm);
    assert_eq!(
        (&verdicts(&closed)[..], cause(&closed[0])),
        (&["1080 cleared".to_owned()][..], "The leader is b, and no change was seen for 15 min.")
    );
}

#[test]
fn missing_gossip_does_not_close() {
    let mut detector = detector();
    let mut findings = play(&mut detector, &rounds(0, "a|b|a|b"));
    detector.tick(at(180), &mut findings);
    detector.tick(at(281), &mut findings);
    findings.extend(play(&mut detector, &[(60, "b"), (61, "b")]));
    assert_eq!(verdicts(&findings), ["180 met", "281 unknown", "3600 met"]);
}

#[test]
fn issue_from_before_a_restart_closes() {
    let opened = play(&mut detector(), &rounds(0, "a|b|a|b"));
    let mut restarted = detector();
    let issue = open_issue(UnstableLeadership::KIND, cluster(), details(&opened[0]).clone());
    restarted.observe(&Signal::from(issue), &mut Vec::new());
    let calm: Vec<_> = (10..=25).map(|minute| (minute, "b")).collect();
    assert_eq!(verdicts(&play(&mut restarted, &calm)), ["1500 cleared"]);
}

#[test]
fn describes_the_leaders() {
    let opened = play(&mut detector(), &rounds(0, "a|b|a|c"));
    assert_eq!(details(&opened[0]).summary, "The leader of cluster orders changes again and again");
    assert_eq!(
        cause(&opened[0]),
        "Changes of the leader in the 15 min up to 2023-11-14 22:16:20 UTC: 3 (limit 3). Leaders: a, b, a, c."
    );
    let many = play(&mut detector(), &rounds(0, "a|b|c|d|e|f|g"));
    assert!(cause(&many[3]).ends_with("6 (limit 3). Leaders: …, c, d, e, f, g."), "{many:?}");
}

#[test]
fn rejects_invalid_settings() {
    let error = UnstableLeadership::builder().with_open(0, Duration::from_mins(1)).build().expect_err("zero");
    assert_eq!(error.to_string(), "open.changes is 0; it must be above 0");
    assert!(UnstableLeadership::builder().with_open(2, Duration::ZERO).build().is_err());
}

#[test]
fn change_during_a_long_gap_is_not_recent() {
    assert_eq!(play(&mut detector(), &[(0, "a"), (30, "b"), (31, "a"), (32, "b")]), []);
}

/// Creates a round in which the node `a` reports `role` for itself, and `b` reports `leader`.
fn round_at(second: i64, role: MemberRole, leader: &str) -> Signal {
    let Signal::Views(mut views) = round(0, &[leader]) else { panic!("a round") };
    let own = views.nodes[0].view.as_mut().expect("a view");
    own.own = Some("a".into());
    own.members = vec![Member { node: "a".into(), role, ..own.members[0].clone() }];
    Signal::Views(ClusterViews { at: at(second), ..views })
}

#[test]
fn rounds_seconds_apart_count_only_real_changes() {
    let mut detector = detector();
    let mut findings = Vec::new();
    detector.observe(&round_at(0, MemberRole::Leader, "a"), &mut findings);
    for second in (3..60).step_by(3) {
        let leader = if second % 2 == 0 { "a" } else { "b" };
        detector.observe(&round_at(second, MemberRole::Follower, leader), &mut findings);
    }
    assert_eq!(findings, [], "old entries about a former leader");
    for second in (60..1_200).step_by(3) {
        let signal = match second {
            60..120 => round_at(second, MemberRole::Leader, "a"),
            _ => round_at(second, MemberRole::Follower, "b"),
        };
        detector.observe(&signal, &mut findings);
    }
    assert_eq!(verdicts(&findings), ["120 met", "1020 cleared"]);
}

#[test]
fn changes_in_quick_succession_count_once() {
    let result = |changes: usize| {
        let mut detector = detector();
        let mut findings = Vec::new();
        for (second, leader) in (0..).step_by(12).zip(["a", "b"].into_iter().cycle().take(changes + 1)) {
            let Signal::Views(views) = round(0, &[leader]) else { unreachable!() };
            detector.observe(&Signal::Views(ClusterViews { at: at(second), ..views }), &mut findings);
        }
        verdicts(&findings)
    };
    assert_eq!(result(4), [""; 0], "an operator lets leaders resign until the right one is elected");
    assert_eq!(result(11), ["132 met"]);
}

/// Plays rounds that are a minute apart. Each lists the instances, such as `a1` of the node `a`, with the leader first.
fn play_instances(settings: UnstableLeadershipBuilder, script: &str) -> Vec<String> {
    let member = |(place, instance): (usize, &str)| Member {
        role: if place == 0 { MemberRole::Leader } else { MemberRole::Follower },
        details: vec![Detail { name: Detail::INSTANCE.into(), value: instance.into() }],
        ..leader(&instance[..1])
    };
    let mut detector = settings.build().expect("valid");
    let mut findings = Vec::new();
    for (minute, instances) in (0..).zip(script.split('|')) {
        let Signal::Views(mut views) = round(minute, &[]) else { panic!("a round") };
        for view in views.nodes.iter_mut().flat_map(|node| &mut node.view) {
            view.members = instances.split(' ').enumerate().map(member).collect();
        }
        detector.observe(&Signal::Views(views), &mut findings);
    }
    verdicts(&findings)
}

#[test]
fn each_leader_may_restart_once() {
    let result = |script: &str| play_instances(UnstableLeadership::builder(), script);
    let rolling = "a1 b1 c1|b1 a1 c1|c1 a2 b1|a2 b2 c1";
    assert_eq!(result(rolling), [""; 0]);
    assert_eq!(result("a1 b1 c1|b1 a1 c1|c1 d1 b1|d1 e1 c1"), [""; 0], "replaced pods");
    assert_eq!(result("a1 b1 c1|b1 a1 c1|c1 a1 b1|a1 b1 c1"), ["180 met"], "no restarts");
    assert_eq!(result("a1 b1|b1 a2|a2 b2|b2 a3|a3 b3|b3 a4"), ["300 met"], "each leader crashes");
    let slow = ["a1 b1", "b1 a2", "a2 b2", "b2 a3", "a3 b3"].map(|round| [round; 4].join("|")).join("|");
    assert_eq!(result(&slow), ["1140 met"], "a crash every 4 minutes");
    let configured = UnstableLeadership::builder().with_open(3, Duration::from_mins(15));
    assert_eq!(play_instances(configured, rolling), ["180 met"]);
}
