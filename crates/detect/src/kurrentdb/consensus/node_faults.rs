//! Assigns the problems of a round to nodes, so that one failure is the fault of one node.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::Replication;
use tidegate_event::{ClusterState, Member, MemberRole, Name, NodeState, Presence, View, ViewErrorKind};

use super::fault::{FIRST_STATES, NodeFault};
use super::links::Links;
use crate::kurrentdb::cluster::responses::{Response, Responses, reported};

/// The faults of a round, by node.
pub(super) type NodeFaults = BTreeMap<Name, NodeFault>;

/// Returns the faults of the nodes, and the nodes whose link may still be broken.
///
/// The reports of a node with a fault of its own count against no other node: a node that is cut off lists all others
/// as dead.
pub(super) fn node_faults(
    responses: &Responses<'_>,
    state: &ClusterState,
    links: &Links,
) -> (NodeFaults, BTreeSet<Name>) {
    let leader = state.leader().map(|leader| &leader.member);
    let mut faults = NodeFaults::new();
    let mut witnesses = Vec::new();
    for response in &responses.all {
        match own_fault(response, leader) {
            Some(fault) => {
                let link = link_fault(response.node, responses, links);
                faults.insert(response.node.clone(), link.unwrap_or(fault));
            }
            None => witnesses.push(*response),
        }
    }
    let remembered = add_reported(&mut faults, &witnesses, responses, leader, links);
    if witnesses.is_empty() {
        witnesses.clone_from(&responses.all);
    }
    add_unreadable(&mut faults, &witnesses, responses, state);
    add_unpolled(&mut faults, &witnesses, responses, state);
    (faults, remembered)
}

/// Returns the fault that the view of a node shows about the node itself.
fn own_fault(response: &Response<'_>, leader: Option<&Name>) -> Option<NodeFault> {
    let is_starting = response.own_member().is_some_and(|own| FIRST_STATES.contains(&&*own.state));
    if has_only_seeds(response.view) && !is_starting {
        return Some(NodeFault::SeedsOnly);
    }
    let Some(own) = response.own_member() else { return Some(NodeFault::NotInOwnView) };
    let state = own.state.clone();
    if !is_member(own.role) {
        return Some(NodeFault::Unsettled { state });
    }
    let sees_leader = response.leaders().any(|seen| leader.is_none_or(|leader| leader == seen));
    match own.role {
        _ if sees_leader => None,
        MemberRole::Leader if leader.is_some() => Some(NodeFault::FalseLeader),
        _ => Some(NodeFault::Leaderless { state }),
    }
}

/// Returns the fault of a node with broken links.
fn link_fault(node: &Name, responses: &Responses<'_>, links: &Links) -> Option<NodeFault> {
    let peers = responses.all.iter().map(|response| response.node.clone()).filter(|peer| peer != node);
    let (others, mut reached): (Vec<Name>, Vec<Name>) = peers.partition(|peer| links.is_broken(node, peer));
    let is_isolated = reached.is_empty()
        && others.iter().any(|one| others.iter().any(|other| one != other && !links.is_broken(one, other)));
    reached.retain(|peer| !links.has_reported(peer, node));
    match () {
        () if others.is_empty() => None,
        () if is_isolated => Some(NodeFault::CutOff { others }),
        () => Some(NodeFault::BrokenLink { others, reached }),
    }
}

