//! Responses that belong to another cluster.

use super::*;
use crate::node::Node;

/// The second node responds for another cluster, the others for the own one.
const MIXED: [&str; 3] = ["healthy-3.node1", "wrong-cluster.node2", "healthy-3.node3"];
/// Only the other cluster responds.
const OTHER_ONLY: [&str; 3] = ["-", "wrong-cluster.node2", "-"];
const NODE1: &str = "node1.kdb.example.net:2113";
const NODE2: &str = "node2.kdb.example.net:2113";
const NODE3: &str = "node3.kdb.example.net:2113";
const NONE: [&str; 0] = [];

/// A replacement of text in a response body.
type Change = (&'static str, &'static str);
const WITHOUT_LEADER: Change = ("\"state\": \"Leader\"", "\"state\": \"Unknown\"");

fn listing(nodes: &[&str]) -> Pipeline {
    let mut pipeline = Pipeline::new(Some(3));
    let nodes = nodes.iter().map(|node| Node::new(node.parse().expect("an address"), false));
    Arc::make_mut(&mut pipeline.tracker.settings).nodes = nodes.collect();
    pipeline
}

fn changed(file: &str, changes: &[Change]) -> Gossip {
    let text = changes.iter().fold(body(file), |text, (from, to)| text.replace(from, to));
    Gossip::parse(text.as_bytes()).expect("a view")
}

/// Runs a round and returns the nodes that respond for another cluster.
fn foreign(pipeline: &mut Pipeline, responses: Vec<NodeGossip>) -> Vec<String> {
    let is_foreign = |view: &Result<_, ViewError>| {
        view.as_ref().is_err_and(|error: &ViewError| error.kind == ViewErrorKind::ForeignCluster)
    };
    let views = pipeline.views(responses);
    views.nodes.iter().filter(|node| is_foreign(&node.view)).map(|node| node.node.to_string()).collect()
}

#[test]
fn known_cluster_has_precedence_over_a_majority() {
    let files = ["healthy-3.node1", "wrong-cluster.node2", "wrong-cluster.node2"];
    let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
    assert_eq!(foreign(&mut pipeline, responses(&files)), [NODE1], "the majority, if none is known");
    let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
    assert_eq!(foreign(&mut pipeline, responses(&HEALTHY)), NONE);
    assert_eq!(foreign(&mut pipeline, responses(&files)), [NODE2, NODE3]);
}

#[test]
fn new_cluster_replaces_the_known_one_if_every_address_leads_to_it() {
    let mut pipeline = listing(&[NODE1]);
    assert_eq!(foreign(&mut pipeline, responses(&HEALTHY)), NONE);
    for _ in 0..2 {
        assert_eq!(foreign(&mut pipeline, responses(&["wrong-cluster.node2"])), NONE);
    }
}

#[test]
fn halves_of_a_split_cluster_belong_together() {
    let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
    let _ = pipeline.round(responses(&HEALTHY));
    // After half an hour, neither half lists the other's nodes, and each has a leader with its own epoch.
    let halves = || {
        let mut all = responses(&["split-brain.node1", "split-brain.node2", "split-brain.node3"]);
        for (index, (_, response)) in all.iter_mut().enumerate() {
            let Ok(gossip) = response else { continue };
            gossip.members.retain(|member| member.client.host().starts_with("node3") == (index == 2));
        }
        all
    };
    assert_eq!(foreign(&mut pipeline, halves()), NONE);
    assert_eq!(pipeline.track(halves()).state.leaders.len(), 2);
}

#[test]
fn other_cluster_stays_foreign_without_a_leader_and_with_the_same_epoch() {
    let mut other = changed("wrong-cluster.node2", &[WITHOUT_LEADER]);
    let epoch = gossip("healthy-3.node1").members.remove(0).epoch;
    other.members.iter_mut().for_each(|member| member.epoch.clone_from(&epoch));
    let mut all = responses(&MIXED);
    all[1].1 = Ok(other);
    assert_eq!(foreign(&mut Pipeline::new(None), all), [NODE2]);
}

