//! The advice for clusters in which the start of a node can erase events or end the writes. It replaces other advice.
//!
//! The gossip rarely shows the cause of a problem, so a remedy must be safe for every cause that fits the gossip. Such a remedy
//! never stops a node of a working cluster or chooses whose data is kept, except by referring to the guide *Recover a cluster*.
//! This module replaces the usual remedies while a cluster has a lone leader, or a node may have the last copy of lost events.

use tidegate_event::internal::{Circumstances, Kind, is_name_of, node_names};
use tidegate_event::{ClusterState, IssueKey, Name};

use crate::kinds::commands::{RECOVERY, STATUS};
use crate::kurrentdb::consensus::list;
use crate::kurrentdb::start::Start;
use crate::remedy::plain_name;
use crate::{ClusterConsensus, EventsLost, NodeFatal};

const START_NO_NODE: &str = "Start or restart no node yet.";
/// The kinds whose usual remedies start a node.
const START_NODES: [&str; 3] = [ClusterConsensus::KIND, ClusterConsensus::UNAVAILABLE, NodeFatal::KIND];
/// The advice for a leader whose followers may be a majority, because the cluster has become smaller.
const SET_SIZE: &str = " If that port is open, set `expected_nodes` to the `ClusterSize` of the nodes.";

/// Returns whether the advice differs between two states.
pub fn has_changed(before: &ClusterState, after: &ClusterState) -> bool {
    before.lone_leader != after.lone_leader
        || leader_without_follower(before) != leader_without_follower(after)
        || before.former_lone_leader != after.former_lone_leader
        || before.last_copies() != after.last_copies()
        || has_running_copy(before) != has_running_copy(after)
}

/// Returns the lone leader if it may run with `ClusterSize=1`.
pub fn leader_without_follower(state: &ClusterState) -> Option<&Name> {
    state.lone_leader.as_ref().filter(|leader| !state.has_follower(leader))
}

/// Returns the advice about the members, the dead seeds and the outdated addresses; `None` if all may start.
pub fn for_members(state: &ClusterState) -> Option<String> {
    let names = state.nodes.iter().map(|node| &node.name).chain(&state.size.suspects).chain(&state.setup.outdated);
    join(for_lone_leader(state), for_copies(state, names))
}

/// Returns the advice for the nodes, under any of their names, that may have the last copy of lost events.
pub fn for_copies<'a>(state: &ClusterState, names: impl IntoIterator<Item = &'a Name>) -> Option<String> {
    let names: Vec<&Name> = names.into_iter().collect();
    let is_named = |node: &&Name| names.iter().any(|name| is_name_of(name, node));
    let copies: Vec<Name> = state.last_copies().into_iter().filter(is_named).cloned().collect();
    (!copies.is_empty()).then(|| keep_copies(&copies))
}

/// Returns the remedy that replaces the `own` one of a built-in issue.
pub(crate) fn for_issue(state: &ClusterState, issue: &IssueKey, own: &str) -> Option<String> {
    let advice = replacement(state, issue).or_else(|| for_start_of_all(state, own));
    let may_start_nodes =
        START_NODES.contains(&Kind::of(issue)?.name) && !advice.as_deref().unwrap_or(own).starts_with(START_NO_NODE);
    if !may_start_nodes {
        return advice;
    }
    let Some(leader) = &state.former_lone_leader else { return advice };
    let condition = format!(
        "If {} has run with `ClusterSize=1`, start no node yet, and follow {RECOVERY}. Otherwise: ",
        plain_name(leader)
    );
    Some(condition + advice.as_deref().unwrap_or(own))
}