/// Adds the nodes that look healthy to themselves, but are listed as dead. Returns those that only recent rounds list so.
fn add_reported(
    faults: &mut NodeFaults,
    witnesses: &[Response<'_>],
    responses: &Responses<'_>,
    leader: Option<&Name>,
    links: &Links,
) -> BTreeSet<Name> {
    let mut remembered = BTreeSet::new();
    // A broken link belongs to the same one of its ends in every round: not to the leader, and to a node that had a fault.
    let rank = |end: &&Response<'_>| (Some(end.own) != leader, links.last_fault(end.node), end.node.clone());
    for subject in witnesses {
        let reporters = listing_as_dead(witnesses, subject.own);
        let is_remembered = reporters.is_empty();
        if is_remembered && !witnesses.iter().any(|other| links.is_still_broken(subject.node, other.node)) {
            continue;
        }
        let ends = witnesses.iter().filter(|other| links.is_broken(subject.node, other.node));
        let end = ends.chain([subject]).max_by_key(rank).unwrap_or(subject);
        if is_remembered {
            remembered.insert(end.node.clone());
        } else {
            let fault = link_fault(end.node, responses, links).unwrap_or(NodeFault::Dead { reporters });
            faults.insert(end.node.clone(), fault);
        }
    }
    remembered
}

fn add_unreadable(
    faults: &mut NodeFaults,
    witnesses: &[Response<'_>],
    responses: &Responses<'_>,
    state: &ClusterState,
) {
    let alive = reported(witnesses, |member| member.alive);
    let has_unpolled = alive.keys().any(|member| !responses.is_polled(member));
    for (node, error) in &responses.failed {
        let dead_for = listing_as_dead(witnesses, node);
        let alive_for = alive.get(*node).cloned().unwrap_or_default();
        if error.kind == ViewErrorKind::Unauthorized
            && !alive_for.is_empty()
            && let Some(NodeState { replication: Some(replication), role, state, .. }) = state.node(node)
        {
            let fault = match replication {
                _ if !role.is_some_and(is_member) => state.clone().map(|state| NodeFault::Unsettled { state }),
                // It accepts the password once it has copied that part of the log.
                Replication::Copying => None,
                Replication::Stuck => Some(NodeFault::StuckAndRefusing),
            };
            faults.extend(fault.map(|fault| ((*node).clone(), fault)));
            continue;
        }
        // A node that no view lists may be a member under another name.
        let is_confirmed = state.node(node).is_some_and(NodeState::is_down)
            || !dead_for.is_empty()
            || (!witnesses.is_empty() && !has_unpolled);
        let is_down = error.kind == ViewErrorKind::Refused && alive_for.is_empty() && is_confirmed;
        faults.insert((*node).clone(), NodeFault::Unreadable { error: (*error).clone(), dead_for, alive_for, is_down });
    }
}

/// Adds the members that only the views of other nodes describe.
fn add_unpolled(faults: &mut NodeFaults, witnesses: &[Response<'_>], responses: &Responses<'_>, state: &ClusterState) {
    let members = witnesses.iter().flat_map(|witness| &witness.view.members);
    for member in members.filter(|member| member.alive && !is_member(member.role)) {
        let is_alone = witnesses.iter().all(|witness| witness.view.members.len() == 1);
        if !is_alone && !responses.is_polled(&member.node) {
            faults.insert(member.node.clone(), NodeFault::Unsettled { state: member.state.clone() });
        }
    }
    for node in state.nodes.iter().filter(|node| !node.is_polled()) {
        let reporters = listing_as_dead(witnesses, &node.member);
        if !reporters.is_empty() {
            faults.insert(node.name.clone(), NodeFault::Dead { reporters });
        } else if node.is_down() && (node.presence == Presence::Missing || state.leader().is_some()) {
            faults.insert(node.name.clone(), NodeFault::Missing);
        }
    }
}

fn listing_as_dead(witnesses: &[Response<'_>], member: &Name) -> Vec<Name> {
    witnesses.iter().filter(|witness| witness.lists_as_dead(member)).map(|witness| witness.node.clone()).collect()
}

/// Returns whether a node has found no other member. Next to other members, seeds are only other addresses of the same
/// nodes.
fn has_only_seeds(view: &View) -> bool {
    let is_own = |member: &Member| Some(&member.node) == view.own.as_ref();
    let is_leading = view.own_member().is_some_and(|own| own.role == MemberRole::Leader);
    view.members.is_empty() || (view.seeds > 0 && view.members.iter().all(is_own) && !is_leading)
}

/// Returns whether a node with this role has joined its cluster.
pub(crate) fn is_member(role: MemberRole) -> bool {
    matches!(role, MemberRole::Leader | MemberRole::Follower | MemberRole::CatchingUp)
}