#[test]
fn starting_node_with_an_old_epoch_is_not_foreign() {
    let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
    assert_eq!(foreign(&mut pipeline, responses(&HEALTHY)), NONE);
    let mut all = responses(&["split-brain.node1", "split-brain.node2", "-"]);
    // A new process that no other member lists yet.
    all[2].1 = Ok(changed("starting-placeholders.node3", &[("d19e7b54", "aaaaaaaa")]));
    assert_eq!(foreign(&mut pipeline, all), NONE);
}

#[test]
fn one_reused_address_never_ends_an_outage() {
    for first in [HEALTHY, MIXED] {
        let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
        let _ = foreign(&mut pipeline, responses(&first));
        for round in 1..50 {
            assert_eq!(foreign(&mut pipeline, responses(&OTHER_ONLY)), [NODE2], "{round}");
        }
        assert_eq!(foreign(&mut pipeline, responses(&MIXED)), [NODE2]);
        assert_eq!(foreign(&mut pipeline, responses(&HEALTHY)), NONE);
    }
}

#[test]
fn cluster_that_responded_next_to_the_own_one_never_replaces_it() {
    for (first, second) in [(HEALTHY, MIXED), (MIXED, HEALTHY)] {
        let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
        let _ = foreign(&mut pipeline, responses(&first));
        let _ = foreign(&mut pipeline, responses(&second));
        for round in 0..50 {
            assert_eq!(foreign(&mut pipeline, responses(&OTHER_ONLY)), [NODE2], "{round}");
            assert_eq!(foreign(&mut pipeline, responses(&["-", "-", "-"])), NONE, "{round}");
        }
        assert_eq!(foreign(&mut pipeline, responses(&MIXED)), [NODE2]);
    }
}

#[test]
fn lone_leader_at_a_known_address_is_a_survivor_only_if_it_continues_the_log() {
    for (elections, bytes, is_survivor) in [(1, 200, true), (1, -200, false), (1, 1 << 31, false), (90, 200, false)] {
        let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
        pipeline.track(responses(&HEALTHY));
        let mut alone = gossip("healthy-3.node2");
        let mut own = alone.own_member().expect("listed").clone();
        (own.instance, own.state) = ("restarted".into(), "Leader".to_owned());
        let epoch = own.epoch.as_mut().expect("an epoch");
        epoch.number += elections;
        epoch.position = own.indexed.expect("a position").cast_signed() + bytes;
        alone.members = vec![own];
        let mut all = responses(&OTHER_ONLY);
        all[1].1 = Ok(alone);
        assert!(pipeline.track(all.clone()).state.leaders.is_empty(), "it has not stayed the leader yet");
        let state = pipeline.track(all).state;
        assert_eq!(state.leader().is_some(), is_survivor, "{elections} elections, {bytes} bytes");
        assert_eq!(state.lone_leader.as_deref(), is_survivor.then_some(NODE2));
    }
}

#[test]
fn cluster_without_a_leader_never_becomes_the_known_one() {
    let looking = || vec![(NODE1.into(), Ok(changed("wrong-cluster.node2", &[WITHOUT_LEADER])))];
    let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
    let _ = foreign(&mut pipeline, responses(&HEALTHY));
    for _ in 0..9 {
        let _ = foreign(&mut pipeline, looking());
    }
    assert_eq!(foreign(&mut pipeline, responses(&MIXED)), [NODE2]);
    let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
    let _ = foreign(&mut pipeline, looking());
    assert_eq!(foreign(&mut pipeline, responses(&MIXED)), [NODE2], "not at the start either");
}

#[test]
fn most_addresses_do_not_turn_another_cluster_into_the_known_one() {
    let mut pipeline = listing(&[NODE1, NODE2, NODE3]);
    pipeline.track(responses(&HEALTHY));
    for first in ["healthy-3.node1", "-", "healthy-3.node1"] {
        for _ in 0..9 {
            let round = responses(&[first, "wrong-cluster.node2", "wrong-cluster.node2"]);
            assert_eq!(foreign(&mut pipeline, round), [NODE2, NODE3]);
        }
    }
}
