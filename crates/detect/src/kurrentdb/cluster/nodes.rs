//! Decides which nodes of a cluster run.

use tidegate_event::{Detail, Member, Name, NodeState, Presence, ViewErrorKind};

use super::responses::{Response, Responses};

/// Returns the polled, the listed and the remembered nodes, sorted by name.
pub(super) fn list(responses: &Responses<'_>, mut remembered: Vec<NodeState>, has_leader: bool) -> Vec<NodeState> {
    let mut nodes = Vec::with_capacity(remembered.len());
    let mut take = |name: &Name| Some(remembered.swap_remove(remembered.iter().position(|node| node.name == *name)?));
    for response in &responses.all {
        let node = take(response.node).unwrap_or_else(|| NodeState::new(response.node.clone()));
        nodes.push(responding(node, response));
    }
    // The failing addresses that belong to no member.
    let mut unmatched = Vec::new();
    for (name, error) in &responses.failed {
        let known = take(name);
        let is_member = known.is_some() || responses.is_listed(name);
        let mut node = known.unwrap_or_else(|| NodeState::new(Name::clone(name)));
        node.error = Some((*error).clone());
        node.presence = Presence::Unreadable;
        if is_member {
            add_reports(&mut node, responses, has_leader);
            nodes.push(node);
        } else {
            unmatched.push(node);
        }
    }
    let is_polled = |name: &Name| nodes.iter().any(|node| node.name == *name || node.member == *name);
    let mut others = unpolled(responses, remembered, is_polled, has_leader);
    match_by_elimination(&mut unmatched, &mut others, has_leader);
    nodes.append(&mut unmatched);
    nodes.append(&mut others);
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    add_unreached_peers(&mut nodes, responses);
    nodes
}

fn responding(mut node: NodeState, response: &Response<'_>) -> NodeState {
    node.presence = Presence::Up;
    node.error = None;
    node.followers = response.leads().then(|| response.followers());
    if let Some(own) = response.own_member().or_else(|| response.member(response.own)) {
        add_entry(&mut node, own);
    }
    node
}

fn unpolled(
    responses: &Responses<'_>,
    mut nodes: Vec<NodeState>,
    is_polled: impl Fn(&Name) -> bool,
    has_leader: bool,
) -> Vec<NodeState> {
    nodes.retain(|node| !is_polled(&node.name));
    for member in responses.all.iter().flat_map(|response| &response.view.members) {
        if !is_polled(&member.node) && nodes.iter().all(|node| node.name != member.node) {
            nodes.push(NodeState::new(member.node.clone()));
        }
    }
    for node in &mut nodes {
        let error = node.error.take();
        add_reports(node, responses, has_leader);
        if node.is_alive() {
            node.presence = if error.is_some() { Presence::NotReachableFromHere } else { Presence::NotPolled };
            node.error = error;
        }
    }
    nodes
}

/// Completes a member that has not responded by its entries in the views of its peers.
fn add_reports(node: &mut NodeState, responses: &Responses<'_>, has_leader: bool) {
    let entries = responses.all.iter().filter_map(|response| response.member(&node.member));
    match entries.max_by_key(|entry| (entry.alive, entry.written)) {
        Some(entry) => {
            add_entry(node, entry);
            if !entry.alive {
                node.presence = Presence::Dead;
            }
        }
        // Without a leader, the responding nodes may not have found their peers yet.
        None if has_leader => node.presence = Presence::Missing,
        None => {}
    }
}

fn add_entry(node: &mut NodeState, entry: &Member) {
    node.member = entry.node.clone();
    node.is_read_only = entry.read_only;
    node.state = entry.alive.then(|| entry.state.clone());
    node.role = entry.alive.then_some(entry.role);
    node.instance = entry.detail(Detail::INSTANCE).cloned();
    node.epoch = entry.detail(Detail::EPOCH).cloned();
    node.version = entry.detail(Detail::VERSION).cloned();
    node.written = entry.written;
}

/// Merges failing addresses with dead members. Until an address has responded once, the views list its node under the
/// address that the node advertises.
fn match_by_elimination(unmatched: &mut [NodeState], unpolled: &mut Vec<NodeState>, has_leader: bool) {
    let down = unpolled.iter().filter(|node| node.is_down()).count();
    if unmatched.is_empty() || down > unmatched.len() {
        return;
    }
    let members: Vec<NodeState> = unpolled.extract_if(.., |node| node.is_down()).collect();
    if let ([node], [member]) = (&mut *unmatched, members.as_slice()) {
        let mut merged = member.clone();
        merged.name = node.name.clone();
        merged.error = node.error.take();
        *node = merged;
    } else if down == unmatched.len() || (has_leader && unpolled.is_empty()) {
        let is_silent = |kind| matches!(kind, ViewErrorKind::Refused | ViewErrorKind::TimedOut);
        for node in unmatched.iter_mut().filter(|node| node.error.iter().any(|error| is_silent(error.kind))) {
            node.presence = if down > 0 { Presence::Dead } else { Presence::Missing };
        }
    }
}

fn add_unreached_peers(nodes: &mut [NodeState], responses: &Responses<'_>) {
    for response in &responses.all {
        let is_reached = |peer: &NodeState| response.member(&peer.member).is_some_and(|entry| entry.alive);
        let unreached = nodes.iter().filter(|peer| peer.is_alive() && !is_reached(peer));
        let unreached = unreached.map(|peer| peer.name.clone()).collect();
        if let Some(node) = nodes.iter_mut().find(|node| node.name == *response.node) {
            node.unreached_peers = unreached;
        }
    }
}
