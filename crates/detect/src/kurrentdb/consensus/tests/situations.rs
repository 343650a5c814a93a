//! Which rounds are bad, whose fault it is, and how the alert describes it.

use super::*;

const WORKS: &str = "; cluster orders has a leader";

/// Returns the issues as `subject: summary | cause`. The summary is shortened if the cluster works.
fn issues(expected: Option<u32>, nodes: &[NodeView]) -> Vec<String> {
    let describe = |finding: &Finding| {
        let IssueDetails { summary, cause, severity, .. } = details(finding);
        assert_eq!(*severity, Severity::Error);
        let subject = finding.key.resource().node.as_deref().unwrap_or("cluster");
        format!("{subject}: {} | {cause}", summary.strip_suffix(WORKS).unwrap_or(summary))
    };
    evaluate(detector(), expected, nodes).iter().map(describe).collect()
}

fn outage(nodes: &[NodeView]) -> Option<IssueDetails> {
    let findings = evaluate(ClusterConsensus::availability().build().expect("valid"), Some(3), nodes);
    assert!(findings.iter().all(|finding| *finding.key.resource() == cluster()), "no mute of a node covers it");
    findings.first().map(|finding| details(finding).clone())
}

#[test]
fn accepts_clusters_that_agree() {
    let replica = ["a Leader", "b Follower", "c Follower", "d ReadOnlyReplica"];
    for (expected, nodes) in [
        (None, healthy()),
        (Some(3), healthy()),
        (Some(3), agree(&["c Follower", "b Follower", "a Leader"])),
        (Some(3), ["a", "b", "c", "d"].map(|node| response(node, 1, &replica)).to_vec()),
        (Some(3), agree(&["a Leader", "b Follower", "c CatchingUp"])),
        (Some(3), agree(&["a Leader", "b Follower", "c Clone"])),
        (Some(3), Vec::new()),
        (Some(1), vec![response("a", 1, &["a Leader"])]),
        (None, vec![response("localhost", 1, &["a Leader"])]),
    ] {
        assert_eq!(issues(expected, &nodes), [""; 0], "{nodes:?}");
    }
}

#[test]
fn issue_of_a_cluster_has_the_nodes_of_its_fault() {
    let nodes = |findings: Vec<Finding>| tidegate_event::internal::nodes(&findings[0].key).join(" ");
    let availability = ClusterConsensus::availability().build().expect("valid");
    let outage = [response("a", 1, &["a Unknown", "b -Follower", "c -Follower"]), refused("b"), refused("c")];
    assert_eq!(nodes(evaluate(availability, Some(3), &outage)), "b c a");
    assert_eq!(nodes(evaluate(detector(), Some(4), &healthy())), "a b c");
}

#[test]
fn node_is_down_only_if_the_others_confirm_it() {
    let confirmed = "c: Node c is down | Cannot read c: connection refused; a and b list it as dead.";
    assert_eq!(issues(Some(3), &down(&["c"])), [confirmed]);
    for (kind, problem, remedy) in [
        (
            ViewErrorKind::Refused,
            "does not respond",
            "Check the server on c: `sudo systemctl status kurrentdb eventstore`.",
        ),
        (
            ViewErrorKind::TimedOut,
            "does not respond",
            "Check the server on c: `sudo systemctl status kurrentdb eventstore`.",
        ),
        (ViewErrorKind::Tls, "fails the TLS handshake", "Check the certificate of c"),
        (ViewErrorKind::Unauthorized, "requires valid credentials", "Correct `credentials`"),
        (ViewErrorKind::Unavailable, "responds with an error", "Read the errors on c"),
        (ViewErrorKind::Malformed, "returns an invalid response", "Check which program listens at c"),
        (ViewErrorKind::ForeignCluster, "belongs to another cluster", "Check which program listens at c"),
    ] {
        let nodes = [response("a", 1, &THREE), response("b", 1, &THREE), failure("c", kind, "the reason.")];
        let expected = format!("c: Node c {problem} | Cannot read c: the reason; a and b list it as alive.");
        assert_eq!(issues(Some(3), &nodes), [expected]);
        assert!(details(&evaluate(detector(), Some(3), &nodes)[0]).remedy.starts_with(remedy), "{kind:?}");
    }
}

