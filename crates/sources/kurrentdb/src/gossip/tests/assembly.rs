//! The expected size of the cluster and the names of its members, learned from round to round.

use super::*;
use crate::address::Address;
use crate::gossip::response::GossipMember;

const TWO: [&str; 2] = ["dead-node-removed.node1", "dead-node-removed.node2"];

/// Returns a pipeline that has learned the size of the cluster `HEALTHY`.
fn with_learned_size() -> Pipeline {
    let mut pipeline = Pipeline::new(None);
    for round in 0..3 {
        assert_eq!(pipeline.learned_voters(), None, "round {round}");
        let _ = pipeline.round(responses(&HEALTHY));
    }
    assert_eq!(pipeline.learned_voters(), Some(3));
    pipeline
}

#[test]
fn expects_the_size_of_three_healthy_rounds() {
    let mut pipeline = with_learned_size();
    let issue = pipeline.issue_after_two_rounds(|| responses(&TWO)).expect("bad");
    assert_eq!(issue.summary, "Node node3.kdb.example.net:2113 is missing; cluster orders has a leader");
    for _ in 0..9 {
        let _ = pipeline.round(responses(&TWO));
    }
    assert_eq!(pipeline.learned_voters(), Some(3), "a smaller size is never learned");
}

/// Returns the responses of `HEALTHY` after two more followers have joined.
fn five() -> Vec<NodeGossip> {
    let mut all = responses(&HEALTHY);
    for gossip in all.iter_mut().filter_map(|(_, response)| response.as_mut().ok()) {
        let follower = gossip.members.iter().find(|member| member.state == "Follower").cloned().expect("a follower");
        for number in [4, 5] {
            let client = Address::new(&format!("node{number}.kdb.example.net"), 2113);
            let instance = format!("{number}{number}{number}").into();
            let internal = follower.internal.as_ref().map(|_| client.clone());
            gossip.members.push(GossipMember { instance, internal, client, ..follower.clone() });
        }
    }
    all
}

#[test]
fn grown_cluster_is_healthy_and_sets_the_expected_size() {
    let mut pipeline = with_learned_size();
    for round in 0..3 {
        assert_eq!(pipeline.learned_voters(), Some(3), "round {round}");
        assert_eq!(pipeline.round(five()), [], "round {round}");
    }
    assert_eq!(pipeline.learned_voters(), Some(5));
    let issues = pipeline.issues_after_two_rounds(|| responses(&HEALTHY));
    let expected =
        [4, 5].map(|number| format!("Node node{number}.kdb.example.net:2113 is missing; cluster orders has a leader"));
    assert_eq!(issues.into_iter().map(|issue| issue.summary).collect::<Vec<_>>(), expected);
}

#[test]
fn growing_cluster_has_no_unexpected_members() {
    let half = || {
        let mut all = five();
        all[2] = responses(&HEALTHY).remove(2);
        all
    };
    let issue = with_learned_size().issue_after_two_rounds(half).expect("bad");
    assert!(issue.summary.starts_with("The nodes disagree"), "{}", issue.summary);
}

#[test]
fn single_node_that_gains_members_need_not_lead() {
    let mut pipeline = Pipeline::new(None);
    let follower = || responses(&HEALTHY).drain(1..2).collect::<Vec<_>>();
    let alone = || {
        let mut all = follower();
        let Ok(gossip) = &mut all[0].1 else { panic!("a response") };
        gossip.members.retain(|member| Some(&member.client) == gossip.server.as_ref());
        gossip.members[0].state = "Leader".to_owned();
        all
    };
    for _ in 0..3 {
        assert_eq!(pipeline.round(alone()), []);
    }
    assert_eq!(pipeline.learned_voters(), Some(1));
    for round in 0..3 {
        assert_eq!(pipeline.round(follower()), [], "round {round}");
    }
    assert_eq!(pipeline.learned_voters(), Some(3));
}