/// Returns the facts on which the advice of an issue depends. The detector of a loss of events writes that advice itself.
pub(crate) fn circumstances(state: &ClusterState, issue: &IssueKey, own: &str, remedy: &str) -> Circumstances {
    let forbids_start = remedy.starts_with(START_NO_NODE);
    let is_about_loss = Kind::of(issue).is_some_and(|kind| kind.name == EventsLost::KIND);
    if !is_about_loss && for_issue(state, issue, own).is_none() {
        return Circumstances { forbids_start, ..Circumstances::default() };
    }
    Circumstances {
        forbids_start,
        has_lone_leader: leader_without_follower(state).is_some(),
        had_lone_leader: state.former_lone_leader.is_some(),
        last_copies: u8::try_from(state.last_copies().len()).unwrap_or(u8::MAX),
        ..Circumstances::default()
    }
}

fn replacement(state: &ClusterState, issue: &IssueKey) -> Option<String> {
    let resource = issue.resource();
    match (Kind::of(issue)?.name, &resource.node, &resource.part) {
        (kind, Some(_), _) => {
            // Any other name, such as that of a machine, may be the leader's.
            let must_wait = |name: &Name| {
                let node = state.resolve(name);
                state.removed.contains(name)
                    || node.is_some_and(|node| {
                        (!node.is_read_only || START_NODES.contains(&kind)) && !state.leaders.contains(&node.member)
                    })
            };
            let advice = if node_names(issue).any(must_wait) { for_lone_leader(state) } else { None };
            join(advice, for_copies(state, node_names(issue)))
        }
        (ClusterConsensus::KIND, _, None) => for_members(state),
        (ClusterConsensus::UNAVAILABLE, ..) if state.leaders.len() < 2 => for_outage(state, node_names(issue)),
        _ => None,
    }
}

/// The order for the start of all nodes includes those that the issue does not name.
fn for_start_of_all(state: &ClusterState, own: &str) -> Option<String> {
    matches!(Start::of(own), Start::All { .. }).then(|| for_outage(state, state.last_copies()))?
}

/// A running node with lost events takes part in the next election, and the side that loses it truncates its log.
fn for_outage<'a>(state: &ClusterState, names: impl IntoIterator<Item = &'a Name>) -> Option<String> {
    if has_running_copy(state) {
        return for_copies(state, state.last_copies()).map(|advice| format!("{START_NO_NODE} {advice}"));
    }
    for_copies(state, names).map(|advice| format!("{advice} To end the outage, check only the other nodes: {STATUS}."))
}

fn has_running_copy(state: &ClusterState) -> bool {
    state.last_copies().into_iter().filter_map(|name| state.resolve(name)).any(|node| !node.is_down())
}

pub(crate) fn for_lone_leader(state: &ClusterState) -> Option<String> {
    leader_without_follower(state).map(|_| check_majority(state, &state.leaders))
}

/// Returns the advice for nodes that stay the leader without a visible majority.
pub(crate) fn check_majority(state: &ClusterState, leaders: &[Name]) -> String {
    check_leaders(state, leaders) + if state.size.is_assumed() { SET_SIZE } else { "" }
}

/// Returns the advice for leaders without a visible majority. The gossip does not show which of the two causes applies.
pub(crate) fn check_leaders(state: &ClusterState, leaders: &[Name]) -> String {
    if matches!(leaders, [leader] if state.has_follower(leader)) {
        return format!("Keep {} and its followers running, and check port 2113 between the nodes.", list(leaders));
    }
    let one_of = if leaders.len() > 1 { "one of " } else { "" };
    format!(
        "{START_NO_NODE} If {one_of}{} runs with `ClusterSize=1`, follow {RECOVERY}. Otherwise check port 2113 \
         between the nodes.",
        list(leaders)
    )
}

pub(crate) fn keep_copies(nodes: &[Name]) -> String {
    let (its, it) = if nodes.len() == 1 { ("its", "It") } else { ("their", "Each") };
    format!(
        "Disable the automatic restart of {}, and copy {its} data and index directories before {its} next start. {it} may \
         have the last copy of lost events, which a start can erase. Then follow {RECOVERY}.",
        list(nodes)
    )
}

fn join(first: Option<String>, second: Option<String>) -> Option<String> {
    first.into_iter().chain(second).reduce(|first, second| format!("{first} {second}"))
}