#[test]
fn node_that_is_cut_off_accuses_no_other() {
    let others = |node| response(node, 2, &["a -Leader", "b Leader", "c Follower"]);
    // For some seconds, it still considers itself the leader.
    for state in ["a Leader", "a Unknown"] {
        let nodes = [response("a", 1, &[state, "b -Follower", "c -Follower"]), others("b"), others("c")];
        let expected =
            "a: Node a is cut off from the others | a responds, but lists b and c as dead, and they list it as dead.";
        assert_eq!(issues(Some(3), &nodes), [expected]);
        assert_eq!(outage(&nodes), None);
    }
}

#[test]
fn broken_link_between_followers_is_one_issue() {
    let nodes = [
        response("a", 1, &THREE),
        response("b", 2, &["a Leader", "b Follower", "c -Follower"]),
        response("c", 3, &["a Leader", "b -Follower", "c Follower"]),
    ];
    let expected = "c: Nodes b and c cannot reach each other | c responds, but lists b as dead, and is listed as dead in turn; it reaches a.";
    assert_eq!(issues(Some(3), &nodes), [expected]);
}

#[test]
fn finds_the_faults_that_a_node_reports_about_itself() {
    let with_c = |members: &[&str]| [response("a", 1, &THREE), response("b", 1, &THREE), response("c", 2, members)];
    for (members, expected) in [
        (
            &["a Leader", "b Follower", "c PreReplica"][..],
            "c: Node c is stuck in state PreReplica | c is in state PreReplica, which usually lasts for seconds.",
        ),
        (
            &["a -Leader", "b Follower", "c Follower"],
            "c: Node c does not see the leader | c is in state Follower, but follows no leader with a majority.",
        ),
        (&THREE[..2], "c: Node c does not list itself | The gossip of c has no entry for the node itself."),
        (&[], "c: Node c has found no other member | The gossip of c lists only seeds."),
    ] {
        assert_eq!(issues(Some(3), &with_c(members)), [expected]);
    }
}

#[test]
fn finds_the_faults_of_members_that_are_not_polled() {
    let polled = |members: &[&str]| ["a", "b"].map(|node| response(node, 1, members)).to_vec();
    let dead = polled(&["a Leader", "b Follower", "c -Follower"]);
    assert_eq!(issues(Some(3), &dead), ["c: Node c is listed as dead | a and b list c as dead."]);
    let stuck = issues(Some(3), &polled(&["a Leader", "b Follower", "c Follower", "d ReadOnlyLeaderless"]));
    assert!(
        matches!(&*stuck, [issue] if issue.starts_with("d: Node d is stuck in state ReadOnlyLeaderless")),
        "{stuck:?}"
    );
    let under_another_name = [dead, vec![refused("10.0.0.3")]].concat();
    let expected = "10.0.0.3: Node 10.0.0.3 is down | Cannot read 10.0.0.3: connection refused.";
    assert_eq!(issues(Some(3), &under_another_name), [expected], "one issue for one node");
}

#[test]
fn faults_without_a_node_belong_to_the_cluster() {
    let two = ["a", "b"].map(|node| response(node, 1, &THREE[..2]));
    assert_eq!(issues(Some(3), &two), ["cluster: A member is missing | a and b list 2 voting members instead of 3."]);
    assert_eq!(
        issues(Some(3), &agree(&["a Leader", "b Follower", "c Follower", "d Follower"])),
        ["cluster: There are more members than expected | a, b and c list 4 voting members instead of 3."]
    );
    assert_eq!(
        issues(None, &agree(&["a Leader", "b Leader", "c Follower"])),
        ["cluster: The nodes disagree; cluster orders has 2 leaders: a and b | a and b are each listed as leader."]
    );
    assert_eq!(
        issues(None, &[response("a", 1, &THREE), response("b", 2, &THREE), response("c", 1, &THREE)]),
        ["cluster: The nodes disagree | There are 2 different views: one from a and c, one from b."]
    );
}