#[test]
fn bad_round_restarts_the_count_of_healthy_ones() {
    let mut pipeline = Pipeline::new(None);
    for files in [HEALTHY, HEALTHY, ["healthy-3.node1", "-", "healthy-3.node3"], HEALTHY, HEALTHY] {
        let _ = pipeline.round(responses(&files));
    }
    assert_eq!(pipeline.learned_voters(), None);
}

#[test]
fn configured_size_has_precedence_and_replicas_do_not_count() {
    let mut pipeline = Pipeline::new(Some(5));
    for _ in 0..3 {
        let _ = pipeline.round(responses(&REPLICA));
    }
    let Round { views, state, .. } = pipeline.track(responses(&REPLICA));
    let check = check_round(&views, &state);
    assert_eq!(views.expected, Some(5));
    assert!(check.cause().contains("3 voting members instead of 5"), "{}", check.cause());
}

/// Returns the sorted names of the members in the view of a node.
fn members(views: &ClusterViews, node: usize) -> Vec<&str> {
    let view = views.nodes[node].view.as_ref().expect("a view");
    let mut names: Vec<&str> = view.members.iter().map(|member| &*member.node).collect();
    names.sort_unstable();
    names
}

#[test]
fn members_have_the_name_under_which_they_are_polled() {
    let mut pipeline = Pipeline::new(None);
    let behind_gateway = |files| {
        let mut all = responses(files);
        all[0].0 = "10.1.1.1:443".into();
        all[1].0 = "10.1.1.2:443".into();
        all
    };
    let views = pipeline.views(behind_gateway(&["advertised.node1", "advertised.node2"]));
    assert_eq!(views.nodes[0].view.as_ref().expect("a view").own.as_deref(), Some("10.1.1.1:443"));
    assert_eq!(members(&views, 0), ["10.1.1.1:443", "10.1.1.2:443", "kdb-3.public.example.net:443"]);
    let views = pipeline.views(behind_gateway(&["-", "advertised.node2"]));
    assert!(members(&views, 1).contains(&"10.1.1.1:443"), "kept while the node does not respond");
}

#[test]
fn members_behind_one_client_address_have_their_internal_names() {
    let mut all = responses(&["advertised.node1", "advertised.node2"]);
    for gossip in all.iter_mut().filter_map(|(_, response)| response.as_mut().ok()) {
        let gateway = Address::new("kdb.example.net", 443);
        gossip.server = Some(gateway.clone());
        gossip.members.iter_mut().for_each(|member| member.client = gateway.clone());
    }
    let mut pipeline = Pipeline::new(None);
    let Round { views, state, .. } = pipeline.track(all);
    let check = check_round(&views, &state);
    assert!(!check.is_bad(), "{}", check.cause());
    assert_eq!(members(&views, 0), ["10.20.0.11:2113", "10.20.0.12:2113", "10.20.0.13:2113"]);
}

#[test]
fn members_have_their_write_position() {
    let views = Pipeline::new(None).views(responses(&["catching-up.node1", "starting-empty-db.node1"]));
    let written = |index: usize, node: &str| {
        let view = views.nodes[index].view.as_ref().expect("a view");
        view.members.iter().find(|member| member.node.starts_with(node)).expect("a member").written
    };
    assert_eq!(written(0, "node3"), Some(61_301_020));
    assert_eq!(written(1, "node1"), Some(0));
}

#[test]
fn replaced_node_is_no_fault_while_the_others_list_it_as_dead() {
    let mut replaced = responses(&["wrong-cluster.node2"]).remove(0).1.expect("gossip").members.remove(0);
    replaced.alive = false;
    // A node that has restarted since does not know it.
    for knowing in [3, 2] {
        let with_replaced = || {
            let mut all = responses(&HEALTHY);
            for (_, response) in &mut all[..knowing] {
                response.as_mut().expect("gossip").members.push(replaced.clone());
            }
            all
        };
        for expected in [Some(3), None] {
            assert_eq!(Pipeline::new(expected).issue_after_two_rounds(with_replaced), None);
        }
        let size = Pipeline::new(None).track(with_replaced()).state.size;
        assert!(size.is_in_doubt, "without a size and uptimes, the dead member may be missing");
    }
}
