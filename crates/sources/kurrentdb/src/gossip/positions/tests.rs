use super::*;
use crate::address::Address;

/// The written, the flushed and the indexed position of a member.
type Checkpoints = (u64, u64, u64);

const IDLE: Checkpoints = (900, 900, 800);
const BLOCKED: Checkpoints = (950, 900, 800);

fn entries(second: i64, members: &[Checkpoints]) -> Entries {
    let member = |(name, (written, flushed, indexed)): (&str, &Checkpoints)| {
        let member = GossipMember {
            instance: name.into(),
            superseded: Vec::new(),
            state: "Follower".to_owned(),
            alive: true,
            read_only: false,
            internal: None,
            client: Address::new(name, 2113),
            epoch: None,
            priority: None,
            version: None,
            written: Some(*written),
            flushed: Some(*flushed),
            indexed: Some(*indexed),
            stamp: DateTime::from_timestamp(second, 0),
        };
        (name.into(), member)
    };
    ["a", "b", "c", "d"].into_iter().zip(members).map(member).collect()
}

/// Returns the samples of the last round as text. The rounds are 30 s apart, and `a` leads.
fn last(rounds: impl IntoIterator<Item = Entries>) -> Vec<String> {
    last_of(Positions::new(1.0), None, rounds)
}

fn last_of(mut positions: Positions, voters: Option<usize>, rounds: impl IntoIterator<Item = Entries>) -> Vec<String> {
    let mut progress = Progress::default();
    for (second, entries) in (0..).step_by(30).zip(rounds) {
        progress = positions.of_round(
            &entries,
            Some(&"a".into()),
            voters.unwrap_or(3),
            DateTime::from_timestamp(second, 0).expect("a time"),
        );
    }
    let rebuilt = progress.rebuilt.iter().map(|(node, share)| format!("index_rebuild_progress {node} {share}"));
    let blocked =
        progress.blocked.iter().map(|(node, time)| format!("writer_blocked_seconds {node} {}", time.as_secs_f64()));
    let commits = match &progress.commits {
        Commits::Waiting { nodes, waited } => {
            nodes.iter().map(|node| format!("commit_wait_seconds {node} {}", waited.as_secs_f64())).collect()
        }
        Commits::Seen => vec!["has_committed cluster 1".to_owned()],
        _ => Vec::new(),
    };
    rebuilt.chain(blocked).chain(commits).collect()
}

fn after(rounds: &[&[Checkpoints]]) -> Vec<String> {
    last((0..).step_by(30).zip(rounds).map(|(second, members)| entries(second, members)))
}

#[test]
fn write_waits_for_the_nodes_that_have_not_flushed_it() {
    let leader: &[_] = &[BLOCKED, IDLE, IDLE];
    assert_eq!(after(&[leader, leader]), ["writer_blocked_seconds a 30", "commit_wait_seconds a 30"]);
    assert_eq!(after(&[&[BLOCKED], &[BLOCKED]]), after(&[leader, leader]), "a single node");
    let followers = after(&[&[(950, 950, 800), BLOCKED, IDLE], &[(990, 990, 800), BLOCKED, IDLE]]);
    assert_eq!(followers, ["writer_blocked_seconds b 30", "commit_wait_seconds b 30", "commit_wait_seconds c 30"]);
}

#[test]
fn one_blocked_follower_holds_up_no_write() {
    let samples = after(&[&[(950, 950, 900), BLOCKED, (950, 950, 900)], &[(990, 990, 950), BLOCKED, (990, 990, 950)]]);
    assert_eq!(samples, ["writer_blocked_seconds b 30", "has_committed cluster 1"]);
}

#[test]
fn follower_that_catches_up_does_not_hide_the_wait() {
    let round = |flushed| [(5_000, 5_000, 800), (flushed, flushed, 800), IDLE];
    assert!(after(&[&round(1_000), &round(2_000)]).contains(&"commit_wait_seconds b 30".to_owned()));
}