#[test]
fn names_the_first_difference_between_views() {
    let with_epoch = |node: &str, digest, epoch: &str| {
        let mut response = response(node, digest, &THREE[..2]);
        let members = &mut response.view.as_mut().expect("a view").members;
        members[1].details.push(Detail { name: "epoch".into(), value: epoch.into() });
        response
    };
    for (second, difference) in [
        (with_epoch("b", 2, "11"), "b has epoch 11 according to b, 12 according to a"),
        (response("b", 2, &["a Leader", "b Clone"]), "b has state Clone according to b, Follower according to a"),
        (response("b", 2, &THREE[..2]), "b has epoch 12 according to a, none according to b"),
    ] {
        let expected = format!("cluster: The nodes disagree | The views differ: {difference}.");
        assert_eq!(issues(None, &[with_epoch("a", 1, "12"), second]), [expected]);
    }
}

#[test]
fn seeds_matter_only_without_other_members() {
    let with_seeds = |node: &str, digest, members: &[&str]| {
        let mut response = response(node, digest, members);
        response.view.as_mut().expect("a view").seeds = 2;
        response
    };
    let alone =
        |own| issues(Some(3), &[response("a", 1, &THREE), response("b", 1, &THREE), with_seeds("c", 2, &[own])]);
    assert_eq!(alone("c Unknown"), ["c: Node c has found no other member | The gossip of c lists only seeds."]);
    assert!(alone("c Initializing")[0].starts_with("c: Node c is still starting"));
    assert_eq!(issues(Some(3), &["a", "b", "c"].map(|node| with_seeds(node, 1, &THREE))), [""; 0]);
}

/// Returns the responses of three nodes in this state, each of which lists the others as dead.
fn apart(state: &str) -> Vec<NodeView> {
    let view = |node: &str| {
        let members = ["a", "b", "c"].map(|one| format!("{one} {}", if one == node { state } else { "-Follower" }));
        response(node, 1, &members.each_ref().map(String::as_str))
    };
    ["a", "b", "c"].map(view).to_vec()
}

#[test]
fn nodes_that_all_list_each_other_as_dead_are_not_cut_off() {
    let found = issues(Some(3), &apart("Unknown"));
    assert!(
        found.len() == 3 && found.iter().all(|issue| issue.contains(": Nodes a, b and c cannot reach")),
        "{found:?}"
    );
    let remedy = outage(&apart("Unknown")).expect("an outage").remedy;
    assert_eq!(&*remedy, "Check the network between a, b and c (ports 2113 and 1112), and their certificates.");
}

#[test]
fn outages_are_issues_of_the_cluster() {
    let alone = || response("a", 1, &["a Unknown", "b -Follower", "c -Follower"]);
    let untrusted = |node| failure(node, ViewErrorKind::Tls, "expired");
    for (nodes, expected) in [
        (healthy(), None),
        (broken(), None),
        (vec![response("a", 1, &THREE), refused("b"), refused("c")], None),
        (vec![alone(), refused("b"), refused("c")], Some("accepts no writes: 1 voting member is alive, 2 needed")),
        (
            vec![alone(), untrusted("b"), untrusted("c")],
            Some("may accept no writes: the nodes that can be read have no leader"),
        ),
        (agree(&["a Follower", "b Follower", "c Follower"]), Some("accepts no writes: it has no leader")),
        (agree(&["a Leader", "b Leader", "c Follower"]), Some("has 2 leaders: a and b")),
        (down(&["b", "c"]), Some("may accept no writes: its leader a shows no majority")),
        (apart("Leader"), Some("has 3 leaders: a, b and c")),
        (apart("Unknown"), Some("accepts no writes: nodes a, b and c cannot reach each other")),
        (apart("Initializing"), Some("accepts no writes: it has no leader")),
    ] {
        let found = outage(&nodes).map(|details| (details.summary, details.severity));
        assert_eq!(found, expected.map(|state| (format!("Cluster orders {state}"), Severity::Critical)));
    }
}

