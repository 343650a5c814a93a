//! Rounds of gossip for the detector.

use std::time::Duration;

use tidegate_event::{Detail, Member, MemberRole, NodeView, View, ViewError, ViewErrorKind};

use super::*;
use crate::test_util::{at, cluster, details, gap, node, observe, open_issue, restored, retired, tick, verdicts};

mod frequent;
mod life;
mod positions;
mod situations;

/// Parses a member with its state: `a Leader`, `b -Follower` (dead), `c ReadOnlyReplica`.
fn member(text: &str) -> Member {
    let (node, state) = text.split_once(' ').expect("name and state");
    let (state, alive) = state.strip_prefix('-').map_or((state, true), |state| (state, false));
    let role = match state {
        "Leader" => MemberRole::Leader,
        "Follower" | "ReadOnlyReplica" => MemberRole::Follower,
        "CatchingUp" | "Clone" => MemberRole::CatchingUp,
        "Unknown" | "ReadOnlyLeaderless" => MemberRole::Leaderless,
        "ShuttingDown" => MemberRole::Leaving,
        _ => MemberRole::Converging,
    };
    Member {
        node: node.into(),
        state: state.into(),
        role,
        alive,
        read_only: state.starts_with("ReadOnly"),
        written: None,
        details: Vec::new(),
    }
}

/// Creates the response of a node that lists `members`.
fn response(node: &str, digest: u128, members: &[&str]) -> NodeView {
    let members: Vec<Member> = members.iter().map(|text| member(text)).collect();
    let own = members.iter().find(|member| *member.node == *node).map(|member| member.node.clone());
    NodeView { node: node.into(), view: Ok(View { digest, own, seeds: 0, members }) }
}

fn failure(node: &str, kind: ViewErrorKind, message: &str) -> NodeView {
    NodeView { node: node.into(), view: Err(ViewError { kind, message: message.to_owned() }) }
}

const THREE: [&str; 3] = ["a Leader", "b Follower", "c Follower"];

fn agree(members: &[&str]) -> Vec<NodeView> {
    ["a", "b", "c"].map(|node| response(node, 1, members)).to_vec()
}

fn healthy() -> Vec<NodeView> {
    agree(&THREE)
}

fn broken() -> Vec<NodeView> {
    down(&["c"])
}

/// Returns the responses while some followers are down.
fn down(stopped: &[&str]) -> Vec<NodeView> {
    let state = |member: &&str| match member.split_once(' ') {
        Some((name, state)) if stopped.contains(&name) => format!("{name} -{state}"),
        _ => (*member).to_owned(),
    };
    let members: Vec<String> = THREE.iter().map(state).collect();
    let members: Vec<&str> = members.iter().map(String::as_str).collect();
    ["a", "b", "c"]
        .map(|name| if stopped.contains(&name) { refused(name) } else { response(name, 1, &members) })
        .to_vec()
}

fn refused(node: &str) -> NodeView {
    failure(node, ViewErrorKind::Refused, "connection refused")
}

fn round(seconds: i64, expected: Option<u32>, nodes: Vec<NodeView>) -> Signal {
    Signal::Views(ClusterViews { resource: cluster(), at: at(seconds), expected, nodes })
}

fn detector() -> ClusterConsensus {
    ClusterConsensus::builder().build().expect("valid")
}

/// Returns the findings after two equal rounds.
fn evaluate(mut detector: ClusterConsensus, expected: Option<u32>, nodes: &[NodeView]) -> Vec<Finding> {
    assert_eq!(observe(&mut detector, &round(0, expected, nodes.to_vec())), [], "one round is not enough");
    observe(&mut detector, &round(6, expected, nodes.to_vec()))
}