#[test]
fn busy_cluster_commits_and_idle_one_shows_nothing() {
    assert_eq!(after(&[&[BLOCKED; 3], &[(1_950, 1_900, 1_800); 3]]), ["has_committed cluster 1"]);
    assert_eq!(after(&[&[(500, 500, 400); 3], &[IDLE; 3], &[IDLE; 3], &[IDLE; 3]]), [""; 0]);
}

#[test]
fn first_round_decides_nothing_and_a_repeated_entry_is_no_wait() {
    let round = || entries(0, &[BLOCKED, IDLE, IDLE]);
    assert_eq!(last([round()]), ["writer_blocked_seconds a 0", "commit_wait_seconds a 0"]);
    assert_eq!(last([round(), round()]), [""; 0]);
}

#[test]
fn node_that_replaces_a_dead_one_holds_up_no_write() {
    let round = |second| {
        let mut round = entries(second, &[IDLE, IDLE, (100, 100, 50), (200, 200, 150)]);
        round.entry("c".into()).and_modify(|member| member.alive = false);
        round
    };
    assert_eq!(last([round(0), round(30)]), [""; 0]);
}

#[test]
fn log_that_grows_without_a_commit_needs_failures_or_a_long_time() {
    let round = |end| [(end, end, 800); 3];
    let growing = |count: u32| (0..count).map(|index| entries(i64::from(index) * 30, &round(900 + u64::from(index))));
    let failing = || Positions { leader_has_failures: true, ..Positions::new(1.0) };
    assert_eq!(last(growing(31)), [""; 0], "a transaction");
    assert_eq!(last(growing(32)), ["commit_wait_seconds a 900"]);
    assert_eq!(
        last_of(Positions { leader_has_appended: true, ..failing() }, None, growing(32)),
        [""; 0],
        "empty appends"
    );
    for voters in [None, Some(6)] {
        assert_eq!(last_of(failing(), voters, growing(3)), ["commit_wait_seconds a 30"]);
    }
    assert_eq!(last_of(failing(), None, growing(2).chain([entries(60, &round(901))])), [""; 0], "a scavenge");
}

#[test]
fn restored_leader_has_lost_its_open_write() {
    assert_eq!(after(&[&[BLOCKED], &[BLOCKED], &[(500, 500, 400)], &[(500, 500, 400)]]), [""; 0]);
}

#[test]
fn starting_member_rebuilds_only_an_incomplete_index_that_advances() {
    let round = |indexed| {
        let mut round = entries(0, &[IDLE, (950, 900, indexed), IDLE]);
        round.entry("b".into()).and_modify(|member| member.state = "Initializing".to_owned());
        round
    };
    assert_eq!(last([round(100), round(225), round(225)]), ["index_rebuild_progress b 0.25"]);
    assert_eq!(last([round(225), round(225)]), [""; 0]);
    assert_eq!(last([round(100), round(899)]), [""; 0]);
}

#[test]
fn waits_continue_after_a_reload_unless_the_positions_have_moved() {
    let mut before = Positions::new(1.0);
    let start = DateTime::from_timestamp(-30, 0).expect("a time");
    before.of_round(&entries(-30, &[BLOCKED, IDLE, IDLE]), Some(&"a".into()), 3, start);
    let saved = serde_json::to_string(&before.waits()).expect("JSON");
    let reloaded = || Positions::new(1.0).with_waits(serde_json::from_str(&saved).expect("JSON"));
    let blocked = last_of(reloaded(), None, [entries(0, &[BLOCKED, IDLE, IDLE])]);
    assert_eq!(blocked, ["writer_blocked_seconds a 30", "commit_wait_seconds a 30"]);
    let moved = || [entries(0, &[(990, 950, 900), IDLE, IDLE])];
    assert_eq!(last_of(reloaded(), None, moved()), last(moved()));
}