#[test]
fn cluster_that_cannot_be_read_is_critical_and_nothing_is_claimed() {
    for (kind, summary) in [
        (ViewErrorKind::Refused, "responds"),
        (ViewErrorKind::TimedOut, "responds"),
        (ViewErrorKind::Tls, "can be read: each fails the TLS handshake"),
        (ViewErrorKind::Unauthorized, "can be read: each requires valid credentials"),
        (ViewErrorKind::Unavailable, "can be read: each responds with an error"),
        (ViewErrorKind::Malformed, "can be read: each returns an invalid response"),
        (ViewErrorKind::ForeignCluster, "can be read: each belongs to another cluster"),
    ] {
        let nodes = ["a", "b", "c"].map(|node| failure(node, kind, "the reason"));
        let details = outage(&nodes).expect("an issue");
        assert_eq!(
            (details.severity, details.summary),
            (Severity::Critical, format!("No node of cluster orders {summary}"))
        );
        assert_eq!(
            details.cause,
            "Cannot read a, b and c: the reason; it is unknown whether the cluster accepts writes."
        );
        let evidence: Vec<f64> = details.evidence.iter().map(|reading| reading.value).collect();
        assert_eq!(evidence, [3.0, 0.0], "no number of leaders");
        assert!(issues(Some(3), &nodes).iter().all(|issue| issue.contains("; no node of cluster orders")));
    }
}

#[test]
fn evidence_counts_nodes_views_and_leaders() {
    let nodes = [
        response("a", 1, &["a Leader", "b CatchingUp", "c Follower"]),
        response("b", 2, &["a Follower", "b Leader", "c Follower"]),
        failure("c", ViewErrorKind::TimedOut, "10 s"),
    ];
    let findings = evaluate(detector(), Some(3), &nodes);
    let evidence: Vec<_> = details(&findings[0]).evidence.iter().map(|r| (&*r.name, r.value, r.limit)).collect();
    let expected = [
        ("tidegate.consensus.nodes_asked", 3.0, None),
        ("tidegate.consensus.nodes_answered", 2.0, None),
        ("tidegate.consensus.distinct_views", 2.0, Some(1.0)),
        ("tidegate.consensus.leaders", 2.0, Some(1.0)),
        ("tidegate.consensus.members_catching_up", 1.0, None),
    ];
    assert_eq!(evidence, expected);
}

#[test]
fn rolling_restart_opens_nothing() {
    let mut detector = detector();
    for (second, node) in (0..).zip(["c", "b", "c", "b"]) {
        assert_eq!(observe(&mut detector, &round(second, Some(3), down(&[node]))), []);
    }
    assert_eq!(observe(&mut detector, &round(4, Some(3), down(&["b"]))).len(), 1);
}

#[test]
fn a_returning_node_is_stuck_only_when_a_new_one_would_be() {
    let mut detector = detector();
    let joining = agree(&["a Leader", "b Follower", "c PreReplica"]);
    let rounds = (0..).step_by(6).zip([broken(), broken(), joining.clone(), joining]);
    let findings = rounds.flat_map(|(second, nodes)| observe(&mut detector, &round(second, Some(3), nodes)));
    let problems: Vec<String> =
        findings.map(|finding| details(&finding).summary.replace("; cluster orders has a leader", "")).collect();
    assert_eq!(problems, ["Node c is down", "Node c is joining the cluster", "Node c is stuck in state PreReplica"]);
}

#[test]
fn only_a_node_that_copies_the_log_may_lack_the_password() {
    use tidegate_event::internal::Replication::{Copying, Stuck};
    let (refusal, stuck) = (ViewErrorKind::Unauthorized, "node c does not replicate, and refuses the credentials");
    for (replication, member, kind, expected) in [
        (Some(Copying), "c CatchingUp", refusal, None),
        (Some(Copying), "c Follower", refusal, None),
        (Some(Copying), "c PreReplica", refusal, Some("node c is stuck in state PreReplica")),
        (Some(Copying), "c Follower", ViewErrorKind::Malformed, Some("node c returns an invalid response")),
        (Some(Stuck), "c CatchingUp", refusal, Some(stuck)),
        (Some(Stuck), "c Follower", refusal, Some(stuck)),
        (None, "c Follower", refusal, Some("node c requires valid credentials")),
        (None, "c ReadOnlyReplica", refusal, Some("node c requires valid credentials")),
    ] {
        let mut nodes = agree(&["a Leader", "b Follower", member]);
        nodes[2] = failure("c", kind, "refused");
        let views = ClusterViews { resource: cluster(), at: at(0), expected: Some(3), nodes };
        let mut state = derive_state(&views);
        state.nodes[2].replication = replication;
        let check = ConsensusCheck::with_state(&views, &state);
        let headline = check.first_fault().map(|(node, fault)| fault.headline(node));
        assert_eq!((headline.as_deref(), check.is_bad()), (expected, expected.is_some()), "{member} {replication:?}");
    }
}
